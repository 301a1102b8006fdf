// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/gtank/ristretto255"
	"github.com/stretchr/testify/require"
)

// victim is one round of a node with three predecessors. The attacker has all updates, and tries to find out which of
// them the third predecessor sent.
type victim struct {
	scheme        Scheme
	keys          Keys
	dictionary    []Element
	targetUpdates []int
	// attestedHashes holds the hashes that are sent unencrypted, and liftedHashes holds the hashes that all monitors
	// see.
	attestedHashes, liftedHashes []Hash
}

func newVictim(t *testing.T, s Scheme) *victim {
	v := &victim{scheme: s, keys: s.Draw(rand.NewPCG(11, 0), 3), targetUpdates: []int{7}}
	for i := range 40 {
		v.dictionary = append(v.dictionary, s.Element(updateDigest(i)))
	}
	r := receivedSets{
		{{v.dictionary[1], 1}, {v.dictionary[2], 1}}, {{v.dictionary[3], 2}}, {{v.dictionary[v.targetUpdates[0]], 1}},
	}
	for j, set := range r {
		v.attestedHashes = append(v.attestedHashes, hash(t, s, v.keys.Shares[j].Secret, set))
	}
	v.liftedHashes = r.lifts(t, s, v.keys)
	return v
}

// dictionaryAttack returns the indices of the updates whose hash under e is h.
func (v *victim) dictionaryAttack(e Exponent, h Hash) (found []int) {
	for i, x := range v.dictionary {
		if guess, err := v.scheme.Hash(x, e); err == nil && guess.Equal(h) {
			found = append(found, i)
		}
	}
	return found
}

// Two monitors recover the key from the greatest common divisor of their cofactors, and can then test guesses about
// each predecessor's updates. The published scheme claims to resist this coalition.
func TestTwoMonitorsRecoverModexpKey(t *testing.T) {
	for name, broken := range map[string]bool{"modexp-1024": true, "pooled-modexp-512": true, "ristretto255": false} {
		t.Run(name, func(t *testing.T) {
			s, err := New(name)
			require.NoError(t, err)
			v := newVictim(t, s)
			c1 := new(big.Int).SetBytes(v.keys.Shares[0].Cofactor)
			c2 := new(big.Int).SetBytes(v.keys.Shares[1].Cofactor)
			p1 := new(big.Int).Quo(c2, new(big.Int).GCD(nil, nil, c1, c2))
			key := p1.Mul(p1, c1)

			require.Equal(t, broken, key.Cmp(new(big.Int).SetBytes(v.keys.Key)) == 0)
			size := s.Sizes().Key(3)
			if !broken {
				key.Mod(key, new(big.Int).Lsh(one, uint(8*size)))
				require.Empty(t, v.dictionaryAttack(key.FillBytes(make([]byte, size)), v.liftedHashes[2]))
				return
			}
			require.Equal(t, v.targetUpdates, v.dictionaryAttack(key.FillBytes(make([]byte, size)), v.liftedHashes[2]))
		})
	}
}

// A successor has the key and a monitor has the lifts, so together they break privacy in every scheme.
func TestMonitorAndSuccessorBreakPrivacy(t *testing.T) {
	forEachScheme(t, fastSchemes, func(t *testing.T, s Scheme) {
		v := newVictim(t, s)
		require.Equal(t, v.targetUpdates, v.dictionaryAttack(v.keys.Key, v.liftedHashes[2]))
	})
}

// With three predecessors, dividing the second one's cofactor by the first one's secret reveals the third secret.
func TestMonitorAndPredecessorBreakPrivacy(t *testing.T) {
	s, err := New("modexp-512")
	require.NoError(t, err)
	v := newVictim(t, s)
	p1 := new(big.Int).SetBytes(v.keys.Shares[0].Secret)
	p3 := new(big.Int).Quo(new(big.Int).SetBytes(v.keys.Shares[1].Cofactor), p1)
	require.Equal(t, v.targetUpdates, v.dictionaryAttack(p3.Bytes(), v.attestedHashes[2]))
}

// A receiver that has the factors of the modulus can erase forwarding obligations with cofactors that pass every check.
// modexp-512 is therefore for comparisons only.
func TestFactoredModulusLetsNodeSkipForwarding(t *testing.T) {
	s := newModexp("modexp-512", rsa155)
	p, _ := new(big.Int).SetString("102639592829741105772054196573991675900716567808038066803341933521790711307779", 10)
	q, _ := new(big.Int).SetString("106603488380168454820927220360012878679207958575989291522270608237193062808643", 10)
	require.Zero(t, new(big.Int).Mul(p, q).Cmp(s.modulus), "published in 1999")
	p.Sub(p, one)
	q.Sub(q, one)
	lambda := new(big.Int).Mul(p, q) // the order of every element divides (p-1)(q-1)/gcd
	lambda.Quo(lambda, new(big.Int).GCD(nil, nil, p, q))
	odd := new(big.Int).Rsh(lambda, lambda.TrailingZeroBits())
	require.EqualValues(t, 1, lambda.TrailingZeroBits(), "both factors are 3 modulo 4")

	const k = 3
	keys := s.Draw(rand.NewPCG(2, 0), k)
	// long returns a cofactor-sized number t*x+offset, where t has the given parity.
	long := func(x, offset *big.Int, parity uint) Exponent {
		factor := new(big.Int).Quo(new(big.Int).Lsh(one, primeBits*(k-1)), x)
		factor.Sub(factor, big.NewInt(2))
		if factor.Bit(0) != parity {
			factor.Sub(factor, one)
		}
		return encodeFactors(factor.Mul(factor, x).Add(factor, offset), k-1)
	}
	lift := func(set []Term, c Exponent) Hash {
		h, err := s.Lift(hash(t, s, keys.Shares[1].Secret, set), c)
		require.NoError(t, err)
		return h
	}
	nothing := combine(t, s)

	t.Run("a multiple of the order is even", func(t *testing.T) {
		c := long(lambda, new(big.Int), 1)
		require.Equal(t, nothing, lift([]Term{{s.Element(updateDigest(1)), 1}}, c))
		require.ErrorContains(t, s.CheckCofactor(c, k, nil, nil), "is even")
	})
	t.Run("its odd part erases every fourth set", func(t *testing.T) {
		c := long(odd, new(big.Int), 1)
		require.NoError(t, s.CheckCofactor(c, k, nil, nil))
		erased := 0
		for i := range 400 {
			x := s.Element(updateDigest(i))
			if lift([]Term{{x, 1}}, c).Equal(nothing) {
				erased++
			}
			if i < 10 {
				require.Equal(t, nothing, lift([]Term{{x, 2}}, c), "a square always vanishes")
			}
		}
		require.InDelta(t, 100, erased, 35) // four standard deviations
	})
	t.Run("the inverse cancels an update sent by two predecessors", func(t *testing.T) {
		honest := new(big.Int).SetBytes(keys.Shares[1].Cofactor)
		c := long(lambda, honest.Neg(honest), 0)
		require.NoError(t, s.CheckCofactor(c, k, nil, nil))
		x, common := s.Element(updateDigest(1)), s.Element(updateDigest(2))
		first, err := s.Lift(hash(t, s, keys.Shares[0].Secret, []Term{{x, 1}, {common, 1}}), keys.Shares[0].Cofactor)
		require.NoError(t, err)
		owed := combine(t, s, first, lift([]Term{{common, 1}}, c))
		require.Equal(t, hash(t, s, keys.Key, []Term{{x, 1}}), owed, "the common update need not be forwarded at all")
	})
}

// In a group of known order, a receiver can choose a cofactor that cancels an update sent by two predecessors. The
// commitments expose it.
func TestCommitmentsDetectCancellingCofactor(t *testing.T) {
	s := ristretto{}
	keys := s.Draw(rand.NewPCG(4, 0), 2)
	r1, err := decodeScalar(keys.Shares[0].Secret)
	require.NoError(t, err)
	r2, err := decodeScalar(keys.Shares[1].Secret)
	require.NoError(t, err)
	c1, err := decodeScalar(keys.Shares[0].Cofactor)
	require.NoError(t, err)
	c2 := ristretto255.NewScalar().Invert(r2) // -r1*c1/r2
	c2.Multiply(c2, r1).Multiply(c2, c1).Negate(c2)
	cofactors := []Exponent{keys.Shares[0].Cofactor, c2.Bytes()}

	x, common := s.Element(updateDigest(1)), s.Element(updateDigest(2))
	var lifts []Hash
	for j, set := range (receivedSets{{{x, 1}, {common, 1}}, {{common, 1}}}) {
		l, err := s.Lift(hash(t, s, keys.Shares[j].Secret, set), cofactors[j])
		require.NoError(t, err)
		lifts = append(lifts, l)
	}
	require.Equal(t, hash(t, s, keys.Key, []Term{{x, 1}}), combine(t, s, lifts...), "undetected without the checks")

	check := func(j int) error {
		return s.CheckCofactor(cofactors[j], 2, keys.Shares[j].Commitment, keys.Commitment)
	}
	require.NoError(t, check(0))
	require.ErrorIs(t, check(1), errCommitment)
}

// The Check methods reject malformed and mismatched exponents and commitments.
func TestChecksRejectInvalidValues(t *testing.T) {
	forEachScheme(t, []string{"modexp-1024", "ristretto255", "modelled-ristretto255"}, func(t *testing.T, s Scheme) {
		a, b := s.Draw(rand.NewPCG(1, 0), 3), s.Draw(rand.NewPCG(2, 0), 3)
		share := a.Shares[0]
		changed := func(e []byte, f func(e []byte)) []byte {
			e = slices.Clone(e)
			f(e)
			return e
		}
		zero := func(e []byte) { clear(e) }
		bad := map[string]func(e []byte) []byte{
			"zero":      func(e []byte) []byte { return changed(e, zero) },
			"one":       func(e []byte) []byte { return changed(e, func(e []byte) { clear(e); e[len(e)-1] = 1 }) },
			"short":     func(e []byte) []byte { return e[1:] },
			"long":      func(e []byte) []byte { return append([]byte{0}, e...) },
			"empty":     func([]byte) []byte { return nil },
			"too large": func(e []byte) []byte { return changed(e, func(e []byte) { e[len(e)-1] = 0xfe; e[0] |= 1 }) },
		}
		for name, f := range bad {
			require.Error(t, s.CheckSecret(f(share.Secret), share.Commitment, a.Commitment), "secret %s", name)
			require.Error(t, s.CheckCofactor(f(share.Cofactor), 3, share.Commitment, a.Commitment), "cofactor %s", name)
			require.Error(t, s.CheckKey(f(a.Key), 3, a.Commitment), "key %s", name)
			if s.Sizes().Commitment > 0 {
				c := f(share.Commitment)
				require.Error(t, s.CheckSecret(share.Secret, c, a.Commitment), "share %s", name)
				require.Error(t, s.CheckCofactor(share.Cofactor, 3, c, a.Commitment), "share %s", name)
				c = f(a.Commitment)
				require.Error(t, s.CheckSecret(share.Secret, share.Commitment, c), "commitment %s", name)
				require.Error(t, s.CheckCofactor(share.Cofactor, 3, share.Commitment, c), "commitment %s", name)
				require.Error(t, s.CheckKey(a.Key, 3, c), "commitment %s", name)
			}
		}
		if s.Sizes().Commitment > 0 {
			require.ErrorIs(t, s.CheckSecret(share.Secret, b.Shares[0].Commitment, a.Commitment), errCommitment)
			require.ErrorIs(t, s.CheckCofactor(share.Cofactor, 3, share.Commitment, b.Commitment), errCommitment)
			require.ErrorIs(t, s.CheckKey(a.Key, 3, b.Commitment), errCommitment)
			return
		}
		require.Error(t, s.CheckSecret(share.Secret, []byte{1}, nil))
		require.Error(t, s.CheckCofactor(share.Cofactor, 3, nil, []byte{1}))
		require.Error(t, s.CheckKey(a.Key, 3, []byte{1}))
		require.Error(t, s.CheckKey(a.Key, 2, nil), "the key must match the number of predecessors")
		require.Error(t, s.CheckCofactor(share.Cofactor, 4, nil, nil))
		composite := new(big.Int).SetBytes(share.Secret)
		composite.Add(composite, big.NewInt(2))
		require.ErrorContains(t, s.CheckSecret(composite.Bytes(), nil, nil), "is not prime")
	})
}

// TestToyVector has numbers that can be followed by hand.
func TestToyVector(t *testing.T) {
	s := newModexp("toy", "ca1") // 61*53
	u := func(i int, count uint32) Term { return Term{big.NewInt([]int64{65, 17, 42, 99}[i]), count} }
	e := func(x int64) Exponent { return encodeFactors(big.NewInt(x), 1) }
	value := func(h Hash) int64 { return new(big.Int).SetBytes(h).Int64() }

	sets := receivedSets{{u(0, 1)}, {u(1, 1), u(2, 1)}, {u(2, 1), u(3, 1)}}
	var lifts []Hash
	for j, want := range []struct{ secret, hash, cofactor, lift int64 }{
		{7, 1317, 143, 2567},
		{11, 2308, 91, 2755},
		{13, 2227, 77, 531},
	} {
		h := hash(t, s, e(want.secret), sets[j])
		require.Equal(t, want.hash, value(h))
		l, err := s.Lift(h, e(want.cofactor))
		require.NoError(t, err)
		require.Equal(t, want.lift, value(l))
		lifts = append(lifts, l)
	}
	require.EqualValues(t, 2150, value(combine(t, s, lifts...)))
	acknowledge := func(set ...Term) int64 { return value(hash(t, s, e(7*11*13), set)) }
	require.EqualValues(t, 2150, acknowledge(u(0, 1), u(1, 1), u(2, 2), u(3, 1)))
	require.EqualValues(t, 1832, acknowledge(u(0, 1), u(1, 1), u(2, 2)), "u3 dropped")
	require.EqualValues(t, 2998, acknowledge(u(0, 1), u(1, 1), u(2, 1), u(3, 1)), "one copy of u2 dropped")
}
