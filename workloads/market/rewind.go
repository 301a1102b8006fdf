// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"slices"
)

// A tick's reading must normally exceed the previous one. After the validators' clocks have been set back, ledger time
// would thus stand still until they had caught up. A rewind prevents that. It is a tick whose readings are all far
// below the previous reading. It makes them the base for the next tick, and leaves ledger time unchanged.
//
// A rewind needs a whole quorum of low readings, so that correct clocks that disagree cannot alternate rewinds and
// pauses. A correct validator signs a low reading only for the next tick, and only after a delay (package agents).
const (
	rewindRulesVersion = 8
	// minRewindMS is far above the skew of correct clocks. Ledger time simply waits for clocks that are less far behind.
	minRewindMS = 5000
)

// rewindRecord is the only row of its table, and exists from the first rewind. It is not part of Clock, because
// released clients must be able to decode that record.
type rewindRecord struct {
	total, lead uint64 // see LastTick.Rewound and LastTick.Lead
}

func (v *rewindRecord) encodeOrDecode(c *codec) {
	c.u64(&v.total)
	c.u64(&v.lead)
}

func (s *State) hasRewound() bool { return len(s.rewindTotals.rows) > 0 }

func (s *State) rewinds() rewindRecord {
	if !s.hasRewound() {
		return rewindRecord{}
	}
	return *s.rewindTotals.get(0)
}

// rewindBelow returns the bound on the readings of a rewind, or 0 if there can be none. A ledger that never pauses has
// no rewinds, because it would count the later correction of the clocks as ledger time.
func (s *State) rewindBelow() uint64 {
	if s.rulesVersion() < rewindRulesVersion || s.param(MaxTickMS) == 0 {
		return 0
	}
	wall := s.wallTimeMS()
	return wall - min(wall, minRewindMS)
}

// rewind lowers the validators' time to a reading. It shortens the latest pauses first, because clocks that ran ahead
// have left a pause of about that length.
func (s *State) rewind(reading uint64) {
	r, ms := s.rewinds(), s.wallTimeMS()-reading
	c := s.clock.mut(0)
	removed := min(ms, c.Paused)
	c.shortenPauses(removed)
	c.Slack = 0
	s.rewindTotals.put(0, rewindRecord{total: addSat(r.total, ms), lead: r.lead + ms - removed})
}

// shortenPauses subtracts ms from the latest pauses.
func (v *Clock) shortenPauses(ms uint64) {
	v.Paused -= ms
	pauses := slices.Clone(v.pauses())
	for ms > 0 {
		last := &pauses[len(pauses)-1]
		removed := min(ms, last.MS)
		ms -= removed
		last.MS -= removed
		if last.MS == 0 {
			pauses = pauses[:len(pauses)-1]
		}
	}
	v.History = nil
	if len(pauses) > 0 {
		v.History = &PauseHistory{pauses}
	}
}

// checkLead checks that ledger time is ahead of the clocks only if no pause is left.
func (s *State) checkLead() error {
	c, r := s.clock.get(0), s.rewinds()
	if r.lead > 0 && (c.Paused > 0 || r.lead > min(c.Now, r.total)) {
		return fmt.Errorf("deadlines: invalid lead of %d ms at %d, with pauses of %d ms", r.lead, c.Now, c.Paused)
	}
	return nil
}
