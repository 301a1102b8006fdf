// SPDX-License-Identifier: Apache-2.0

package market

// fairRules is the first version of the rules that follows the four principles in the package comment.
const fairRules = 5

func (s *State) fair() bool { return s.rules() >= fairRules }

// fairAt reports whether an object that was opened at a position follows fairRules. Older objects keep their terms.
func (s *State) fairAt(opened uint64) bool { return s.paramAt(RulesVersion, opened) >= fairRules }

// soundRules is the first version of the rules with sound verdicts and the principles on outages and device keys.
const soundRules = 6

func (s *State) sound() bool { return s.rules() >= soundRules }

// soundAt reports whether an object that was opened at a position follows soundRules.
func (s *State) soundAt(opened uint64) bool { return s.paramAt(RulesVersion, opened) >= soundRules }

// queueRules is the first version of the rules in which offers queue and services pay for time.
const queueRules = 7

// queues reports whether a service follows queueRules. Services of the genesis do not: it appoints all their parties.
func (s *State) queues(v *Service) bool {
	return v.Opened != 0 && s.paramAt(RulesVersion, v.Opened) >= queueRules
}

// fairPosition is the current position under fairRules, and 0 before. It marks records that had no position before.
func (s *State) fairPosition() uint64 {
	if !s.fair() {
		return 0
	}
	return s.Position()
}

// holdCost is the price of occupying something for a time in ms, for an object opened at a position.
func (s *State) holdCost(ms, opened uint64) uint64 {
	if !s.fairAt(opened) {
		return 0
	}
	return mulSat(mulDivUp(ms, 1, hourMS), s.paramAt(HoldPrice, opened))
}

// until is the time in ms that remains before a deadline.
func (s *State) until(deadline uint64) uint64 { return deadline - min(deadline, s.Now()) }
