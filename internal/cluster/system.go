// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads"
)

// scenarioChainID is the chain id of ledgers that are derived from a scenario.
const scenarioChainID = 7

// System holds the protocol, application and peer directory that a process builds from a cluster's files.
type System struct {
	Directory *nettcp.Directory
	Entry     *protocols.Entry
	Table     *protocols.MessageTable
	// Load is the workload: the application, its agents, and the request generators of its clients.
	Load *workloads.Workload

	cluster             *Cluster
	epochs              *epochTracker
	unjournaledWorkload *workloads.Workload          // Load without its journal wrapper; nil if it has no journal
	linksFromPeers      atomic.Pointer[[]epoch.Link] // see EpochExchange
	// ignoresLaterEpochs is set for an offline replay of a replica's log, where entering a later epoch would replace the
	// state from that log.
	ignoresLaterEpochs bool

	followersUnsupportedErr error // why the cluster cannot have followers, or nil
}

// epochTracker holds the latest epoch that a node of this process has entered.
type epochTracker struct {
	onEnter func(r *epoch.Record, links []epoch.Link)

	mu     sync.Mutex
	record *epoch.Record
	links  []epoch.Link
}

func (h *epochTracker) enter(r *epoch.Record, links []epoch.Link) {
	h.mu.Lock()
	if r.Epoch > h.record.Epoch {
		h.record, h.links = r, slices.Clip(links)
	}
	h.mu.Unlock()
	if h.onEnter != nil {
		h.onEnter(r, links)
	}
}

// Epoch returns the latest epoch that a node of this process has verified, and the chain that proves it.
func (x *System) Epoch() (*epoch.Record, []epoch.Link) {
	x.epochs.mu.Lock()
	defer x.epochs.mu.Unlock()
	return x.epochs.record, x.epochs.links
}

// Follow registers a callback that runs whenever a node of this process enters an epoch. The callback runs on that
// node's event loop. Call Follow before the nodes start.
func (x *System) Follow(entered func(r *epoch.Record, links []epoch.Link)) {
	x.epochs.onEnter = entered
}

// EnterEpoch records an epoch that a follower has verified, and calls the function given to Follow.
func EnterEpoch(x *System, r *epoch.Record, links []epoch.Link) { x.epochs.enter(r, links) }

// Of returns the cluster from which a system was built.
func Of(x *System) *Cluster { return x.cluster }

// NewSystem builds the application and its clients for the scenario s, which may differ from the cluster's scenario
// only in its load. If s is nil, the system runs only protocol clients: its Load is empty, and the program need not
// contain the application.
func NewSystem(c *Cluster, s *scenario.Scenario) (*System, error) {
	return newSystem(c, s, cmp.Or(s, c.scenario).Entry())
}

// NewReplicaSystem is like [NewSystem], but also applies the settings from a replica's node file.
func NewReplicaSystem(c *Cluster, n *Node, s *scenario.Scenario) (*System, error) {
	c.backgroundSnapshots = n.BackgroundSnapshots
	return NewSystem(c, s)
}

func newSystem(c *Cluster, s *scenario.Scenario, e *protocols.Entry) (*System, error) {
	x := &System{cluster: c, epochs: &epochTracker{record: new(epoch.Record)}}
	if c.initialReplicaCount > 0 {
		x.epochs.record = c.Founding()
	}
	var err error
	if x.Directory, err = c.Directory(); err != nil {
		return nil, err
	}
	if x.Entry, err = c.withEpochs(e, epoch.Options{
		Known: x.knownLinksFunc(), Entered: x.epochs.enter, Application: x.applicationAt, Migrate: x.removeJournal,
		Prepare: func(app protocols.Application, r *epoch.Record) { Prepare(x, app, r) }, Supports: c.checkApplicationRules,
	}); err != nil {
		return nil, err
	}
	if x.Entry.Hosts&protocols.OnTCP == 0 {
		return nil, fmt.Errorf("%s does not run over TCP; edgebft list protocols shows which protocols do", e.Name)
	}
	if s == nil {
		x.Load = new(workloads.Workload)
		table := x.Entry.Messages()
		if app, err := c.scenario.Application(); err == nil { // only built-in applications add message types
			table = app.Table(x.Entry, c.scenario.Gateways != nil)
		}
		x.setMessageTable(table)
		return x, nil
	}
	app, err := s.Application()
	if err != nil {
		return nil, err
	}
	x.setMessageTable(app.Table(x.Entry, s.Gateways != nil))
	if c.genesisFile != nil {
		return x, x.buildGenesisWorkload(c, s)
	}
	x.Load, err = workloads.New(s.Spec(), workloads.Env{
		Scheme: auth.RealApp(), Chain: scenarioChainID, Successors: c.Restored.successorChainIDs(), N: s.N, F: s.F,
		Minimum: x.Entry.FaultModel != protocols.Byzantine,
		Clients: s.Spread(), Outstanding: x.Entry.Outstanding, Origin: protocols.Time(c.Origin),
		Collector: protocols.Group{protocols.FirstClient + protocols.NodeID(s.Clients)}, Seed: uint64(s.Seed), Committee: x.currentCommittee,
		Cofactored: c.WorkloadSignatures == string(auth.Batch), Rules: uint8(c.WorkloadRules),
	})
	return x, err
}

// ScriptTime returns the virtual time that all clocks of x report, or nil unless the workload has a steady start.
func ScriptTime(x *System) *clockview.ScriptTime {
	for _, agent := range x.Load.Agents {
		if agent.View != nil {
			return agent.View.Script
		}
	}
	return nil
}

// ShareApplication copies the application constructors and the genesis from another system of the same cluster into x.
func ShareApplication(x, from *System) {
	x.Load, x.unjournaledWorkload = from.Load, from.unjournaledWorkload
}

// Config returns the configuration of a node.
func (x *System) Config(self protocols.NodeID, s *scenario.Scenario) *protocols.Config {
	return &protocols.Config{
		Cluster: x.Directory.Cluster, Self: self, N: s.N, F: s.F, Replicas: protocols.Replicas(s.N),
		Options: s.Options.Resolved, NewApplication: x.Load.NewApplication, Readers: x.cluster.blockReaderIDs(),
		Keepers: x.cluster.backupClientIDs(), Inherited: x.cluster.restoredStateOpener(),
	}
}

// StorageGenesis returns the digest that binds a replica's stored data to the cluster's initial state.
func StorageGenesis(x *System) protocols.Digest {
	c, genesis := x.cluster, protocols.Digest{}
	if c.genesisFile != nil {
		genesis = c.genesisFile.Hash()
	} else {
		genesis = x.Load.NewApplication().Root()        // slow for a large initial state
		if c.WorkloadSignatures == string(auth.Batch) { // differing signature rules could cause divergence
			genesis = sha256.Sum256(append([]byte("edgebft/workload signatures/batch"), genesis[:]...))
		}
	}
	if c.BatchDigest == 2 && x.Entry.Name == "rbft" { // logged votes are valid for only one digest version
		genesis = sha256.Sum256(append([]byte("edgebft/batch digest/2"), genesis[:]...))
	}
	if c.Resolved().Edge() { // the option "edge" changes batch digests, too
		genesis = sha256.Sum256(append([]byte("edgebft/option edge"), genesis[:]...))
	}
	if c.InitialStateBudget > 0 { // replicas with different budgets would diverge once the store is full
		genesis = sha256.Sum256(fmt.Appendf(genesis[:], "edgebft/state budget/%d", c.InitialStateBudget))
	}
	// Include the initial version, because replicas that disagree on it could diverge. Change only the last byte,
	// because operators compare the digest's prefix with the hash of the genesis file.
	if c.InitialVersion > 1 {
		genesis[len(genesis)-1] ^= byte(c.InitialVersion)
	}
	return c.Restored.genesisDigest(genesis)
}

// Stopping is the timeout for a node's shutdown.
const Stopping = 10 * time.Second
