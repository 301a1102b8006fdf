// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

// executedBlock returns a block for the positions (from, to] and a client incarnation. Each request adds 1 to the sum.
// If fork is not 0, the order differs from that position on.
func executedBlock(from, to uint64, incarnation uint32, fork uint64) node.Block {
	b := node.Block{From: from, To: to, Life: incarnation, Sum: to - from}
	for at := from + 1; at <= to; at++ {
		b.Hash += at * at
		if fork > 0 && at >= fork {
			b.Hash++
		}
	}
	return b
}

func TestReplicasAreCompared(t *testing.T) {
	const k = node.BlockLength
	whole := node.Order{Blocks: []node.Block{executedBlock(0, k, 1, 0)}, Open: executedBlock(k, k+9, 1, 0), Roots: []node.Root{{At: k, Root: "aa"}}, Views: []node.View{{View: 1}}}
	for _, tc := range []struct {
		name     string
		second   node.Order
		want     string // the invariant that is violated
		compared uint64
		roots    bool
	}{
		{"the same", whole, "", k + 9, true},
		{"behind", node.Order{Open: executedBlock(0, 9, 1, 0)}, "", 0, false},
		{"began late", node.Order{Open: executedBlock(k-3, k+9, 1, 0)}, "", 0, false},
		{"another block", node.Order{Blocks: []node.Block{executedBlock(0, k, 1, 100)}}, "agreement", 0, false},
		{"hashes of another release", node.Order{Form: 1, Blocks: []node.Block{executedBlock(0, k, 1, 100)}}, "", 0, false},
		{"another end", node.Order{Blocks: whole.Blocks, Open: executedBlock(k, k+9, 1, k+2)}, "agreement", k, false},
		{"another root", node.Order{Blocks: whole.Blocks, Open: whole.Open, Roots: []node.Root{{At: k, Root: "bb"}}}, "root", k + 9, false},
		{"out of turn", node.Order{Breaches: 3, Breach: "executes position 2 after 2"}, "integrity", 0, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := newOrderChecker()
			l.add(0, &whole, node.Block{})
			l.add(1, &tc.second, node.Block{})
			l.add(1, &tc.second, node.Block{}) // a repeated report counts once
			require.Equal(t, executionSummary{
				height: k + 9, executedPositions: k + 9, comparedPositions: tc.compared,
				requestHashSum: k + 9,
			}, l.summarizeExecutions(0, k+9, 1))
			require.Equal(t, tc.roots, l.hasComparedRoots(0))
			require.False(t, l.hasComparedRoots(k), "the root precedes the range")
			require.Len(t, l.views, 1)
			if tc.want == "" {
				require.Empty(t, l.findings)
				return
			}
			require.NotEmpty(t, l.findings)
			require.Equal(t, tc.want, l.findings[0].invariant)
			require.Equal(t, 1, l.findings[0].replicaID)
		})
	}
}

// After a cluster restart, the replicas' reports start at different positions. Later executions are still compared.
func TestExecutionsAfterRestartAreCompared(t *testing.T) {
	const k, since, end = node.BlockLength, 5*node.BlockLength + 100, 7*node.BlockLength + 30
	bases := []uint64{5*k + 7, 5 * k, 5*k + 90, since} // the last replica received a state transfer
	for _, fork := range []uint64{0, since + 1, 6*k + 1, end} {
		l := newOrderChecker()
		for i, base := range bases {
			own := uint64(0)
			if i == 2 {
				own = fork
			}
			grown := executedBlock(base, 6*k, 9, own)
			grown.Sum = 6*k - since // only the latest incarnation counts
			l.add(i, &node.Order{Blocks: []node.Block{grown, executedBlock(6*k, 7*k, 9, own)}, Open: executedBlock(7*k, end, 9, own)}, executedBlock(base, since, 8, own))
		}
		x := l.summarizeExecutions(since, end, 9)
		require.Equal(t, executionSummary{
			height: end, executedPositions: end - since, comparedPositions: end - since,
			requestHashSum: end - since,
		}, x)
		require.Equal(t, fork > 0, len(l.findings) > 0, fork)
		for _, f := range l.findings {
			require.Equal(t, finding{"agreement", 2, f.detail}, f)
		}
	}
}

// Positions that no replica reports are counted, and executions for other clients are detected.
func TestUnreportedAndForeignExecutions(t *testing.T) {
	const k = node.BlockLength
	l := newOrderChecker()
	for i := range 2 {
		l.add(i, &node.Order{Blocks: []node.Block{executedBlock(0, k, 1, 0), executedBlock(3*k+50, 4*k, 2, 0)}, Open: executedBlock(4*k, 4*k+6, 2, 0)}, node.Block{})
	}
	require.Equal(t, executionSummary{
		height: 4*k + 6, executedPositions: 3*k + 6, comparedPositions: k - 44, unreportedPositions: 2*k + 50,
		requestHashSum: k - 44,
	}, l.summarizeExecutions(0, 4*k+6, 2))
	require.True(t, l.summarizeExecutions(0, 4*k+6, 1).hasForeignRequests, "a later incarnation has run")
	l.add(0, &node.Order{Blocks: []node.Block{executedBlock(4*k, 5*k, 1, 0)}}, node.Block{})
	require.True(t, l.summarizeExecutions(3*k+50, 5*k, 2).hasForeignRequests,
		"a request of an earlier incarnation was executed late")
}

// The executed requests must equal the accepted requests, except for the collector's outstanding requests, whose
// outcome is unknown.
func TestExecutionsMatchAcceptedRequests(t *testing.T) {
	r := &requestTracker{timeCollectorID: 99}
	event := func(kind protocols.EventKind, client protocols.NodeID, ts uint64) uint64 {
		r.observe(0, client, &protocols.Event{Kind: kind, Timestamp: ts, Digest: protocols.Digest{byte(ts)}})
		return node.RequestHash(client, ts, protocols.Digest{byte(ts)})
	}
	c := protocols.FirstClient
	r.timeCollectorID = c + 9
	a := event(protocols.EventInvoked, c, 1)
	require.True(t, r.matchesExecutedHashSum(0))
	require.False(t, r.matchesExecutedHashSum(a), "not accepted")
	event(protocols.EventAccepted, c, 1)
	require.True(t, r.matchesExecutedHashSum(a))
	require.False(t, r.matchesExecutedHashSum(2*a), "twice")
	b := event(protocols.EventInvoked, c+9, 4)
	require.True(t, r.matchesExecutedHashSum(a))
	require.True(t, r.matchesExecutedHashSum(a+b))
	require.False(t, r.matchesExecutedHashSum(a+2*b))
	event(protocols.EventAccepted, c+9, 4)
	require.False(t, r.matchesExecutedHashSum(a))
	require.True(t, r.matchesExecutedHashSum(a+b))
	require.EqualValues(t, 1, r.invoked.Load())
	require.EqualValues(t, 1, r.accepted.Load())
}

// TestHistoriesAreCheckedForLinearizability has two clients of one register, which an earlier load has written to.
func TestHistoriesAreCheckedForLinearizability(t *testing.T) {
	write := kv.Input{Kind: kv.Put, Key: 3, Value: 7}.Append(nil)
	read := kv.Input{Kind: kv.Get, Key: 3}.Append(nil)
	app := kv.New(8)
	app.Apply(kv.Input{Kind: kv.Put, Key: 3, Value: 5}.Append(nil), nil)
	stale := append([]byte(nil), app.Apply(read, nil)...)
	wrote := append([]byte(nil), app.Apply(write, nil)...)
	fresh := append([]byte(nil), app.Apply(read, nil)...)
	for _, tc := range []struct {
		name   string
		answer []byte
		at     protocols.Time // when the read is invoked
		until  protocols.Time // if not 0, the second client's history is truncated at this time
		want   observe.Verdict
	}{
		{"fresh", fresh, 20, 0, observe.True},
		{"stale", stale, 20, 0, observe.False},
		{"stale but at the same time", stale, 5, 0, observe.True},
		{"stale where all is recorded", stale, 20, 31, observe.False},
		{"stale where not all is recorded", stale, 20, 15, observe.True},
	} {
		t.Run(tc.name, func(t *testing.T) {
			one, two := new(clientHistory), new(clientHistory)
			const first, second = protocols.FirstClient, protocols.FirstClient + 1
			one.recordInvocation(1, first, 1, write)
			one.recordCompletion(10, first, protocols.Completion{ID: 1, Result: wrote})
			two.recordInvocation(tc.at, second, 1, read)
			two.recordCompletion(30, second, protocols.Completion{ID: 1, Result: tc.answer})
			two.truncated, two.truncatedAt = tc.until > 0, tc.until
			rep := checkHistories([]*clientHistory{two, one}, time.Minute)
			require.Equal(t, tc.want, rep.Linearizable, rep.Notes)
			require.Len(t, rep.Notes, int(min(tc.until, 1)))
		})
	}
}

// A register's value is unknown until the first result. An operation without a reply does not reveal it.
func TestUnknownRegisters(t *testing.T) {
	m := kvRegisterModel()
	result := func(status kv.Status, previous uint64) []byte {
		return binary.BigEndian.AppendUint64([]byte{byte(status)}, previous)
	}
	for _, tc := range []struct {
		name   string
		op     kv.Input
		result []byte
		legal  bool
		after  any
	}{
		{"read", kv.Input{Kind: kv.Get}, result(kv.OK, 4), true, uint64(4)},
		{"written", kv.Input{Kind: kv.Put, Value: 6}, result(kv.OK, 4), true, uint64(6)},
		{"swapped", kv.Input{Kind: kv.CAS, Expected: 4, Value: 6}, result(kv.OK, 4), true, uint64(6)},
		{"swapped, and it was another value", kv.Input{Kind: kv.CAS, Expected: 3, Value: 6}, result(kv.OK, 4), false, uint64(4)},
		{"not swapped", kv.Input{Kind: kv.CAS, Expected: 3, Value: 6}, result(kv.Mismatch, 4), true, uint64(4)},
		{"written without a reply", kv.Input{Kind: kv.Put, Value: 6}, nil, true, uint64(6)},
		{"perhaps swapped", kv.Input{Kind: kv.CAS, Expected: 3, Value: 6}, nil, true, unknownValue{}},
	} {
		legal, after := m.Step(m.Init(""), tc.op.Append(nil), tc.result)
		require.Equal(t, tc.legal, legal, tc.name)
		require.Equal(t, tc.after, after, tc.name)
	}
}

// A speculative protocol may roll back its last executions. Once the cluster is idle, they count as executed if a
// majority of replicas share them, whichever prefix each considers final.
func TestSpeculativeTailNeedsAMajority(t *testing.T) {
	at := func(up bool, final, to, fork uint64) *nodePoller {
		return &nodePoller{
			isUp: up, openBlock: executedBlock(0, final, 1, 0),
			speculativeTail: executedBlock(final, to, 1, fork), openAndTailBlocks: []node.Block{executedBlock(0, to, 1, fork)},
		}
	}
	joined := func(from, to uint64) *nodePoller {
		return &nodePoller{
			isUp: true, openBlock: executedBlock(from, 10, 1, 0),
			speculativeTail: executedBlock(10, to, 1, 0), openAndTailBlocks: []node.Block{executedBlock(from, to, 1, 0)},
		}
	}
	split := &monitor{checker: newOrderChecker(), replicas: []*nodePoller{at(true, 10, 13, 0), at(true, 10, 13, 0), joined(1, 13), joined(2, 13)}}
	require.True(t, split.hasIncomparableBlocks(split.knownHeight()), "no majority has blocks that begin at one position")
	for _, tc := range []struct {
		name             string
		replicas         []*nodePoller
		height, compared uint64
	}{
		{"none", []*nodePoller{at(true, 10, 10, 0), at(true, 10, 10, 0)}, 10, 10},
		{"the same", []*nodePoller{at(true, 10, 13, 0), at(true, 10, 13, 0), at(true, 10, 12, 0)}, 13, 13},
		{"final at one of them", []*nodePoller{at(true, 13, 13, 0), at(true, 10, 13, 0), at(true, 10, 12, 0)}, 13, 13},
		{"a new member", []*nodePoller{at(true, 10, 13, 0), at(true, 10, 13, 0), at(true, 10, 13, 0), joined(1, 13)}, 13, 13},
		{"half", []*nodePoller{at(true, 10, 13, 0), at(true, 10, 13, 0), at(true, 10, 12, 0), at(true, 10, 13, 12)}, 10, 0},
		{"those that are down do not count", []*nodePoller{at(false, 10, 13, 0), at(true, 10, 13, 0), at(true, 10, 12, 0)}, 10, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := &monitor{checker: newOrderChecker(), replicas: tc.replicas}
			for range 2 {
				require.Equal(t, tc.height, w.knownHeight())
			}
			require.Equal(t, tc.compared, w.checker.summarizeExecutions(0, tc.height, 1).comparedPositions)
			require.False(t, w.hasIncomparableBlocks(tc.height))
		})
	}
}

func TestOutagesOutsideTheScenarioAreDetected(t *testing.T) {
	for name, c := range map[string]struct {
		replica *nodePoller
		silent  []int
		want    bool
	}{
		"healthy":   {&nodePoller{isUp: true}, nil, false},
		"down":      {&nodePoller{}, nil, true},
		"restarted": {&nodePoller{isUp: true, restartCount: 1}, nil, true},
		"paused":    {&nodePoller{isUp: true}, []int{0}, true},
	} {
		d, p := &loadRun{monitor: &monitor{replicas: []*nodePoller{c.replica}}}, new(observations)
		p.atWindowEnd.unresponsiveMembers = c.silent
		require.Equal(t, c.want, d.sawOutage(p), name)
	}
}
