// SPDX-License-Identifier: Apache-2.0

package market

import (
	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/internal/contract/usage"
)

// This file enforces the state budget of version 8 of the rules. budget_charges.go says what counts against it, and
// history.go prunes. A ledger without a budget keeps its rows as under version 7.

const (
	budgetRulesVersion = 8
	// minStateBudget rejects a budget that was meant in MiB, which would prune all history at once.
	minStateBudget = 64 << 10
	// One account may use 1/accountsPerBudget of the budget.
	accountsPerBudget = 4
	// budgetDelayTicks is the number of ticks from the start of a budget to its enforcement. Each replica uses them to
	// count its rows, a part in each tick, so that no request waits for the whole count.
	budgetDelayTicks = 64
	// A transaction prunes at most minPrunesPerTransaction objects, and one more for each bytesPerPrune that it adds.
	minPrunesPerTransaction = 16
	bytesPerPrune           = 128
)

// budgetRecord is the only row of its table. It exists from the first tick at which the ledger has a budget.
type budgetRecord struct {
	// started and shortestRetention date the objects that ended before the budget started; see endOfScheduledObject.
	started, shortestRetention uint64
	enforcedFromTick           uint64
}

func (v *budgetRecord) encodeOrDecode(c *codec) {
	c.u64(&v.started)
	c.u64(&v.shortestRetention)
	c.u64(&v.enforcedFromTick)
}

// hasBudget reports whether the ledger's budget has started. A budget can be changed, but never removed.
func (s *State) hasBudget() bool { return len(s.budget.rows) > 0 }

func (s *State) enforcesBudget() bool {
	return s.hasBudget() && s.clock.get(0).Tick >= s.budget.get(0).enforcedFromTick
}

// startBudget starts the budget if the parameter is set. It is enforced after the given number of ticks.
func (s *State) startBudget(delayTicks uint64) {
	if !s.hasBudget() && s.param(StateBudget) != 0 {
		s.budget.put(0, budgetRecord{s.Now(), s.shortestRetention(), s.clock.get(0).Tick + delayTicks})
	}
}

// shortestRetention returns the lowest value that TRetain has had so far.
func (s *State) shortestRetention() uint64 {
	shortest := s.paramAt(TRetain, 0)
	for _, position := range s.index.paramPositions[TRetain.tableIndex()] {
		shortest = min(shortest, s.paramAt(TRetain, min(position, s.Position())))
	}
	return shortest
}

// pruneAtTick deletes up to ExpiryBatch objects whose retention has ended, and further history while the state fills
// more than nine tenths of the budget, or an account nine tenths of its share. The last tenth lets most transactions add
// rows without pruning.
func (s *State) pruneAtTick() {
	s.startBudget(budgetDelayTicks)
	if !s.hasBudget() {
		return
	}
	if !s.enforcesBudget() {
		s.attachedMeter().scan(budgetDelayTicks)
		return
	}
	for range s.param(ExpiryBatch) {
		m := s.currentMeter()
		c := m.Expired(s.param(TRetain))
		if c == nil && s.usedBytes(m) > arith.MulDiv(s.param(StateBudget), 9, 10) {
			c = m.Victim(s.param(MinRetain))
		}
		if c == nil {
			c = m.VictimAbove(arith.MulDiv(s.param(StateBudget)/accountsPerBudget, 9, 10), s.param(MinRetain))
		}
		if c == nil {
			return
		}
		s.prune(c)
	}
}

// applyWithinBudget runs the handler of a transaction that may add rows, and then prunes history to make room for them.
// If the budget or an account's share is already exceeded, the transaction needs to free only as much as it adds. A
// lower budget therefore rejects nothing while there is history.
func (s *State) applyWithinBudget(r *rule, p Payload) Code {
	m := s.currentMeter()
	usedBefore, accountsBefore := s.usedBytes(m), len(s.accounts.rows)
	s.usesReservedRoom = false
	if code := r.apply(s, p); code != OK || s.usesReservedRoom {
		return code
	}
	budget := s.param(StateBudget)
	share := budget / accountsPerBudget
	if accounts := len(s.accounts.rows); accounts > accountsBefore && uint64(accounts)*accountBytes > share {
		return ErrShareFull
	}
	grown := m.update()
	prunes := uint64(minPrunesPerTransaction)
	for _, g := range grown {
		prunes += (m.TotalOf(g.account) - g.before) / bytesPerPrune
	}
	if p.Type() == TypeVoterEnrol { // the seat counts for the client, who must not keep voters out by filling its share
		grown = nil
	}
	tryPrune := func(c *usage.Charge) bool {
		if c == nil || prunes == 0 {
			return false
		}
		prunes--
		s.prune(c)
		m.update()
		return true
	}
	for _, g := range grown {
		for m.TotalOf(g.account) > max(share, g.before) {
			if !tryPrune(m.VictimOf(g.account, s.param(MinRetain))) {
				return ErrShareFull
			}
		}
	}
	for s.usedBytes(m) > max(budget, usedBefore) {
		if !tryPrune(m.Victim(s.param(MinRetain))) {
			return ErrStateFull
		}
	}
	return OK
}

// hasRoomForEnclave reports whether the ledger can store the counter of another enclave. Without room, the enclave's
// verdict is still accepted. It cannot be replayed, because it names its service and epoch.
func (s *State) hasRoomForEnclave() bool {
	if !s.enforcesBudget() {
		return true
	}
	budget, counters := s.param(StateBudget), uint64(len(s.enclaveCounters.rows)+1)
	return s.usedBytes(s.currentMeter())+enclaveBytes <= budget && counters*enclaveBytes <= budget/accountsPerBudget
}

// StateUsage reports how much of its budget the state uses, for the hosts in this module. The report is zero until a
// budget is enforced.
func (s *State) StateUsage() usage.Report {
	if s.restoreErr != nil || !s.enforcesBudget() {
		return usage.Report{}
	}
	return s.MeasureState()
}

// MeasureState is like StateUsage, but also reports on a ledger without a budget. It then scans the whole state.
func (s *State) MeasureState() usage.Report {
	m := s.currentMeter()
	r := m.Report()
	r.Used = s.usedBytes(m)
	if s.hasBudget() {
		r.Budget = s.param(StateBudget)
	} else {
		s.detachMeter()
	}
	return r
}
