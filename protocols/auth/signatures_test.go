// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"crypto/ed25519"
	"crypto/sha512"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"filippo.io/edwards25519"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/testenv"
	"github.com/edgebft/edgebft/protocols"
)

func signer(i byte) (ed25519.PrivateKey, *verifier) {
	seed := [32]byte{i, 7}
	k := ed25519.NewKeyFromSeed(seed[:])
	return k, newVerifier(k[32:])
}

func claims(n, keys int) []claim {
	var list []claim
	var signers []ed25519.PrivateKey
	var verifiers []*verifier
	for i := range keys {
		k, v := signer(byte(i))
		signers, verifiers = append(signers, k), append(verifiers, v)
	}
	for i := range n {
		m := fmt.Appendf(nil, "message %d of a client, as long as most of them are, which is one hundred bytes and some more", i)
		list = append(list, claim{verifiers[i%keys], m, ed25519.Sign(signers[i%keys], m)})
	}
	return list
}

// Whatever is bad in a batch is found, and nothing else is called bad.
func TestBatchesFindWhatIsBad(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for range testenv.Size(20, 200) {
		list := claims(1+r.IntN(40), 1+r.IntN(5))
		var want []int
		for i := range list {
			c := &list[i]
			switch c.sig = slices.Clone(c.sig); r.IntN(12) {
			case 0:
				c.sig[r.IntN(64)] ^= 1 << r.IntN(8)
			case 1:
				c.message = append(slices.Clone(c.message), 0)
			case 2:
				c.sig = c.sig[:63]
			case 3:
				c.by = nil
			case 4: // S + order, which is as good in the equation
				copy(c.sig[32:], plusOrder(c.sig[32:]))
			default:
				continue
			}
			want = append(want, i)
		}
		got := verifyAll(list)
		slices.Sort(got)
		require.Equal(t, want, got)
		for i := range list {
			alone := list[i].by != nil && list[i].by.verify(list[i].message, list[i].sig)
			require.Equal(t, !slices.Contains(want, i), alone)
		}
	}
}

func little(b []byte) *big.Int {
	b = slices.Clone(b)
	slices.Reverse(b)
	return new(big.Int).SetBytes(b)
}

func bytesOf(x *big.Int) []byte {
	b := x.FillBytes(make([]byte, 32))
	slices.Reverse(b)
	return b
}

func plusOrder(s []byte) []byte {
	order, _ := new(big.Int).SetString("7237005577332262213973186563042994240857116359379907606001950938285454250989", 10)
	return bytesOf(order.Add(order, little(s)))
}

// smallPoints are all encodings of the eight points whose order divides the cofactor: of each y below 2^255 that is one modulo p,
// with both signs of x.
func smallPoints(t *testing.T) [][]byte {
	p := new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(1), 255), big.NewInt(19))
	// A point of order 8 is what remains of any point times the order of the large subgroup.
	order, _ := edwards25519.NewScalar().SetCanonicalBytes(bytesOf(new(big.Int).Sub(little(plusOrder(make([]byte, 32))), big.NewInt(1))))
	var eighth *edwards25519.Point
	for y := byte(2); eighth == nil; y++ {
		q, err := new(edwards25519.Point).SetBytes(append([]byte{y}, make([]byte, 31)...))
		if err != nil {
			continue
		}
		q.Add(new(edwards25519.Point).ScalarMult(order, q), q)
		if d := new(edwards25519.Point).Add(q, q); d.Add(d, d).Equal(edwards25519.NewIdentityPoint()) == 0 {
			eighth = q
		}
	}
	var all [][]byte
	for i, q := 0, edwards25519.NewIdentityPoint(); i < 8; i, q = i+1, new(edwards25519.Point).Add(q, eighth) {
		b := q.Bytes()
		b[31] &= 127
		for y := little(b); y.BitLen() <= 255; y = new(big.Int).Add(y, p) {
			for _, sign := range []byte{0, 128} {
				b := bytesOf(y)
				b[31] |= sign
				if _, err := new(edwards25519.Point).SetBytes(b); err == nil && !slices.ContainsFunc(all, func(o []byte) bool { return string(o) == string(b) }) {
					all = append(all, b)
				}
			}
		}
	}
	require.Len(t, all, 14)
	return all
}

// ZIP-215 accepts every encoding of every small point as R and as A, alone and in a batch. crypto/ed25519 refuses most of
// them, so that a cluster cannot have both rules.
func TestSmallPoints(t *testing.T) {
	points, refused := smallPoints(t), 0
	var all []claim
	for _, a := range points {
		for _, r := range points {
			c := claim{newVerifier(a), []byte("Zcash"), append(slices.Clone(r), make([]byte, 32)...)}
			require.True(t, c.by.verify(c.message, c.sig))
			if !ed25519.Verify(a, c.message, c.sig) {
				refused++
			}
			all = append(all, c)
		}
	}
	require.Empty(t, verifyAll(all))
	require.Positive(t, refused)
	for i := range 20 {
		require.Empty(t, verifyAll(append(claims(i, 2), all[i])))
	}
}

// craft signs a message like somebody who wants rules to differ: R has a small part.
func craft(t *testing.T, key ed25519.PrivateKey, message, small []byte) []byte {
	h := sha512.Sum512(key.Seed())
	a, err := edwards25519.NewScalar().SetBytesWithClamping(h[:32])
	require.NoError(t, err)
	nonce, err := edwards25519.NewScalar().SetUniformBytes(h[:])
	require.NoError(t, err)
	p, err := new(edwards25519.Point).SetBytes(small)
	require.NoError(t, err)
	r := new(edwards25519.Point).ScalarBaseMult(nonce)
	sig := r.Add(r, p).Bytes()
	d := sha512.Sum512(slices.Concat(sig, key[32:], message))
	k, err := edwards25519.NewScalar().SetUniformBytes(d[:])
	require.NoError(t, err)
	return append(sig, edwards25519.NewScalar().MultiplyAdd(k, a, nonce).Bytes()...)
}

// crypto/ed25519 refuses a crafted signature. By the rule Batch it is good wherever it stands, so that no replica sees a liar in
// one that took it.
func TestCraftedSignature(t *testing.T) {
	key, v := signer(9)
	message := []byte("crafted")
	for i, small := range smallPoints(t) {
		sig := craft(t, key, message, small)
		p, err := new(edwards25519.Point).SetBytes(small)
		require.NoError(t, err)
		require.Equal(t, p.Equal(edwards25519.NewIdentityPoint()) == 1, ed25519.Verify(v.key[:], message, sig), "%d", i)
		require.True(t, v.verify(message, sig))
		for n := range 6 {
			require.Empty(t, verifyAll(append(claims(n, 3), claim{v, message, sig})))
		}
	}
}

// What people outside check, too, goes by the rule that they have.
func TestOutsidersHaveTheirRule(t *testing.T) {
	ring := NewReal(3, []byte("ring"))
	keys, err := Algorithms{CMAC, Batch}.Process(3, [32]byte{1}, ring)
	require.NoError(t, err)
	mine := keys(5).(*realKeys)
	p := protocols.Part{Kind: protocols.PartSignature, Signer: 1, Type: 7, Digest: protocols.Digest{1}}
	small := smallPoints(t)
	for _, b := range small {
		if p.Proof = craft(t, signingKey(ring.seed(1)), mine.bind(nil, Scope{Use: PartUse, Type: 7}, 1, p.Digest), b); !mine.checkOutside(Scope{Use: PartUse, Type: 7}, 1, p.Digest, p.Proof) {
			break
		}
	}
	for range 2 { // the second time it might be known
		a := New(mine, "", nil).Remember(new(Known))
		inside, outside := p, p
		inside.Outside, outside.Outside = false, true
		require.False(t, a.VerifyPart(&outside, 0, 0))
		require.Equal(t, []int{0, 1, 2}, a.VerifySignatures([]protocols.Part{outside, outside, outside}))
		require.True(t, a.VerifyPart(&inside, 0, 0))
		require.Empty(t, New(mine, "", nil).VerifySignatures([]protocols.Part{inside, inside, inside}))
	}

	// A process that began with the rule Single switches as a whole, and for keys that it has used before.
	older, err := Algorithms{CMAC, Single}.Process(3, [32]byte{1}, ring)
	require.NoError(t, err)
	a := New(older(5), "", nil)
	require.False(t, a.VerifyPart(&p, 0, 0))
	New(older(6), "", nil).SwitchToBatch()
	require.True(t, a.VerifyPart(&p, 0, 0))
	p.Outside = true
	require.False(t, a.VerifyPart(&p, 0, 0))
}

// Many signatures get the verdicts that each of them gets, by both rules, and what was good once costs nothing more.
func TestVerifySignatures(t *testing.T) {
	ring := NewReal(3, []byte("ring"))
	for _, rule := range []Signatures{Single, Batch} {
		keys, err := Algorithms{CMAC, rule}.Process(3, [32]byte{1}, ring)
		require.NoError(t, err)
		checks := 0
		a := New(keys(5), "", func(op protocols.Op, _ int) {
			if op == protocols.OpVerify {
				checks++
			}
		}).Remember(new(Known))
		var parts []protocols.Part
		var bad []int
		for i := range 30 {
			from := protocols.NodeID(i % 3)
			p := protocols.Part{Kind: protocols.PartSignature, Signer: from, Path: "inner", Type: 7, Digest: protocols.Digest{byte(i)}}
			p.Proof = New(ring.Keys(from), "inner", nil).Sign(7, p.Digest)
			if i%7 == 3 {
				p.Digest[1]++
				bad = append(bad, i)
			}
			parts = append(parts, p)
		}
		for _, want := range []int{30, 30 + len(bad)} {
			got := a.VerifySignatures(parts)
			slices.Sort(got)
			require.Equal(t, bad, got)
			require.Equal(t, want, checks)
		}
		for i := range parts {
			require.Equal(t, !slices.Contains(bad, i), a.VerifyPart(&parts[i], 0, 0))
		}
	}
	_, err := Algorithms{CMAC, "any"}.Process(3, [32]byte{1}, ring)
	require.EqualError(t, err, `unknown signature verification rule "any"; use "single" or "batch"`)
}

// An empty place of the table is no signature.
func TestNothingIsKnownAtFirst(t *testing.T) {
	k, zeros := new(Known), make([]byte, protocols.SignatureSize)
	other := protocols.Part{Type: 1, Proof: append([]byte{1}, zeros[1:]...)}
	k.add(&other)
	require.True(t, k.has(&other))
	require.False(t, k.has(&protocols.Part{Proof: zeros}))
	require.False(t, k.has(&protocols.Part{Type: 1, Proof: zeros}))
}

func BenchmarkSignatures(b *testing.B) {
	list := claims(64, 64)
	b.Run("crypto/ed25519", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			c := &list[i%64]
			require.True(b, ed25519.Verify(c.by.key[:], c.message, c.sig))
		}
	})
	b.Run("one", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			c := &list[i%64]
			require.True(b, c.by.verify(c.message, c.sig))
		}
	})
	for _, keys := range []int{1, 64} {
		for _, n := range []int{2, 4, 8, 16, 64} {
			b.Run(fmt.Sprintf("keys=%d/batch=%d", min(n, keys), n), func(b *testing.B) {
				list := claims(n, min(n, keys))
				for b.Loop() {
					require.Empty(b, verifyAll(list))
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(n), "ns/signature")
			})
		}
	}
}
