// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// Modelled returns a much faster substitute for s with the same wire sizes. Its group is the integers modulo 2^128
// under addition, and its exponents are odd. Different multisets collide with a probability of about 2^-96, so nodes
// reach the same verdicts as with s. It provides no privacy, because a hash is easy to invert.
func Modelled(s Scheme) Scheme {
	return &modelledScheme{name: ModelledPrefix + s.Name(), sizes: s.Sizes()}
}

type modelledScheme struct {
	name  string
	sizes Sizes
}

// uint128 is an integer modulo 2^128.
type uint128 struct{ hi, lo uint64 }

// uint128Size is the size of a uint128 in bytes. Encodings are padded with zeros to the modelled size.
const uint128Size = 16

func (a uint128) add(b uint128) uint128 {
	lo, carry := bits.Add64(a.lo, b.lo, 0)
	return uint128{hi: a.hi + b.hi + carry, lo: lo}
}

func (a uint128) mul(b uint128) uint128 {
	hi, lo := bits.Mul64(a.lo, b.lo)
	return uint128{hi: hi + a.hi*b.lo + a.lo*b.hi, lo: lo}
}

func (a uint128) encode(size int) []byte {
	b := make([]byte, size)
	binary.BigEndian.PutUint64(b, a.hi)
	binary.BigEndian.PutUint64(b[8:], a.lo)
	return b
}

// decodeUint128 is the inverse of uint128.encode.
func decodeUint128(what string, b []byte, size int) (uint128, error) {
	if len(b) != size {
		return uint128{}, fmt.Errorf("%s has %d bytes, want %d", what, len(b), size)
	}
	for _, x := range b[uint128Size:] {
		if x != 0 {
			return uint128{}, fmt.Errorf("%s %x: all bytes after the first %d must be zero", what, b, uint128Size)
		}
	}
	return uint128{hi: binary.BigEndian.Uint64(b), lo: binary.BigEndian.Uint64(b[8:])}, nil
}

func (m *modelledScheme) Name() string { return m.name }
func (m *modelledScheme) Sizes() Sizes { return m.sizes }

// Element scrambles the digest, which may itself be modelled, so that sums of elements do not collide systematically.
func (m *modelledScheme) Element(d protocols.Digest) Element {
	var x uint128
	for i := 0; i < len(d); i += 8 {
		v := binary.LittleEndian.Uint64(d[i:])
		x.hi = mix(x.hi ^ v)
		x.lo = mix(x.lo + x.hi + v)
	}
	return x
}

// mix is a bijection in which every bit of the input changes half of the output.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func (m *modelledScheme) Product(set []Term) Element {
	var sum uint128
	for _, t := range set {
		sum = sum.add(t.Element.(uint128).mul(uint128{lo: uint64(t.Count)}))
	}
	return sum
}

func (m *modelledScheme) Hash(x Element, e Exponent) (Hash, error) {
	w, err := m.decodeExponent(e)
	if err != nil {
		return nil, err
	}
	return x.(uint128).mul(w).encode(m.sizes.Hash), nil
}

func (m *modelledScheme) Draw(src rand.Source, k int) Keys {
	keys := Keys{Shares: make([]Share, k)}
	product := uint128{lo: 1}
	secrets := make([]uint128, k)
	for i := range secrets {
		secrets[i] = uint128{hi: src.Uint64(), lo: src.Uint64() | 1}
		product = product.mul(secrets[i])
	}
	keys.Key = m.encodeExponent(product, m.sizes.Key(k))
	keys.Commitment = m.commit(product)
	for i, s := range secrets {
		cofactor := uint128{lo: 1}
		for j, o := range secrets {
			if j != i {
				cofactor = cofactor.mul(o)
			}
		}
		keys.Shares[i] = Share{
			Secret:     s.encode(m.sizes.Secret),
			Cofactor:   m.encodeExponent(cofactor, m.sizes.Cofactor(k)),
			Commitment: m.commit(s),
		}
	}
	return keys
}

func (m *modelledScheme) encodeExponent(w uint128, size int) Exponent {
	if size == 0 {
		return Exponent{}
	}
	return w.encode(size)
}

// decodeExponent decodes a secret, a key or a cofactor, for any number of predecessors.
func (m *modelledScheme) decodeExponent(e Exponent) (uint128, error) {
	size := m.sizes.Secret
	if m.sizes.Grows {
		if len(e) == 0 {
			return uint128{lo: 1}, nil
		}
		size = max(1, len(e)/size) * size
	}
	w, err := decodeUint128("exponent", e, size)
	if err == nil && w.lo&1 == 0 {
		err = fmt.Errorf("exponent %x is even", []byte(e))
	}
	return w, err
}

// commit returns the exponent itself as its commitment, or nil if the modelled scheme has no commitments.
func (m *modelledScheme) commit(w uint128) Commitment {
	if m.sizes.Commitment == 0 {
		return nil
	}
	return w.encode(m.sizes.Commitment)
}

// checkExponent checks that e is a valid exponent of the given size. If the scheme has commitments, it also checks that
// e*factor equals the committed value. A nil factor counts as 1.
func (m *modelledScheme) checkExponent(e Exponent, size int, factor, committed Commitment) error {
	if len(e) != size {
		return fmt.Errorf("exponent has %d bytes, want %d", len(e), size)
	}
	w, err := m.decodeExponent(e)
	if err != nil {
		return err
	}
	if m.sizes.Commitment == 0 {
		return checkNoCommitments(factor, committed)
	}
	want, err := m.decodeCommitment(committed)
	if err != nil {
		return err
	}
	if factor != nil {
		f, err := m.decodeCommitment(factor)
		if err != nil {
			return err
		}
		w = w.mul(f)
	}
	if w != want {
		return errCommitment
	}
	return nil
}

func (m *modelledScheme) decodeCommitment(c Commitment) (uint128, error) {
	w, err := decodeUint128("commitment", c, m.sizes.Commitment)
	if err == nil && w.lo&1 == 0 {
		err = fmt.Errorf("commitment %x is even", []byte(c))
	}
	return w, err
}

func (m *modelledScheme) CheckSecret(p Exponent, share, key Commitment) error {
	if m.sizes.Commitment != 0 {
		if _, err := m.decodeCommitment(key); err != nil {
			return err
		}
	} else if err := checkNoCommitments(key); err != nil {
		return err
	}
	return m.checkExponent(p, m.sizes.Secret, nil, share)
}

func (m *modelledScheme) CheckCofactor(c Exponent, k int, share, key Commitment) error {
	if k < 1 {
		return errNoPredecessor
	}
	return m.checkExponent(c, m.sizes.Cofactor(k), share, key)
}

func (m *modelledScheme) CheckKey(key Exponent, k int, commitment Commitment) error {
	return m.checkExponent(key, m.sizes.Key(k), nil, commitment)
}

func (m *modelledScheme) Lift(h Hash, c Exponent) (Hash, error) {
	x, err := decodeUint128("hash", h, m.sizes.Hash)
	if err != nil {
		return nil, err
	}
	return m.Hash(x, c)
}

func (m *modelledScheme) Combine(hashes ...Hash) (Hash, error) {
	var sum uint128
	for _, h := range hashes {
		x, err := decodeUint128("hash", h, m.sizes.Hash)
		if err != nil {
			return nil, err
		}
		sum = sum.add(x)
	}
	return sum.encode(m.sizes.Hash), nil
}
