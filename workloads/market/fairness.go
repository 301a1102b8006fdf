// SPDX-License-Identifier: Apache-2.0

package market

// fairRules is the first version of the rules with the four fairness principles, such as "a payer signs the terms". The
// package comment lists them.
const fairRules = 5

func (s *State) usesFairRules() bool { return s.rules() >= fairRules }

// usesFairRulesAt reports whether an object that was opened at a position follows fairRules. Older objects keep their
// terms.
func (s *State) usesFairRulesAt(opened uint64) bool {
	return s.paramAt(RulesVersion, opened) >= fairRules
}

// soundRules is the version of the rules that introduced verdicts by a quorum of enrolled voters, the pausing of ledger
// time during outages, and the replacement of device keys.
const soundRules = 6

func (s *State) usesSoundRules() bool { return s.rules() >= soundRules }

// usesSoundRulesAt reports whether an object that was opened at a position follows soundRules.
func (s *State) usesSoundRulesAt(opened uint64) bool {
	return s.paramAt(RulesVersion, opened) >= soundRules
}

// queueRules is the first version of the rules in which providers' offers wait in a queue, and in which a client pays
// an hourly cost for keeping a service open.
const queueRules = 7

// usesOfferQueue reports whether a service follows queueRules. A service created by the genesis never does, because the
// genesis appoints all its parties.
func (s *State) usesOfferQueue(v *Service) bool {
	return v.Opened != 0 && s.paramAt(RulesVersion, v.Opened) >= queueRules
}

// positionIfFairRules returns the current position, or 0 if the rules are older than fairRules. It supplies the field
// Opened for the record types that gained this field with fairRules.
func (s *State) positionIfFairRules() uint64 {
	if !s.usesFairRules() {
		return 0
	}
	return s.Position()
}

// holdCost returns the price of occupying a device, connector or parcel for ms milliseconds. The parameter opened is
// the position whose HoldPrice applies.
func (s *State) holdCost(ms, opened uint64) uint64 {
	if !s.usesFairRulesAt(opened) {
		return 0
	}
	return mulSat(mulDivUp(ms, 1, hourMS), s.paramAt(HoldPrice, opened))
}

// msUntil is the time in ms that remains before a deadline.
func (s *State) msUntil(deadline uint64) uint64 { return deadline - min(deadline, s.Now()) }
