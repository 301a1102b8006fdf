// SPDX-License-Identifier: Apache-2.0

package edverify

import (
	"bytes"
	"math/big"
	"testing"

	"filippo.io/edwards25519"
	"github.com/stretchr/testify/require"
)

// FuzzArithmetic compares point decoding and scalar multiplication with the edwards25519 library, and field arithmetic
// with math/big. Tests with real signatures cannot reach the extreme values, because their scalars are hashes.
func FuzzArithmetic(f *testing.F) {
	ones := bytes.Repeat([]byte{0xff}, 32)
	orderMinusOne := bytesOf(new(big.Int).Sub(fromLittleEndian(addGroupOrder(make([]byte, 32))), big.NewInt(1)))
	for _, encoding := range append(smallOrderPoints(f), edwards25519.NewGeneratorPoint().Bytes(), ones, []byte{2},
		[]byte{3}) {
		for _, scalar := range [][]byte{nil, {1}, ones[:7], ones[:31], ones, orderMinusOne, append(make([]byte, 31), 0x10)} {
			f.Add(encoding, scalar)
		}
	}
	f.Fuzz(func(t *testing.T, encoding, scalar []byte) {
		var d [1]decoding
		var wide [64]byte
		copy(d[0].bytes[:], encoding)
		copy(wide[:], scalar)
		requireFieldArithmetic(t, fromBytes(d[0].bytes), fromBytes([32]byte(wide[:])))

		decode(d[:])
		p, err := new(edwards25519.Point).SetBytes(d[0].bytes[:])
		require.Equal(t, err == nil, d[0].onCurve)
		if err != nil {
			return
		}
		k, err := edwards25519.NewScalar().SetUniformBytes(wide[:])
		require.NoError(t, err)
		want := [32]byte(p.ScalarMult(k, p).Bytes())
		for _, shape := range [][2]uint{{keyWindowBits, scalarBits}, {keyWindowBits, largeTableSpan}, {baseWindowBits, largeTableSpan}} {
			var s sum
			s.addProduct(k, newTables([]point{d[0].point()}, shape[0], shape[1])[0], 0)
			require.Equal(t, want, encode(s.evaluate()), shape)
		}
	})
}

// requireFieldArithmetic checks the field operations against math/big. It feeds their results back in as operands, so
// that unreduced inputs are covered too.
func requireFieldArithmetic(t *testing.T, x, y element) {
	prime := new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(1), 255), big.NewInt(19))
	value := func(e element) *big.Int { b := toBytes(e); return fromLittleEndian(b[:]) }
	for range 4 {
		a, b := value(x), value(y)
		var got [4]element
		add(&got[0], &x, &y)
		sub(&got[1], &x, &y)
		mul(&got[2], &x, &y)
		square(&got[3], &x)
		for i, want := range []*big.Int{new(big.Int).Add(a, b), new(big.Int).Sub(a, b), new(big.Int).Mul(a, b), new(big.Int).Mul(a, a)} {
			require.Zero(t, want.Mod(want, prime).Cmp(value(got[i])), "operation %d on %x and %x", i, a, b)
		}
		butterfly(&x, &y)
		require.True(t, equal(&x, &got[0]) && equal(&y, &got[1]))
	}
}

func TestWeightsAreDistinctAndNumerous(t *testing.T) {
	require.Greater(t, new(big.Int).Binomial(weightSlots, weightDigits).BitLen()-1+weightDigits, 130)
	random, used := newVerifier().random, make(map[[2]uint8]bool)
	for range 2000 {
		var w weight
		w.draw(random)
		for i, position := range w.positions {
			if position > 250 || i > 0 && position < w.positions[i-1]+2 {
				t.Fatalf("not a non-adjacent form below 2^251: %v", w.positions)
			}
			used[[2]uint8{position, uint8(w.signs >> i & 1)}] = true
		}
	}
	require.Len(t, used, 2*251, "each is expected about 90 times")
}
