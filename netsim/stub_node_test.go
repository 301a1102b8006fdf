// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

// stubNode is a node whose handlers are optional callbacks.
type stubNode struct {
	env     protocols.Env
	start   func(p *stubNode, b protocols.Boot)
	receive func(p *stubNode, e *protocols.Envelope, m protocols.Message)
	timeout func(p *stubNode, t protocols.Timer)
}

func (p *stubNode) Start(env protocols.Env, b protocols.Boot) {
	p.env = env
	if p.start != nil {
		p.start(p, b)
	}
}

func (p *stubNode) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if p.receive != nil {
		p.receive(p, e, m)
	}
}

func (p *stubNode) Timeout(t protocols.Timer) {
	if p.timeout != nil {
		p.timeout(p, t)
	}
}

func (p *stubNode) send(to protocols.NodeID, seq uint64, size int) {
	p.env.Send(to, &msg{tag: tagPrepare, Seq: seq, Data: make([]byte, size)})
}

// testSim is a simulation of stub nodes, by default one per host.
type testSim struct {
	*Sim
	t testing.TB
}

func newTestSim(t testing.TB, cfg Config) *testSim {
	t.Helper()
	if cfg.Table == nil {
		cfg.Table = testTable()
	}
	if cfg.Topology == nil {
		cfg.Topology = flatTopology(1, time.Millisecond, 0)
	}
	s, err := New(cfg)
	require.NoError(t, err)
	return &testSim{Sim: s, t: t}
}

func (s *testSim) addHost(spec HostSpec) HostID {
	h, err := s.AddHost(spec)
	require.NoError(s.t, err)
	return h
}

func (s *testSim) addStubNode(id int, lanes ...*stubNode) *stubNode {
	return s.addStubNodeOnHost(s.addHost(HostSpec{}), id, lanes...)
}

func (s *testSim) addStubNodeOnHost(h HostID, id int, lanes ...*stubNode) *stubNode {
	s.t.Helper()
	_, err := s.AddNode(NodeSpec{ID: protocols.NodeID(id), Host: h, New: func() []protocols.Node {
		var out []protocols.Node
		for _, l := range lanes {
			out = append(out, l)
		}
		return out
	}})
	require.NoError(s.t, err)
	return lanes[0]
}

func (s *testSim) run(d time.Duration) Stats {
	s.t.Helper()
	require.NoError(s.t, s.Run(protocols.Time(d)))
	return s.Stats()
}

// arrivalRecorder records when messages were handled.
type arrivalRecorder struct {
	times []protocols.Time
	seqs  []uint64
}

func (a *arrivalRecorder) receive(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
	if x, ok := m.(*msg); ok {
		a.times = append(a.times, p.env.Now())
		a.seqs = append(a.seqs, x.Seq)
	}
}

// wireSize returns the size on the link of a test message with size bytes of data.
func wireSize(size int) int64 {
	b, _ := (&msg{tag: tagPrepare, Data: make([]byte, size)}).MarshalMsg(nil)
	return WireBytes(Stream, 1500, 0, protocols.FrameSize("", len(b), protocols.SealMAC))
}

func editTopology(t *topology.Topology, change func(*topology.Topology)) *topology.Topology {
	change(t)
	return t
}
