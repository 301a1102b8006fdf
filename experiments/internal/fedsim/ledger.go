// SPDX-License-Identifier: Apache-2.0

package fedsim

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// hubChainID is the hub's chain id. Site i has hubChainID+i.
	hubChainID = 1
	// siteOpenRetryInterval is the interval at which unexecuted SiteOpen transactions are resubmitted through the next
	// portal.
	siteOpenRetryInterval = 3 * time.Second
)

// Ledger is the hub or a site.
type Ledger struct {
	Scenario *scenario.Scenario
	// Chain is the chain id and the cluster id.
	Chain   uint32
	Portals []portalsim.Handle
	// Admin and Spare are funded accounts that the load does not use. Admin first submits the SiteOpen transactions,
	// which connect this ledger to its peer ledgers.
	Admin, Spare market.Wallet
	// OnExecuted, if set, is called during a step for each transaction that any portal executes. app is that portal's
	// copy of the ledger.
	OnExecuted func(app protocols.Application, tx, result []byte)

	federation  *Federation
	assembly    *assembly.Assembly
	uplink      *portalsim.Uplink // nil at the hub
	siteOpenTxs [][]byte
	keys        []market.Key // public keys of the added accounts; constant after NewWorkload
	maxApplied  uint64       // the most operations that any portal's copy of the ledger has applied
	events      events
}

// String returns "hub" or, for example, "site 3".
func (l *Ledger) String() string {
	if l.Chain == hubChainID {
		return "hub"
	}
	return fmt.Sprint("site ", l.Chain-hubChainID)
}

// Begin starts to assemble the ledger's simulation. Call it instead of [assembly.Parts.Begin]. The second argument sets
// assembly.Options.Apart.
func (l *Ledger) Begin(parts *assembly.Parts, apart bool) (*assembly.Assembly, error) {
	a, err := parts.Begin(l.Scenario, assembly.Options{Cluster: uint64(l.Chain), Apart: apart, Federated: true})
	if err != nil {
		return nil, err
	}
	members := make([]epoch.Member, l.Scenario.N)
	for i := range members {
		public, _ := netsim.PublicOf(&a.Kernel, protocols.NodeID(i))
		members[i].Verify = public.Verify
	}
	founding := epoch.Founding(a.Entry.FaultModel, members, l.Scenario.F, 0, nil)
	a.Federation = &portalsim.Federation{
		Founding: federation.Validators{Cluster: uint64(l.Chain), Record: founding},
		Uplink:   l.uplink, Portals: l.Portals, OnExecuted: l.onExecuted,
	}
	l.assembly, a.Kernel.NoRing = a, true
	if l.Chain == hubChainID {
		err = addSitePlaces(a, l.federation.scenario.Federation)
	}
	return a, err
}

func (l *Ledger) onExecuted(now protocols.Time, app protocols.Application, tx, result []byte) {
	if l.OnExecuted != nil {
		l.OnExecuted(app, tx, result)
	}
	if federation.IsOperation(tx) && market.CodeOf(result) == market.OK {
		for _, r := range federation.Receipts(tx, result[2:]) {
			l.events.onReceipt(now, &r)
		}
	}
}

// Source returns the ledger's latest certified state. Call it between two steps. It returns nil while all portals are
// still catching up after a restart.
func (l *Ledger) Source() *relayer.Source {
	for i := range l.Portals {
		if l.Portals[i].Applied() >= l.maxApplied {
			return l.Portals[i].Source()
		}
	}
	return nil
}

func (f *Federation) signSiteOpenTxs(site *Ledger) error {
	hub := f.Ledgers[0]
	terms := &market.SiteOpen{
		Hub: hub.Chain, HubValidators: hub.assembly.Federation.Founding.Digest(),
		Site: site.Chain, SiteValidators: site.assembly.Federation.Founding.Digest(),
		Backing: federation.Supply(site.Source()), Window: uint32(f.scenario.Federation.Window),
	}
	for _, l := range []*Ledger{hub, site} {
		op, err := l.Admin.Tx(terms)
		if err != nil {
			return err
		}
		l.siteOpenTxs = append(l.siteOpenTxs, op)
	}
	return nil
}

// submitSiteOpens records the progress of the portals, and submits the SiteOpen transactions that the ledger has not
// executed.
func (l *Ledger) submitSiteOpens(now protocols.Time) {
	for i := range l.Portals {
		l.maxApplied = max(l.maxApplied, l.Portals[i].Applied())
	}
	if time.Duration(now)%siteOpenRetryInterval != 0 {
		return
	}
	if s := l.Source(); s != nil && len(s.Peers()) < len(l.siteOpenTxs) {
		l.Portals[int(time.Duration(now)/siteOpenRetryInterval)%len(l.Portals)].Submit(l.siteOpenTxs[len(s.Peers()):]...)
	}
}
