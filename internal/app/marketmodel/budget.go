// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism sums do not depend on the order, and candidates for pruning are sorted

package marketmodel

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// budgetStart records when the state budget began.
type budgetStart struct {
	hasStarted              bool
	time, shortestRetention uint64
	firstEnforcedTick       uint64
}

func (l *Ledger) enforcesBudget() bool {
	return l.budget.hasStarted && l.tickNumber >= l.budget.firstEnforcedTick
}

func (l *Ledger) startBudget(delayTicks uint64) {
	if l.budget.hasStarted || l.currentParam(market.StateBudget) == 0 {
		return
	}
	shortest := l.paramAt(market.TRetain, 0)
	for _, s := range l.params[market.TRetain] {
		if s.effectiveAt <= l.appliedCount {
			shortest = min(shortest, l.paramAt(market.TRetain, s.effectiveAt))
		}
	}
	l.budget = budgetStart{true, l.now, shortest, l.tickNumber + delayTicks}
}

// census is the size of the state, and the objects that may be pruned.
type census struct {
	used      uint64
	byAccount map[uint64]uint64
	// history may be pruned early, and retained only after the retention. Both are sorted, oldest first.
	history, retained []prunable
}

// prunable is an object that has ended.
type prunable struct {
	ended, account, number uint64
	kind                   uint8
	id                     market.ID
	bytes                  uint64
	prune                  func()
}

func comparePrunable(a, b prunable) int {
	if a.ended != b.ended {
		return cmp.Compare(a.ended, b.ended)
	}
	return cmp.Or(cmp.Compare(a.account, b.account), cmp.Compare(a.number, b.number), cmp.Compare(a.kind, b.kind),
		compareIDs(a.id, b.id))
}

// firstAged returns the oldest object that matches, provided that it ended at least the given parameter's time ago.
func (l *Ledger) firstAged(list []prunable, age market.Param, matches func(prunable) bool) *prunable {
	i := slices.IndexFunc(list, matches)
	if i < 0 || list[i].ended > l.now || l.now-list[i].ended < l.currentParam(age) {
		return nil
	}
	return &list[i]
}

func anyObject(prunable) bool { return true }

func (l *Ledger) victimOf(c *census, acct uint64) *prunable {
	return l.firstAged(c.history, market.MinRetain, func(p prunable) bool { return p.account == acct })
}

// victimAbove returns the oldest history of the first of the eight largest holders of history that exceeds a limit and
// has some old enough.
func (l *Ledger) victimAbove(c *census, limit uint64) *prunable {
	held := make(map[uint64]uint64)
	for _, p := range c.history {
		held[p.account] += p.bytes
	}
	largest := slices.SortedFunc(maps.Keys(held), func(a, b uint64) int {
		return cmp.Or(cmp.Compare(held[b], held[a]), cmp.Compare(a, b))
	})
	for _, acct := range largest[:min(len(largest), 8)] {
		if p := l.victimOf(c, acct); p != nil && c.byAccount[acct] > limit {
			return p
		}
	}
	return nil
}

// victim prefers the largest holders of history, and otherwise returns the oldest history of all.
func (l *Ledger) victim(c *census) *prunable {
	return cmp.Or(l.victimAbove(c, 0), l.firstAged(c.history, market.MinRetain, anyObject))
}

// pruneAfterTick prunes what is past its retention, and then history down to 90 % of the budget and of each share.
func (l *Ledger) pruneAfterTick() {
	l.startBudget(64)
	for n := uint64(0); l.enforcesBudget() && n < l.currentParam(market.ExpiryBatch); n++ {
		c := l.takeCensus()
		p := cmp.Or(l.firstAged(c.history, market.TRetain, anyObject), l.firstAged(c.retained, market.TRetain, anyObject))
		if p == nil && c.used > mulDiv(l.currentParam(market.StateBudget), 9, 10) {
			p = l.victim(c)
		}
		p = cmp.Or(p, l.victimAbove(c, mulDiv(l.currentParam(market.StateBudget)/4, 9, 10)))
		if p == nil {
			return
		}
		p.prune()
	}
}

// executeWithinBudget is like execute, but rejects a transaction for which no room can be made. It does not list the
// types that add rows, so a comparison with the marketplace also shows that no other type makes the state grow.
func (l *Ledger) executeWithinBudget(p market.Payload) market.Code {
	switch p.(type) {
	case *market.ClockTick, *market.RemoteTransfer, *market.AttestedVerdict:
		return l.execute(p)
	}
	if !l.enforcesBudget() {
		return l.execute(p)
	}
	saved, before := l.clone(), l.takeCensus()
	l.usesReservedRoom = false
	code := l.execute(p)
	if code != market.OK || l.usesReservedRoom {
		return code
	}
	code = l.makeRoom(before, p)
	if code != market.OK {
		*l = *saved
	}
	return code
}

// makeRoom prunes history after a transaction, until its accounts and the state fit or are no larger than before.
func (l *Ledger) makeRoom(before *census, p market.Payload) market.Code {
	budget, c := l.currentParam(market.StateBudget), l.takeCensus()
	var grown []uint64
	attempts := uint64(16)
	for _, acct := range slices.Sorted(maps.Keys(c.byAccount)) {
		if c.byAccount[acct] > before.byAccount[acct] {
			grown = append(grown, acct)
			attempts += (c.byAccount[acct] - before.byAccount[acct]) / 128
		}
	}
	switch p.(type) {
	case *market.AccountOpen:
		if uint64(len(l.accounts))*accountSize > budget/4 {
			return market.ErrShareFull
		}
	case *market.KeyDeliver, *market.AuctionClose, *market.AwardCancel, *market.DeviceRevoke:
		grown = nil // an auction that ends passes its bids to its requester, and the reserved grant to its winner
	case *market.VoterEnrol:
		grown = nil
	}
	tryPrune := func(victim *prunable) bool {
		if victim == nil || attempts == 0 {
			return false
		}
		victim.prune()
		attempts--
		c = l.takeCensus()
		return true
	}
	for _, acct := range grown {
		for c.byAccount[acct] > max(budget/4, before.byAccount[acct]) {
			if !tryPrune(l.victimOf(c, acct)) {
				return market.ErrShareFull
			}
		}
	}
	for c.used > max(budget, before.used) {
		if !tryPrune(l.victim(c)) {
			return market.ErrStateFull
		}
	}
	return market.OK
}

func (l *Ledger) hasRoomForEnclave() bool {
	budget := l.currentParam(market.StateBudget)
	return !l.enforcesBudget() ||
		l.takeCensus().used+enclaveSize <= budget && uint64(len(l.enclaveCounters)+1)*enclaveSize <= budget/4
}

func (l *Ledger) compareUsage(s *market.State) error {
	if !l.enforcesBudget() {
		return nil
	}
	if got, want := s.StateUsage().Used, l.takeCensus().used; got != want {
		return fmt.Errorf("the state uses %d bytes of its budget; it should use %d", got, want)
	}
	return nil
}
