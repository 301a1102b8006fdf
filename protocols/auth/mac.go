// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism real keys serve concurrent TCP workers; the lock guards a hash that is reset for each use

package auth

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"hash"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// keyedMAC computes MACs under one key. It is safe for concurrent use. Its only method may overwrite the spare capacity
// of its argument.
type keyedMAC interface {
	sum(b []byte) [protocols.MACSize]byte
}

// newKeyedMAC returns a keyedMAC for an algorithm and a key.
func newKeyedMAC(alg MAC, key [32]byte) keyedMAC {
	if alg == CMAC {
		return newCMAC([16]byte(key[:16]))
	}
	return &truncatedHMAC{h: hmac.New(sha256.New, key[:])}
}

type truncatedHMAC struct {
	mu sync.Mutex
	h  hash.Hash
}

func (m *truncatedHMAC) sum(b []byte) (out [protocols.MACSize]byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var sum [sha256.Size]byte
	m.h.Reset()
	m.h.Write(b)
	copy(out[:], m.h.Sum(sum[:0]))
	return out
}

// cmac is AES-CMAC: CBC-MAC whose last block is masked with a subkey that depends on whether that block is padded.
type cmac struct {
	block                              cipher.Block
	fullBlockSubkey, paddedBlockSubkey [aes.BlockSize]byte
}

func newCMAC(key [16]byte) *cmac {
	block, err := aes.NewCipher(key[:])
	if err != nil {
		panic(err) // 16 bytes is a valid key size
	}
	m := &cmac{block: block}
	block.Encrypt(m.fullBlockSubkey[:], m.fullBlockSubkey[:])
	doubleInGF128(&m.fullBlockSubkey)
	m.paddedBlockSubkey = m.fullBlockSubkey
	doubleInGF128(&m.paddedBlockSubkey)
	return m
}

// doubleInGF128 multiplies by x in GF(2^128), in constant time.
func doubleInGF128(b *[aes.BlockSize]byte) {
	carry := byte(0)
	for i := len(b) - 1; i >= 0; i-- {
		next := b[i] >> 7
		b[i] = b[i]<<1 | carry
		carry = next
	}
	b[len(b)-1] ^= 0x87 & -carry
}

func (m *cmac) sum(b []byte) (out [protocols.MACSize]byte) {
	mask := &m.fullBlockSubkey
	if n := len(b); n == 0 || n%aes.BlockSize != 0 {
		mask = &m.paddedBlockSubkey
		b = append(b, 0x80)
		for len(b)%aes.BlockSize != 0 {
			b = append(b, 0)
		}
	}
	last := b[len(b)-aes.BlockSize:]
	subtle.XORBytes(last, last, mask[:])
	for i := aes.BlockSize; i < len(b); i += aes.BlockSize {
		m.block.Encrypt(b[i-aes.BlockSize:i], b[i-aes.BlockSize:i])
		subtle.XORBytes(b[i:i+aes.BlockSize], b[i:i+aes.BlockSize], b[i-aes.BlockSize:i])
	}
	m.block.Encrypt(last, last)
	copy(out[:], last)
	return out
}
