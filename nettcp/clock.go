// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// clock is the wall clock of the process. Nothing of the host depends on it but whether a
// certificate is good, and where the timestamps of clients begin whose lives are not counted (see lifeAt):
// time-outs, timers and deadlines go by the monotonic one.
func (h *Host) clock() time.Time {
	if f := h.cfg.Clock; f != nil {
		return f()
	}
	return time.Now()
}

// wall is the clock as nodes read it.
func (h *Host) wall() protocols.Time { return protocols.Time(h.clock().UnixNano()) }

// elapsed is the monotonic time since the host was made, even where a Controller decides about the time
// of its nodes.
func (h *Host) elapsed() protocols.Time { return protocols.Time(time.Since(h.born)) }

// clockJump is by how much the wall clock may differ from the monotonic one after a second:
// more than any rate at which a clock is corrected, less than what people do to it.
const clockJump = 500 * time.Millisecond

// watchClock counts and logs the jumps of the wall clock until the host stops.
func (h *Host) watchClock() {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	last, _ := h.ahead()
	for {
		select {
		case <-t.C:
		case <-h.stop.Done():
			return
		}
		now, ok := h.ahead()
		if !ok {
			continue // the next reading will tell
		}
		if by := now - last; by.Abs() >= clockJump {
			h.count.clockJumps.Add(1)
			h.logger.Warn("the wall clock jumped; this node may report wrong times, and its certificates may appear invalid", "by", by.String())
		}
		last = now
	}
}

// ahead is by how much the wall clock is ahead of the monotonic one, false if the two could
// not be read together.
func (h *Host) ahead() (time.Duration, bool) {
	before := h.elapsed()
	d := h.wall().Sub(before)
	return d, h.elapsed().Sub(before) < clockJump/4
}
