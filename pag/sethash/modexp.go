// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"crypto/sha3"
	"fmt"
	"math/big"
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// The moduli come from the RSA Factoring Challenge. RSA Laboratories generated them in 1991 and 2001 and states that it
// discarded the factors; the prize of 200,000 US dollars for RSA-2048 was never claimed. A modulus generated for this
// project would need the same trust without that evidence.
//
//   - 512 bits (RSA-155) was factored in 1999. With the public factors, a node can erase its forwarding obligations
//     undetected. Use it only to compare costs.
//   - 1024 bits (RSA-1024) has no known factorisation, but is within reach of a well-funded attacker. Its hashes have
//     the size published for PAG.
//   - 2048 bits (RSA-2048) is for real use, provided that RSA Laboratories kept no copy of the factors. The alternative
//     is ristretto255, which needs no trusted setup.
const (
	rsa155 = "d0ea1aba978df0065b2009f75c846f28b04ed5143b237b3fc24272245ade837e" +
		"fe0271e1a2854e0c81ba9f70a83ad86d47b0eacd062bc15bc61a99dc83124ec9"
	rsa1024 = "c05748bbfb5acd7e5a77dc03d9ec7d8bb957c1b95d9b206090d83fd1b67433ce" +
		"83ead7376ccfd612c72901f4ce0a2e07e322d438ea4f34647555d62d04140e10" +
		"84e999bb4cd5f947a76674009e2318549fd102c5f7596edc332a0ddee3a35518" +
		"6b9a046f0f96a279c1448a9151549dc663da8a6e89cf8f511baed6450da2c1cb"
	rsa2048 = "c7970ceedcc3b0754490201a7aa613cd73911081c790f5f1a8726f463550bb5b" +
		"7ff0db8e1ea1189ec72f93d1650011bd721aeeacc2acde32a04107f0648c2813" +
		"a31f5b0b7765ff8b44b4b6ffc93384b646eb09c7cf5e8592d40ea33c80039f35" +
		"b4f14a04b51f7bfd781be4d1673164ba8eb991c2c4d730bbbe35f592bdef524a" +
		"f7e8daefd26c66fc02c479af89d64d373f442709439de66ceb955f3ea37d5159" +
		"f6135809f85334b5cb1813addc80cd05609f10ac6a95ad65872c909525bdad32" +
		"bc729592642920f24c61dc5b3c3b7923e56b16a4d9d373d8721f24a3fc0f1b31" +
		"31f55615172866bccc30f95054c824e733a5eb6817f7bc16399d48c6361cc7e5"
)

// modexp is the published scheme: u^p mod M, without padding. Its secrets are primes.
type modexp struct {
	name    string
	modulus *big.Int
	// pool, if set, supplies precomputed primes. Otherwise each secret is a newly generated prime.
	pool *primePool
}

func newModexp(name, modulus string) *modexp {
	m, ok := new(big.Int).SetString(modulus, 16)
	if !ok {
		panic("the modulus of " + name + " is not a valid number")
	}
	return &modexp{name: name, modulus: m}
}

func (s *modexp) Name() string { return s.name }

func (s *modexp) Sizes() Sizes {
	return Sizes{Secret: primeBits / 8, Hash: (s.modulus.BitLen() + 7) / 8, Grows: true}
}

var one = big.NewInt(1)

// Element hashes a digest to an integer in [2, M-2], where M is the modulus. The result is assumed to be coprime with
// M: finding a value that is not would be as hard as factoring M.
func (s *modexp) Element(d protocols.Digest) Element {
	h := sha3.NewSHAKE256()
	_, _ = h.Write([]byte("edgebft/pag/modexp/")) // a hash never fails
	_, _ = h.Write(d[:])
	wide := make([]byte, s.Sizes().Hash+16) // 128 bits more than M make the modulo bias negligible
	_, _ = h.Read(wide)
	x := new(big.Int).SetBytes(wide)
	x.Mod(x, new(big.Int).Sub(s.modulus, big.NewInt(3)))
	return x.Add(x, big.NewInt(2))
}

func (s *modexp) Product(set []Term) Element {
	product, power := big.NewInt(1), new(big.Int)
	for _, t := range set {
		x := t.Element.(*big.Int)
		if t.Count != 1 {
			x = power.Exp(x, power.SetUint64(uint64(t.Count)), s.modulus)
		}
		product.Mul(product, x)
		product.Mod(product, s.modulus)
	}
	return product
}

func (s *modexp) Hash(x Element, e Exponent) (Hash, error) {
	if len(e)%(primeBits/8) != 0 {
		return nil, fmt.Errorf("exponent has %d bytes, must be a multiple of %d", len(e), primeBits/8)
	}
	exponent := one // an empty exponent encodes 1
	if len(e) > 0 {
		exponent = new(big.Int).SetBytes(e)
	}
	return s.encode(new(big.Int).Exp(x.(*big.Int), exponent, s.modulus)), nil
}

func (s *modexp) encode(x *big.Int) Hash {
	return x.FillBytes(make([]byte, s.Sizes().Hash))
}

func (s *modexp) decode(h Hash) (*big.Int, error) {
	if want := s.Sizes().Hash; len(h) != want {
		return nil, fmt.Errorf("hash has %d bytes, want %d", len(h), want)
	}
	x := new(big.Int).SetBytes(h)
	if x.Sign() == 0 || x.Cmp(s.modulus) >= 0 {
		return nil, fmt.Errorf("hash %x is not between 1 and the modulus", []byte(h))
	}
	return x, nil
}

func (s *modexp) Draw(src rand.Source, k int) Keys {
	gen := newSecureRand(src)
	var primes []*big.Int
	if s.pool != nil {
		primes = s.pool.draw(gen, k)
	} else {
		// Duplicates are not checked for: drawing the same prime twice is as unlikely as guessing a secret.
		for len(primes) < k {
			primes = append(primes, drawPrime(gen))
		}
	}
	key := big.NewInt(1)
	for _, p := range primes {
		key.Mul(key, p)
	}
	keys := Keys{Key: encodeFactors(key, k), Shares: make([]Share, k)}
	for i, p := range primes {
		keys.Shares[i].Secret = encodeFactors(p, 1)
		keys.Shares[i].Cofactor = encodeFactors(new(big.Int).Quo(key, p), k-1)
	}
	return keys
}

// encodeFactors encodes x, which is the product of the given number of primes.
func encodeFactors(x *big.Int, factors int) Exponent {
	if factors == 0 {
		return Exponent{}
	}
	return x.FillBytes(make([]byte, factors*primeBits/8))
}

// CheckSecret checks that the secret is a prime of the right size. A scheme with a pool of primes looks the secret up
// in the pool instead of testing its primality.
func (s *modexp) CheckSecret(p Exponent, share, key Commitment) error {
	if err := checkNoCommitments(share, key); err != nil {
		return err
	}
	if err := checkRange("secret", p, 1); err != nil {
		return err
	}
	if s.pool != nil {
		return s.pool.check(p)
	}
	if !new(big.Int).SetBytes(p).ProbablyPrime(0) {
		return fmt.Errorf("secret %x is not prime", []byte(p))
	}
	return nil
}

func (s *modexp) CheckCofactor(c Exponent, k int, share, key Commitment) error {
	if k < 1 {
		return errNoPredecessor
	}
	if err := checkNoCommitments(share, key); err != nil {
		return err
	}
	return checkRange("cofactor", c, k-1)
}

func (s *modexp) CheckKey(key Exponent, k int, commitment Commitment) error {
	if err := checkNoCommitments(commitment); err != nil {
		return err
	}
	return checkRange("key", key, k)
}

// checkRange checks that e is odd and has the right size for a product of the given number of primes.
func checkRange(what string, e Exponent, factors int) error {
	if want := factors * primeBits / 8; len(e) != want {
		return fmt.Errorf("%s has %d bytes, want %d for %d primes of %d bits", what, len(e), want, factors, primeBits)
	}
	if factors == 0 {
		return nil
	}
	x := new(big.Int).SetBytes(e)
	if x.Bit(0) == 0 {
		return fmt.Errorf("%s %x is even", what, []byte(e))
	}
	if least := (primeBits - 1) * factors; x.BitLen() <= least {
		return fmt.Errorf("%s %x is below 2^%d: not a product of %d primes of %d bits", what, []byte(e), least,
			factors, primeBits)
	}
	return nil
}

func (s *modexp) Lift(h Hash, c Exponent) (Hash, error) {
	x, err := s.decode(h)
	if err != nil {
		return nil, err
	}
	return s.Hash(x, c)
}

func (s *modexp) Combine(hashes ...Hash) (Hash, error) {
	product := big.NewInt(1)
	for _, h := range hashes {
		x, err := s.decode(h)
		if err != nil {
			return nil, err
		}
		product.Mul(product, x)
		product.Mod(product, s.modulus)
	}
	return s.encode(product), nil
}
