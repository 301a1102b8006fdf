// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"cmp"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/journal"
)

// Portals normally follow the ledger by reading certified blocks. If the protocol certifies no blocks, the validators
// keep a journal in their state instead, and portals read that journal. A speculative protocol can enable block
// certificates at an epoch change. The journal is then removed.

// OptionsAt returns the protocol's options in the epoch of a record.
func OptionsAt(c *Cluster, r *epoch.Record) protocols.Options {
	set := make(map[string]int64)
	for _, s := range r.Settings {
		set[s.Name] = s.Value
	}
	return c.scenario.Options.Resolved.With(set)
}

// CertifiesBlocks reports whether portals follow certified blocks in the epoch of a record.
func (c *Cluster) CertifiesBlocks(r *epoch.Record) bool {
	s := c.scenario
	return s.Certifies() && (s.Entry().Finality != protocols.Speculative || OptionsAt(c, r).Int(scenario.BlockOption) > 0)
}

func (x *System) addJournal() {
	x.unjournaledWorkload = &workloads.Workload{NewApplication: x.Load.NewApplication}
	x.Load.NewApplication = func() protocols.Application {
		return journal.New(x.unjournaledWorkload.NewApplication().(*market.State))
	}
}

// applicationAt implements epoch.Options.Application. If the cluster began with a journal and no longer needs it in the
// epoch of r, applicationAt returns the constructor of the plain ledger. Otherwise it returns nil.
func (x *System) applicationAt(r *epoch.Record) func() protocols.Application {
	if x.unjournaledWorkload != nil && x.cluster.CertifiesBlocks(r) {
		return x.unjournaledWorkload.NewApplication
	}
	return nil
}

// removeJournal implements epoch.Options.Migrate. It returns a copy of the ledger without the journal that wraps it.
//
// Queries to the journal count as operations in the certified height, but never reach the inner ledger. The copy's
// height is therefore advanced to the journal's height.
func (x *System) removeJournal(app protocols.Application, next *epoch.Record) protocols.Application {
	old, journaled := app.(*journal.Ledger)
	if !journaled || x.applicationAt(next) == nil {
		return nil
	}
	var snapshot bytes.Buffer
	ledger := x.unjournaledWorkload.NewApplication().(*market.State)
	if err := cmp.Or(old.State.Snapshot(&snapshot), ledger.Restore(&snapshot)); err != nil {
		panic("node: cannot copy the ledger in memory: " + err.Error())
	}
	ledger.SkipTo(old.Version())
	return ledger
}

// Revive calls smr.Revive with the options and the application of the record's epoch.
func (x *System) Revive(a protocols.Auth, r *epoch.Record, state protocols.State, digest protocols.Digest) (*smr.Executor, error) {
	cfg := x.Config(protocols.FirstClient, x.cluster.scenario)
	length := OptionsAt(x.cluster, r).Int(scenario.BlockOption)
	block := smr.StateBlock(uint64(length), x.Entry.Finality == protocols.Speculative)
	cfg.Options = cfg.Options.With(map[string]int64{scenario.BlockOption: int64(block)})
	if app := x.applicationAt(r); app != nil {
		cfg.NewApplication = app
	}
	return smr.Revive(a, cfg, x.Entry.Outstanding, state, digest)
}
