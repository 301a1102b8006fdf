// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"fmt"
	"slices"
)

// Pause is a period in which ledger time stood still.
type Pause struct {
	// At is the ledger time of the tick that ended the pause, and MS the pause's length.
	At, MS uint64
}

// PauseHistory relates past ledger times to the wall clock. No rule depends on it.
type PauseHistory struct {
	// Pauses is sorted by time. The lengths add up to Clock.Paused.
	Pauses []Pause
}

// maxPauses is the maximum number of entries in a PauseHistory.
const maxPauses = 32

// Wall converts a ledger time to the validators' wall-clock time, in ms since the cluster's origin. For a future time,
// it assumes that there is no further pause. While the validators' clocks are behind ledger time, the result is too
// late by LastTick.Lead.
//
// The history holds 32 pauses. When it overflows, the shortest pause is merged into the preceding pause. For a time
// between these two pauses, the result is then too late by the length of the removed pause.
func (v *Clock) Wall(ms uint64) uint64 {
	wall := ms
	for _, p := range v.pauses() {
		if p.At <= ms {
			wall = addSat(wall, p.MS)
		}
	}
	return wall
}

// wallTimeMS returns the validators' wall-clock time at the last tick.
func (s *State) wallTimeMS() uint64 {
	c := s.clock.get(0)
	return c.Now + c.Paused - s.rewinds().lead
}

// LastTick describes a ledger's last tick.
type LastTick struct {
	// Tick is the tick's number, and Reading is the validators' time at that tick. Paused is the sum of all pauses.
	// Unlike Clock.Paused, it does not decrease when the clocks are set back.
	Tick, Reading, Paused uint64
	// Rewound is the total time by which the clocks have been set back. That time is subtracted from Clock.Paused. Lead
	// is the part that exceeded it: how far ledger time is ahead of the clocks.
	Rewound, Lead uint64
	// The next tick is a rewind if all its readings are below RewindBelow.
	RewindBelow uint64
}

// LastTick returns the part of the state that a validator needs to sign the next tick.
func (s *State) LastTick() LastTick {
	c, r := s.clock.get(0), s.rewinds()
	return LastTick{
		Tick: c.Tick, Reading: s.wallTimeMS(), Paused: addSat(c.Paused, r.total-r.lead),
		Rewound: r.total, Lead: r.lead, RewindBelow: s.rewindBelow(),
	}
}

func (v *Clock) pauses() []Pause {
	if v.History == nil {
		return nil
	}
	return v.History.Pauses
}

// addPause records a pause that ends now.
func (v *Clock) addPause(ms uint64) {
	all := append(slices.Clone(v.pauses()), Pause{v.Now, ms})
	if len(all) > maxPauses {
		i := slices.Index(all, slices.MinFunc(all[1:], func(a, b Pause) int { return cmp.Compare(a.MS, b.MS) }))
		all[i-1].MS += all[i].MS
		all = slices.Delete(all, i, i+1)
	}
	v.Paused, v.History = v.Paused+ms, &PauseHistory{all}
}

// encodeOrDecodePauses handles the fields Paused, Slack and History. They are omitted while they are zero.
func (v *Clock) encodeOrDecodePauses(c *codec) {
	if c.optionalV5Fields(&v.Paused, &v.Slack); !c.isEncoding {
		v.History = nil
	}
	if v.Paused == 0 {
		return
	}
	all := v.pauses()
	list(c, &all, maxPauses, 16, func(c *codec, p *Pause) {
		c.u64(&p.At)
		c.u64(&p.MS)
	})
	if !c.isEncoding {
		v.History = &PauseHistory{all}
	}
}

// checkPauses checks that the recorded pauses are in order and add up to Paused.
func (v *Clock) checkPauses() error {
	var last, total uint64
	for _, p := range v.pauses() {
		if p.At <= last || p.At > v.Now || p.MS == 0 {
			return fmt.Errorf("deadlines: invalid pause of %d ms at %d, after a pause at %d", p.MS, p.At, last)
		}
		last, total = p.At, addSat(total, p.MS)
	}
	if total != v.Paused || v.Now+v.Paused < v.Now {
		return fmt.Errorf("deadlines: the clock paused for %d ms, but its history has %d ms", v.Paused, total)
	}
	return nil
}

// MaxAdvance returns how far the next tick may advance ledger time. The argument "idle" is that tick's IdleMS. The
// result is Forever for a ledger whose time does not stand still during outages.
func (s *State) MaxAdvance(idle uint64) uint64 {
	if !s.usesRulesV6() || s.param(MaxTickMS) == 0 {
		return Forever
	}
	step := max(s.param(MaxTickMS), 2*s.param(TickPeriod))
	return addSat(addSat(step, min(idle, s.param(IdleTickMS))), s.clock.get(0).Slack)
}

// advanceClock moves ledger time toward the validators' clock reading, by at most MaxAdvance. It records the rest of
// the gap as a pause.
//
// A faulty validator could fake an outage by reporting old times and then the correct time. To prevent this, the unused
// part of MaxAdvance carries over to the next tick. The carry-over is limited to the argument "lag", which is the
// number of ms by which a faulty validator may have lowered the reading.
func (s *State) advanceClock(reading, lag, idle uint64) {
	allowed, gap := s.MaxAdvance(idle), reading-s.wallTimeMS()
	c := s.clock.mut(0)
	step := min(gap, allowed)
	c.Now, c.Slack = c.Now+step, 0
	if allowed != Forever {
		c.Slack = min(lag, allowed-step)
	}
	regained := min(gap-step, s.rewinds().lead) // clocks that were set back are catching up with ledger time
	if regained > 0 {
		s.rewindTotals.mut(0).lead -= regained
	}
	if pause := gap - step - regained; pause > 0 {
		c.addPause(pause)
	}
}
