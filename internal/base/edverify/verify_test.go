// SPDX-License-Identifier: Apache-2.0

package edverify

import (
	"crypto/ed25519"
	"crypto/sha512"
	"math/big"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"filippo.io/edwards25519"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/edverify/edtest"
)

// verifyWithLibrary is the reference verifier. It uses only library code, and applies the verification rule that c
// selects.
func verifyWithLibrary(c Claim) bool {
	if !c.Cofactored || len(c.Signature) != ed25519.SignatureSize {
		return ed25519.Verify(c.Key[:], c.Message, c.Signature)
	}
	a, errA := new(edwards25519.Point).SetBytes(c.Key[:])
	r, errR := new(edwards25519.Point).SetBytes(c.Signature[:32])
	s, errS := edwards25519.NewScalar().SetCanonicalBytes(c.Signature[32:])
	digest := sha512.Sum512(slices.Concat(c.Signature[:32], c.Key[:], c.Message))
	k, errK := edwards25519.NewScalar().SetUniformBytes(digest[:])
	if errA != nil || errR != nil || errS != nil || errK != nil {
		return false
	}
	p := new(edwards25519.Point).VarTimeDoubleScalarBaseMult(k, a.Negate(a), s)
	return p.MultByCofactor(p.Subtract(p, r)).Equal(edwards25519.NewIdentityPoint()) == 1
}

// requireAgreement checks that Verify and VerifyAll agree with the reference verifier. It returns the indexes of the
// invalid signatures.
func requireAgreement(t testing.TB, claims []Claim) (invalid []int) {
	t.Helper()
	batch := VerifyAll(claims)
	for i, c := range claims {
		valid := verifyWithLibrary(c)
		require.Equal(t, valid, Verify(c), "%+v", c)
		if !valid {
			invalid = append(invalid, i)
		}
	}
	require.Equal(t, invalid, batch)
	return invalid
}

func fromLittleEndian(b []byte) *big.Int {
	b = slices.Clone(b)
	slices.Reverse(b)
	return new(big.Int).SetBytes(b)
}

func bytesOf(x *big.Int) []byte {
	b := x.FillBytes(make([]byte, 32))
	slices.Reverse(b)
	return b
}

func addGroupOrder(s []byte) []byte {
	order, _ := new(big.Int).SetString("7237005577332262213973186563042994240857116359379907606001950938285454250989", 10)
	return bytesOf(order.Add(order, fromLittleEndian(s)))
}

// smallOrderPoints returns all encodings of the eight points whose order divides the cofactor. They include every y
// below 2^255 that is congruent modulo p to such a point's y, with both signs of x.
func smallOrderPoints(t testing.TB) [][]byte {
	p := new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(1), 255), big.NewInt(19))
	// Multiplying a point by the order of the large subgroup leaves its small-order component. Search for a component of
	// order 8.
	order, _ := edwards25519.NewScalar().SetCanonicalBytes(bytesOf(new(big.Int).Sub(fromLittleEndian(addGroupOrder(make([]byte, 32))), big.NewInt(1))))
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
		for y := fromLittleEndian(b); y.BitLen() <= 255; y = new(big.Int).Add(y, p) {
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

// ZIP-215 defines 196 test cases. They use every pair of small-order point encodings as A and R, with S = 0 and the
// message "Zcash".
func TestZIP215Cases(t *testing.T) {
	points := smallOrderPoints(t)
	for _, cofactored := range []bool{true, false} {
		var claims []Claim
		for _, a := range points {
			for _, r := range points {
				claims = append(claims, Claim{Key: [32]byte(a), Message: []byte("Zcash"), Signature: slices.Concat(r, make([]byte, 32)), Cofactored: cofactored})
			}
		}
		require.Equal(t, cofactored, len(requireAgreement(t, append(claims, validClaims(9, 3)...))) == 0)
	}
}

// claimsFromScript builds one signature to verify from every three bytes of script. The first byte selects the key and
// flags, the second a kind of corruption, and the third is the corruption's argument.
func claimsFromScript(script []byte, small [][]byte) (claims []Claim) {
	for ; len(script) >= 3 && len(claims) < 2*MaxBatch; script = script[3:] {
		seed, arg := [32]byte{script[0] % 16}, int(script[2])
		private := ed25519.NewKeyFromSeed(seed[:])
		c := Claim{Key: [32]byte(private[32:]), Message: script, Signature: ed25519.Sign(private, script), Cofactored: script[0] < 200, Suspect: script[0]>>4 == 1}
		switch script[1] % 24 {
		case 0:
			c.Signature[arg%64] ^= 1 << (arg / 32)
		case 1:
			c.Message = script[1:]
		case 2:
			c.Signature = append(c.Signature, 0)[:arg%66]
		case 3:
			c.Key[arg%32] ^= 1 << (arg / 32)
		case 4:
			copy(c.Signature[32:], addGroupOrder(c.Signature[32:]))
		case 5, 6, 7: // A and R of mixed order
			c.Key = [32]byte(edtest.Shift(c.Key[:], small[arg%len(small)]))
			c.Signature = edtest.CraftWith(private, c.Key[:], script, small[arg/len(small)%len(small)])
		case 8:
			copy(c.Signature, script[2:])
		}
		claims = append(claims, c)
	}
	return claims
}

func FuzzVerify(f *testing.F) {
	small, random := smallOrderPoints(f), rand.NewChaCha8([32]byte{})
	for _, n := range []int{0, 1, 3, 4, 5, 8, 17, 40, MaxBatch + 1} {
		script := make([]byte, 3*n)
		_, _ = random.Read(script)
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, script []byte) { requireAgreement(t, claimsFromScript(script, small)) })
}

// Two forged signatures whose errors cancel each other must be rejected. They would pass if the batch summed its
// equations without random weights.
func TestCancellingForgeries(t *testing.T) {
	claims := validClaims(8, 1)
	for i, delta := range []int64{1, -1} {
		s := claims[i].Signature[32:]
		copy(s, bytesOf(new(big.Int).Add(fromLittleEndian(s), big.NewInt(delta))))
	}
	require.Equal(t, []int{0, 1}, requireAgreement(t, claims))
}

func TestConcurrentUse(t *testing.T) {
	claims := validClaims(24, 2)
	claims[5].Message = nil
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for i, c := range claims {
				assert.Equal(t, i != 5, Verify(c))
			}
			assert.Equal(t, []int{5}, VerifyAll(claims))
		})
	}
	all.Wait()
}

func TestCacheIsBoundedAndKeepsActiveKeys(t *testing.T) {
	var c keyCache
	claims := validClaims(1, 1)
	active := c.lookup(nil, claims)[0]
	for i := range 10_000 {
		c.put(&key{decoding: decoding{bytes: [32]byte{byte(i), byte(i >> 8)}}}, active.table.Load())
		if i%1000 == 0 {
			require.Same(t, active, c.lookup(nil, claims)[0])
		}
	}
	require.LessOrEqual(t, len(c.young)+len(c.old), 4096)
}
