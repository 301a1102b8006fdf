// SPDX-License-Identifier: Apache-2.0

package node

import (
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// FirstPortal is the first client id of the first portal: far from those of a load, which begin at
// protocols.FirstClient and are at most a million.
const FirstPortal = protocols.FirstClient + 10_000_000

// FirstOperator is the client id of the first process that changes the members.
const FirstOperator = protocols.FirstClient + 20_000_000

// PortalIDs is how many client ids a portal has. The first reads certified blocks (Reader), the second
// makes ledger time advance (Collector), and the others send what people ask for.
const PortalIDs = 64

// MaxPortals bounds the portals of a cluster.
const MaxPortals = 64

// Reader is the client of a portal that may fetch certified blocks.
func (g *Grant) Reader() protocols.NodeID { return protocols.NodeID(g.First) }

// Collector is the client of a portal whom the clocks of the replicas answer. One portal at a time
// should collect; the others are in reserve.
func (g *Grant) Collector() protocols.NodeID { return protocols.NodeID(g.First) + 1 }

// Senders are the clients of a portal that send transactions.
func (g *Grant) Senders() (first protocols.NodeID, count int) {
	return protocols.NodeID(g.First) + 2, g.Count - 2
}

// grants are all ranges of client ids that are not revoked.
func (c *Cluster) grants() []Grant {
	return slices.DeleteFunc(slices.Concat(c.users(), c.Backups, c.Operators), func(g Grant) bool { return slices.Contains(c.revoked, g.First) })
}

// users are those ranges whose processes have links that can be shaped and cut. The others, which operators use, have them as they are.
func (c *Cluster) users() []Grant {
	list := slices.Clone(c.Clients)
	for i, g := range c.Gateways {
		list = append(list, Grant{First: int64(gateway.First) + int64(i), Count: 1, TLS: g.TLS, Verify: g.Verify, Agree: g.Agree})
	}
	return append(list, c.Portals...)
}

// readers are the clients that may fetch certified blocks.
func (c *Cluster) readers() (ids protocols.Group) {
	if c == nil { // a System that was put together by hand
		return nil
	}
	for _, g := range c.possiblePortals() {
		ids = append(ids, g.Reader())
	}
	if len(c.Relays) > 0 && !Changing(c.scenario.Entry()) { // otherwise each epoch has its own
		ids = append(ids, c.followingReaders(c.Founding())...)
	}
	return ids
}

// Genesis returns what the people of the marketplace founded it with, nil if nobody did.
func (c *Cluster) Genesis() *founding.File { return c.founding }

// readGenesis reads the file of the genesis that a cluster names.
func (c *Cluster) readGenesis() error {
	for i, g := range c.Portals {
		if g.Count < 3 {
			return c.doc.Errorf("portals", "portal %d has %d client ids; it needs 3 or more, and edgebft cluster init grants %d", i, g.Count, PortalIDs)
		}
	}
	if c.GenesisFile == "" {
		return nil
	}
	var err error
	if c.founding, err = founding.Read(filepath.Join(c.Dir, c.GenesisFile)); err != nil {
		return err
	}
	s := c.scenario
	if got, want := len(c.founding.Validators), s.N; got != want || c.founding.F != s.F {
		return c.doc.Errorf("genesis", "%s has %d validators and f = %d, but the scenario has n = %d and f = %d", c.GenesisFile, got, c.founding.F, want, s.F)
	}
	return nil
}

// founded builds the application of a marketplace that people founded.
func (x *System) founded(c *Cluster, s *scenario.Scenario) (err error) {
	var collectors protocols.Group
	for _, g := range c.possiblePortals() {
		collectors = append(collectors, g.Collector())
	}
	x.Load, err = workloads.NewFounded(s.Spec(), c.Ledger(), workloads.Env{
		Scheme: auth.RealApp(), Outstanding: x.Entry.Outstanding, Origin: protocols.Time(c.Origin), Collector: collectors, Committee: x.present,
	})
	if err == nil && !c.CertifiesBlocks(c.Founding()) {
		x.addJournal()
	}
	return err
}
