// SPDX-License-Identifier: Apache-2.0

package arith

import (
	"math"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestMulDiv(t *testing.T) {
	require.EqualValues(t, int64(math.MaxInt64), MulDiv(math.MaxUint64, 1, 1))
	require.EqualValues(t, int64(math.MaxInt64), MulDiv(math.MaxUint64, math.MaxUint64, 1))
	rapid.Check(t, func(t *rapid.T) {
		a, b, d := rapid.Uint64().Draw(t, "a"), rapid.Uint64().Draw(t, "b"), rapid.Uint64Range(1, math.MaxUint64).Draw(t, "d")
		want := new(big.Int).Mul(new(big.Int).SetUint64(a), new(big.Int).SetUint64(b))
		want.Quo(want, new(big.Int).SetUint64(d))
		if !want.IsInt64() {
			want.SetInt64(math.MaxInt64)
		}
		require.Equal(t, want.Uint64(), MulDiv(a, b, d))
	})
}
