// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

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

// rewindBelow returns the bound on the readings of a rewind, or 0 if there can be none.
func (s *State) rewindBelow() uint64 {
	if s.rulesVersion() < rewindRulesVersion {
		return 0
	}
	wall := s.clock.get(0).wallTimeMS()
	return wall - min(wall, minRewindMS)
}

// rewind lowers the validators' time to a reading. It shortens the latest pauses first, because clocks that ran ahead
// have left a pause of about that length.
func (v *Clock) rewind(reading uint64) {
	rest := v.wallTimeMS() - reading
	v.Rewound, v.Slack = addSat(v.Rewound, rest), 0
	pauses := slices.Clone(v.pauses())
	for i := len(pauses) - 1; i >= 0 && rest > 0; i-- {
		removed := min(rest, pauses[i].MS)
		rest -= removed
		v.Paused -= removed
		pauses[i].MS -= removed
		if pauses[i].MS == 0 {
			pauses = pauses[:i]
		}
	}
	v.Lead += rest
	v.History = nil
	if len(pauses) > 0 {
		v.History = &PauseHistory{pauses}
	}
}
