// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// simulation is a simulated PAG deployment with one source and a Registrar.
type simulation struct {
	t           require.TestingT
	memberCount int
	config      Config
	net         netsim.Config
	evict       bool
	clocks      []netsim.ClockSpec // by member; members without an entry have exact clocks
	// adversaries holds the behaviour of each Byzantine node.
	adversaries     map[protocols.NodeID]protocols.Adversary
	updatesPerRound int
	updateSize      int // in bytes

	sim       *netsim.Sim
	nodes     []*Node
	registrar *Registrar
	// deliveryDelay[node][update] is one more than the number of rounds until delivery, or 0 if the update was not
	// delivered.
	deliveryDelay [][]uint8
	events        []string
	convictedAt   map[protocols.NodeID]protocols.Time // time of the first verdict against each node
}

const sourceID = protocols.FirstAgent

// paperSimulation returns n members in the paper's setting: f = m = 3, W = 2, and 40 updates of 938 bytes per second.
func paperSimulation(t require.TestingT, n int) *simulation {
	scheme, err := sethash.New("modelled-ristretto255")
	require.NoError(t, err)
	buffermap, err := sethash.NewBuffermap("mac", scheme)
	require.NoError(t, err)
	w := &simulation{
		t: t, memberCount: n, updatesPerRound: 40, updateSize: 938,
		adversaries: map[protocols.NodeID]protocols.Adversary{},
		convictedAt: map[protocols.NodeID]protocols.Time{},
	}
	w.config = Config{
		Relations: Relations{Successors: 3, Monitors: 3, Targets: 3},
		Genesis:   &Epoch{Members: protocols.Replicas(n), Sources: []protocols.NodeID{sourceID}},
		Scheme:    scheme, Buffermap: buffermap, Window: 2, Expiry: 8, Memory: 4,
		Round: time.Second, Start: protocols.Time(time.Second), Committee: protocols.Group{sourceID + 1},
		Sizes: PublishedSizes(),
	}
	place := topology.Path{Floor: int64(10 * time.Millisecond)}
	w.net = netsim.Config{
		Seed: 1, Table: protocols.NewMessageTable(MessageTypes()), NoRing: true,
		Topology: &topology.Topology{Places: []topology.Place{{Name: "here"}}, Paths: [][]topology.Path{{place}}},
	}
	return w
}

// setLoss sets the message loss rate, in parts per million.
func (w *simulation) setLoss(ppm int64) {
	w.net.Transport = netsim.Datagram
	w.net.Topology.Paths[0][0].LossPPM = ppm
	w.net.Topology.Paths[0][0].Burst = 1
	w.net.Topology.Places[0].Link.MTU = 65536 // one packet per message, so loss is independent of size
}

func (w *simulation) start() {
	c := &w.config
	c.Produce = func(_ protocols.NodeID, round uint64) [][]byte {
		list := make([][]byte, w.updatesPerRound)
		for i := range list {
			list[i] = make([]byte, w.updateSize)
			binary.BigEndian.PutUint64(list[i], round<<16|uint64(i))
		}
		return list
	}
	w.deliveryDelay = make([][]uint8, w.memberCount)
	c.Deliver = func(node protocols.NodeID, _ protocols.Time, round uint64, u *Update) {
		at := int(u.Created)*w.updatesPerRound + int(u.Index)
		for len(w.deliveryDelay[node]) <= at {
			w.deliveryDelay[node] = append(w.deliveryDelay[node], 0)
		}
		w.deliveryDelay[node][at] = uint8(round-u.Created) + 1
	}
	require.NoError(w.t, c.Check())
	w.net.Observers = append(w.net.Observers, eventRecorder{w})
	sim, err := netsim.New(w.net)
	require.NoError(w.t, err)
	w.sim = sim
	add := func(id protocols.NodeID, mk func() protocols.Node) {
		spec := netsim.HostSpec{}
		if int(id) < len(w.clocks) {
			spec.Clock = w.clocks[id]
		}
		host, err := sim.AddHost(spec)
		require.NoError(w.t, err)
		require.NoError(w.t, errorOf(sim.AddNode(netsim.NodeSpec{ID: id, Host: host, New: func() []protocols.Node {
			return []protocols.Node{mk()}
		}, Adversary: w.adversaries[id]})))
	}
	w.nodes = make([]*Node, w.memberCount+1)
	for i := range w.memberCount + 1 {
		id := protocols.NodeID(i)
		if i == w.memberCount {
			id = sourceID
		}
		add(id, func() protocols.Node {
			w.nodes[i] = New(c) // replaced at each restart
			return w.nodes[i]
		})
	}
	w.registrar = NewRegistrar(c, w.evict)
	add(sourceID+1, func() protocols.Node { return w.registrar })
}

func errorOf[T any](_ T, err error) error { return err }

// run advances the simulation to the start of the given round.
func (w *simulation) run(until int) {
	if w.sim == nil {
		w.start()
	}
	require.NoError(w.t, w.sim.Run(w.config.Start.Add(time.Duration(until)*w.config.Round)))
}

// deliveryRatio returns the share of the updates created in rounds [from, to) that were delivered, averaged over the
// nodes for which the given function returns true. A nil function selects all nodes.
func (w *simulation) deliveryRatio(from, to int, counts func(protocols.NodeID) bool) float64 {
	got, all := 0, 0
	for i, list := range w.deliveryDelay {
		if counts != nil && !counts(protocols.NodeID(i)) {
			continue
		}
		for u := from * w.updatesPerRound; u < to*w.updatesPerRound; u++ {
			all++
			if u < len(list) && list[u] > 0 {
				got++
			}
		}
	}
	return float64(got) / float64(all)
}

// verdicts returns a sorted list of the convictions, each with its node, offence and round.
func (w *simulation) verdicts() []string {
	var list []string
	for _, v := range w.registrar.Verdicts {
		list = append(list, fmt.Sprintf("%d %v in %d", v.Accused, v.Kind, v.Round))
	}
	slices.Sort(list)
	return list
}

// eventRecorder records the nodes' events and the time of each first conviction.
type eventRecorder struct{ sim *simulation }

func (l eventRecorder) Observe(at protocols.Time, node protocols.NodeID, e *protocols.Event) {
	if _, known := l.sim.convictedAt[e.Peer]; e.Kind == protocols.EventSuspect && !known {
		l.sim.convictedAt[e.Peer] = at
	}
	if len(l.sim.events) < 1000 {
		l.sim.events = append(l.sim.events, fmt.Sprintf("%v: %d: %v %d: %s", time.Duration(at), node, e.Kind, e.Peer,
			e.Note))
	}
}

// Exceeded implements protocols.BoundObserver.
func (l eventRecorder) Exceeded(_ protocols.Time, node protocols.NodeID, b protocols.Bound) {
	require.Fail(l.sim.t, "bound", "node %d has %d %s, more than %d", node, b.Value, b.Quantity, b.Max)
}

func (eventRecorder) Finish(protocols.Time) []protocols.Violation { return nil }

// skipIfShort skips a slow test under -short, which the race detector runs use. A single simulation has one goroutine,
// so only the campaigns can expose races.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
}
