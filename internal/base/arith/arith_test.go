// SPDX-License-Identifier: Apache-2.0

package arith

import (
	"math"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestMulDivAgreesWithBigIntegers(t *testing.T) {
	require.EqualValues(t, int64(math.MaxInt64), MulDivSigned(math.MaxUint64, 1, 1))
	require.EqualValues(t, int64(math.MaxInt64), MulDivSigned(math.MaxUint64, math.MaxUint64, 1))
	require.Equal(t, uint64(math.MaxUint64), MulDivUp(math.MaxUint64, math.MaxUint64, math.MaxUint64-1))
	wide := func(v uint64) *big.Int { return new(big.Int).SetUint64(v) }
	saturated := func(v *big.Int) uint64 {
		if !v.IsUint64() {
			return math.MaxUint64
		}
		return v.Uint64()
	}
	rapid.Check(t, func(t *rapid.T) {
		a, b := rapid.Uint64().Draw(t, "a"), rapid.Uint64().Draw(t, "b")
		d := rapid.Uint64Min(1).Draw(t, "d")
		product := new(big.Int).Mul(wide(a), wide(b))
		quotient, remainder := new(big.Int).QuoRem(product, wide(d), new(big.Int))
		require.Equal(t, saturated(quotient), MulDiv(a, b, d))
		require.Equal(t, min(saturated(quotient), math.MaxInt64), MulDivSigned(a, b, d))
		quotient.Add(quotient, big.NewInt(int64(remainder.Sign())))
		require.Equal(t, saturated(quotient), MulDivUp(a, b, d))
	})
}
