// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

type sha256Hasher struct{}

func (sha256Hasher) Digest(b []byte) protocols.Digest { return sha256.Sum256(b) }

// entry returns a history entry whose client, timestamp and digest are derived from x.
func entry(x byte) Entry {
	return Entry{Client: protocols.FirstClient + protocols.NodeID(x), Timestamp: uint64(x), Digest: sha256.Sum256([]byte{x})}
}

// historyOf returns a history from genesis with one-letter requests.
func historyOf(s string) *History {
	h := &History{Stable: []Mark{{}}}
	for _, x := range []byte(s) {
		h.Entries = append(h.Entries, entry(x))
	}
	return h
}

func digestAt(h *History, to uint64) (d protocols.Digest) {
	d = h.Stable[0].History
	for p := h.Start() + 1; p <= to; p++ {
		d = extendDigest(sha256Hasher{}, d, h.At(p))
	}
	return d
}

func addStableMark(h *History, position uint64) {
	h.Stable = append(h.Stable, Mark{Position: position, State: sha256.Sum256([]byte{1, byte(position)}), History: digestAt(h, position)})
}

// Entries below the stable checkpoint are copied from one replica, which may be Byzantine. Here it relabels the stable
// request a as c. If that were accepted, the committed request c would be dropped as a duplicate.
func TestExtractIgnoresForgedEntriesBelowStableCheckpoint(t *testing.T) {
	lie, one, two := historyOf("abc"), historyOf("abc"), historyOf("abc")
	for _, h := range []*History{lie, one, two} {
		addStableMark(h, 2)
	}
	want, err := extract(sha256Hasher{}, []*History{one, two, historyOf("")}, 1)
	require.NoError(t, err)
	lie.Entries[0].Client, lie.Entries[0].Timestamp = lie.Entries[2].Client, lie.Entries[2].Timestamp
	got, err := extract(sha256Hasher{}, []*History{lie, one, two}, 1)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.EqualValues(t, 3, got.Len())
}

// letterSequences returns all strings of up to three of the given letters. If repeat is false, no letter occurs twice.
func letterSequences(letters string, repeat bool) (out []string) {
	out = []string{""}
	for i := 0; i < len(out); i++ {
		for _, x := range letters {
			if len(out[i]) < 3 && (repeat || !strings.ContainsRune(out[i], x)) {
				out = append(out, out[i]+string(x))
			}
		}
	}
	return out
}

// An exhaustive enumeration of short histories shows that the committed history is a prefix of every abort history, and
// that smaller quorums break this property.
func TestExtractPreservesCommittedPrefix(t *testing.T) {
	plain, lies := letterSequences("abc", false), letterSequences("abcz", true)
	require.Len(t, plain, 16)
	require.Len(t, lies, 85)
	histories := make(map[string]*History)
	for _, s := range append(lies, plain...) {
		histories[s] = historyOf(s)
	}
	cases, violations := 0, 0
	try := func(h string, reports ...string) {
		list := make([]*History, len(reports))
		for i, r := range reports {
			list[i] = histories[r]
		}
		ah, err := extract(sha256Hasher{}, list, 1)
		require.NoError(t, err)
		cases++
		if len(ah.Entries) < len(h) || !slices.Equal(ah.Entries[:len(h)], histories[h].Entries) {
			violations++
		}
	}
	check := func(wantCases, wantViolations int) {
		t.Helper()
		require.Equal(t, []int{wantCases, wantViolations}, []int{cases, violations})
		cases, violations = 0, 0
	}
	extending := func(h string) (out []string) {
		for _, s := range plain {
			if strings.HasPrefix(s, h) {
				out = append(out, s)
			}
		}
		return out
	}
	for _, h := range plain {
		longer := extending(h)
		for i, a := range longer {
			for _, b := range longer[i:] {
				for _, z := range append(slices.Clone(lies), longer...) {
					try(h, a, b, z)
				}
			}
		}
	}
	check(19_868, 0)
	for _, h := range plain[1:] {
		for _, a := range extending(h) {
			for _, z := range lies {
				try(h, a, z) // extraction from only f+1 ABORTs
			}
		}
	}
	check(2805, 2424)
	for _, h := range plain[1:] {
		for _, a := range extending(h) {
			for _, b := range plain {
				// b is the history of the correct replica whose reply was missing. If 3f replies sufficed to commit, b
				// could be any history.
				for _, z := range lies {
					try(h, a, b, z)
				}
			}
		}
	}
	check(44_880, 30_432)
}

// The histories are long, pruned at different checkpoints, and forged by f replicas. The abort history must start with
// the committed requests, have no duplicates, and contain only requests that a correct replica has.
func TestExtractionProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.IntRange(1, 3).Draw(t, "f")
		const interval = 4
		committed := rapid.IntRange(0, 40).Draw(t, "committed")
		// All replicas have a stable checkpoint at this position, and none has pruned beyond it.
		known := rapid.IntRange(0, committed/interval).Draw(t, "known") * interval
		var base []byte
		for i := range committed {
			base = append(base, byte(i))
		}
		var correct []*History
		for i := range f + 1 {
			more := rapid.Permutation([]byte{100, 101, 102, 103}).Draw(t, "more")[:rapid.IntRange(0, 4).Draw(t, "length")]
			h := historyOf(string(append(slices.Clone(base), more...)))
			for p := interval; p <= committed; p += interval {
				if p <= known || rapid.Bool().Draw(t, "stable") && len(h.Stable) == p/interval {
					addStableMark(h, uint64(p))
				}
			}
			if cut := rapid.IntRange(0, known/interval).Draw(t, "cut"); cut > 0 {
				h.Entries = h.Entries[cut*interval:]
				h.Stable = h.Stable[cut:]
			}
			require.NoError(t, h.check(), "replica %d", i)
			correct = append(correct, h)
		}
		all := slices.Clone(correct)
		for range f {
			lie := *rapid.SampledFrom(correct).Draw(t, "like")
			lie.Entries, lie.Stable = slices.Clone(lie.Entries), slices.Clone(lie.Stable)
			for range rapid.IntRange(0, 5).Draw(t, "lies") {
				switch n := len(lie.Entries); rapid.IntRange(0, 4).Draw(t, "lie") {
				case 0:
					lie.Entries = lie.Entries[:rapid.IntRange(0, n).Draw(t, "n")]
				case 1:
					lie.Entries = append(lie.Entries, entry(rapid.Byte().Draw(t, "entry")))
				case 2:
					if n > 0 {
						lie.Entries[rapid.IntRange(0, n-1).Draw(t, "i")] = entry(rapid.Byte().Draw(t, "entry"))
					}
				case 3:
					if n > 0 {
						e := &lie.Entries[rapid.IntRange(0, n-1).Draw(t, "i")]
						other := entry(rapid.Byte().Draw(t, "name"))
						e.Client, e.Timestamp = other.Client, other.Timestamp
					}
				case 4:
					lie.Stable = append(lie.Stable, Mark{Position: lie.Len() + rapid.Uint64Range(0, 3).Draw(t, "mark")})
				}
			}
			if lie.check() == nil {
				all = append(all, &lie)
			} else {
				all = append(all, correct[0])
			}
		}
		all = rapid.Permutation(all).Draw(t, "order")
		ah, err := extract(sha256Hasher{}, all, f)
		require.NoError(t, err)
		require.GreaterOrEqual(t, ah.Len(), uint64(committed))
		seen := make(map[protocols.RequestKey]bool)
		for p := ah.Start() + 1; p <= ah.Len(); p++ {
			e := ah.At(p)
			if p <= uint64(committed) {
				require.Equal(t, entry(base[p-1]), *e, "position %d", p)
			}
			require.False(t, seen[e.Key()], "twice: %v", e)
			seen[e.Key()] = true
			require.True(t, slices.ContainsFunc(correct, func(h *History) bool { o := h.At(p); return p <= h.Start() || o != nil && *o == *e }), "invented: %v", e)
		}
	})
}

// Omitting repeated histories from a proof changes neither its abort history nor its signed digests.
func TestCompactProofYieldsTheSameHistory(t *testing.T) {
	of := func(histories ...string) (proof []Abort) {
		for i, h := range histories {
			proof = append(proof, Abort{Instance: 1, Next: 2, Replica: protocols.NodeID(i), History: *historyOf(h)})
		}
		return proof
	}
	for _, c := range []struct {
		histories []string
		brief     []bool
	}{
		{[]string{"abc", "abc", "abc"}, []bool{false, true, true}},
		{[]string{"ab", "abc", "ab"}, []bool{false, false, true}},
		{[]string{"a", "ab", "abc"}, []bool{false, false, false}},
		{[]string{"", "", "a"}, []bool{false, true, false}},
	} {
		full := of(c.histories...)
		want, err := standardProofRules.extractVerified(sha256Hasher{}, full, 1)
		require.NoError(t, err)
		short := compactProof(sha256Hasher{}, full)
		got, err := standardProofRules.extractVerified(sha256Hasher{}, short, 1)
		require.NoError(t, err)
		require.Equal(t, want, got)
		for i := range short {
			require.Equal(t, c.brief[i], short[i].omitsHistory(), "%v: %d", c.histories, i)
			require.Equal(t, full[i].Digest(sha256Hasher{}), short[i].Digest(sha256Hasher{}), "both forms have the same signed digest")
		}
	}
	short := compactProof(sha256Hasher{}, of("abc", "abc", "abc"))
	short[1].Sum[0] ^= 1
	_, err := standardProofRules.extractVerified(sha256Hasher{}, short, 1)
	require.ErrorContains(t, err, "the history of replica 1 is not in the proof")
}
