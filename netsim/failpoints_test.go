// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

var (
	firstFailpoint  = protocols.Point{Name: "test/here"}
	secondFailpoint = protocols.Point{Name: "test/there"}
)

// newFailpointNode returns a node that reaches the given failpoints every millisecond, and the list of those that
// fired.
func newFailpointNode(points ...*protocols.Point) (*stubNode, *[]string) {
	var fired []string
	return &stubNode{
		start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
		timeout: func(p *stubNode, _ protocols.Timer) {
			for _, at := range points {
				if protocols.PointsOf(p.env.Sub("inner")).Hit(at) {
					fired = append(fired, fmt.Sprint(int64(p.env.Now())/int64(ms), " ", at.Name))
				}
			}
			p.env.SetTimer(ms, 0, 0)
		},
	}, &fired
}

// runFailpoints runs one node that reaches the given failpoints 1,000 times. The argument on lists the enabled
// failpoints.
func runFailpoints(t *testing.T, id int, on []string, points ...*protocols.Point) ([]string, *testSim) {
	s := newTestSim(t, Config{Seed: 5, Points: on})
	p, fired := newFailpointNode(points...)
	for other := range id { // gives the node a different endpoint
		s.addStubNode(other, &stubNode{})
	}
	s.addStubNode(id, p)
	s.run(1000*ms + 1)
	return *fired, s
}

// An enabled failpoint fires a quarter of the time, independently of other nodes and other failpoints. A disabled
// failpoint never fires.
func TestFailpointsFireIndependently(t *testing.T) {
	alone, s := runFailpoints(t, 0, []string{"test/here"}, &firstFailpoint)
	require.InDelta(t, 250, len(alone), 40)
	require.Equal(t, []PointStats{{Name: "test/here", Passes: 1000, Fired: uint64(len(alone))}}, s.PointStats())

	both, s := runFailpoints(t, 0, []string{"test/there", "test/here"}, &secondFailpoint, &firstFailpoint)
	var of []string
	for _, x := range both {
		if x[len(x)-len(firstFailpoint.Name):] == firstFailpoint.Name {
			of = append(of, x)
		}
	}
	require.Equal(t, alone, of, "a second failpoint must not change when the first fires")
	require.NotEqual(t, s.PointStats()[0].Fired, s.PointStats()[1].Fired)

	other, _ := runFailpoints(t, 1, []string{"test/here"}, &firstFailpoint)
	require.NotEqual(t, alone, other)

	off, s := runFailpoints(t, 0, []string{"test/there"}, &firstFailpoint)
	require.Empty(t, off)
	require.Equal(t, []PointStats{{Name: "test/there"}}, s.PointStats())
	off, s = runFailpoints(t, 0, nil, &firstFailpoint)
	require.Empty(t, off)
	require.Empty(t, s.PointStats())

	_, err := New(Config{
		Table: testTable(), Topology: flatTopology(1, ms, 0), Points: []string{"test/here", "test/here"},
	})
	require.ErrorContains(t, err, `point "test/here" is enabled twice`)
}

// An Env that an adversary decorates has no failpoints.
func TestByzantineEnvHasNoFailpoints(t *testing.T) {
	type decorated struct{ protocols.Env }
	s := newTestSim(t, Config{Points: []string{"test/here"}})
	s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
		require.NotNil(t, protocols.PointsOf(p.env))
		require.Nil(t, protocols.PointsOf(decorated{p.env}))
	}})
	s.run(ms)
}

// Reaching a disabled failpoint allocates nothing.
func TestDisabledFailpointDoesNotAllocate(t *testing.T) {
	var off *protocols.Points
	require.Zero(t, testing.AllocsPerRun(100, func() {
		if off.Hit(&firstFailpoint) {
			t.Fail()
		}
	}))
}

// When lazyTailFailpoint fires, a sync skips exactly those records at the end of the log that were written with
// LogLazily. The node restarts without them.
func TestLazyTailSkipsOnlyTrailingLazyRecords(t *testing.T) {
	lost := make(map[string]int)
	for seed := range uint64(40) {
		for name, on := range map[string][]string{"on": {lazyTailFailpoint.Name}, "off": nil} {
			var boots []protocols.Boot
			s := newTestSim(t, Config{
				Seed: seed, Points: on, Profile: diskProfile(),
				Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(ms), For: ms, Nodes: ids(0)}},
			})
			s.addStubNode(0, &stubNode{start: func(p *stubNode, b protocols.Boot) {
				boots = append(boots, b)
				if b.Kind == protocols.Fresh {
					p.env.LogLazily(record(1))
					p.env.Log(record(2))
					p.env.LogLazily(record(3))
				}
			}})
			s.run(3 * ms)
			require.Len(t, boots, 2)
			found := recordSeqs(boots[1])
			require.Equal(t, []uint64{1, 2, 3}[:len(found)], found)
			require.GreaterOrEqual(t, len(found), 2)
			lost[name] += 3 - len(found)
		}
	}
	require.Zero(t, lost["off"])
	require.InDelta(t, 10, lost["on"], 7)
}
