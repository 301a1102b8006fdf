// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// Modelled returns a stand-in for s that is some thousand times as fast and has the same
// sizes. Its group is the integers modulo 2^128 under addition, its exponents are odd.
// Different multisets have different hashes but for a chance of about 2^-96, so verdicts are
// as real as with s; but a node that has a hash and its exponent can compute everything else.
func Modelled(s Scheme) Scheme {
	return &modelled{name: ModelledPrefix + s.Name(), sizes: s.Sizes()}
}

type modelled struct {
	name  string
	sizes Sizes
}

// word is a number modulo 2^128.
type word struct{ hi, lo uint64 }

// wordSize is the size in bytes of an encoded word; zeros fill up the size charged.
const wordSize = 16

func (a word) add(b word) word {
	lo, carry := bits.Add64(a.lo, b.lo, 0)
	return word{hi: a.hi + b.hi + carry, lo: lo}
}

func (a word) mul(b word) word {
	hi, lo := bits.Mul64(a.lo, b.lo)
	return word{hi: hi + a.hi*b.lo + a.lo*b.hi, lo: lo}
}

func (a word) encode(size int) []byte {
	b := make([]byte, size)
	binary.BigEndian.PutUint64(b, a.hi)
	binary.BigEndian.PutUint64(b[8:], a.lo)
	return b
}

// decodeWord reads the encoding that encode gives for the size.
func decodeWord(what string, b []byte, size int) (word, error) {
	if len(b) != size {
		return word{}, fmt.Errorf("%s has %d bytes, want %d", what, len(b), size)
	}
	for _, x := range b[wordSize:] {
		if x != 0 {
			return word{}, fmt.Errorf("%s %x: all bytes after the first %d must be zero", what, b, wordSize)
		}
	}
	return word{hi: binary.BigEndian.Uint64(b), lo: binary.BigEndian.Uint64(b[8:])}, nil
}

func (m *modelled) Name() string { return m.name }
func (m *modelled) Sizes() Sizes { return m.sizes }

// Element mixes the digest, which may be a modelled one too, so that sums of digests have
// no structure.
func (m *modelled) Element(d protocols.Digest) Element {
	var x word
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

func (m *modelled) Product(set []Term) Element {
	var sum word
	for _, t := range set {
		sum = sum.add(t.Element.(word).mul(word{lo: uint64(t.Count)}))
	}
	return sum
}

func (m *modelled) Hash(x Element, e Exponent) (Hash, error) {
	w, err := m.exponent(e)
	if err != nil {
		return nil, err
	}
	return x.(word).mul(w).encode(m.sizes.Hash), nil
}

func (m *modelled) Draw(src rand.Source, k int) Keys {
	keys := Keys{Shares: make([]Share, k)}
	product := word{lo: 1}
	secrets := make([]word, k)
	for i := range secrets {
		secrets[i] = word{hi: src.Uint64(), lo: src.Uint64() | 1}
		product = product.mul(secrets[i])
	}
	keys.Key = m.encodeExponent(product, m.sizes.Key(k))
	keys.Commitment = m.commit(product)
	for i, s := range secrets {
		cofactor := word{lo: 1}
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

func (m *modelled) encodeExponent(w word, size int) Exponent {
	if size == 0 {
		return Exponent{}
	}
	return w.encode(size)
}

// exponent reads a secret, a key or a cofactor of any number of predecessors.
func (m *modelled) exponent(e Exponent) (word, error) {
	size := m.sizes.Secret
	if m.sizes.Grows {
		if len(e) == 0 {
			return word{lo: 1}, nil
		}
		size = max(1, len(e)/size) * size
	}
	w, err := decodeWord("exponent", e, size)
	if err == nil && w.lo&1 == 0 {
		err = fmt.Errorf("exponent %x is even", []byte(e))
	}
	return w, err
}

// commit gives the exponent itself where the scheme in place has commitments.
func (m *modelled) commit(w word) Commitment {
	if m.sizes.Commitment == 0 {
		return nil
	}
	return w.encode(m.sizes.Commitment)
}

// check checks an exponent of the given size, and that factor times it is what the
// commitment says.
func (m *modelled) check(e Exponent, size int, factor, committed Commitment) error {
	if len(e) != size {
		return fmt.Errorf("exponent has %d bytes, want %d", len(e), size)
	}
	w, err := m.exponent(e)
	if err != nil {
		return err
	}
	if m.sizes.Commitment == 0 {
		return noCommitment(factor, committed)
	}
	want, err := m.committed(committed)
	if err != nil {
		return err
	}
	if factor != nil {
		f, err := m.committed(factor)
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

func (m *modelled) committed(c Commitment) (word, error) {
	w, err := decodeWord("commitment", c, m.sizes.Commitment)
	if err == nil && w.lo&1 == 0 {
		err = fmt.Errorf("commitment %x is even", []byte(c))
	}
	return w, err
}

func (m *modelled) CheckSecret(p Exponent, share, key Commitment) error {
	if m.sizes.Commitment != 0 {
		if _, err := m.committed(key); err != nil {
			return err
		}
	} else if err := noCommitment(key); err != nil {
		return err
	}
	return m.check(p, m.sizes.Secret, nil, share)
}

func (m *modelled) CheckCofactor(c Exponent, k int, share, key Commitment) error {
	if k < 1 {
		return errNobody
	}
	return m.check(c, m.sizes.Cofactor(k), share, key)
}

func (m *modelled) CheckKey(key Exponent, k int, commitment Commitment) error {
	return m.check(key, m.sizes.Key(k), nil, commitment)
}

func (m *modelled) Lift(h Hash, c Exponent) (Hash, error) {
	x, err := decodeWord("hash", h, m.sizes.Hash)
	if err != nil {
		return nil, err
	}
	return m.Hash(x, c)
}

func (m *modelled) Combine(hashes ...Hash) (Hash, error) {
	var sum word
	for _, h := range hashes {
		x, err := decodeWord("hash", h, m.sizes.Hash)
		if err != nil {
			return nil, err
		}
		sum = sum.add(x)
	}
	return sum.encode(m.sizes.Hash), nil
}
