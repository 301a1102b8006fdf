// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// wallClock returns the wall-clock time. The host uses it only to validate certificates and to choose the first
// timestamp of clients without a stored incarnation (see incarnationAt). Timeouts, timers and deadlines use the
// monotonic clock.
func (h *Host) wallClock() time.Time {
	if f := h.cfg.Clock; f != nil {
		return f()
	}
	return time.Now()
}

// wallTime returns the wall-clock time in the form that nodes use.
func (h *Host) wallTime() protocols.Time { return protocols.Time(h.wallClock().UnixNano()) }

// elapsed returns the real monotonic time since the host was created, even if a Controller sets the time of its nodes.
func (h *Host) elapsed() protocols.Time { return protocols.Time(time.Since(h.createdAt)) }

// minClockJump is the smallest change in wallClockOffset within one second that counts as a jump. It is larger than any
// gradual clock correction and smaller than a manual adjustment.
const minClockJump = 500 * time.Millisecond

// watchClock counts and logs the jumps of the wall clock until the host stops.
func (h *Host) watchClock() {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	last, _ := h.wallClockOffset()
	for {
		select {
		case <-t.C:
		case <-h.stopSignal.Done():
			return
		}
		now, ok := h.wallClockOffset()
		if !ok {
			continue // skip this unreliable reading; the next reading will reveal any jump
		}
		if by := now - last; by.Abs() >= minClockJump {
			h.counters.clockJumps.Add(1)
			h.logger.Warn("the wall clock jumped; this node may report wrong times, and its certificates may appear invalid", "by", by.String())
		}
		last = now
	}
}

// wallClockOffset returns how far the wall clock is ahead of the monotonic clock. It returns false if the result is
// unreliable because too much time passed between reading the two clocks.
func (h *Host) wallClockOffset() (time.Duration, bool) {
	before := h.elapsed()
	d := h.wallTime().Sub(before)
	return d, h.elapsed().Sub(before) < minClockJump/4
}
