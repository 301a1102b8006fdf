// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// ledgerBudgetCommand sets the budget of a marketplace.
const ledgerBudgetCommand = "edgebft portal param state_budget SIZE"

// BudgetCommand returns the command that changes the budget of the cluster's state.
func BudgetCommand(c *Cluster) string {
	if c.isMarketplace() {
		return ledgerBudgetCommand
	}
	return fmt.Sprintf("edgebft cluster upgrade %s --set %s=SIZE", c.Dir, StoreBudgetSetting)
}

func (c *Cluster) isMarketplace() bool {
	app, err := c.scenario.Application()
	return c.genesisFile != nil || err == nil && app.Ledger
}

// StateTooLarge returns the error for a state whose snapshot exceeds budget.MaxStateBytes.
func StateTooLarge(bytes uint64) error {
	return fmt.Errorf("the state has %d MiB, but transfers and backups are limited to %d MiB; a marketplace "+
		"prunes its history after %q; in a store, delete data and stop the growth with %q "+
		"(see docs/operations/memory.md)", (bytes-1)>>20+1, budget.MaxStateBytes>>20,
		ledgerBudgetCommand, "edgebft cluster upgrade --set state_budget=SIZE")
}

// LogOversizedStates returns an event observer that logs when a peer's state is too large to fetch, at most once a
// minute. All event loops of a host may share the observer. logger may be nil.
func LogOversizedStates(logger *slog.Logger) func(protocols.Time, protocols.NodeID, *protocols.Event) {
	var next atomic.Int64
	return func(at protocols.Time, _ protocols.NodeID, ev *protocols.Event) {
		if ev.Note == budget.NoteStateTooLarge && int64(at) >= next.Load() && logger != nil {
			next.Store(int64(at.Add(time.Minute)))
			logger.Error("cannot fetch the state that a peer offers", "peer", ev.Peer, "error", StateTooLarge(ev.Index))
		}
	}
}
