// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

// updateDigest returns the digest of a test's i-th update.
func updateDigest(i int) protocols.Digest {
	return sha256.Sum256(binary.BigEndian.AppendUint64([]byte("update"), uint64(i)))
}

// forEachScheme runs a subtest for each named scheme.
func forEachScheme(t *testing.T, names []string, f func(t *testing.T, s Scheme)) {
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			s, err := New(name)
			require.NoError(t, err)
			require.Equal(t, name, s.Name())
			f(t, s)
		})
	}
}

// fastSchemes names the fastest scheme of each implementation.
var fastSchemes = []string{"ristretto255", "pooled-modexp-512", "modelled-ristretto255", "modelled-modexp-1024"}

// receivedSets holds the multiset that each predecessor sent to a node in one round.
type receivedSets [][]Term

// lifts hashes each set under its secret and lifts it with its cofactor, as predecessors and designated monitors do.
func (r receivedSets) lifts(t require.TestingT, s Scheme, keys Keys) []Hash {
	require.Len(t, keys.Shares, len(r))
	var lifts []Hash
	for j, share := range keys.Shares {
		require.NoError(t, s.CheckSecret(share.Secret, share.Commitment, keys.Commitment))
		h := hash(t, s, share.Secret, r[j])
		require.NoError(t, s.CheckCofactor(share.Cofactor, len(r), share.Commitment, keys.Commitment))
		l, err := s.Lift(h, share.Cofactor)
		require.NoError(t, err)
		lifts = append(lifts, l)
	}
	return lifts
}

func hash(t require.TestingT, s Scheme, e Exponent, set []Term) Hash {
	h, err := s.Hash(s.Product(set), e)
	require.NoError(t, err)
	require.Len(t, h, s.Sizes().Hash)
	return h
}

func combine(t require.TestingT, s Scheme, hashes ...Hash) Hash {
	h, err := s.Combine(hashes...)
	require.NoError(t, err)
	require.Len(t, h, s.Sizes().Hash)
	return h
}

// TestRoundWithEveryScheme runs one round with 0 to 3 predecessors under every scheme.
func TestRoundWithEveryScheme(t *testing.T) {
	forEachScheme(t, Names(), func(t *testing.T, s Scheme) {
		var x []Element
		for i := range 4 {
			x = append(x, s.Element(updateDigest(i)))
		}
		all := receivedSets{{{x[0], 1}}, {{x[1], 1}, {x[2], 1}}, {{x[2], 1}, {x[3], 1}}}
		unions := [][]Term{nil, all[0], {{x[0], 1}, {x[1], 1}, {x[2], 1}}, {{x[3], 1}, {x[2], 2}, {x[1], 1}, {x[0], 1}}}
		for k, union := range unions {
			keys := s.Draw(rand.NewPCG(uint64(k), 1), k)
			require.Equal(t, keys, s.Draw(rand.NewPCG(uint64(k), 1), k), "secrets must be a function of the seed")
			require.Len(t, keys.Key, s.Sizes().Key(k))
			require.Len(t, keys.Commitment, s.Sizes().Commitment)
			for _, share := range keys.Shares {
				require.Len(t, share.Secret, s.Sizes().Secret)
				require.Len(t, share.Cofactor, s.Sizes().Cofactor(k))
				require.Len(t, share.Commitment, s.Sizes().Commitment)
			}
			require.NoError(t, s.CheckKey(keys.Key, k, keys.Commitment))

			owed := combine(t, s, all[:k].lifts(t, s, keys)...)
			require.True(t, owed.Equal(hash(t, s, keys.Key, union)))
			require.Equal(t, k == 0, owed.Equal(combine(t, s)), "only the empty set hashes to the identity")
			if k > 0 {
				require.False(t, owed.Equal(hash(t, s, keys.Key, union[1:])))
			}
		}
	})
}

// The combined lifts equal the hash of the multiset that the node must forward, and differ if any count changes.
func TestCombinedLiftsEqualHashOfForwardedUpdates(t *testing.T) {
	forEachScheme(t, fastSchemes, func(t *testing.T, s Scheme) {
		const updates = 12
		elements := make([]Element, updates)
		for i := range elements {
			elements[i] = s.Element(updateDigest(i))
		}
		rapid.Check(t, func(t *rapid.T) {
			r := make(receivedSets, rapid.IntRange(0, 8).Draw(t, "predecessors"))
			keys := s.Draw(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0), len(r))
			var counts [updates]uint32
			for j := range r {
				for _, i := range rapid.SliceOfN(rapid.IntRange(0, updates-1), 0, 5).Draw(t, "set") {
					count := rapid.Uint32Range(1, 4).Draw(t, "count")
					r[j] = append(r[j], Term{elements[i], count})
					counts[i] += count
				}
			}
			owed := combine(t, s, r.lifts(t, s, keys)...)

			require.NoError(t, s.CheckKey(keys.Key, len(r), keys.Commitment))
			acknowledged := func() Hash {
				var set []Term
				for i, c := range counts {
					set = append(set, Term{elements[i], c})
				}
				return hash(t, s, keys.Key, set)
			}
			require.True(t, owed.Equal(acknowledged()))
			i := rapid.IntRange(0, updates-1).Draw(t, "changed")
			if counts[i] > 0 && rapid.Bool().Draw(t, "dropped") {
				counts[i]--
			} else {
				counts[i]++
			}
			require.False(t, owed.Equal(acknowledged()))
		})
	})
}

// Combining the hashes of single terms gives the hash of the whole multiset.
func TestHashesMultiply(t *testing.T) {
	forEachScheme(t, fastSchemes, func(t *testing.T, s Scheme) {
		p := s.Draw(rand.NewPCG(5, 0), 1).Shares[0].Secret
		rapid.Check(t, func(t *rapid.T) {
			var set []Term
			var single []Hash
			for _, i := range rapid.SliceOfN(rapid.IntRange(0, 5), 0, 6).Draw(t, "set") {
				term := Term{s.Element(updateDigest(i)), rapid.Uint32Range(0, 4).Draw(t, "count")}
				set = append(set, term)
				single = append(single, hash(t, s, p, []Term{term}))
			}
			require.Equal(t, hash(t, s, p, set), combine(t, s, single...))
		})
	})
}

func TestNewRejectsUnknownNames(t *testing.T) {
	for _, name := range []string{
		"", "modexp", "pooled-ristretto255", "modelled-pooled-modexp-512", "pooled-modelled-modexp-512",
	} {
		_, err := New(name)
		require.ErrorContains(t, err, "ristretto255, modexp-512", name)
	}
}
