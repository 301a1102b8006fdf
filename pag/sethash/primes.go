// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"encoding/binary"
	"fmt"
	"math/big"
	"math/rand/v2"
)

// primeBits is the length of the secrets of modexp.
const primeBits = 512

// newSecureRand returns a cryptographic generator seeded from src. Protocols pass Env.Rand, which may be a weak
// generator with a secret seed. Secrets taken directly from its output would let peers predict later secrets.
func newSecureRand(src rand.Source) *rand.ChaCha8 {
	var seed [32]byte
	for i := 0; i < len(seed); i += 8 {
		binary.LittleEndian.PutUint64(seed[i:], src.Uint64())
	}
	return rand.NewChaCha8(seed)
}

// fillRandom fills b with random bytes and returns it.
func fillRandom(gen *rand.ChaCha8, b []byte) []byte {
	_, _ = gen.Read(b) // never fails
	return b
}

// drawPrime returns a random prime of primeBits bits.
func drawPrime(gen *rand.ChaCha8) *big.Int {
	for {
		start := primeCandidate(fillRandom(gen, make([]byte, primeBits/8)))
		if gap, ok := distanceToNextPrime(start); ok {
			return start.Add(start, big.NewInt(int64(gap)))
		}
	}
}

// primeCandidate turns random bytes into an odd number of exactly primeBits bits.
func primeCandidate(b []byte) *big.Int {
	b[0] |= 0x80
	b[len(b)-1] |= 1
	return new(big.Int).SetBytes(b)
}

// sieveWindow is the length of the range that distanceToNextPrime searches. About one in 355 numbers of this size is
// prime.
const sieveWindow = 1 << 14

// distanceToNextPrime returns the distance from the odd number start to the next prime. ok is false in the unlikely
// case that sieveWindow contains no prime of primeBits bits.
func distanceToNextPrime(start *big.Int) (gap int, ok bool) {
	var composite [sieveWindow / 2]bool // index i stands for start+2i
	rest, divisor := new(big.Int), new(big.Int)
	for _, q := range smallPrimes {
		r := int(rest.Mod(start, divisor.SetInt64(int64(q))).Int64())
		first := (q - r) % q // the first multiple of q is at start+first
		if first%2 != 0 {
			first += q
		}
		for i := first / 2; i < len(composite); i += q {
			composite[i] = true
		}
	}
	candidate := new(big.Int)
	for i, c := range composite {
		if c {
			continue
		}
		candidate.Add(start, divisor.SetInt64(int64(2*i)))
		if candidate.BitLen() > primeBits {
			return 0, false
		}
		if candidate.ProbablyPrime(0) { // Baillie-PSW: no composite that passes is known
			return 2 * i, true
		}
	}
	return 0, false
}

// smallPrimes holds the odd primes below 4096. Sieving with more primes would cost more than it saves.
var smallPrimes = func() (primes []int) {
	for n := 3; n < 4096; n += 2 {
		prime := true
		for _, p := range primes {
			if p*p > n {
				break
			}
			if n%p == 0 {
				prime = false
				break
			}
		}
		if prime {
			primes = append(primes, n)
		}
	}
	return primes
}()

// primePool is a fixed set of primes, which is much faster than generating new ones. The primes are public, so the pool
// suits all measurements except those of privacy.
type primePool struct {
	primes    []*big.Int
	encodings map[string]bool
}

func newPrimePool() *primePool {
	p := &primePool{encodings: make(map[string]bool)}
	for i, gap := range poolPrimeOffsets {
		prime := poolSearchStart(i)
		prime.Add(prime, big.NewInt(int64(gap)))
		p.primes = append(p.primes, prime)
		p.encodings[string(prime.Bytes())] = true
	}
	return p
}

// poolSearchStart returns the number at which the search for the pool's i-th prime starts.
func poolSearchStart(i int) *big.Int {
	return primeCandidate(fillRandom(newSecureRand(rand.NewPCG(uint64(i), 0)), make([]byte, primeBits/8)))
}

// draw returns k different primes.
func (p *primePool) draw(gen *rand.ChaCha8, k int) []*big.Int {
	if k > len(p.primes) {
		panic(fmt.Sprintf("%d predecessors in one round: the pool has %d primes", k, len(p.primes)))
	}
	var primes []*big.Int
	for _, i := range rand.New(gen).Perm(len(p.primes))[:k] {
		primes = append(primes, p.primes[i])
	}
	return primes
}

func (p *primePool) check(secret Exponent) error {
	if !p.encodings[string(secret)] {
		return fmt.Errorf("secret %x is not in the pool of primes", []byte(secret))
	}
	return nil
}

// poolPrimeOffsets holds the distance from poolSearchStart(i) to the next prime. TestPoolHasDistinctPrimes checks the
// resulting primes.
var poolPrimeOffsets = [...]uint16{
	380, 264, 332, 1430, 330, 458, 56, 1076, 1514, 184, 548, 672, 126, 354, 1258, 1516,
	108, 40, 184, 26, 346, 236, 110, 572, 426, 86, 36, 2804, 48, 576, 218, 676,
	1286, 450, 1262, 418, 30, 250, 300, 546, 502, 482, 518, 42, 84, 288, 1650, 132,
	436, 1234, 330, 164, 52, 86, 280, 588, 208, 868, 758, 404, 150, 110, 154, 106,
	116, 556, 134, 126, 158, 2, 872, 304, 120, 114, 464, 310, 184, 558, 282, 102,
	194, 132, 404, 326, 126, 140, 112, 54, 50, 20, 440, 318, 116, 10, 174, 588,
	472, 1188, 180, 174, 186, 234, 24, 16, 234, 6, 306, 16, 750, 432, 260, 1272,
	280, 486, 394, 52, 68, 1074, 24, 178, 132, 326, 220, 232, 12, 946, 800, 604,
}
