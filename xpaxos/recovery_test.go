// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"encoding/binary"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// disk is what a replica has logged, in all its lives.
type disk struct {
	records []protocols.Record
	sent    int
	events  []protocols.Event
	acts    []act
}

// Env implements protocols.Adversary.
func (d *disk) Env(_ int, inner protocols.Env) protocols.Env { return watched{inner, d} }

// Node implements protocols.Adversary.
func (d *disk) Node(_ int, inner protocols.Node) protocols.Node {
	return &actor{Node: inner, acts: d.acts}
}

type watched struct {
	protocols.Env
	disk *disk
}

func (e watched) Log(m protocols.WireMessage) {
	e.disk.records = append(e.disk.records, protocols.Record{Message: m})
	e.Env.Log(m)
}

func (e watched) LogLazily(m protocols.WireMessage) {
	e.disk.records = append(e.disk.records, protocols.Record{Message: m})
	e.Env.LogLazily(m)
}

func (e watched) Compact(m protocols.WireMessage) {
	e.disk.records = []protocols.Record{{Message: m}}
	e.Env.Compact(m)
}

// alone hosts a replica that nobody hears.
type alone struct {
	watched
	timers int
}

func (e *alone) Send(protocols.NodeID, protocols.WireMessage)     { e.disk.sent++ }
func (e *alone) Multicast(protocols.Group, protocols.WireMessage) { e.disk.sent++ }
func (e *alone) Emit(ev protocols.Event)                          { e.disk.events = append(e.disk.events, ev) }
func (e *alone) LogLazily(m protocols.WireMessage)                { e.Log(m) }
func (e *alone) Compact(m protocols.WireMessage)                  { e.disk.records = []protocols.Record{{Message: m}} }
func (e *alone) CancelTimer(protocols.TimerID)                    {}

func (e *alone) Log(m protocols.WireMessage) {
	e.disk.records = append(e.disk.records, protocols.Record{Message: m})
}

func (e *alone) SetTimer(time.Duration, uint32, uint64) protocols.TimerID {
	e.timers++
	return protocols.TimerID(e.timers)
}

// again begins a life of s1 with some records, which only the test sees.
func again(env protocols.Env, x protocols.Node, records []protocols.Record) (*Replica, *alone) {
	e := &alone{watched: watched{env, &disk{records: slices.Clone(records)}}}
	fresh := NewReplica(x.(*Replica).cfg)
	fresh.Start(e, protocols.Boot{Kind: protocols.Recovered, Incarnation: 1, Records: records})
	return fresh, e
}

// late plays a cluster in which s1 is told of entries whose batches come later: it missed the last proposals
// of view 0, and view 1 begins with them. A checkpoint follows.
func late(t *testing.T, d *disk) *world {
	w := play(t, setup{
		Plan: []shift{{Ops: 12}, {Begin: 2 * time.Second, Ops: 20}}, Options: map[string]int64{"detect": 1, "batch_max": 1, "checkpoint": 8},
		Taps: actors{1: d, 0: liar{acts: []act{{50 * hop, whim}}, hook: func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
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
	require.True(t, slices.ContainsFunc(d.records[bare:], func(r protocols.Record) bool { return r.Message.Tag() == TagLazyCheckpoint }))
	return w
}

// A replica that restarts has the state that it had, also where batches came later than the entries of
// the commit log that they belong to.
func TestBatchThatComesLater(t *testing.T) {
	w := late(t, new(disk))
	before, _ := w.replica(1).exec.Digest()
	last := crash(0, hop, 1)
	last.At = w.Sim.Now()
	require.NoError(t, w.Sim.Inject(last))
	w.Run(t, 2*hop)
	after, _ := w.replica(1).exec.Digest()
	require.Equal(t, before, after)
	require.False(t, w.replica(1).lost.partly())
}

// Early versions did not log such a batch. What rests on it cannot be repeated from their logs: the disk counts
// as lost.
func TestLogWithoutABatch(t *testing.T) {
	d, done := new(disk), false
	d.acts = []act{{10 * time.Second, func(env protocols.Env, x protocols.Node) {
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
		fresh, e := again(env, x, early)
		require.False(t, slices.ContainsFunc(e.disk.events, func(ev protocols.Event) bool { return ev.Kind == protocols.EventUnfit }))
		require.True(t, fresh.lost.up)
		next, _ := again(env, x, e.disk.records)
		require.True(t, next.lost.up, "it has not forgotten that")
		done = true
	}}}
	late(t, d)
	require.True(t, done)
}

// A whole log that does not fit was written by another program or for another genesis: the replica says so,
// and touches and sends nothing.
func TestLogThatDoesNotFit(t *testing.T) {
	d, done := new(disk), false
	d.acts = []act{{10 * time.Second, func(env protocols.Env, x protocols.Node) {
		records := slices.Clone(d.records)
		i := slices.IndexFunc(records, func(r protocols.Record) bool { return r.Message.Tag() == TagLazyCheckpoint })
		other := *records[i].Message.(*LazyCheckpoint)
		other.Proof.Digest[0] ^= 1
		records[i].Message = &other
		_, e := again(env, x, records)
		last := e.disk.events[len(e.disk.events)-1]
		require.Equal(t, protocols.EventUnfit, last.Kind)
		require.Equal(t, "the state at slot 8 does not match its checkpoint", last.Note)
		require.Equal(t, records, e.disk.records)
		require.Zero(t, e.disk.sent)
		require.Zero(t, e.timers)
		done = true
	}}}
	late(t, d)
	require.True(t, done)
}

// The first versions let a replica without its disk take part in a view before it was whole, and logged that.
// testdata has such a log: for each record its tag, its length in four bytes and itself. It can still be
// read, however much of it there is. Who was whole goes on; who was not stays out of that view.
func TestLogOfAnEarlyVersion(t *testing.T) {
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
	took, whole := 0, 0
	play(t, setup{Clients: 1, PerClient: 1, Options: frequent(8), Taps: actors{0: liar{acts: []act{{hop, func(env protocols.Env, x protocols.Node) {
		for i := range records {
			fresh, e := again(env, x, records[:i+1])
			require.False(t, slices.ContainsFunc(e.disk.events, func(ev protocols.Event) bool { return ev.Kind == protocols.EventUnfit }))
			switch {
			case !fresh.lost.partly():
				whole++
				require.True(t, fresh.leads())
			case fresh.view > 0:
				took++
				require.True(t, fresh.lost.bars(fresh.view))
				require.EqualValues(t, 2, fresh.lost.from)
			}
			if i == len(records)-1 {
				require.EqualValues(t, 14, fresh.exec.Executed())
			}
		}
	}}}}}}).Run(t, 2*hop)
	require.Equal(t, 6, took)
	require.Equal(t, len(records)-8, whole)
}
