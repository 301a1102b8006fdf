// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// loggingLanes returns the lanes of one node. The lanes take turns in calling the functions in turns, which write to
// the log. After a restart, they append the records that they read to *found.
func loggingLanes(found *[]uint64, boots *[]protocols.BootKind, lanes int, turns ...func(protocols.Env)) []*stubNode {
	var list []*stubNode
	for lane := range lanes {
		list = append(list, &stubNode{
			start: func(p *stubNode, b protocols.Boot) {
				*boots = append(*boots, b.Kind)
				if b.Kind != protocols.Fresh {
					*found = append(*found, recordSeqs(b)...)
					return
				}
				for i := lane; i < len(turns); i += lanes {
					p.env.SetTimer(110*us+time.Duration(i)*us/10, 0, uint64(i))
				}
			},
			timeout: func(p *stubNode, t protocols.Timer) { turns[t.Arg](p.env) },
		})
	}
	return list
}

func logAction(seq uint64) func(protocols.Env) { return func(e protocols.Env) { e.Log(record(seq)) } }

func lazyLogAction(seq uint64) func(protocols.Env) {
	return func(e protocols.Env) { e.LogLazily(record(seq)) }
}

// The lanes of a node share one log. A torn crash keeps a prefix of that log, so it never keeps a record of one lane
// while losing an earlier record of another.
func TestTornLogOfSeveralLanes(t *testing.T) {
	lengths := make(map[int]int)
	for seed := range uint64(80) {
		s := newTestSim(t, Config{
			Seed: seed, Profile: diskProfile(),
			Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(150 * us), For: ms, Torn: true, Nodes: ids(0)}},
		})
		found := []uint64{}
		var boots []protocols.BootKind
		s.addStubNode(0,
			loggingLanes(&found, &boots, 3, logAction(1), logAction(2), logAction(3), logAction(4), logAction(5))...)
		s.run(time.Second)
		slices.Sort(found)
		require.Equal(t, []uint64{1, 2, 3, 4, 5}[:len(found)], found, "seed %d", seed)
		lengths[len(found)]++
	}
	require.Len(t, lengths, 6, "every prefix length from 0 to 5 must occur: %v", lengths)
}

// A sync may skip a record written with LogLazily only if all later records, of any lane, are lazy too.
func TestSyncSkipsOnlyTrailingLazyRecordsAcrossLanes(t *testing.T) {
	short := 0
	for seed := range uint64(40) {
		s := newTestSim(t, Config{
			Seed: seed, Points: []string{lazyTailFailpoint.Name}, Profile: diskProfile(),
			Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(ms), For: ms, Nodes: ids(0)}},
		})
		found := []uint64{}
		var boots []protocols.BootKind
		s.addStubNode(0, loggingLanes(&found, &boots, 2, lazyLogAction(1), logAction(2), lazyLogAction(3))...)
		s.run(5 * ms)
		slices.Sort(found)
		require.Equal(t, []uint64{1, 2, 3}[:len(found)], found, "seed %d", seed)
		require.GreaterOrEqual(t, len(found), 2, "seed %d: lazy record 1 precedes synced record 2", seed)
		short += 3 - len(found)
	}
	require.NotZero(t, short)
}

// All lanes of an incarnation get the same boot kind, even a lane that starts after another lane has made a record
// durable.
func TestAllLanesGetTheSameBootKind(t *testing.T) {
	s := newTestSim(t, Config{Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(ms), For: ms, Wipe: true, Nodes: ids(0)}}})
	prof := &profile.Profile{Fsync: int64(100*us) * 1000}
	prof.Ops[protocols.OpSign].A = int64(ms) * 1000
	var kinds []protocols.BootKind
	lane := func(do func(protocols.Env)) *stubNode {
		return &stubNode{start: func(p *stubNode, b protocols.Boot) {
			kinds = append(kinds, b.Kind)
			do(p.env)
		}}
	}
	s.addStubNodeOnHost(s.addHost(HostSpec{Cores: 1, Profile: prof}), 0,
		lane(func(e protocols.Env) { e.Log(record(1)) }),
		lane(func(e protocols.Env) { e.Auth().Sign(tagPrepare, protocols.Digest{1}) }),
		lane(func(protocols.Env) {}))
	s.run(time.Second)
	w, f := protocols.Wiped, protocols.Fresh
	require.Equal(t, []protocols.BootKind{f, f, f, w, w, w}, kinds)
}
