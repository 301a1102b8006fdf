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

// did is what a replica executed at some positions for clients in a life of theirs; each request there
// counts as 1 in the sum. fork makes it another order from that position on, if it is not 0.
func did(from, to uint64, life uint32, fork uint64) node.Block {
	b := node.Block{From: from, To: to, Life: life, Sum: to - from}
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
	whole := node.Order{Blocks: []node.Block{did(0, k, 1, 0)}, Open: did(k, k+9, 1, 0), Roots: []node.Root{{At: k, Root: "aa"}}, Views: []node.View{{View: 1}}}
	for _, tc := range []struct {
		name     string
		second   node.Order
		want     string // the invariant that is violated
		compared uint64
		roots    bool
	}{
		{"the same", whole, "", k + 9, true},
		{"behind", node.Order{Open: did(0, 9, 1, 0)}, "", 0, false},
		{"began late", node.Order{Open: did(k-3, k+9, 1, 0)}, "", 0, false},
		{"another block", node.Order{Blocks: []node.Block{did(0, k, 1, 100)}}, "agreement", 0, false},
		{"hashes of another release", node.Order{Form: 1, Blocks: []node.Block{did(0, k, 1, 100)}}, "", 0, false},
		{"another end", node.Order{Blocks: whole.Blocks, Open: did(k, k+9, 1, k+2)}, "agreement", k, false},
		{"another root", node.Order{Blocks: whole.Blocks, Open: whole.Open, Roots: []node.Root{{At: k, Root: "bb"}}}, "root", k + 9, false},
		{"out of turn", node.Order{Breaches: 3, Breach: "executes position 2 after 2"}, "integrity", 0, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := newLedger()
			l.add(0, &whole, node.Block{})
			l.add(1, &tc.second, node.Block{})
			l.add(1, &tc.second, node.Block{}) // what is said twice counts once
			require.Equal(t, extent{height: k + 9, executed: k + 9, compared: tc.compared, sum: k + 9}, l.between(0, k+9, 1))
			require.Equal(t, tc.roots, l.rootsCompared(0))
			require.False(t, l.rootsCompared(k), "it belongs to what was before")
			require.Len(t, l.views, 1)
			if tc.want == "" {
				require.Empty(t, l.found)
				return
			}
			require.NotEmpty(t, l.found)
			require.Equal(t, tc.want, l.found[0].invariant)
			require.Equal(t, 1, l.found[0].node)
		})
	}
}

// A cluster was stopped and started again, and its replicas know their orders from different positions
// on. What is executed from then on is compared all the same.
func TestWhatIsNewIsCompared(t *testing.T) {
	const k, since, end = node.BlockLength, 5*node.BlockLength + 100, 7*node.BlockLength + 30
	bases := []uint64{5*k + 7, 5 * k, 5*k + 90, since} // the last one took a state over
	for _, fork := range []uint64{0, since + 1, 6*k + 1, end} {
		l := newLedger()
		for i, base := range bases {
			own := uint64(0)
			if i == 2 {
				own = fork
			}
			grown := did(base, 6*k, 9, own)
			grown.Sum = 6*k - since // of the latest life only
			l.add(i, &node.Order{Blocks: []node.Block{grown, did(6*k, 7*k, 9, own)}, Open: did(7*k, end, 9, own)}, did(base, since, 8, own))
		}
		x := l.between(since, end, 9)
		require.Equal(t, extent{height: end, executed: end - since, compared: end - since, sum: end - since}, x)
		require.Equal(t, fork > 0, len(l.found) > 0, fork)
		for _, f := range l.found {
			require.Equal(t, finding{"agreement", 2, f.detail}, f)
		}
	}
}

// What no replica can tell any more is counted, and so is what others had executed meanwhile.
func TestWhatIsNotSeen(t *testing.T) {
	const k = node.BlockLength
	l := newLedger()
	for i := range 2 {
		l.add(i, &node.Order{Blocks: []node.Block{did(0, k, 1, 0), did(3*k+50, 4*k, 2, 0)}, Open: did(4*k, 4*k+6, 2, 0)}, node.Block{})
	}
	require.Equal(t, extent{height: 4*k + 6, executed: 3*k + 6, compared: k - 44, unseen: 2*k + 50, sum: k - 44}, l.between(0, 4*k+6, 2))
	require.True(t, l.between(0, 4*k+6, 1).foreign, "the clients have another life by now")
	l.add(0, &node.Order{Blocks: []node.Block{did(4*k, 5*k, 1, 0)}}, node.Block{})
	require.True(t, l.between(3*k+50, 5*k, 2).foreign, "a request of an earlier life came late")
}

// What was executed is explained by what clients accepted and by nothing less or more, but for
// the last requests of the collector, of which nobody knows.
func TestExecutionsAreExplained(t *testing.T) {
	r := &requests{collector: 99}
	event := func(kind protocols.EventKind, client protocols.NodeID, ts uint64) uint64 {
		r.observe(0, client, &protocols.Event{Kind: kind, Timestamp: ts, Digest: protocols.Digest{byte(ts)}})
		return node.RequestHash(client, ts, protocols.Digest{byte(ts)})
	}
	c := protocols.FirstClient
	r.collector = c + 9
	a := event(protocols.EventInvoked, c, 1)
	require.True(t, r.explains(0))
	require.False(t, r.explains(a), "not accepted")
	event(protocols.EventAccepted, c, 1)
	require.True(t, r.explains(a))
	require.False(t, r.explains(2*a), "twice")
	b := event(protocols.EventInvoked, c+9, 4)
	require.True(t, r.explains(a))
	require.True(t, r.explains(a+b))
	require.False(t, r.explains(a+2*b))
	event(protocols.EventAccepted, c+9, 4)
	require.False(t, r.explains(a))
	require.True(t, r.explains(a+b))
	require.EqualValues(t, 1, r.invoked.Load())
	require.EqualValues(t, 1, r.accepted.Load())
}

// TestHistoriesAreJudged has two clients of one register, which an earlier load has written to.
func TestHistoriesAreJudged(t *testing.T) {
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
		at     protocols.Time // of the read
		until  protocols.Time // if not 0, the second client has no record from then on
		want   observe.Verdict
	}{
		{"fresh", fresh, 20, 0, observe.True},
		{"stale", stale, 20, 0, observe.False},
		{"stale but at the same time", stale, 5, 0, observe.True},
		{"stale where all is recorded", stale, 20, 31, observe.False},
		{"stale where not all is recorded", stale, 20, 15, observe.True},
	} {
		t.Run(tc.name, func(t *testing.T) {
			one, two := new(record), new(record)
			const first, second = protocols.FirstClient, protocols.FirstClient + 1
			one.invoked(1, first, 1, write)
			one.completed(10, first, protocols.Completion{ID: 1, Result: wrote})
			two.invoked(tc.at, second, 1, read)
			two.completed(30, second, protocols.Completion{ID: 1, Result: tc.answer})
			two.cut, two.until = tc.until > 0, tc.until
			rep := linearizable([]*record{two, one}, time.Minute)
			require.Equal(t, tc.want, rep.Linearizable, rep.Notes)
			require.Len(t, rep.Notes, int(min(tc.until, 1)))
		})
	}
}

// Nobody knows what a register holds before the first result; one that nobody heard does not tell it.
func TestUnknownRegisters(t *testing.T) {
	m := registers()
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
		{"written, and nobody heard", kv.Input{Kind: kv.Put, Value: 6}, nil, true, uint64(6)},
		{"perhaps swapped", kv.Input{Kind: kv.CAS, Expected: 3, Value: 6}, nil, true, unknown{}},
	} {
		legal, after := m.Step(m.Init(""), tc.op.Append(nil), tc.result)
		require.Equal(t, tc.legal, legal, tc.name)
		require.Equal(t, tc.after, after, tc.name)
	}
}

// A speculative protocol may take back the last of what it executed. At rest that counts as
// executed where most replicas have the same, whatever part of it each holds to be final.
func TestTailsCountWhereMostHaveThem(t *testing.T) {
	at := func(up bool, final, to, fork uint64) *follower {
		return &follower{up: up, open: did(0, final, 1, 0), tail: did(final, to, 1, fork), ahead: []node.Block{did(0, to, 1, fork)}}
	}
	joined := func(from, to uint64) *follower {
		return &follower{up: true, open: did(from, 10, 1, 0), tail: did(10, to, 1, 0), ahead: []node.Block{did(from, to, 1, 0)}}
	}
	split := &watch{ledger: newLedger(), replicas: []*follower{at(true, 10, 13, 0), at(true, 10, 13, 0), joined(1, 13), joined(2, 13)}}
	require.True(t, split.incomparable(split.reached()), "no majority has blocks that begin at one position")
	for _, tc := range []struct {
		name             string
		replicas         []*follower
		height, compared uint64
	}{
		{"none", []*follower{at(true, 10, 10, 0), at(true, 10, 10, 0)}, 10, 10},
		{"the same", []*follower{at(true, 10, 13, 0), at(true, 10, 13, 0), at(true, 10, 12, 0)}, 13, 13},
		{"final at one of them", []*follower{at(true, 13, 13, 0), at(true, 10, 13, 0), at(true, 10, 12, 0)}, 13, 13},
		{"a new member", []*follower{at(true, 10, 13, 0), at(true, 10, 13, 0), at(true, 10, 13, 0), joined(1, 13)}, 13, 13},
		{"half", []*follower{at(true, 10, 13, 0), at(true, 10, 13, 0), at(true, 10, 12, 0), at(true, 10, 13, 12)}, 10, 0},
		{"those that are down do not count", []*follower{at(false, 10, 13, 0), at(true, 10, 13, 0), at(true, 10, 12, 0)}, 10, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := &watch{ledger: newLedger(), replicas: tc.replicas}
			for range 2 {
				require.Equal(t, tc.height, w.reached())
			}
			require.Equal(t, tc.compared, w.ledger.between(0, tc.height, 1).compared)
			require.False(t, w.incomparable(tc.height))
		})
	}
}

func TestOutagesOutsideTheScenarioAreDetected(t *testing.T) {
	for name, c := range map[string]struct {
		replica *follower
		silent  []int
		want    bool
	}{
		"healthy":   {&follower{up: true}, nil, false},
		"down":      {&follower{}, nil, true},
		"restarted": {&follower{up: true, lives: 1}, nil, true},
		"paused":    {&follower{up: true}, []int{0}, true},
	} {
		d, p := &drive{watch: &watch{replicas: []*follower{c.replica}}}, new(played)
		p.to.silent = c.silent
		require.Equal(t, c.want, d.sawOutage(p), name)
	}
}
