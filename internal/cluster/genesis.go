// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// FirstPortal is the first client id of the first portal. It cannot collide with a load generator, which uses at most a
// million ids starting at protocols.FirstClient.
const FirstPortal = protocols.FirstClient + 10_000_000

// FirstOperator is the client id of the first process that submits reconfigurations.
const FirstOperator = protocols.FirstClient + 20_000_000

// PortalIDs is the number of client ids of a portal. The first client fetches certified blocks (Reader), the second
// client advances ledger time (Collector), and the other clients submit users' transactions.
const PortalIDs = 64

// MaxPortals is the maximum number of portals in a cluster.
const MaxPortals = 64

// Reader returns the client id with which a portal fetches certified blocks.
func (g *Grant) Reader() protocols.NodeID { return protocols.NodeID(g.First) }

// Collector returns the client id with which a portal collects the replicas' clock readings. One portal at a time
// should collect; the others are on standby.
func (g *Grant) Collector() protocols.NodeID { return protocols.NodeID(g.First) + 1 }

// Senders returns the range of client ids with which a portal sends transactions.
func (g *Grant) Senders() (first protocols.NodeID, count int) {
	return protocols.NodeID(g.First) + 2, g.Count - 2
}

// grants returns all ranges of client ids that are not revoked.
func (c *Cluster) grants() []Grant {
	return slices.DeleteFunc(slices.Concat(c.grantsWithLinkShaping(), c.Backups, c.Operators),
		func(g Grant) bool { return slices.Contains(c.revokedFirstIDs, g.First) })
}

// grantsWithLinkShaping returns the client ranges whose links can be shaped and partitioned. The links of backup and
// operator processes are never shaped.
func (c *Cluster) grantsWithLinkShaping() []Grant {
	return slices.Concat(c.Clients, c.gatewayGrants(), c.Portals)
}

func (c *Cluster) gatewayGrants() (list []Grant) {
	for i, g := range c.Gateways {
		ids := c.scenario.GatewayIDs(i)
		list = append(list, Grant{First: int64(ids[0]), Count: len(ids), TLS: g.TLS, Verify: g.Verify, Agree: g.Agree})
	}
	return list
}

// blockReaderIDs returns the ids of the clients that may fetch certified blocks.
func (c *Cluster) blockReaderIDs() (ids protocols.Group) {
	if c == nil { // the System was not built by NewSystem
		return nil
	}
	for _, g := range c.possiblePortalGrants() {
		ids = append(ids, g.Reader())
	}
	if len(c.Relays) > 0 && !Changing(c.scenario.Entry()) { // with reconfiguration, each epoch sets its own readers
		ids = append(ids, c.followerBlockReaders(c.Founding())...)
	}
	return ids
}

// Genesis returns the marketplace's genesis file, or nil if the cluster has none.
func (c *Cluster) Genesis() *founding.File { return c.genesisFile }

// readGenesis checks the portals' grants, and reads the genesis file if the cluster has one.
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
	if c.genesisFile, err = founding.Read(filepath.Join(c.Dir, c.GenesisFile)); err != nil {
		return err
	}
	s := c.scenario
	if got, want := len(c.genesisFile.Validators), s.N; got != want || c.genesisFile.F != s.F {
		return c.doc.Errorf("genesis", "%s has %d validators and f = %d, but the scenario has n = %d and f = %d", c.GenesisFile, got, c.genesisFile.F, want, s.F)
	}
	return nil
}

// buildGenesisWorkload builds the application of a marketplace with a genesis file.
func (x *System) buildGenesisWorkload(c *Cluster, s *scenario.Scenario) (err error) {
	var collectors protocols.Group
	for _, g := range c.possiblePortalGrants() {
		collectors = append(collectors, g.Collector())
	}
	x.Load, err = workloads.NewFounded(s.Spec(), c.Ledger(), workloads.Env{
		Scheme: auth.RealApp(), Outstanding: x.Entry.Outstanding, Origin: protocols.Time(c.Origin), Collector: collectors, Committee: x.currentCommittee,
	})
	if err == nil && c.InitialVersion > 1 { // configure for the first epoch, whose blocks other programs execute
		unprepared, first := x.Load.NewApplication, c.Founding()
		x.Load.NewApplication = func() protocols.Application {
			app := unprepared()
			Prepare(x, app, first)
			return app
		}
	}
	if err == nil && !c.CertifiesBlocks(c.Founding()) {
		x.addJournal()
	}
	return err
}
