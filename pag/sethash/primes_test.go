// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
)

// poolPrimeOffsets yields distinct primes of the right length.
func TestPoolHasDistinctPrimes(t *testing.T) {
	p := newPrimePool()
	require.Len(t, p.encodings, len(p.primes))
	for i, prime := range p.primes {
		require.NoError(t, (&modexp{}).CheckSecret(prime.Bytes(), nil, nil), "gap %d", i)
	}
}

// TestNextPrime compares the sieve with a plain search for the next prime.
func TestNextPrime(t *testing.T) {
	start := poolSearchStart(6)
	gap, ok := distanceToNextPrime(start)
	require.True(t, ok)
	require.EqualValues(t, poolPrimeOffsets[6], gap)
	for i := 0; i < gap; i += 2 {
		require.False(t, new(big.Int).Add(start, big.NewInt(int64(i))).ProbablyPrime(1))
	}

	last := new(big.Int).Lsh(one, primeBits)
	_, ok = distanceToNextPrime(last.Sub(last, one)) // the largest number of this length, which is a multiple of 3
	require.False(t, ok)
}
