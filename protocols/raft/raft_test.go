// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// Without faults, a request costs one REQUEST, two answered APPENDs per follower (the entry and its commit), and one
// REPLY from the leader. It takes four one-way delays: REQUEST, APPEND, APPEND-REPLY, REPLY. Nothing is authenticated.
func TestCommonCaseCountsAndDelays(t *testing.T) {
	for _, c := range []struct{ n, delays int }{{1, 2}, {3, 4}, {5, 4}, {7, 4}} {
		t.Run(fmt.Sprint(c.n), func(t *testing.T) {
			const requests = 20
			sent := func(requests int) map[string]uint64 {
				w := newWorld(t, setup{n: c.n, clients: 1, perClient: requests, options: map[string]int64{"election_timeout": int64(time.Minute)}})
				w.Run(t, 300*time.Millisecond)
				require.Empty(t, w.Sim.Finish())
				require.Len(t, w.Samples, requests)
				for i, s := range w.Samples {
					if i > 0 { // the first request waits for the election
						require.Equal(t, time.Duration(c.delays)*hop, s.Finished.Sub(s.Sent))
					}
				}
				stats := w.Sim.Stats()
				for i := range c.n {
					for op, count := range stats.Node(protocols.NodeID(i)).Ops {
						switch protocols.Op(op) {
						case protocols.OpMAC, protocols.OpMACVerify, protocols.OpSign, protocols.OpVerify:
							require.Zero(t, count, "%s at replica %d", protocols.Op(op), i)
						}
					}
				}
				out := make(map[string]uint64)
				for _, mt := range stats.Types {
					out[mt.Name] = mt.Sent
				}
				return out
			}
			few, many := sent(10), sent(10+requests)
			others := uint64(c.n - 1)
			want := map[string]uint64{"REQUEST": requests, "REPLY": requests, "APPEND": 2 * others * requests, "APPEND-REPLY": 2 * others * requests}
			for name := range many {
				require.Equal(t, want[name], many[name]-few[name], name)
			}
			require.Equal(t, 2*others, few["REQUEST-VOTE"], "pre-vote and vote")
			require.Equal(t, others, few["VOTE"])
		})
	}
}

// A client retransmits before the reply can arrive. Its operation is executed and completed once, regardless of which
// replica receives it and which replica leads.
func TestDuplicatesAreExecutedOnce(t *testing.T) {
	for seed := range testenv.Size[uint64](1, 4) {
		options := fastOptions()
		options["client_timeout"], options["client_timeout_max"] = int64(2*time.Millisecond), int64(2*time.Millisecond)
		w := newWorld(t, setup{n: 3, clients: 3, perClient: 40, seed: seed, options: options, config: crash(40*time.Millisecond, 60*time.Millisecond, false, 0)})
		w.finish(t, time.Minute)
		w.requireConverged(t)
		stats := w.Sim.Stats()
		require.Greater(t, stats.Type("REQUEST").Sent, uint64(3*120))
		require.Equal(t, uint64(120), w.replicas[1].Executor().Executed())
	}
}

// A client may send requests only under its own ID, which the host authenticates.
func TestRequestsInTheNameOfOthersAreRefused(t *testing.T) {
	w := newWorld(t, setup{n: 3, clients: 2, perClient: 5, byzantine: actors{protocols.FirstClient + 1: cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if r, ok := m.(*protocols.Request); ok {
			c := r.Clone()
			c.Client = protocols.FirstClient + 7
			return c
		}
		return m
	})}})
	w.Run(t, 5*time.Second)
	require.Len(t, w.Samples, 5)
	stats := w.Sim.Stats()
	require.Greater(t, stats.Type("REQUEST").Sent, uint64(7))
	require.Equal(t, uint64(5), w.replicas[0].Executor().Executed())
}

// The tables and the log do not grow when ten times as many requests have been executed.
func TestMemoryStaysBounded(t *testing.T) {
	testenv.Campaign(t)
	w := newWorld(t, setup{n: 3, clients: 4, perClient: 2500, options: fastOptions()})
	size := func() int {
		o := w.orderers[1]
		return len(o.log.entries) + cap(o.requestedCheckpoints) + len(o.announcedSnapshots) + len(o.inFlight) + o.pending.Len()
	}
	w.Run(t, time.Second)
	early, done := size(), len(w.Samples)
	w.finish(t, time.Hour)
	require.Greater(t, len(w.Samples), 9*done)
	require.LessOrEqual(t, size(), early+32)
}

// Only the leader and one follower hold some committed entries. The leader is then partitioned, and the follower loses
// its disk. The entries must survive. The follower returns as a new member, whose vote does not count until the leader
// is back. Under its old member ID it would help to elect the third replica, which lacks the entries.
func TestWipedReplicaCannotElectAStaleLeader(t *testing.T) {
	play := func(bug func(*Orderer) zoo.Rule) (*world, int) {
		w := newWorld(t, setup{n: 3, clients: 4, perClient: 60, options: fastOptions(), bug: bug, config: func(c *netsim.Config) {
			partition(30*time.Millisecond, 30*time.Millisecond, ids{0, 1}, ids{2})(c)
			crash(60*time.Millisecond, 5*time.Millisecond, true, 1)(c)
			partition(60*time.Millisecond, 500*time.Millisecond, ids{0}, ids{1, 2})(c)
		}})
		w.Run(t, 550*time.Millisecond)
		return w, len(w.Samples)
	}
	w, early := play(nil)
	require.False(t, w.orderers[1].isMember())
	w.finish(t, time.Minute)
	require.Less(t, early, 240, "a majority that needs the wiped replica must not serve requests")
	w.requireConverged(t)

	w, _ = play(keepMemberIDAfterWipe)
	require.NotEmpty(t, w.Sim.Finish())
}

// Two replicas vote, crash, and elect one of themselves in the next term. Each votes once per term, even across
// restarts.
func TestVotesAreDurable(t *testing.T) {
	play := func(bug func(*Orderer) zoo.Rule) []protocols.Violation {
		w := newWorld(t, setup{n: 3, bug: bug, config: func(c *netsim.Config) {
			crash(3500*time.Microsecond, 0, false, 0)(c)
			crash(3600*time.Microsecond, time.Millisecond, false, 1, 2)(c)
		}})
		w.Run(t, 10*time.Second)
		stats := w.Sim.Stats()
		require.GreaterOrEqual(t, stats.Type("VOTE").Sent, uint64(3), w.state())
		return w.Sim.Finish()
	}
	require.Empty(t, play(nil))
	require.NotEmpty(t, play(omitVotesFromLog))
}

// Raft tolerates no Byzantine faults, but no message may cause a panic. At worst a replica stops and reports the
// reason.
func TestCorruptMessagesCauseNoPanic(t *testing.T) {
	for seed := range testenv.Size[uint64](2, 40) {
		r := rand.New(rand.NewPCG(seed, 1))
		number := func(v *uint64) {
			switch r.IntN(6) {
			case 0:
				*v = r.Uint64()
			case 1:
				*v += uint64(r.IntN(5))
			case 2:
				*v -= uint64(r.IntN(3))
			}
		}
		w := newWorld(t, setup{n: 3, clients: 2, perClient: 1000, seed: seed, options: fastOptions(), byzantine: actors{2: cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if r.IntN(3) > 0 {
				return m
			}
			switch m := m.(type) {
			case *Append:
				c := *m
				c.Entries = append([]Entry(nil), m.Entries...)
				number(&c.Head.Term)
				number(&c.Index)
				number(&c.LogTerm)
				number(&c.Commit)
				for i := range c.Entries {
					number(&c.Entries[i].Term)
					c.Entries[i].Kind += uint8(r.IntN(2))
				}
				return &c
			case *AppendReply:
				c := *m
				number(&c.Index)
				number(&c.RejectHint)
				number(&c.LogTerm)
				return &c
			case *Heartbeat:
				c := *m
				number(&c.Head.Term)
				number(&c.Commit)
				return &c
			case *Vote:
				return &Append{Head: m.Head, Index: r.Uint64N(50), Commit: r.Uint64N(50), Entries: []Entry{{Term: m.Head.Term, Kind: 2, Data: []byte{1}}}}
			case *HeartbeatReply:
				return &Snapshot{Head: m.Head, Index: r.Uint64N(500), IndexTerm: m.Head.Term, Members: initialMembers(3)}
			}
			return m
		})}})
		w.Run(t, time.Second)
	}
}

// The library's messages survive encoding and decoding unchanged.
func TestWireConversionRoundTrip(t *testing.T) {
	w := newWorld(t, setup{n: 3})
	w.Run(t, 20*time.Millisecond)
	o := w.orderers[1]
	for _, m := range []*raftpb.Message{
		{Type: raftpb.MsgVote.Enum(), Index: proto.Uint64(7), LogTerm: proto.Uint64(3)},
		{Type: raftpb.MsgPreVote.Enum(), Index: proto.Uint64(7), LogTerm: proto.Uint64(3)},
		{Type: raftpb.MsgApp.Enum(), Index: proto.Uint64(1), LogTerm: proto.Uint64(1), Commit: proto.Uint64(2), Entries: toEntries(2, []Entry{{Term: 2, Data: []byte("x")}})},
		{Type: raftpb.MsgAppResp.Enum(), Index: proto.Uint64(1), LogTerm: proto.Uint64(1), Commit: proto.Uint64(1), Reject: proto.Bool(true), RejectHint: proto.Uint64(4)},
		{Type: raftpb.MsgHeartbeat.Enum(), Commit: proto.Uint64(1)},
	} {
		m.From, m.To, m.Term = proto.Uint64(memberID(0, 0)), proto.Uint64(memberID(1, 0)), proto.Uint64(5)
		sent := toWire(m)
		mt := Messages().Lookup(sent.Tag())
		body, err := sent.MarshalMsg(nil)
		require.NoError(t, err)
		again, err := protocols.DecodeMessage(mt, body)
		require.NoError(t, err)
		got := o.fromWire(0, again)
		require.True(t, proto.Equal(m, got), "%v\n%v", m, got)
		require.Nil(t, o.fromWire(2, again), "wrong sender")
		m.To = proto.Uint64(memberID(1, 3))
		require.Nil(t, o.fromWire(0, toWire(m)), "for another incarnation")
	}
}
