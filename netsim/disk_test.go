// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

const us = time.Microsecond

// diskProfile has a slow disk and nothing else.
func diskProfile() *profile.Profile {
	return &profile.Profile{Fsync: int64(100*us) * 1000, PerRecord: int64(us) * 1000}
}

func record(seq uint64) *msg { return &msg{tag: tagRecord, Seq: seq} }

func recordSeqs(b protocols.Boot) []uint64 {
	var out []uint64
	for _, r := range b.Records {
		out = append(out, r.Message.(*msg).Seq)
	}
	return out
}

// Messages sent after Env.Log wait until the record is durable. Messages sent before it leave immediately.
func TestOutputsWaitForTheLog(t *testing.T) {
	for _, mode := range []Mode{Exact, Fast} {
		s := newTestSim(t, Config{Mode: mode, Profile: diskProfile()})
		var a arrivalRecorder
		s.addStubNode(0, &stubNode{
			start: func(p *stubNode, _ protocols.Boot) {
				p.send(1, 1, 0)
				p.env.Log(record(1))
				p.send(1, 2, 0)
				p.env.LogLazily(record(2))
				p.send(1, 3, 0)
				p.env.SetTimer(50*us, 0, 0)
			},
			timeout: func(p *stubNode, _ protocols.Timer) { p.send(1, 4, 0) }, // this message also waits for the sync
		})
		s.addStubNode(1, &stubNode{receive: a.receive})
		st := s.run(time.Second)
		require.Equal(t, []uint64{1, 2, 3, 4}, a.seqs)
		ms := protocols.Time(time.Millisecond)
		durable := protocols.Time(100*us + 2*us) // both records are in the sync
		require.Equal(t, ms, a.times[0])
		for _, at := range a.times[1:] {
			require.Equal(t, ms+durable, at)
		}
		require.EqualValues(t, 1, st.Nodes[0].Fsyncs)
		require.EqualValues(t, 2, st.Nodes[0].Records)
	}
}

// Records appended before a sync begins share it.
func TestGroupCommit(t *testing.T) {
	s := newTestSim(t, Config{Profile: diskProfile()})
	var a arrivalRecorder
	s.addStubNode(0, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) {
			for i := range 10 {
				p.env.SetTimer(time.Duration(i)*10*us, 0, uint64(i))
			}
		},
		timeout: func(p *stubNode, tm protocols.Timer) {
			p.env.Log(record(tm.Arg))
			p.send(1, tm.Arg, 0)
		},
	})
	s.addStubNode(1, &stubNode{receive: a.receive})
	st := s.run(time.Second)
	require.EqualValues(t, 2, st.Nodes[0].Fsyncs, "the first record alone, the other nine together")
	require.Equal(t, protocols.Time(time.Millisecond+101*us+1), a.times[0])
	for _, at := range a.times[1:] {
		require.Equal(t, protocols.Time(time.Millisecond+101*us+109*us+1), at)
	}
}

// sendRecorder records the calls to SendObserver.Sent.
type sendRecorder struct {
	seqs      []uint64
	sendTimes []protocols.Time
}

func (o *sendRecorder) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}
func (o *sendRecorder) Finish(protocols.Time) []protocols.Violation                { return nil }
func (o *sendRecorder) Sent(at protocols.Time, node protocols.NodeID, _ string, _ *protocols.MessageType, m protocols.WireMessage) {
	o.seqs = append(o.seqs, m.(*msg).Seq)
	o.sendTimes = append(o.sendTimes, at)
}

// A vote is reported when it leaves its lane. A vote that still waits for the disk when its node crashes is never
// reported.
func TestSendObserverSeesOnlyReleasedMessages(t *testing.T) {
	table := testTable()
	table.Lookup(tagPrepare).Once = table.Lookup(tagPrepare).Round
	o := new(sendRecorder)
	s := newTestSim(t, Config{
		Profile: diskProfile(), Table: table, Observers: []protocols.Observer{o},
		Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(150 * us), For: time.Millisecond, Nodes: []protocols.NodeID{0}}},
	})
	s.addStubNode(0, &stubNode{
		start: func(p *stubNode, b protocols.Boot) {
			if b.Kind != protocols.Fresh {
				p.send(1, 5, 0)
				return
			}
			p.send(1, 1, 0)
			p.env.Log(record(1))
			p.send(1, 2, 0) // leaves at 101 us, when the preceding record is durable
			p.env.Multicast(protocols.Replicas(3), &msg{tag: tagCommit, Seq: 9})
			p.env.SetTimer(110*us, 0, 0)
		},
		timeout: func(p *stubNode, _ protocols.Timer) {
			p.env.Multicast(protocols.Replicas(3), &msg{tag: tagPrepare, Seq: 3})
			p.env.Log(record(2))
			p.send(1, 4, 0) // is still waiting for the disk when the node crashes
		},
	})
	s.addStubNode(1, new(stubNode))
	s.addStubNode(2, new(stubNode))
	s.run(time.Second)
	require.Equal(t, []uint64{1, 2, 3, 5}, o.seqs)
	at := func(d time.Duration) protocols.Time { return protocols.Time(d) }
	require.Equal(t, []protocols.Time{0, at(101 * us), at(110 * us), at(1150 * us)}, o.sendTimes)
}

// A crash loses exactly the non-durable records, and the messages that waited for them are never sent.
func TestCrashLosesOnlyNonDurableRecords(t *testing.T) {
	for _, wire := range []bool{false, true} {
		for _, c := range []struct {
			crash time.Duration
			want  []uint64 // records that the node reads after the restart
			sent  []uint64 // messages that left the node
		}{
			{50 * us, nil, nil},
			{150 * us, []uint64{1}, []uint64{1}},
			{150*us + 100*us, []uint64{1, 2, 3}, []uint64{1, 3}},
		} {
			s := newTestSim(t, Config{
				Profile: diskProfile(), Wire: wire,
				Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(c.crash), For: time.Millisecond, Nodes: []protocols.NodeID{0}}},
			})
			var boots []protocols.Boot
			var a arrivalRecorder
			s.addStubNode(0, &stubNode{
				start: func(p *stubNode, b protocols.Boot) {
					boots = append(boots, b)
					if b.Kind == protocols.Fresh {
						p.env.Log(record(1))
						p.send(1, 1, 0)
						p.env.SetTimer(10*us, 0, 2)
						p.env.SetTimer(20*us, 0, 3)
					}
				},
				timeout: func(p *stubNode, tm protocols.Timer) {
					if tm.Arg == 2 {
						p.env.LogLazily(record(2))
						return
					}
					p.env.Log(record(3))
					p.send(1, 3, 0)
				},
			})
			s.addStubNode(1, &stubNode{receive: a.receive})
			s.run(time.Second)
			require.Len(t, boots, 2)
			require.Equal(t, protocols.Recovered, boots[1].Kind)
			require.EqualValues(t, 1, boots[1].Incarnation)
			require.Equal(t, c.want, recordSeqs(boots[1]), "crash at %v", c.crash)
			require.Equal(t, c.sent, a.seqs, "crash at %v", c.crash)
		}
	}
}

// Once durable, a summary written with Env.Compact replaces the earlier records of its own protocol instance only. A
// wiped disk has no records.
func TestCompactAndWipe(t *testing.T) {
	for _, wipe := range []bool{false, true} {
		s := newTestSim(t, Config{Profile: diskProfile(), Faults: []Fault{
			{
				Kind: FaultCrash, At: protocols.Time(time.Millisecond), For: time.Millisecond, Wipe: wipe,
				Nodes: []protocols.NodeID{0},
			},
			{Kind: FaultCrash, At: protocols.Time(3 * time.Millisecond), Nodes: []protocols.NodeID{0}},
			{Kind: FaultRecover, At: protocols.Time(4 * time.Millisecond), Nodes: []protocols.NodeID{0}},
		}})
		var boots []protocols.Boot
		s.addStubNode(0, &stubNode{start: func(p *stubNode, b protocols.Boot) {
			boots = append(boots, b)
			if b.Kind != protocols.Fresh {
				return
			}
			inner := p.env.Sub("x")
			p.env.Log(record(1))
			inner.Log(record(2))
			p.env.Log(record(3))
			p.env.Compact(record(4))
			inner.LogLazily(record(5))
			p.env.Log(record(6))
		}})
		s.run(time.Second)
		require.Len(t, boots, 3)
		if wipe {
			require.Equal(t, protocols.Wiped, boots[1].Kind)
			require.Empty(t, boots[1].Records)
			require.EqualValues(t, 2, boots[2].Incarnation)
			continue
		}
		for _, b := range boots[1:] {
			require.Equal(t, protocols.Recovered, b.Kind)
			require.Equal(t, []uint64{2, 4, 5, 6}, recordSeqs(b))
			require.Equal(t, []string{"x", "", "x", ""}, []string{b.Records[0].Path, b.Records[1].Path, b.Records[2].Path, b.Records[3].Path})
		}
	}
}

// A node that never compacts exceeds the log limit, and the error names Env.Compact.
func TestLogIsBounded(t *testing.T) {
	s := newTestSim(t, Config{Log: 10})
	s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
		for i := range uint64(11) {
			p.env.Log(record(i))
		}
	}})
	require.ErrorContains(t, s.Run(1000), "Env.Compact")
}

// Two processes of one host share its disk: one sync at a time.
func TestProcessesShareTheDisk(t *testing.T) {
	s := newTestSim(t, Config{Profile: diskProfile()})
	h := s.addHost(HostSpec{})
	var a arrivalRecorder
	for i := range 2 {
		s.addStubNodeOnHost(h, i, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
			p.env.Log(record(1))
			p.send(2, uint64(i), 0)
		}})
	}
	s.addStubNode(2, &stubNode{receive: a.receive})
	s.run(time.Second)
	require.Equal(t,
		[]protocols.Time{protocols.Time(time.Millisecond + 101*us), protocols.Time(time.Millisecond + 202*us)}, a.times)
}

// Posts wait for the log like messages, so the input of other lanes depends only on durable records.
func TestPostsWaitForTheLog(t *testing.T) {
	s := newTestSim(t, Config{Profile: diskProfile()})
	var at []protocols.Time
	s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
		p.env.Post(1, record(7))
		p.env.Log(record(1))
		p.env.Post(1, record(8))
		p.env.Send(0, &msg{tag: tagPrepare, Seq: 9})
	}, receive: func(p *stubNode, e *protocols.Envelope, m protocols.Message) {
		require.False(t, e.Local)
		require.EqualValues(t, 9, m.(*msg).Seq)
		at = append(at, p.env.Now())
	}}, &stubNode{receive: func(p *stubNode, e *protocols.Envelope, m protocols.Message) {
		require.True(t, e.Local)
		require.Equal(t, 0, e.FromLane)
		at = append(at, p.env.Now())
	}})
	s.run(time.Second)
	require.ElementsMatch(t, []protocols.Time{0, protocols.Time(101 * us), protocols.Time(101 * us)}, at)
}

// Outputs that wait for the disk when a pause begins leave after the pause, following the step's earlier outputs.
func TestPausedOutputsWaitForTheDiskAndThePause(t *testing.T) {
	prof := &profile.Profile{Fsync: int64(5*ms) * 1000, StepTimer: int64(2*ms) * 1000}
	for name, first := range map[string]time.Duration{
		"sync before the pause": -ms / 2, // the step is over at 1.5 ms, its record is durable at 6.5 ms
		"step in the pause":     ms,      // the step is over at 3 ms, its record is durable at 8 ms
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestSim(t, Config{
				Profile: prof,
				Faults:  []Fault{{Kind: FaultPause, At: protocols.Time(2 * ms), For: 18 * ms, Nodes: ids(0)}},
			})
			var a arrivalRecorder
			send := func(p *stubNode) {
				p.send(1, 1, 0)
				p.env.Log(record(1))
				p.send(1, 2, 0)
				p.send(1, 3, 0)
			}
			s.addStubNode(0, &stubNode{
				start: func(p *stubNode, _ protocols.Boot) {
					if first < 0 {
						send(p)
						return
					}
					p.env.SetTimer(first, 0, 0)
				},
				timeout: func(p *stubNode, _ protocols.Timer) { send(p) },
			})
			s.addStubNode(1, &stubNode{receive: a.receive})
			s.run(time.Second)
			require.Equal(t, []uint64{1, 2, 3}, a.seqs)
			if first > 0 {
				require.Equal(t, protocols.Time(21*ms), a.times[0])
			}
			require.GreaterOrEqual(t, a.times[1], protocols.Time(21*ms))
		})
	}
}

// When Config.Inbox outputs wait for the disk, the lane and its timers block until the sync completes.
func TestLaneBlocksAtHeldOutputLimit(t *testing.T) {
	s := newTestSim(t, Config{Inbox: 16, Profile: diskProfile()})
	var a arrivalRecorder
	var fired protocols.Time
	s.addStubNode(0, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) {
			p.env.Log(record(1))
			for i := range uint64(20) {
				p.send(1, i, 0)
			}
			p.env.SetTimer(10*us, 0, 0)
		},
		timeout: func(p *stubNode, _ protocols.Timer) { fired = p.env.Now() },
	})
	s.addStubNode(1, &stubNode{receive: a.receive})
	s.run(time.Second)
	require.Len(t, a.seqs, 20)
	require.Equal(t, protocols.Time(101*us), fired)
}

// After a wipe, a process keeps booting as Wiped until one of its new records is durable. Before that it cannot have
// sent a message that depends on its log.
func TestBootIsWipedUntilARecordIsDurable(t *testing.T) {
	s := newTestSim(t, Config{Profile: diskProfile(), Faults: []Fault{
		{Kind: FaultCrash, At: protocols.Time(1 * ms), For: ms, Wipe: true, Nodes: ids(0)},
		{Kind: FaultCrash, At: protocols.Time(2*ms + 50*us), For: ms, Nodes: ids(0)}, // before its record is durable
		{Kind: FaultCrash, At: protocols.Time(4*ms + 150*us), For: ms, Nodes: ids(0)},
	}})
	var boots []protocols.Boot
	s.addStubNode(0, &stubNode{start: func(p *stubNode, b protocols.Boot) {
		boots = append(boots, b)
		p.env.Log(record(uint64(len(boots))))
	}})
	s.run(time.Second)
	require.Len(t, boots, 4)
	for i, want := range []protocols.BootKind{protocols.Fresh, protocols.Wiped, protocols.Wiped, protocols.Recovered} {
		require.Equal(t, want, boots[i].Kind, "incarnation %d", i)
	}
	require.Equal(t, []uint64{3}, recordSeqs(boots[3]))
}

// A process restarts with a wiped disk and at once crashes again, with a torn write. It must still boot as Wiped. If
// the torn write kept unsynced records from before the wipe, it would boot as Recovered.
func TestTornCrashAfterWipeBootsAsWiped(t *testing.T) {
	for seed := range uint64(20) {
		s := newTestSim(t, Config{Seed: seed, Profile: diskProfile(), Faults: []Fault{
			{Kind: FaultCrash, At: protocols.Time(50 * us), For: ms, Wipe: true, Nodes: ids(0)}, // during the sync
			{Kind: FaultCrash, At: protocols.Time(ms + 50*us), For: ms, Torn: true, Nodes: ids(0)},
		}})
		var boots []protocols.Boot
		s.addStubNode(0, &stubNode{start: func(p *stubNode, b protocols.Boot) {
			boots = append(boots, b)
			p.env.Log(record(uint64(len(boots))))
		}})
		s.run(time.Second)
		require.Equal(t, []string{"fresh 0", "wiped 0"}, describeBoots(boots),
			"seed %d: the second incarnation never started", seed)
	}
}
