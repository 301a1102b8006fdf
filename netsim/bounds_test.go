// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// growingNode adds one entry at every timeout, and declares limit as its memory bound.
type growingNode struct {
	*stubNode
	entries, limit uint64
	boundsCalls    int
	started        bool
}

func (h *growingNode) Bounds(dst []protocols.Bound) []protocols.Bound {
	h.boundsCalls++
	if !h.started {
		panic("Bounds called before Start")
	}
	return append(dst, protocols.Bound{Quantity: "things", Value: h.entries, Max: h.limit},
		protocols.Bound{Quantity: "others", Max: 1})
}

func newGrowingNode(limit uint64) *growingNode {
	h := &growingNode{limit: limit}
	h.stubNode = &stubNode{
		start:   func(p *stubNode, _ protocols.Boot) { h.started, _ = true, p.env.SetTimer(ms, 0, 0) },
		timeout: func(p *stubNode, _ protocols.Timer) { h.entries++; p.env.SetTimer(ms, 0, 0) },
	}
	return h
}

// boundRecorder records bound violations, and stops the run after maxLines of them.
type boundRecorder struct {
	lines    []string
	maxLines int
}

func (*boundRecorder) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}
func (*boundRecorder) Finish(protocols.Time) []protocols.Violation                { return nil }

func (b *boundRecorder) Exceeded(at protocols.Time, node protocols.NodeID, x protocols.Bound) {
	b.lines = append(b.lines,
		fmt.Sprintf("%d us: node %d holds %d %s of %d", int64(at)/int64(us), node, x.Value, x.Quantity, x.Max))
}

func (b *boundRecorder) Stopped() string {
	if len(b.lines) >= b.maxLines {
		return "enough"
	}
	return ""
}

// passiveAdversary makes a node Byzantine without changing its behaviour.
type passiveAdversary struct{}

type opaqueNode struct{ protocols.Node }

func (passiveAdversary) Env(_ int, e protocols.Env) protocols.Env    { return e }
func (passiveAdversary) Node(_ int, n protocols.Node) protocols.Node { return opaqueNode{n} }

// Bounds are sampled every BoundsEvery steps of an incarnation and at the end of the run. Only violations are reported.
// Nodes that are down, not yet started or Byzantine are not sampled.
func TestBoundViolationsAreReported(t *testing.T) {
	for name, c := range map[string]struct {
		every, maxLines int
		adversary       protocols.Adversary
		faults          []Fault
		want            []string
	}{
		"every step": {
			1, 2, nil, nil,
			[]string{"4000 us: node 0 holds 4 things of 3", "5000 us: node 0 holds 5 things of 3", "5000 us: node 0 holds 5 things of 3"},
		},
		"every fourth": {
			4, 9, nil, nil, []string{"7000 us: node 0 holds 7 things of 3", "8700 us: node 0 holds 8 things of 3"},
		},
		"at the end": {0, 9, nil, nil, []string{"8700 us: node 0 holds 8 things of 3"}},
		"byzantine":  {1, 9, passiveAdversary{}, nil, nil},
		"down": {
			1, 9, nil,
			[]Fault{{Kind: FaultCrash, At: protocols.Time(4*ms + 500*us), Nodes: ids(0)}},
			[]string{"4000 us: node 0 holds 4 things of 3"},
		},
		"two incarnations": {
			1, 9, nil,
			[]Fault{{Kind: FaultCrash, At: protocols.Time(4*ms - 500*us), For: ms, Nodes: ids(0)}},
			[]string{"8500 us: node 0 holds 4 things of 3", "8700 us: node 0 holds 4 things of 3"},
		},
		"about to restart": {
			1, 9, nil, []Fault{{Kind: FaultCrash, At: protocols.Time(2 * ms), For: 6*ms + 700*us, Nodes: ids(0)}}, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			recorder := &boundRecorder{maxLines: c.maxLines}
			s := newTestSim(t, Config{
				BoundsEvery: c.every, Faults: c.faults, Observers: []protocols.Observer{recorder},
			})
			h, err := s.AddHost(HostSpec{})
			require.NoError(t, err)
			_, err = s.AddNode(NodeSpec{
				ID: 0, Host: h, Adversary: c.adversary,
				New: func() []protocols.Node { return []protocols.Node{newGrowingNode(3)} },
			})
			require.NoError(t, err)
			require.NoError(t, s.Run(protocols.Time(8*ms+700*us)))
			s.Finish()
			require.Equal(t, c.want, recorder.lines)
		})
	}
}

// Bounds are sampled only if a BoundObserver exists, and sampling does not change the trace.
func TestBoundsChecksDoNotChangeTheTrace(t *testing.T) {
	run := func(every int, observers ...protocols.Observer) (string, int) {
		s := newTestSim(t, Config{BoundsEvery: every, Observers: observers})
		h := newGrowingNode(100)
		host, err := s.AddHost(HostSpec{})
		require.NoError(t, err)
		_, err = s.AddNode(NodeSpec{ID: 1, Host: host, New: func() []protocols.Node { return []protocols.Node{h} }})
		require.NoError(t, err)
		return s.run(20 * ms).TraceHash, h.boundsCalls
	}
	hash, calls := run(1)
	require.Zero(t, calls)
	again, calls := run(1, &boundRecorder{maxLines: 1})
	require.Greater(t, calls, 10)
	require.Equal(t, hash, again)
	_, err := New(Config{Table: testTable(), Topology: flatTopology(1, ms, 0), BoundsEvery: -1})
	require.ErrorContains(t, err, "BoundsEvery is -1")
}
