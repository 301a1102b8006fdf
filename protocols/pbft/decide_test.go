// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

func testDigest(b byte) protocols.Digest { return protocols.Digest{31: b} }

func testViewChange(r int, stable uint64, p, q []Entry) *ViewChange {
	return &ViewChange{View: 9, Replica: protocols.NodeID(r), Stable: stable, Checkpoints: []CheckpointEntry{{stable, testDigest(byte(stable))}}, Prepared: p, PrePrepared: q}
}

func TestDecide(t *testing.T) {
	a := Entry{Seq: 1, Digest: testDigest('a'), View: 3}
	aLater := Entry{Seq: 1, Digest: testDigest('a'), View: 5}
	b := Entry{Seq: 1, Digest: testDigest('b'), View: 4}
	p := func(e ...Entry) []Entry { return e }
	for _, c := range []struct {
		name string
		set  []*ViewChange
		ok   bool
		want []Chosen
	}{
		{"nothing prepared: trailing null request omitted", []*ViewChange{testViewChange(0, 0, nil, nil), testViewChange(1, 0, nil, nil), testViewChange(2, 0, nil, nil)}, true, nil},
		{"two messages do not make a quorum", []*ViewChange{testViewChange(0, 0, nil, nil), testViewChange(1, 0, nil, nil)}, false, nil},
		{"prepared at one, vouched by two", []*ViewChange{testViewChange(0, 0, p(a), p(a)), testViewChange(1, 0, nil, p(a)), testViewChange(2, 0, nil, nil)}, true, []Chosen{{1, a.Digest}}},
		{"prepared at one, vouched by itself only: undecided", []*ViewChange{testViewChange(0, 0, p(a), p(a)), testViewChange(1, 0, nil, nil), testViewChange(2, 0, nil, nil)}, false, nil},
		{"a fourth message with empty P decides for null", []*ViewChange{testViewChange(0, 0, p(a), p(a)), testViewChange(1, 0, nil, nil), testViewChange(2, 0, nil, nil), testViewChange(3, 0, nil, nil)}, true, nil},
		{"the later view wins", []*ViewChange{testViewChange(0, 0, p(a), p(a)), testViewChange(1, 0, p(b), p(b)), testViewChange(2, 0, nil, p(b))}, true, []Chosen{{1, b.Digest}}},
		{"pre-prepared again later counts as vouching", []*ViewChange{testViewChange(0, 0, p(a), p(a)), testViewChange(1, 0, nil, p(aLater)), testViewChange(2, 0, nil, nil)}, true, []Chosen{{1, a.Digest}}},
		{"pre-prepared in an earlier view does not vouch", []*ViewChange{testViewChange(0, 0, p(aLater), p(aLater)), testViewChange(1, 0, nil, p(a)), testViewChange(2, 0, nil, nil)}, false, nil},
		{"two digests in one view: undecided", []*ViewChange{testViewChange(0, 0, p(a), p(a)), testViewChange(1, 0, p(Entry{1, testDigest('b'), 3}), p(Entry{1, testDigest('b'), 3})), testViewChange(2, 0, nil, p(a))}, false, nil},
		{"a null request that was prepared is kept", []*ViewChange{testViewChange(0, 0, p(Entry{Seq: 1, View: 3}), p(Entry{Seq: 1, View: 3})), testViewChange(1, 0, nil, p(Entry{Seq: 1, View: 3})), testViewChange(2, 0, nil, nil)}, true, []Chosen{{Seq: 1}}},
		{"a gap becomes null", []*ViewChange{testViewChange(0, 0, p(Entry{2, testDigest('c'), 1}), p(Entry{2, testDigest('c'), 1})), testViewChange(1, 0, nil, p(Entry{2, testDigest('c'), 1})), testViewChange(2, 0, nil, nil)}, true, []Chosen{{Seq: 1}, {2, testDigest('c')}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, ok := decide(c.set, 3, 2, 4)
			require.Equal(t, c.ok, ok)
			if ok {
				require.Equal(t, c.want, d.chosenSlots)
			}
		})
	}
}

func TestDecideCheckpoint(t *testing.T) {
	with := func(r int, stable uint64, more ...uint64) *ViewChange {
		v := testViewChange(r, stable, nil, nil)
		for _, s := range more {
			v.Checkpoints = append(v.Checkpoints, CheckpointEntry{s, testDigest(byte(s))})
		}
		return v
	}
	d, ok := decide([]*ViewChange{with(0, 0, 4), with(1, 0, 4), with(2, 0)}, 3, 2, 8)
	require.True(t, ok)
	require.Equal(t, uint64(4), d.stableSlot, "f+1 replicas hold checkpoint 4 and none is stable above it")
	d, ok = decide([]*ViewChange{with(0, 0, 4), with(1, 0), with(2, 0)}, 3, 2, 8)
	require.True(t, ok)
	require.Zero(t, d.stableSlot, "a single holder may be Byzantine")
	_, ok = decide([]*ViewChange{with(0, 4), with(1, 0), with(2, 0)}, 3, 2, 8)
	require.False(t, ok, "the only holder of checkpoint 4 has pruned the slots up to it")
}

// This property is the safety argument of TOCS section 4.5. If 2f+1 replicas committed a digest in some view, no quorum
// of VIEW-CHANGEs can choose another digest, regardless of the Byzantine replicas' messages.
func TestDecidePreservesCommittedDigest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.IntRange(1, 2).Draw(t, "f")
		n := 3*f + 1 + rapid.IntRange(0, 1).Draw(t, "extra")
		quorum, weak := protocols.Quorum(n, f), protocols.WeakQuorum(f)
		view := uint64(rapid.IntRange(1, 3).Draw(t, "view"))
		decided := Entry{1, testDigest('d'), view}
		if rapid.Bool().Draw(t, "null") { // the null request is decided like any other
			decided.Digest = protocols.Digest{}
		}
		correct := n - f
		// A quorum committed, so at least quorum-f correct replicas pre-prepared and prepared the digest in that view.
		// The others prepared nothing, or a digest of an earlier view. Later views can only carry the same digest.
		prepared := map[int]bool{}
		for _, r := range rapid.Permutation(indexes(correct)).Draw(t, "preparers")[:quorum-f] {
			prepared[r] = true
		}
		later := decided
		later.View += uint64(rapid.IntRange(0, 2).Draw(t, "carried"))
		var all []*ViewChange
		for r := 0; r < correct; r++ {
			switch {
			case prepared[r]:
				e := decided
				if rapid.Bool().Draw(t, "later") {
					e = later
				}
				all = append(all, testViewChange(r, 0, []Entry{e}, []Entry{e}))
			case view > 0 && rapid.Bool().Draw(t, "older"):
				e := Entry{1, testDigest(byte(rapid.IntRange(1, 3).Draw(t, "digest"))), view - 1}
				all = append(all, testViewChange(r, 0, []Entry{e}, []Entry{e}))
			default:
				all = append(all, testViewChange(r, 0, nil, nil))
			}
		}
		for r := correct; r < n; r++ {
			entry := func(label string) []Entry {
				if !rapid.Bool().Draw(t, label) {
					return nil
				}
				return []Entry{{1, testDigest(byte(rapid.IntRange(1, 3).Draw(t, label+" digest"))), uint64(rapid.IntRange(0, 8).Draw(t, label+" view"))}}
			}
			all = append(all, testViewChange(r, 0, entry("P"), entry("Q")))
		}
		var set []*ViewChange
		for _, r := range rapid.Permutation(indexes(n)).Draw(t, "order")[:rapid.IntRange(quorum, n).Draw(t, "size")] {
			set = append(set, all[r])
		}
		d, ok := decide(set, quorum, weak, 2)
		if ok {
			require.NotEmpty(t, d.chosenSlots, "a decided slot was released for reuse")
			require.Equal(t, decided.Digest, d.chosenSlots[0].Digest)
		}
		if len(set) == n { // with the messages of all correct replicas, the procedure must reach a decision
			complete := true
			for _, v := range all[correct:] {
				complete = complete && len(v.Prepared) == 0
			}
			if complete && countPrePrepared(all[:correct], decided.Digest) >= weak {
				require.True(t, ok)
			}
		}
	})
}

func countPrePrepared(set []*ViewChange, d protocols.Digest) int {
	top := Entry{}
	for _, v := range set {
		if e, ok := findPreparedEntry(v, 1); ok && e.View >= top.View && e.Digest == d {
			top = e
		}
	}
	count := 0
	for _, v := range set {
		if prePreparedSince(v, 1, top) {
			count++
		}
	}
	return count
}

func indexes(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}

func TestValidateViewChange(t *testing.T) {
	e := func(seq, view uint64, d byte) Entry { return Entry{seq, testDigest(d), view} }
	good := func() *ViewChange {
		v := testViewChange(0, 4, []Entry{e(5, 1, 1), e(6, 2, 1)}, []Entry{e(5, 1, 1), e(5, 2, 2), e(6, 2, 1)})
		v.Checkpoints = append(v.Checkpoints, CheckpointEntry{8, testDigest(8)})
		return v
	}
	require.True(t, good().validate(8, 4))
	for name, spoil := range map[string]func(*ViewChange){
		"stable off the interval":    func(v *ViewChange) { v.Stable, v.Checkpoints[0].Seq = 3, 3 },
		"no checkpoint":              func(v *ViewChange) { v.Checkpoints = nil },
		"first checkpoint not h":     func(v *ViewChange) { v.Checkpoints = v.Checkpoints[1:] },
		"checkpoint beyond window":   func(v *ViewChange) { v.Checkpoints[1].Seq = 16 },
		"P below h":                  func(v *ViewChange) { v.Prepared[0].Seq = 4 },
		"P beyond window":            func(v *ViewChange) { v.Prepared[1].Seq = 13 },
		"P of the new view":          func(v *ViewChange) { v.Prepared[1].View = 9 },
		"P twice":                    func(v *ViewChange) { v.Prepared[1].Seq = 5 },
		"Q unsorted":                 func(v *ViewChange) { v.PrePrepared[0], v.PrePrepared[1] = v.PrePrepared[1], v.PrePrepared[0] },
		"Q twice":                    func(v *ViewChange) { v.PrePrepared[1].Digest = testDigest(1) },
		"window arithmetic overflow": func(v *ViewChange) { v.Stable = ^uint64(0) - 3 },
	} {
		v := good()
		spoil(v)
		require.False(t, v.validate(8, 4), name)
	}
}
