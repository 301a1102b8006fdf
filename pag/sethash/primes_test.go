// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
)

// poolGaps yields distinct primes of the right length.
func TestPoolHasDistinctPrimes(t *testing.T) {
	p := newPrimePool()
	require.Len(t, p.encodings, len(p.primes))
	for i, prime := range p.primes {
		require.NoError(t, (&modexp{}).CheckSecret(prime.Bytes(), nil, nil), "gap %d", i)
	}
}

// TestNextPrime compares with a search without a sieve.
func TestNextPrime(t *testing.T) {
	start := poolStart(6)
	gap, ok := nextPrime(start)
	require.True(t, ok)
	require.EqualValues(t, poolGaps[6], gap)
	for i := 0; i < gap; i += 2 {
		require.False(t, new(big.Int).Add(start, big.NewInt(int64(i))).ProbablyPrime(1))
	}

	last := new(big.Int).Lsh(one, primeBits)
	_, ok = nextPrime(last.Sub(last, one)) // a multiple of 3, and nothing follows
	require.False(t, ok)
}
