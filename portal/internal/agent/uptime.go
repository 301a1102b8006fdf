// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/workloads/market"
)

// span is a half-open time interval [start, end), in ms of ledger time.
type span [2]uint64

// maxSpans bounds a list of spans. The oldest spans are dropped, as if nothing had been observed in them. An epoch with
// so many gaps has failed anyway.
const maxSpans = 1 << 16

// tally holds an auditor's measurements of a device. It is saved to a file, so that the auditor can resume after a
// restart.
type tally struct {
	Device id `json:"device"`
	// Up holds the periods with readings, and Watched holds the periods in which the auditor was listening. Both are
	// sorted and have no overlaps.
	Up      []span `json:"up"`
	Watched []span `json:"watched"`
	// Stalls are the times in which the broker or the auditor stalled. Readings that are missing during a stall do not
	// count as downtime.
	Stalls []span `json:"stalls,omitempty"`
	// Running and Excused are used instead of Watched and Stalls if the provider is the sensor's owner. Running holds the
	// periods in which the auditor ran. Excused holds the interruptions that the owner cannot have caused.
	Running []span `json:"running,omitempty"`
	Excused []span `json:"excused,omitempty"`
	// Services holds the state of each audited service, by its ID in hex.
	Services map[string]*serviceTally `json:"services,omitempty"`

	slotMS uint64 // the time that one reading covers, in ms
}

func openTally(path string, device market.ID, slot uint64) (*tally, error) {
	t := &tally{Device: id(device), slotMS: slot}
	if path == "" {
		return t, nil
	}
	text, err := bounded.ReadFile(path, bounded.Large)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	if err == nil {
		err = json.Unmarshal(text, t)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot load the saved audit counts: %s: %w", path, err)
	}
	if t.Device != id(device) {
		return nil, fmt.Errorf("%s holds the audit counts of device %x; use a separate file for %x", path, t.Device, device)
	}
	return t, nil
}

// addReading records the arrival of a reading. Each reading counts as uptime for one slot, which is the expected time
// between two readings. To tolerate jitter, a reading causes no downtime if it is less than half a slot late relative
// to the previous reading. A longer delay is rounded to whole slots.
func (t *tally) addReading(at uint64) {
	for _, s := range t.Services {
		s.addReading(at)
	}
	n := len(t.Up)
	if n == 0 {
		t.Up = append(t.Up, span{at, at + t.slotMS})
		return
	}
	last := &t.Up[n-1]
	if at+t.slotMS <= last[1] {
		return
	}
	missing := (max(at, last[1]) - last[1] + t.slotMS/2) / t.slotMS
	if missing == 0 {
		last[1] = at + t.slotMS
		return
	}
	t.Up = trimSpans(append(t.Up, span{last[1] + missing*t.slotMS, at + t.slotMS}))
}

// addWatched records a period in which the auditor was listening.
func (t *tally) addWatched(from, to uint64) {
	if n := len(t.Watched); n > 0 {
		if last := &t.Watched[n-1]; from <= last[1] {
			last[1] = max(last[1], to)
			return
		}
	}
	if from < to {
		t.Watched = trimSpans(append(t.Watched, span{from, to}))
	}
}

// discardSilenceSince marks everything after the given time as unobserved, because the auditor may have been
// disconnected. The time up to the last reading always remains observed.
func (t *tally) discardSilenceSince(since uint64) {
	if n := len(t.Up); n > 0 {
		since = max(since, t.Up[n-1][1])
	}
	t.Watched = slices.DeleteFunc(t.Watched, func(s span) bool { return s[0] >= since })
	if n := len(t.Watched); n > 0 {
		t.Watched[n-1][1] = min(t.Watched[n-1][1], since)
	}
}

func trimSpans(list []span) []span {
	if len(list) > maxSpans {
		return slices.Delete(list, 0, len(list)-maxSpans)
	}
	return list
}

// uptime evaluates the interval [from, to). The result "watched" is the time in ms that the auditor observed, and "up"
// is the part of that time with readings.
func (t *tally) uptime(from, to uint64) (up, watched uint64) {
	for _, w := range t.Watched {
		w = span{max(w[0], from), min(w[1], to)}
		if w[0] >= w[1] {
			continue
		}
		up, watched = up+overlapMS(t.Up, w), watched+w.length()
		for _, s := range t.Stalls {
			s = span{max(s[0], w[0]), min(s[1], w[1])}
			watched -= s.length() - overlapMS(t.Up, s)
		}
	}
	return up, watched
}

// rewind clamps the recorded times that are in the future. They occur because the estimate of ledger time jumps
// backwards after an outage.
func (t *tally) rewind(now uint64) {
	t.Up, t.Watched, t.Stalls = rewindSpans(t.Up, now, t.slotMS), rewindSpans(t.Watched, now, 0), rewindSpans(t.Stalls, now, 0)
	t.Running, t.Excused = rewindSpans(t.Running, now, 0), rewindSpans(t.Excused, now, 0)
	for _, x := range t.Services {
		x.Runs = rewindSpans(x.Runs, now, 0)
	}
}

// prune drops the spans that end before the given time.
func (t *tally) prune(before uint64) {
	over := func(s span) bool { return s[1] < before }
	t.Up, t.Watched = slices.DeleteFunc(t.Up, over), slices.DeleteFunc(t.Watched, over)
	t.Running = slices.DeleteFunc(t.Running, over)
	// Keep stalls for longer. A gap in the readings may begin before the cutoff, and all stalls within that gap are
	// needed to evaluate it.
	for _, x := range t.Services {
		before -= min(before, maxGapMS(x.IntervalMS))
	}
	t.Stalls, t.Excused = slices.DeleteFunc(t.Stalls, over), slices.DeleteFunc(t.Excused, over)
}

// encode returns the tally in the file format that openTally reads.
func (t *tally) encode() ([]byte, error) {
	text, err := json.Marshal(t)
	return append(text, '\n'), err
}
