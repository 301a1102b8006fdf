// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

var (
	here  = protocols.Point{Name: "test/here"}
	there = protocols.Point{Name: "test/there"}
)

// passing passes some points every millisecond and notes which fired.
func passing(points ...*protocols.Point) (*puppet, *[]string) {
	var fired []string
	return &puppet{
		start: func(p *puppet, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
		timeout: func(p *puppet, _ protocols.Timer) {
			for _, at := range points {
				if protocols.PointsOf(p.env.Sub("inner")).Hit(at) {
					fired = append(fired, fmt.Sprint(int64(p.env.Now())/int64(ms), " ", at.Name))
				}
			}
			p.env.SetTimer(ms, 0, 0)
		},
	}, &fired
}

// hits runs one node that passes points a thousand times.
func hits(t *testing.T, id int, on []string, points ...*protocols.Point) ([]string, *stage) {
	s := newStage(t, Config{Seed: 5, Points: on})
	p, fired := passing(points...)
	for other := range id { // so that the node has another endpoint
		s.add(other, &puppet{})
	}
	s.add(id, p)
	s.run(1000*ms + 1)
	return *fired, s
}

// A quarter of the passes of a point that is on fire, at every node in its own way,
// whatever other points there are; nothing fires at one that is off.
func TestPoints(t *testing.T) {
	alone, s := hits(t, 0, []string{"test/here"}, &here)
	require.InDelta(t, 250, len(alone), 40)
	require.Equal(t, []PointStats{{Name: "test/here", Passes: 1000, Fired: uint64(len(alone))}}, s.PointStats())

	both, s := hits(t, 0, []string{"test/there", "test/here"}, &there, &here)
	var of []string
	for _, x := range both {
		if x[len(x)-len(here.Name):] == here.Name {
			of = append(of, x)
		}
	}
	require.Equal(t, alone, of, "another point disturbs no draw")
	require.NotEqual(t, s.PointStats()[0].Fired, s.PointStats()[1].Fired)

	other, _ := hits(t, 1, []string{"test/here"}, &here)
	require.NotEqual(t, alone, other)

	off, s := hits(t, 0, []string{"test/there"}, &here)
	require.Empty(t, off)
	require.Equal(t, []PointStats{{Name: "test/there"}}, s.PointStats())
	off, s = hits(t, 0, nil, &here)
	require.Empty(t, off)
	require.Empty(t, s.PointStats())

	_, err := New(Config{Table: testTable(), Topology: flat(1, ms, 0), Points: []string{"test/here", "test/here"}})
	require.ErrorContains(t, err, `point "test/here" is enabled twice`)
}

// The Env that an adversary decorates has no points.
func TestLiarsHaveNoPoints(t *testing.T) {
	type decorated struct{ protocols.Env }
	s := newStage(t, Config{Points: []string{"test/here"}})
	s.add(0, &puppet{start: func(p *puppet, _ protocols.Boot) {
		require.NotNil(t, protocols.PointsOf(p.env))
		require.Nil(t, protocols.PointsOf(decorated{p.env}))
	}})
	s.run(ms)
}

// Passing a point that is off allocates nothing.
func TestPointsCostNothingWhenOff(t *testing.T) {
	var off *protocols.Points
	require.Zero(t, testing.AllocsPerRun(100, func() {
		if off.Hit(&here) {
			t.Fail()
		}
	}))
}

// At the point of the disk a sync leaves out what nobody asked to be durable at the
// end of the log, and nothing else; whoever logged it lives on without it.
func TestLazyTail(t *testing.T) {
	lost := make(map[string]int)
	for seed := range uint64(40) {
		for name, on := range map[string][]string{"on": {lazyTail.Name}, "off": nil} {
			var boots []protocols.Boot
			s := newStage(t, Config{Seed: seed, Points: on, Profile: diskProfile(), Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(ms), For: ms, Nodes: ids(0)}}})
			s.add(0, &puppet{start: func(p *puppet, b protocols.Boot) {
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
