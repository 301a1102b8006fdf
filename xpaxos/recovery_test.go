// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"encoding/binary"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

// logRecorder captures the log records of all incarnations of a replica.
type logRecorder struct {
	records   []protocols.Record
	sentCount int
	events    []protocols.Event
	actions   []action
}

// Env implements protocols.Adversary.
func (d *logRecorder) Env(_ int, inner protocols.Env) protocols.Env { return recordingEnv{inner, d} }

// Node implements protocols.Adversary.
func (d *logRecorder) Node(_ int, inner protocols.Node) protocols.Node {
	return &scriptedNode{Node: inner, actions: d.actions}
}

type recordingEnv struct {
	protocols.Env
	recorder *logRecorder
}

func (e recordingEnv) Log(m protocols.WireMessage) {
	e.recorder.records = append(e.recorder.records, protocols.Record{Message: m})
	e.Env.Log(m)
}

func (e recordingEnv) LogLazily(m protocols.WireMessage) {
	e.recorder.records = append(e.recorder.records, protocols.Record{Message: m})
	e.Env.LogLazily(m)
}

func (e recordingEnv) Compact(m protocols.WireMessage) {
	e.recorder.records = []protocols.Record{{Message: m}}
	e.Env.Compact(m)
}

// isolatedEnv records a replica's output without passing it to the simulator.
type isolatedEnv struct {
	recordingEnv
	timerCount int
}

func (e *isolatedEnv) Send(protocols.NodeID, protocols.WireMessage)     { e.recorder.sentCount++ }
func (e *isolatedEnv) Multicast(protocols.Group, protocols.WireMessage) { e.recorder.sentCount++ }
func (e *isolatedEnv) Emit(ev protocols.Event) {
	e.recorder.events = append(e.recorder.events, ev)
}
func (e *isolatedEnv) LogLazily(m protocols.WireMessage) { e.Log(m) }
func (e *isolatedEnv) Compact(m protocols.WireMessage) {
	e.recorder.records = []protocols.Record{{Message: m}}
}
func (e *isolatedEnv) CancelTimer(protocols.TimerID) {}

func (e *isolatedEnv) Log(m protocols.WireMessage) {
	e.recorder.records = append(e.recorder.records, protocols.Record{Message: m})
}

func (e *isolatedEnv) SetTimer(time.Duration, uint32, uint64) protocols.TimerID {
	e.timerCount++
	return protocols.TimerID(e.timerCount)
}

// restartIsolated starts a copy of a replica from the given records, in an isolatedEnv.
func restartIsolated(env protocols.Env, x protocols.Node, records []protocols.Record) (*Replica, *isolatedEnv) {
	e := &isolatedEnv{recordingEnv: recordingEnv{env, &logRecorder{records: slices.Clone(records)}}}
	fresh := NewReplica(x.(*Replica).cfg)
	fresh.Start(e, protocols.Boot{Kind: protocols.Recovered, Incarnation: 1, Records: records})
	return fresh, e
}

// runWithLateBatches runs a cluster in which s1 receives commit log entries before their batches: it misses the last
// proposals of view 0, which view 1 then commits. A checkpoint follows.
func runWithLateBatches(t *testing.T, d *logRecorder) *testCluster {
	w := newTestCluster(t, setup{
		Plan:    []clientPlan{{Ops: 12}, {Begin: 2 * time.Second, Ops: 20}},
		Options: map[string]int64{"detect": 1, "batch_max": 1, "checkpoint": 8},
		Taps: adversaries{1: d, 0: scriptedAdversary{actions: []action{{50 * hop, forceViewChange}}, hook: func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if p, ok := m.(*Prepare); ok && to == 1 && p.View == 0 && p.Seq > 10 {
				return nil
			}
			return m
		}}},
	})
	w.finish(t, time.Minute)
	w.Run(t, 10*time.Second)
	bare := slices.IndexFunc(d.records, func(r protocols.Record) bool {
		c, ok := r.Message.(*CommittedRecord)
		return ok && len(c.Batches) == 0 && c.Entry.View == 1
	})
	require.GreaterOrEqual(t, bare, 0)
	require.True(t, slices.ContainsFunc(d.records[bare:], func(r protocols.Record) bool {
		return r.Message.Tag() == TagLazyCheckpoint
	}))
	return w
}

// A restart restores the replica's state even if batches arrived after their commit log entries.
func TestRestartReplaysLateBatches(t *testing.T) {
	w := runWithLateBatches(t, new(logRecorder))
	before, _ := w.replica(1).exec.Digest()
	last := crash(0, hop, 1)
	last.At = w.Sim.Now()
	require.NoError(t, w.Sim.Inject(last))
	w.Run(t, 2*hop)
	after, _ := w.replica(1).exec.Digest()
	require.Equal(t, before, after)
	require.False(t, w.replica(1).diskLoss.recovering())
}

// Old releases did not log a batch that arrived after its entry. Their logs cannot be replayed past that entry.
func TestLogWithoutABatchCountsAsDiskLoss(t *testing.T) {
	d, done := new(logRecorder), false
	d.actions = []action{{10 * time.Second, func(env protocols.Env, x protocols.Node) {
		seen := make(map[uint64]bool)
		early := slices.DeleteFunc(slices.Clone(d.records), func(r protocols.Record) bool {
			c, ok := r.Message.(*CommittedRecord)
			again := ok && seen[c.Entry.Seq]
			if ok {
				seen[c.Entry.Seq] = true
			}
			return again
		})
		require.Len(t, early, len(d.records)-1)
		fresh, e := restartIsolated(env, x, early)
		require.False(t, slices.ContainsFunc(e.recorder.events, func(ev protocols.Event) bool {
			return ev.Kind == protocols.EventUnfit
		}))
		require.True(t, fresh.diskLoss.viewUnknown)
		next, _ := restartIsolated(env, x, e.recorder.records)
		require.True(t, next.diskLoss.viewUnknown, "the disk loss is recorded durably")
		done = true
	}}}
	runWithLateBatches(t, d)
	require.True(t, done)
}

// A complete log that does not match its checkpoints was written by another program or for another genesis. The replica
// reports EventUnfit, and neither logs nor sends anything.
func TestMismatchedLogIsRejected(t *testing.T) {
	d, done := new(logRecorder), false
	d.actions = []action{{10 * time.Second, func(env protocols.Env, x protocols.Node) {
		records := slices.Clone(d.records)
		i := slices.IndexFunc(records, func(r protocols.Record) bool { return r.Message.Tag() == TagLazyCheckpoint })
		other := *records[i].Message.(*LazyCheckpoint)
		other.Proof.Digest[0] ^= 1
		records[i].Message = &other
		_, e := restartIsolated(env, x, records)
		last := e.recorder.events[len(e.recorder.events)-1]
		require.Equal(t, protocols.EventUnfit, last.Kind)
		require.Equal(t, divergence.ReplayError(8).Error(), last.Note)
		require.Equal(t, records, e.recorder.records)
		require.Zero(t, e.recorder.sentCount)
		require.Zero(t, e.timerCount)
		done = true
	}}}
	runWithLateBatches(t, d)
	require.True(t, done)
}

// Old releases let a replica join a view before it had recovered from disk loss. testdata holds such a log, with each
// record stored as tag, four-byte length and body. Every prefix of it must replay. A replica that had recovered
// resumes; otherwise it is barred from that view.
func TestLegacyDiskLossLogIsReplayed(t *testing.T) {
	b, err := os.ReadFile("testdata/lost-disk.records")
	require.NoError(t, err)
	var records []protocols.Record
	table := Messages()
	for len(b) > 0 {
		m := table.Lookup(protocols.Tag(binary.BigEndian.Uint16(b))).New()
		n := 6 + int(binary.BigEndian.Uint32(b[2:]))
		_, err := m.UnmarshalMsg(b[6:n])
		require.NoError(t, err)
		records, b = append(records, protocols.Record{Message: m}), b[n:]
	}
	barred, recovered := 0, 0
	newTestCluster(t, setup{Clients: 1, PerClient: 1, Options: checkpointEvery(8), Taps: adversaries{0: scriptedAdversary{actions: []action{{hop, func(env protocols.Env, x protocols.Node) {
		for i := range records {
			fresh, e := restartIsolated(env, x, records[:i+1])
			require.False(t, slices.ContainsFunc(e.recorder.events, func(ev protocols.Event) bool {
				return ev.Kind == protocols.EventUnfit
			}))
			switch {
			case !fresh.diskLoss.recovering():
				recovered++
				require.True(t, fresh.isPrimary())
			case fresh.view > 0:
				barred++
				require.True(t, fresh.diskLoss.barredFrom(fresh.view))
				require.EqualValues(t, 2, fresh.diskLoss.firstSafeView)
			}
			if i == len(records)-1 {
				require.EqualValues(t, 14, fresh.exec.Executed())
			}
		}
	}}}}}}).Run(t, 2*hop)
	require.Equal(t, 6, barred)
	require.Equal(t, len(records)-8, recovered)
}

// A replica may skip to the view of a checkpoint, and then compact its log at an earlier one. After a restart it still
// needs the later proof, to bring lagging replicas and clients into its view.
func TestCompactionKeepsTheProofOfSkippedViews(t *testing.T) {
	d, done := new(logRecorder), false
	d.actions = []action{{10 * time.Second, func(env protocols.Env, node protocols.Node) {
		x, e := restartIsolated(env, node, d.records)
		later := x.log.stable
		later.View, later.Seq = x.view+3, later.Seq+8
		x.skipToView(&later)
		x.opt.snapshotEvery = 0
		x.compactIfDue()
		require.IsType(t, new(Summary), e.recorder.records[0].Message)
		restarted, _ := restartIsolated(env, node, e.recorder.records)
		require.Equal(t, x.view, restarted.view)
		require.Equal(t, later, restarted.views.suspectChainStart)
		done = true
	}}}
	runWithLateBatches(t, d)
	require.True(t, done)
}
