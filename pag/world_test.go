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

// world is a simulation of PAG with one source.
type world struct {
	t      require.TestingT
	n      int
	config Config
	net    netsim.Config
	evict  bool
	clocks []netsim.ClockSpec // of the members; none is right
	// adversaries by node; they are also what is expected to be blamed.
	adversaries map[protocols.NodeID]protocols.Adversary
	updates     int // per round
	size        int // of an update in bytes

	sim       *netsim.Sim
	nodes     []*Node
	registrar *Registrar
	got       [][]uint8 // rounds+1 that an update took, by node and update
	events    []string
	suspected map[protocols.NodeID]protocols.Time // when the first verdict about a node was found
}

const sourceID = protocols.FirstAgent

// reference is the setting of the paper: f = m = 3, W = 2, 40 updates of 938 bytes per second.
func reference(t require.TestingT, n int) *world {
	scheme, err := sethash.New("modelled-ristretto255")
	require.NoError(t, err)
	buffermap, err := sethash.NewBuffermap("mac", scheme)
	require.NoError(t, err)
	w := &world{t: t, n: n, updates: 40, size: 938, adversaries: map[protocols.NodeID]protocols.Adversary{}, suspected: map[protocols.NodeID]protocols.Time{}}
	w.config = Config{
		Relations: Relations{Successors: 3, Monitors: 3, Targets: 3},
		Genesis:   &Epoch{Members: protocols.Replicas(n), Sources: []protocols.NodeID{sourceID}},
		Scheme:    scheme, Buffermap: buffermap, Window: 2, Expiry: 8, Memory: 4,
		Round: time.Second, Start: protocols.Time(time.Second), Committee: protocols.Group{sourceID + 1}, Sizes: PublishedSizes(),
	}
	place := topology.Path{Floor: int64(10 * time.Millisecond)}
	w.net = netsim.Config{
		Seed: 1, Table: protocols.NewMessageTable(MessageTypes()), NoRing: true,
		Topology: &topology.Topology{Places: []topology.Place{{Name: "here"}}, Paths: [][]topology.Path{{place}}},
	}
	return w
}

// lossy lets messages get lost, in parts per million.
func (w *world) lossy(ppm int64) {
	w.net.Transport = netsim.Datagram
	w.net.Topology.Paths[0][0].LossPPM = ppm
	w.net.Topology.Paths[0][0].Burst = 1
	w.net.Topology.Places[0].Link.MTU = 65536 // loss is for each message, however long
}

func (w *world) start() {
	c := &w.config
	c.Produce = func(_ protocols.NodeID, round uint64) [][]byte {
		list := make([][]byte, w.updates)
		for i := range list {
			list[i] = make([]byte, w.size)
			binary.BigEndian.PutUint64(list[i], round<<16|uint64(i))
		}
		return list
	}
	w.got = make([][]uint8, w.n)
	c.Deliver = func(node protocols.NodeID, _ protocols.Time, round uint64, u *Update) {
		at := int(u.Created)*w.updates + int(u.Index)
		for len(w.got[node]) <= at {
			w.got[node] = append(w.got[node], 0)
		}
		w.got[node][at] = uint8(round-u.Created) + 1
	}
	require.NoError(w.t, c.Check())
	w.net.Observers = append(w.net.Observers, listener{w})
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
		require.NoError(w.t, second(sim.AddNode(netsim.NodeSpec{ID: id, Host: host, New: func() []protocols.Node { return []protocols.Node{mk()} }, Adversary: w.adversaries[id]})))
	}
	w.nodes = make([]*Node, w.n+1)
	for i := range w.n + 1 {
		id := protocols.NodeID(i)
		if i == w.n {
			id = sourceID
		}
		add(id, func() protocols.Node {
			w.nodes[i] = New(c) // the one of the present life
			return w.nodes[i]
		})
	}
	w.registrar = NewRegistrar(c, w.evict)
	add(sourceID+1, func() protocols.Node { return w.registrar })
}

func second[T any](_ T, err error) error { return err }

// run goes on until a round begins.
func (w *world) run(until int) {
	if w.sim == nil {
		w.start()
	}
	require.NoError(w.t, w.sim.Run(w.config.Start.Add(time.Duration(until)*w.config.Round)))
}

// delivery is the share of the updates made in some rounds that a node got, on average over
// the nodes that count.
func (w *world) delivery(from, to int, counts func(protocols.NodeID) bool) float64 {
	got, all := 0, 0
	for i, list := range w.got {
		if counts != nil && !counts(protocols.NodeID(i)) {
			continue
		}
		for u := from * w.updates; u < to*w.updates; u++ {
			all++
			if u < len(list) && list[u] > 0 {
				got++
			}
		}
	}
	return float64(got) / float64(all)
}

// verdicts lists who was convicted of what in which round.
func (w *world) verdicts() []string {
	var list []string
	for _, v := range w.registrar.Verdicts {
		list = append(list, fmt.Sprintf("%d %v in %d", v.Accused, v.Kind, v.Round))
	}
	slices.Sort(list)
	return list
}

// listener keeps what nodes suspect.
type listener struct{ w *world }

func (l listener) Observe(at protocols.Time, node protocols.NodeID, e *protocols.Event) {
	if _, known := l.w.suspected[e.Peer]; e.Kind == protocols.EventSuspect && !known {
		l.w.suspected[e.Peer] = at
	}
	if len(l.w.events) < 1000 {
		l.w.events = append(l.w.events, fmt.Sprintf("%v: %d: %v %d: %s", time.Duration(at), node, e.Kind, e.Peer, e.Note))
	}
}

// Exceeded implements protocols.BoundObserver.
func (l listener) Exceeded(_ protocols.Time, node protocols.NodeID, b protocols.Bound) {
	require.Fail(l.w.t, "bound", "node %d has %d %s, more than %d", node, b.Value, b.Quantity, b.Max)
}

func (listener) Finish(protocols.Time) []protocols.Violation { return nil }

// long leaves a test out where the race detector runs: the simulator is one goroutine, and campaigns run several worlds at once.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
}
