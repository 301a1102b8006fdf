// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"encoding/binary"
	"math/bits"

	"github.com/edgebft/edgebft/protocols"
)

// Constants of the mixing functions. They must be odd, but are otherwise arbitrary.
const (
	mix0 = 0x9e3779b97f4a7c15
	mix1 = 0xbf58476d1ce4e5b9
	mix2 = 0x94d049bb133111eb
	mix3 = 0xd6e8feb86659fd93
)

// multiplyAndFold multiplies to 128 bits and folds the halves, which spreads every input
// bit over the result.
func multiplyAndFold(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

// mixBits spreads the bits of one word; it is a bijection.
func mixBits(x uint64) uint64 {
	x ^= x >> 30
	x *= mix1
	x ^= x >> 27
	x *= mix2
	return x ^ x>>31
}

// fastDigest is the modelled 256-bit hash, which takes a few tenths of a nanosecond per byte. It does not collide by
// accident, but is not cryptographically secure.
func fastDigest(data []byte) (out protocols.Digest) {
	n := uint64(len(data))
	a, b, c, d := n^mix0, n^mix1, n^mix2, n^mix3
	for len(data) >= 32 {
		w0, w1 := binary.LittleEndian.Uint64(data), binary.LittleEndian.Uint64(data[8:])
		w2, w3 := binary.LittleEndian.Uint64(data[16:]), binary.LittleEndian.Uint64(data[24:])
		a, b, c, d = absorb(a, b, c, d, w0, w1, w2, w3)
		data = data[32:]
	}
	// Pad the last bytes with zeros. This is unambiguous, because the input length is already part of the hash state.
	if len(data) > 0 {
		var tail [32]byte
		copy(tail[:], data)
		w0, w1 := binary.LittleEndian.Uint64(tail[:]), binary.LittleEndian.Uint64(tail[8:])
		w2, w3 := binary.LittleEndian.Uint64(tail[16:]), binary.LittleEndian.Uint64(tail[24:])
		a, b, c, d = absorb(a, b, c, d, w0, w1, w2, w3)
	}
	x := multiplyAndFold(a^mix2, b^mix3) ^ c
	y := multiplyAndFold(c^mix0, d^mix1) ^ a
	binary.LittleEndian.PutUint64(out[0:], mixBits(x+y))
	binary.LittleEndian.PutUint64(out[8:], mixBits(y^bits.RotateLeft64(d, 17)))
	binary.LittleEndian.PutUint64(out[16:], mixBits(x^bits.RotateLeft64(b, 29)))
	binary.LittleEndian.PutUint64(out[24:], mixBits(a+bits.RotateLeft64(c, 41)))
	return out
}

// absorb mixes 32 bytes into the hash state. Each input word affects two of the four state words. The rotated old state
// is combined with the result of each multiplication, because multiplication alone loses information.
func absorb(a, b, c, d, w0, w1, w2, w3 uint64) (uint64, uint64, uint64, uint64) {
	return bits.RotateLeft64(a, 23) ^ multiplyAndFold(a^w0, w1^mix3),
		bits.RotateLeft64(b, 23) ^ multiplyAndFold(b^w1, w2^mix0),
		bits.RotateLeft64(c, 23) ^ multiplyAndFold(c^w2, w3^mix1),
		bits.RotateLeft64(d, 23) ^ multiplyAndFold(d^w3, w0^mix2)
}

// hashString hashes a short string, such as an instance path, to 64 bits.
func hashString(s string) uint64 {
	h := uint64(len(s)) ^ mix3
	for len(s) >= 8 {
		w := uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
			uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
		h = mixBits(h^w) + mix0
		s = s[8:]
	}
	var w uint64
	for i := 0; i < len(s); i++ {
		w |= uint64(s[i]) << (8 * i)
	}
	return mixBits(h ^ w)
}

type modelledKeys struct {
	secret uint64
	self   protocols.NodeID
	app    protocols.AppScheme
}

func newModelledKeys(cluster, seed uint64, self protocols.NodeID, app protocols.AppScheme) *modelledKeys {
	return &modelledKeys{secret: mixBits(mixBits(seed+mix0) ^ mixBits(cluster+mix1)), self: self, app: app}
}

func (k *modelledKeys) Self() protocols.NodeID              { return k.self }
func (k *modelledKeys) App() protocols.AppScheme            { return k.app }
func (k *modelledKeys) Digest(data []byte) protocols.Digest { return fastDigest(data) }

// token mixes everything that an authenticator is bound to into 128 bits.
func (k *modelledKeys) token(what uint64, s Scope, signer, receiver protocols.NodeID, d *protocols.Digest) (uint64, uint64) {
	h := k.secret ^ what<<56 ^ uint64(s.Use)<<48 ^ uint64(s.Type)
	h = mixBits(h + mix0)
	h = mixBits(h^(uint64(uint32(signer))<<32|uint64(uint32(receiver)))) + mix1
	if s.Path != "" {
		h ^= hashString(s.Path)
	}
	w0, w1 := binary.LittleEndian.Uint64(d[0:]), binary.LittleEndian.Uint64(d[8:])
	w2, w3 := binary.LittleEndian.Uint64(d[16:]), binary.LittleEndian.Uint64(d[24:])
	x := mixBits(h^w0) ^ w1
	y := mixBits(h+w2) ^ w3
	return mixBits(x + bits.RotateLeft64(y, 32)), mixBits(y ^ mixBits(x))
}

func (k *modelledKeys) mac(s Scope, signer, receiver protocols.NodeID, d *protocols.Digest) (out [protocols.MACSize]byte) {
	x, y := k.token('m', s, signer, receiver, d)
	binary.LittleEndian.PutUint64(out[0:], x)
	binary.LittleEndian.PutUint64(out[8:], y)
	return out
}

func (k *modelledKeys) signature(s Scope, signer protocols.NodeID, d *protocols.Digest) [protocols.SignatureSize]byte {
	return expandToSignature(k.token('s', s, signer, protocols.Nobody, d))
}

// expandToSignature expands a 128-bit token to the size of a signature.
func expandToSignature(x, y uint64) (out [protocols.SignatureSize]byte) {
	for i := 0; i < len(out); i += 16 {
		binary.LittleEndian.PutUint64(out[i:], x)
		binary.LittleEndian.PutUint64(out[i+8:], y)
		x, y = x+mix2, y*mix3
	}
	return out
}

func (k *modelledKeys) MAC(s Scope, to protocols.NodeID, d protocols.Digest) [protocols.MACSize]byte {
	return k.mac(s, k.self, to, &d)
}

func (k *modelledKeys) CheckMAC(s Scope, from protocols.NodeID, d protocols.Digest, mac []byte) bool {
	want := k.mac(s, from, k.self, &d)
	return string(mac) == string(want[:])
}

func (k *modelledKeys) Sign(s Scope, d protocols.Digest) [protocols.SignatureSize]byte {
	return k.signature(s, k.self, &d)
}

func (k *modelledKeys) CheckSignature(s Scope, signer protocols.NodeID, d protocols.Digest, sig []byte) bool {
	want := k.signature(s, signer, &d)
	return string(sig) == string(want[:])
}
