// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 deprecated together with this package
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

// Ids of the first validator and the first edge node.
const (
	firstValidator = protocols.FirstClient + 1000
	firstEdge      = protocols.FirstAgent + 1000
)

// simulation is a simulated PBFT committee with edge nodes.
type simulation struct {
	*cluster.World
	cfg         *Config
	edges       []*Edge
	validators  []*Validator
	appliedAt   map[protocols.NodeID]map[uint64]protocols.Time // by edge node and ledger position
	certifiedAt map[uint64]protocols.Time                      // time of the first certificate, by position
	suspects    map[string]int
}

type setup struct {
	cluster.Setup
	edges     int
	blockSize uint64
	// adversaries holds the behaviour of each Byzantine validator agent or edge node.
	adversaries map[protocols.NodeID]protocols.Adversary
	config      func(*Config)
}

func newSimulation(t testing.TB, s setup) *simulation {
	t.Helper()
	w := &simulation{
		appliedAt: map[protocols.NodeID]map[uint64]protocols.Time{}, certifiedAt: map[uint64]protocols.Time{},
		suspects: map[string]int{},
	}
	scheme, err := sethash.New("modelled-ristretto255")
	require.NoError(t, err)
	buffermap, err := sethash.NewBuffermap("mac", scheme)
	require.NoError(t, err)
	s.Entry = pbft.Protocol()
	s.F = max(s.F, 1)
	s.N = 3*s.F + 1
	for i := range protocols.NodeID(s.N) {
		s.Readers = append(s.Readers, firstValidator+i)
	}
	if s.Options == nil {
		s.Options = map[string]int64{}
	}
	s.Options["block"] = int64(s.blockSize)
	if s.Topology == nil {
		s.Topology = cluster.OneHop()
		s.Topology.Paths = [][]topology.Path{{{Floor: int64(5 * time.Millisecond), Burst: 1}}}
	}
	var members []protocols.NodeID
	for i := range s.edges {
		members = append(members, firstEdge+protocols.NodeID(i))
	}
	app := s.App
	if app == nil {
		app = func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) }
	}
	s.App = func() protocols.Application { return roster.NewLedger(w.cfg.Roster, app()) }
	w.cfg = &Config{
		N: s.N, F: s.F, Block: s.blockSize, Validators: s.Readers, NewApplication: s.App, Protocol: &s.Entry,
		Roster: &roster.Config{Judge: auth.New(auth.NewModelled(cluster.ID, s.Seed+1).Keys(0), "", nil)},
		Gossip: &pag.Config{
			Relations: pag.Relations{Successors: 3, Monitors: 3, Targets: 3},
			Genesis:   &pag.Epoch{Members: members, Sources: s.Readers},
			Scheme:    scheme, Buffermap: buffermap, Window: 2, Expiry: 8, Memory: 4,
			Round: 250 * time.Millisecond, Start: protocols.Time(250 * time.Millisecond),
		},
		Applied: func(node protocols.NodeID, now protocols.Time, c *smr.Certificate) {
			if w.appliedAt[node] == nil {
				w.appliedAt[node] = map[uint64]protocols.Time{}
			}
			w.appliedAt[node][c.Applied] = now
		},
	}
	if s.config != nil {
		s.config(w.cfg)
	}
	require.NoError(t, w.cfg.Check())
	more := s.Config
	s.Config = func(c *netsim.Config) {
		var types []protocols.MessageType
		for _, mt := range c.Table.Types() {
			types = append(types, *mt)
		}
		c.Table = protocols.NewMessageTable(types, pag.MessageTypes(), MessageTypes(), roster.MessageTypes())
		c.Observers = append(c.Observers, eventRecorder{w})
		if more != nil {
			more(c)
		}
	}
	w.World = cluster.New(t, s.Setup)
	options, err := protocols.ResolveOptions(s.Entry.Options, s.Options)
	require.NoError(t, err)
	add := func(id protocols.NodeID, mk func() protocols.Node) {
		host, err := w.Sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		_, err = w.Sim.AddNode(netsim.NodeSpec{
			ID: id, Host: host, Adversary: s.adversaries[id], New: func() []protocols.Node {
				return []protocols.Node{mk()}
			},
		})
		require.NoError(t, err)
	}
	w.validators, w.edges = make([]*Validator, s.N), make([]*Edge, s.edges)
	for i := range w.validators {
		host, err := w.Sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		id := s.Readers[i]
		require.NoError(t, w.Sim.AddClients(netsim.ClientsSpec{
			Host: host, First: id, Count: 1,
			Adversary: s.adversaries[id], New: func(protocols.NodeID) protocols.Client {
				c := protocols.Config{
					Cluster: cluster.ID, Self: id, N: s.N, F: s.F, Replicas: protocols.Replicas(s.N), Options: options,
				}
				w.validators[i] = NewValidator(w.cfg, i, s.Entry.NewClient(&c))
				return w.validators[i]
			},
		}))
	}
	for i := range w.edges {
		add(members[i], func() protocols.Node { w.edges[i] = NewEdge(w.cfg); return w.edges[i] })
	}
	return w
}

type eventRecorder struct{ sim *simulation }

func (l eventRecorder) Observe(at protocols.Time, node protocols.NodeID, e *protocols.Event) {
	if _, known := l.sim.certifiedAt[e.Index]; e.Note == smr.Certified && !known {
		l.sim.certifiedAt[e.Index] = at
	}
	if e.Kind == protocols.EventSuspect || e.Kind == protocols.EventProtocol && node >= protocols.FirstClient {
		l.sim.suspects[fmt.Sprintf("%v %d: %s", e.Kind, e.Peer, e.Note)]++
	}
}

// Exceeded implements protocols.BoundObserver.
func (l eventRecorder) Exceeded(_ protocols.Time, node protocols.NodeID, b protocols.Bound) {
	panic(fmt.Sprintf("node %d has %d %s, more than %d", node, b.Value, b.Quantity, b.Max))
}

func (eventRecorder) Finish(protocols.Time) []protocols.Violation { return nil }

// deliveryRounds returns how many rounds after its certification a block reached the last edge node, and how many edge
// nodes it never reached. The function argument, if not nil, selects the edge nodes to consider.
func (w *simulation) deliveryRounds(applied uint64, counts func(i int) bool) (last, missing int) {
	for i := range w.edges {
		if counts != nil && !counts(i) {
			continue
		}
		x, ok := w.appliedAt[firstEdge+protocols.NodeID(i)][applied]
		if !ok {
			missing++
			continue
		}
		last = max(last, int(x.Sub(w.certifiedAt[applied])/w.cfg.Gossip.Round))
	}
	return last, missing
}
