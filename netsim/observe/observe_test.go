// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

const client0 = protocols.FirstClient

// checkerFixture feeds events to a Checker; the time is the number of events so far.
type checkerFixture struct {
	*Checker
	now protocols.Time
}

func newCheckerFixture(cfg Config) *checkerFixture {
	if cfg.N == 0 {
		cfg.N = 4
	}
	return &checkerFixture{Checker: New(cfg)}
}

func (r *checkerFixture) emit(node protocols.NodeID, ev protocols.Event) *checkerFixture {
	r.now++
	r.Observe(r.now, node, &ev)
	return r
}

func digest(b byte) protocols.Digest { return protocols.Digest{b} }

func (r *checkerFixture) invoke(client protocols.NodeID, ts uint64) *checkerFixture {
	return r.emit(client, protocols.Event{
		Kind: protocols.EventInvoked, Client: client, Timestamp: ts, Digest: digest(byte(ts)),
	})
}

func (r *checkerFixture) accept(client protocols.NodeID, ts uint64) *checkerFixture {
	return r.emit(client, protocols.Event{
		Kind: protocols.EventAccepted, Client: client, Timestamp: ts, Digest: digest(byte(ts)),
	})
}

func (r *checkerFixture) execute(node protocols.NodeID, index uint64, client protocols.NodeID, ts uint64) *checkerFixture {
	return r.emit(node, protocols.Event{
		Kind: protocols.EventExecuted, Index: index, Client: client, Timestamp: ts, Digest: digest(byte(ts)),
	})
}

func (r *checkerFixture) emitAtIndex(node protocols.NodeID, kind protocols.EventKind, index uint64) *checkerFixture {
	return r.emit(node, protocols.Event{Kind: kind, Index: index})
}

func (r *checkerFixture) emitRoot(node protocols.NodeID, index uint64, d byte) *checkerFixture {
	return r.emit(node, protocols.Event{Kind: protocols.EventFinal, Index: index, Digest: digest(d), Root: true})
}

func (r *checkerFixture) commit(node protocols.NodeID, path string, seq uint64, d byte) *checkerFixture {
	return r.emit(node, protocols.Event{Kind: protocols.EventCommitted, Path: path, Seq: seq, Digest: digest(d)})
}

// finishAndListViolations finishes the run and returns the violations as "invariant node: detail".
func (r *checkerFixture) finishAndListViolations() (out []string) {
	r.now++
	for _, v := range r.Finish(r.now) {
		out = append(out, fmt.Sprintf("%s %d: %s", v.Invariant, v.Node, v.Detail))
	}
	return out
}

// serveRequests emits a correct run in which the given replicas execute a number of requests.
func serveRequests(r *checkerFixture, requests int, replicas ...protocols.NodeID) *checkerFixture {
	for i := 1; i <= requests; i++ {
		r.invoke(client0, uint64(i))
		for _, n := range replicas {
			r.execute(n, uint64(i), client0, uint64(i))
		}
		r.accept(client0, uint64(i))
	}
	return r
}

func TestCorrectRunPassesAllChecks(t *testing.T) {
	r := serveRequests(newCheckerFixture(Config{Deadline: 1, Stall: time.Minute}), 20, 0, 1, 2, 3)
	r.emitRoot(0, 20, 7).emitRoot(1, 20, 7).commit(0, "", 1, 1).commit(1, "", 1, 1)
	require.Empty(t, r.finishAndListViolations())
	require.Equal(t, uint64(20), r.Executed())
	rep := r.Report()
	require.Equal(t, Report{
		Agreement: True, Integrity: True, Validity: True, Root: True, Liveness: True, Linearizable: Undecided,
		Unchecked: []string{Linearizable}, Violations: []protocols.Violation{},
	}, rep)
	require.True(t, rep.OK())
	text, err := json.Marshal(rep)
	require.NoError(t, err)
	require.JSONEq(t,
		`{"agreement":true,"integrity":true,"validity":true,"linearizable":"undecided","liveness":true,"root":true,"application":"undecided","unchecked":["linearizable"],"violations":[]}`,
		string(text))
}

func TestEmptyRunIsUndecided(t *testing.T) {
	r := newCheckerFixture(Config{})
	require.Empty(t, r.finishAndListViolations())
	rep := r.Report()
	require.Equal(t, Undecided, rep.Agreement)
	require.Equal(t, []string{Agreement, Integrity, Validity, Linearizable, Liveness, Root}, rep.Unchecked)
}

// Each check detects violations of its invariant.
func TestCheckerDetectsEachViolation(t *testing.T) {
	byzantine := func(id protocols.NodeID) bool { return id != 3 && id != client0+1 }
	for _, c := range []struct {
		name string
		cfg  Config
		run  func(r *checkerFixture)
		want []string
	}{
		{"different order", Config{}, func(r *checkerFixture) {
			r.invoke(client0, 1).invoke(client0+1, 2)
			r.execute(0, 1, client0, 1).execute(0, 2, client0+1, 2).execute(1, 1, client0+1, 2).execute(1, 2, client0, 1)
		}, []string{"agreement 1: executes request c1/2 (02000000) at index 1, where others executed c0/1 (01000000)"}},
		{"different body", Config{}, func(r *checkerFixture) {
			r.invoke(client0, 1).execute(0, 1, client0, 1)
			r.emit(1, protocols.Event{
				Kind: protocols.EventExecuted, Index: 1, Client: client0, Timestamp: 1, Digest: digest(9),
			})
		}, []string{"agreement 1: executes request c0/1 (09000000) at index 1, where others executed c0/1 (01000000)"}},
		{"a Byzantine replica is not checked", Config{Correct: byzantine}, func(r *checkerFixture) {
			serveRequests(r, 2, 0, 1).execute(3, 1, client0, 2).execute(3, 9, client0, 2).commit(3, "", 1, 1).commit(0, "",
				1, 2).emitRoot(3, 1, 4).emitRoot(0, 1, 5)
			r.emitAtIndex(3, protocols.EventTransfer, 99)
		}, nil},
		{"replicas beyond N are not checked", Config{}, func(r *checkerFixture) { r.execute(7, 5, client0, 1) }, nil},
		{
			"a slot decided twice by one replica",
			Config{},
			func(r *checkerFixture) { r.commit(0, "", 5, 1).commit(0, "", 5, 2) },
			[]string{"agreement 0: decides 02000000 in slot 5 (view 0), replica 0 decided 01000000"},
		},
		{
			"a slot decided in two ways",
			Config{},
			func(r *checkerFixture) { r.commit(0, "a", 5, 1).commit(0, "b", 5, 2).commit(1, "b", 5, 1) },
			[]string{"agreement 1: decides 01000000 in slot 5 of b (view 0), replica 0 decided 02000000"},
		},
		{"a gap", Config{}, func(r *checkerFixture) {
			serveRequests(r, 3, 0).execute(1, 1, client0, 1).execute(1, 3, client0, 3).execute(1, 4, client0, 3)
		}, []string{"integrity 1: executes index 3 after 1", "integrity 1: request c0/3 is executed a second time, at index 4"}},
		{
			"executed twice",
			Config{},
			func(r *checkerFixture) { serveRequests(r, 2, 0).execute(0, 3, client0, 1) },
			[]string{"integrity 0: request c0/1 is executed a second time, at index 3"},
		},
		{"index 0", Config{}, func(r *checkerFixture) { r.invoke(client0, 1).execute(0, 0, client0, 1) }, []string{"integrity 0: executes index 0; the order begins at 1"}},
		{
			"return to index 1 without a restart",
			Config{Restarts: true},
			func(r *checkerFixture) { serveRequests(r, 2, 0).execute(0, 1, client0, 1) },
			[]string{"integrity 0: executes index 1 after 2"},
		},
		{
			"rollback with immediate finality",
			Config{},
			func(r *checkerFixture) { serveRequests(r, 3, 0).emitAtIndex(0, protocols.EventRolledBack, 2) },
			[]string{"integrity 0: rolls back from 3 to 2 although execution is final"},
		},
		{
			"rollback into the future",
			Config{},
			func(r *checkerFixture) { serveRequests(r, 3, 0).emitAtIndex(0, protocols.EventRolledBack, 5) },
			[]string{"integrity 0: rolls back to index 5 but has executed 3 only"},
		},
		{"rollback of a final request", Config{Finality: protocols.Speculative}, func(r *checkerFixture) {
			serveRequests(r, 3, 0).emitAtIndex(0, protocols.EventFinal, 2).emitAtIndex(0, protocols.EventRolledBack, 1)
		}, []string{"integrity 0: rolls back to 1 although 2 was final"}},
		{
			"final before executed",
			Config{},
			func(r *checkerFixture) { serveRequests(r, 3, 0).emitAtIndex(0, protocols.EventFinal, 4) },
			[]string{"integrity 0: calls index 4 final but has executed 3 only"},
		},
		{"final orders differ", Config{Finality: protocols.Speculative}, func(r *checkerFixture) {
			r.invoke(client0, 1).invoke(client0, 2)
			r.execute(0, 1, client0, 1).execute(1, 1, client0, 2).emitAtIndex(0, protocols.EventFinal, 1).emitAtIndex(1, protocols.EventFinal,
				1)
		}, []string{"agreement 1: executes request c0/2 (02000000) at index 1, where others executed c0/1 (01000000)"}},
		{
			"transfer of a state that no replica reached",
			Config{},
			func(r *checkerFixture) { serveRequests(r, 3, 0).emitAtIndex(1, protocols.EventTransfer, 4) },
			[]string{"agreement 1: adopts a state at index 4, but correct replicas executed 3 only"},
		},
		{
			"invented",
			Config{},
			func(r *checkerFixture) { r.execute(0, 1, client0, 1) },
			[]string{"validity 0: request c0/1 at index 1 was never invoked by that client"},
		},
		{"falsified", Config{}, func(r *checkerFixture) {
			r.invoke(client0, 1).emit(0, protocols.Event{
				Kind: protocols.EventExecuted, Index: 1, Client: client0, Timestamp: 1, Digest: digest(9),
			})
		}, []string{"validity 0: request c0/1 at index 1 has digest 09000000, the client invoked 01000000"}},
		{"a Byzantine client is not checked", Config{Correct: byzantine}, func(r *checkerFixture) { r.execute(0, 1, client0+1, 77) }, nil},
		{
			"accepted, not executed",
			Config{},
			func(r *checkerFixture) { r.invoke(client0, 1).accept(client0, 1) },
			[]string{"validity 1048576: accepts a result for timestamp 1, which no correct replica has executed"},
		},
		{
			"accepted, not invoked",
			Config{},
			func(r *checkerFixture) { r.accept(client0, 1) },
			[]string{"validity 1048576: accepts a result for timestamp 1, which it did not invoke or had accepted before"},
		},
		{
			"accepted twice",
			Config{},
			func(r *checkerFixture) { serveRequests(r, 1, 0).accept(client0, 1) },
			[]string{"validity 1048576: accepts a result for timestamp 1, which it did not invoke or had accepted before"},
		},
		{
			"timestamp reused",
			Config{},
			func(r *checkerFixture) { serveRequests(r, 1, 0).invoke(client0, 1) },
			[]string{"integrity 1048576: invokes timestamp 1 a second time"},
		},
		{
			"roots differ",
			Config{},
			func(r *checkerFixture) { serveRequests(r, 2, 0, 1).emitRoot(0, 2, 1).emitRoot(1, 2, 2) },
			[]string{"root 1: state root at index 2 is 02000000, at replica 0 it is 01000000"},
		},
		{"never answered", Config{Deadline: 3}, func(r *checkerFixture) { serveRequests(r, 1, 0).invoke(client0, 2).invoke(client0+1, 9) }, nil},
		{
			"never answered before the deadline",
			Config{Deadline: 6},
			func(r *checkerFixture) {
				serveRequests(r, 1, 0).invoke(client0, 2).invoke(client0+1, 9).invoke(client0+2, 1)
			},
			[]string{"liveness 1048576: 2 requests invoked before 6ns were never answered: c0/2 of 4ns, c1/9 of 5ns"},
		},
		{"a restarted client abandons its request", Config{Deadline: 6}, func(r *checkerFixture) {
			r.invoke(client0, 1).invoke(client0, 1<<32|1).execute(0, 1, client0, 1<<32|1).accept(client0, 1<<32|1)
			r.now = 9
		}, nil},
		{"stall", Config{Stall: 10, Calm: 100}, func(r *checkerFixture) {
			r.invoke(client0, 1)
			r.now = 109
			r.invoke(client0+1, 1) // at time 110, the wait has not exceeded Config.Stall
			r.now = 110
			r.invoke(client0+2, 1) // at time 111, the wait exceeds Config.Stall
		}, []string{"liveness -1: no client was answered for 11ns without an active fault while 2 requests were open"}},
		{"no stall without load", Config{Stall: 10}, func(r *checkerFixture) {
			serveRequests(r, 1, 0)
			r.now = 500
			good2 := r.invoke(client0, 2).execute(0, 2, client0, 2)
			good2.accept(client0, 2)
			r.now = 900
		}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newCheckerFixture(c.cfg)
			c.run(r)
			got := r.finishAndListViolations()
			require.Equal(t, c.want, got)
			if len(c.want) > 0 {
				require.False(t, func() bool { rep := r.Report(); return rep.OK() }())
			}
		})
	}
}

func TestVerdictsFollowViolations(t *testing.T) {
	r := serveRequests(newCheckerFixture(Config{}), 2, 0).emitRoot(0, 1, 1).emitRoot(0, 1, 2)
	r.finishAndListViolations()
	rep := r.Report()
	require.Equal(t, []Verdict{True, True, True, False},
		[]Verdict{rep.Agreement, rep.Integrity, rep.Validity, rep.Root})
	require.Equal(t, []string{"undecided", "true", "false"},
		[]string{Undecided.String(), True.String(), False.String()})
}

func TestViolationsAreBounded(t *testing.T) {
	r := newCheckerFixture(Config{StopAtFirst: true})
	require.Empty(t, r.Stopped())
	for i := range uint64(100) {
		r.commit(0, "", i, 1).commit(0, "", i, 2)
	}
	require.Equal(t, "agreement: decides 02000000 in slot 0 (view 0), replica 0 decided 01000000", r.Stopped())
	require.Len(t, r.finishAndListViolations(), MaxViolations)
	rep := r.Report()
	require.Equal(t, 100-MaxViolations, rep.Suppressed)
}

func TestLivenessIsUndecidedBeforeTheDeadline(t *testing.T) {
	r := newCheckerFixture(Config{Deadline: 1000}).invoke(client0, 1)
	require.Empty(t, r.finishAndListViolations())
	rep := r.Report()
	require.Equal(t, Undecided, rep.Liveness)
	require.Equal(t, []string{"liveness: the run ended at 2ns, before the deadline 1µs"}, rep.Notes)
}

// A replica may replay its order after a restart, skip ahead by state transfer, and lag far behind the window without
// causing a violation. A wrong request is detected even behind the window.
func TestRestartedAndLaggingReplicas(t *testing.T) {
	r := serveRequests(newCheckerFixture(Config{Window: 64, Restarts: true}), 5000, 0)
	r.Restarted(1)
	for i := uint64(1); i <= 10; i++ {
		r.execute(1, i, client0, i)
	}
	r.Restarted(1)
	for i := uint64(1); i <= 2100; i++ {
		r.execute(1, i, client0, i)
	}
	r.emitAtIndex(1, protocols.EventTransfer, 4990)
	for i := uint64(4991); i <= 5000; i++ {
		r.execute(1, i, client0, i)
	}
	// Replica 2 jumps to an index that the checker has already evicted. The checker lacks the replica's chain hash
	// until the replica reaches the entries that are still stored.
	r.emitAtIndex(2, protocols.EventTransfer, 3000)
	for i := uint64(3001); i <= 5000; i++ {
		r.execute(2, i, client0, i)
	}
	require.Empty(t, r.finishAndListViolations())

	r = serveRequests(newCheckerFixture(Config{Window: 64}), 5000, 0)
	for i := uint64(1); i <= 1500; i++ {
		ts := i
		if i == 700 {
			ts = 701
		}
		r.execute(1, i, client0, ts)
	}
	require.Equal(t, []string{"agreement 1: its order up to index 1024 differs from the agreed order"}, r.finishAndListViolations())
}

func TestSpeculativeRollbackIsAllowed(t *testing.T) {
	r := newCheckerFixture(Config{Finality: protocols.Speculative})
	r.invoke(client0, 1).invoke(client0, 2).invoke(client0, 3)
	r.execute(0, 1, client0, 1).execute(0, 2, client0, 2)
	r.execute(1, 1, client0, 2).execute(1, 2, client0, 3) // a different speculative order
	r.accept(client0, 1)
	r.emitAtIndex(1, protocols.EventRolledBack, 0).execute(1, 1, client0, 1).execute(1, 2, client0, 2)
	r.emitAtIndex(0, protocols.EventFinal, 2).emitAtIndex(1, protocols.EventFinal, 1).emitAtIndex(1, protocols.EventRolledBack, 1)
	r.execute(1, 2, client0, 2).execute(1, 3, client0, 3).emitAtIndex(1, protocols.EventFinal, 3)
	require.Empty(t, r.finishAndListViolations())
	require.Equal(t, uint64(3), r.Executed())
}

// No interleaving of executions, restarts and state transfers of correct replicas causes a violation, and a wrong
// request within the window is always detected.
func TestCheckerAcceptsAnyCorrectInterleaving(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const n = 4
		total := uint64(rapid.IntRange(1, 60).Draw(t, "requests"))
		r := newCheckerFixture(Config{Restarts: true, Window: rapid.SampledFrom([]int{1, 7, 1 << 16}).Draw(t, "window")})
		for i := uint64(1); i <= total; i++ {
			r.invoke(client0, i)
		}
		var at [n]uint64
		most := uint64(0)
		for range rapid.IntRange(1, 300).Draw(t, "steps") {
			node := rapid.IntRange(0, n-1).Draw(t, "node")
			switch k := rapid.IntRange(0, 19).Draw(t, "what"); {
			case k == 0:
				r.Restarted(protocols.NodeID(node))
				at[node] = 0
			case k == 1:
				at[node] = rapid.Uint64Range(0, most).Draw(t, "to")
				r.emitAtIndex(protocols.NodeID(node), protocols.EventTransfer, at[node])
			case at[node] < total:
				at[node]++
				most = max(most, at[node])
				r.execute(protocols.NodeID(node), at[node], client0, at[node])
			}
		}
		require.Empty(t, r.Finish(r.now))
		require.Equal(t, most, r.Executed())
		if at[0] < total && at[0] < most && r.order.entryAt(at[0]+1) != nil {
			r.emit(0, protocols.Event{
				Kind: protocols.EventExecuted, Index: at[0] + 1, Client: client0, Timestamp: at[0] + 1, Digest: digest(255),
			})
			require.Len(t, r.finishAndListViolations(), 1)
		}
	})
}

func TestIntervals(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var s intervalSet
		have := map[uint64]bool{}
		for range rapid.IntRange(0, 200).Draw(t, "n") {
			v := rapid.Uint64Range(0, 40).Draw(t, "v")
			require.Equal(t, have[v], s.has(v))
			require.Equal(t, !have[v], s.add(v))
			have[v] = true
		}
		for i := 1; i < len(s.list); i++ {
			require.Less(t, s.list[i-1].hi+1, s.list[i].lo)
		}
	})
	var s intervalSet
	for v := uint64(0); v < 10*maxIntervals; v += 2 {
		s.add(v)
	}
	require.Len(t, s.list, maxIntervals)
	require.False(t, s.add(10*maxIntervals-2))
	require.True(t, s.add(1<<64-1))
	require.False(t, s.add(1<<64-1))
}

// The checker's memory does not grow with the length of the run.
func TestMemoryIsBounded(t *testing.T) {
	r := newCheckerFixture(Config{Window: 1024})
	for i := uint64(1); i <= 50_000; i++ {
		r.invoke(client0, i).execute(0, i, client0, i).execute(1, i, client0, i).accept(client0, i)
		r.commit(0, "p", i, byte(i)).commit(1, "p", i, byte(i))
		if i%4 == 0 {
			r.emitRoot(0, i, byte(i)).emitRoot(1, i, byte(i))
		}
	}
	for i := range 3 * maxTrackedInstances {
		r.commit(0, fmt.Sprint(i), 1, 1)
	}
	require.Empty(t, r.finishAndListViolations())
	require.Len(t, r.order.recentEntries, 1024)
	require.Len(t, r.order.periodicChainHashes, 50_000/chainHashInterval)
	require.Len(t, r.order.roots, maxStateRoots)
	require.Len(t, r.slots.ringsByPath, maxTrackedInstances)
	require.Len(t, r.order.clients[client0].executedTimestamps.list, 1)
	require.Empty(t, r.order.clients[client0].openRequests)
	require.LessOrEqual(t, r.liveness.openCount, 0)
}

func BenchmarkExecuted(b *testing.B) {
	r := newCheckerFixture(Config{})
	ev := protocols.Event{Kind: protocols.EventExecuted, Client: client0}
	inv := protocols.Event{Kind: protocols.EventInvoked, Client: client0}
	acc := protocols.Event{Kind: protocols.EventAccepted, Client: client0}
	b.ReportAllocs()
	for b.Loop() {
		inv.Timestamp++
		ev.Index, ev.Timestamp, acc.Timestamp = inv.Timestamp, inv.Timestamp, inv.Timestamp
		r.Observe(1, client0, &inv)
		for n := range protocols.NodeID(4) {
			r.Observe(1, n, &ev)
		}
		r.Observe(1, client0, &acc)
	}
}

// A request that was evicted from a client's open requests makes validity undecided, not false.
func TestEvictedRequestsAreNotChecked(t *testing.T) {
	r := newCheckerFixture(Config{})
	for ts := uint64(1); ts <= maxOpenRequests+1; ts++ {
		r.invoke(client0, ts)
	}
	r.execute(0, 1, client0, 1).accept(client0, 1)
	require.Empty(t, r.finishAndListViolations())
	require.Equal(t, Undecided, r.Report().Validity)
	r.execute(0, 2, client0, maxOpenRequests+2)
	require.NotEmpty(t, r.finishAndListViolations())
	require.Equal(t, False, r.Report().Validity)
}

// A correct node that exceeds a declared bound causes one violation per quantity. Byzantine nodes are not checked.
func TestExceededBoundIsReportedOnce(t *testing.T) {
	r := newCheckerFixture(Config{N: 2, StopAtFirst: true, Correct: func(id protocols.NodeID) bool { return id != 1 }})
	letters := protocols.Bound{Quantity: "letters", Value: 9, Max: 8}
	r.Exceeded(5, 1, letters)
	require.Empty(t, r.Stopped())
	for range 2 {
		r.Exceeded(7, 0, letters)
	}
	require.Equal(t, "bounds: holds 9 letters; its bound is 8", r.Stopped())
	r.Exceeded(8, 0, protocols.Bound{Quantity: "parcels", Value: 3, Max: 2})
	require.Equal(t, []protocols.Violation{
		{Invariant: Bounds, At: 7, Node: 0, Detail: "holds 9 letters; its bound is 8"},
		{Invariant: Bounds, At: 8, Node: 0, Detail: "holds 3 parcels; its bound is 2"},
	}, r.Finish(9))
}
