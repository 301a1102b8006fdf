// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"crypto/sha512"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/gtank/ristretto255"

	"github.com/edgebft/edgebft/protocols"
)

// ristretto is the scheme over the group of RFC 9496, written additively: the hash of a set is a scalar times the sum
// of its points. The group order is a known prime, so exponents have inverses. A node could therefore choose one
// predecessor's cofactor to cancel an update that a second predecessor also sent. Commitments r*G to each secret r and
// to the key prevent this.
type ristretto struct{}

const ristrettoSize = 32 // size of an encoded point or scalar, in bytes

func (ristretto) Name() string { return "ristretto255" }

func (ristretto) Sizes() Sizes {
	return Sizes{Secret: ristrettoSize, Hash: ristrettoSize, Commitment: ristrettoSize}
}

func (ristretto) Element(d protocols.Digest) Element {
	wide := sha512.Sum512(append([]byte("edgebft/pag/ristretto255/"), d[:]...))
	x, err := ristretto255.NewIdentityElement().SetUniformBytes(wide[:])
	if err != nil {
		panic(err) // cannot fail with 64 bytes of input
	}
	return x
}

func (ristretto) Product(set []Term) Element {
	sum := ristretto255.NewIdentityElement()
	for _, t := range set {
		x := t.Element.(*ristretto255.Element)
		if t.Count != 1 {
			x = multiplyByCount(t.Count, x)
		}
		sum.Add(sum, x)
	}
	return sum
}

// multiplyByCount returns count*x by double-and-add, which is faster than scalar multiplication for small counts.
func multiplyByCount(count uint32, x *ristretto255.Element) *ristretto255.Element {
	sum, power := ristretto255.NewIdentityElement(), ristretto255.NewIdentityElement().Set(x)
	for ; count != 0; count >>= 1 {
		if count&1 != 0 {
			sum.Add(sum, power)
		}
		power.Add(power, power)
	}
	return sum
}

func (ristretto) Hash(x Element, e Exponent) (Hash, error) {
	scalar, err := decodeScalar(e)
	if err != nil {
		return nil, err
	}
	return ristretto255.NewIdentityElement().ScalarMult(scalar, x.(*ristretto255.Element)).Bytes(), nil
}

func (ristretto) Draw(src rand.Source, k int) Keys {
	gen := newSecureRand(src)
	key := drawScalar(gen)
	keys := Keys{Key: key.Bytes(), Commitment: commit(key), Shares: make([]Share, k)}
	for i := range keys.Shares {
		secret := drawScalar(gen)
		cofactor := ristretto255.NewScalar().Invert(secret)
		cofactor.Multiply(cofactor, key)
		keys.Shares[i] = Share{Secret: secret.Bytes(), Cofactor: cofactor.Bytes(), Commitment: commit(secret)}
	}
	return keys
}

func drawScalar(gen *rand.ChaCha8) *ristretto255.Scalar {
	for {
		s, err := ristretto255.NewScalar().SetUniformBytes(fillRandom(gen, make([]byte, 64)))
		if err != nil {
			panic(err) // cannot fail with 64 bytes of input
		}
		if !isZero(s) {
			return s
		}
	}
}

func isZero(s *ristretto255.Scalar) bool { return s.Equal(ristretto255.NewScalar()) == 1 }

func commit(s *ristretto255.Scalar) Commitment {
	return ristretto255.NewIdentityElement().ScalarBaseMult(s).Bytes()
}

// decodeScalar reads a scalar that is not zero.
func decodeScalar(e Exponent) (*ristretto255.Scalar, error) {
	s, err := ristretto255.NewScalar().SetCanonicalBytes(e)
	if err != nil {
		return nil, fmt.Errorf("exponent %x: %w", []byte(e), err)
	}
	if isZero(s) {
		return nil, errors.New("the exponent is zero")
	}
	return s, nil
}

func decodePoint(what string, b []byte) (*ristretto255.Element, error) {
	x, err := ristretto255.NewIdentityElement().SetCanonicalBytes(b)
	if err != nil {
		return nil, fmt.Errorf("%s %x: %w", what, b, err)
	}
	return x, nil
}

func decodeCommitment(c Commitment) (*ristretto255.Element, error) {
	x, err := decodePoint("commitment", c)
	if err == nil && x.Equal(ristretto255.NewIdentityElement()) == 1 {
		err = errors.New("the commitment is to a zero exponent")
	}
	return x, err
}

func (s ristretto) CheckSecret(p Exponent, share, key Commitment) error {
	if _, err := decodeCommitment(key); err != nil {
		return err
	}
	return s.CheckKey(p, 0, share)
}

func (ristretto) CheckCofactor(c Exponent, k int, share, key Commitment) error {
	if k < 1 {
		return errNoPredecessor
	}
	scalar, err := decodeScalar(c)
	if err != nil {
		return err
	}
	r, err := decodeCommitment(share)
	if err != nil {
		return err
	}
	want, err := decodeCommitment(key)
	if err != nil {
		return err
	}
	if r.ScalarMult(scalar, r).Equal(want) != 1 {
		return errCommitment
	}
	return nil
}

func (ristretto) CheckKey(key Exponent, _ int, commitment Commitment) error {
	scalar, err := decodeScalar(key)
	if err != nil {
		return err
	}
	want, err := decodeCommitment(commitment)
	if err != nil {
		return err
	}
	if ristretto255.NewIdentityElement().ScalarBaseMult(scalar).Equal(want) != 1 {
		return errCommitment
	}
	return nil
}

func (s ristretto) Lift(h Hash, c Exponent) (Hash, error) {
	x, err := decodePoint("hash", h)
	if err != nil {
		return nil, err
	}
	return s.Hash(x, c)
}

func (ristretto) Combine(hashes ...Hash) (Hash, error) {
	sum := ristretto255.NewIdentityElement()
	for _, h := range hashes {
		x, err := decodePoint("hash", h)
		if err != nil {
			return nil, err
		}
		sum.Add(sum, x)
	}
	return sum.Bytes(), nil
}
