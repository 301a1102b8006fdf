// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/edgebft/edgebft/internal/base/arith"

// rulesV5 is version 5 of the ledger's rules. It added protections for the parties of a trade, for example that a payer
// signs the terms of each payment. The package comment lists them.
const rulesV5 = 5

func (s *State) usesRulesV5() bool { return s.rulesVersion() >= rulesV5 }

// usesRulesV5At reports whether rules version 5 applies to an object that was opened at the given position (see
// State.Position). Older objects keep their terms.
func (s *State) usesRulesV5At(opened uint64) bool {
	return s.paramAt(RulesVersion, opened) >= rulesV5
}

// rulesV6 is the version of the rules that introduced verdicts by a quorum of enrolled voters, the pausing of ledger
// time during outages, and the replacement of device keys.
const rulesV6 = 6

func (s *State) usesRulesV6() bool { return s.rulesVersion() >= rulesV6 }

// usesRulesV6At reports whether rules version 6 applies to an object that was opened at the given position (see
// State.Position).
func (s *State) usesRulesV6At(opened uint64) bool {
	return s.paramAt(RulesVersion, opened) >= rulesV6
}

// offerQueueVersion is the first version of the rules in which providers' offers wait in a queue, and in which a client
// pays an hourly cost for keeping a service open.
const offerQueueVersion = 7

// usesOfferQueue reports whether a service keeps its offers in a queue. A service created by the genesis never does,
// because the genesis appoints all its parties.
func (s *State) usesOfferQueue(v *Service) bool {
	return v.Opened != 0 && s.paramAt(RulesVersion, v.Opened) >= offerQueueVersion
}

// treasuryFinesVersion is the first version of the rules in which the treasury gets the fines that a party to the trade
// could cause: a voter's bond in an epoch without a verdict, and the deposit for an auction whose candidates defaulted.
const treasuryFinesVersion = 8

// paysFinesToTreasury reports whether that rule applies to an object that was opened at the given position.
func (s *State) paysFinesToTreasury(opened uint64) bool {
	return s.paramAt(RulesVersion, opened) >= treasuryFinesVersion
}

// positionOrZeroBeforeV5 returns the current transaction's position, or 0 before version 5 of the rules. The result is
// the value for the field Opened in the record types that gained this field in version 5.
func (s *State) positionOrZeroBeforeV5() uint64 {
	if !s.usesRulesV5() {
		return 0
	}
	return s.Position()
}

// occupancyCost returns the price of occupying a device, connector or parcel for ms milliseconds. It uses the value
// that HoldPrice had at the position "opened".
func (s *State) occupancyCost(ms, opened uint64) uint64 {
	if !s.usesRulesV5At(opened) {
		return 0
	}
	return mulSat(arith.MulDivUp(ms, 1, hourMS), s.paramAt(HoldPrice, opened))
}

// msUntil is the time in ms that remains before a deadline.
func (s *State) msUntil(deadline uint64) uint64 { return deadline - min(deadline, s.Now()) }
