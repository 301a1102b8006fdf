// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Buffermap says which updates its owner has, to someone who has them too and knows the
// secret of the exchange. It is a sequence of entries of one size, in the order of the
// updates. Others, and whoever lacks an update, learn only how many there are.
type Buffermap interface {
	// Name is one of BufferNames.
	Name() string
	// EntrySize is the size of an entry in bytes.
	EntrySize() int
	// Append appends the entries of the updates under the secret.
	Append(dst []byte, secret Exponent, updates ...Update) ([]byte, error)
}

// Update is an update in a buffermap. Digest covers its whole content, so an entry cannot be
// made from an id alone, and Element is what Scheme.Element gives for that digest.
type Update struct {
	Digest  protocols.Digest
	Element Element
}

// BufferNames lists the buffermaps that NewBuffermap knows, in an order that does not change.
func BufferNames() []string { return []string{"mac", "hash"} }

// NewBuffermap returns the buffermap with this name. "mac" is a short keyed hash: two
// updates of a node are confused with a chance of 2^-128. "hash" is that of the paper, the
// homomorphic hash of each update alone; it costs one exponentiation and as many bytes as a
// hash for each update, and has no advantage.
func NewBuffermap(name string, s Scheme) (Buffermap, error) {
	switch name {
	case "mac":
		if _, ok := s.(*modelled); ok {
			return modelledBuffer{}, nil
		}
		return macBuffer{}, nil
	case "hash":
		return hashBuffer{s}, nil
	}
	return nil, fmt.Errorf("unknown buffermap %q; choose one of %v", name, BufferNames())
}

type macBuffer struct{}

// macSize is the size of an entry, in bytes.
const macSize = 16

func (macBuffer) Name() string   { return "mac" }
func (macBuffer) EntrySize() int { return macSize }

// Append hashes key and content together. Both have a fixed size, so that is a MAC.
func (macBuffer) Append(dst []byte, secret Exponent, updates ...Update) ([]byte, error) {
	key := sha256.Sum256(append([]byte("edgebft/pag/buffermap/"), secret...))
	var in [2 * sha256.Size]byte
	copy(in[:], key[:])
	for i := range updates {
		copy(in[sha256.Size:], updates[i].Digest[:])
		mac := sha256.Sum256(in[:])
		dst = append(dst, mac[:macSize]...)
	}
	return dst, nil
}

// modelledBuffer has entries of the same size that hide nothing and cost nearly nothing.
type modelledBuffer struct{ macBuffer }

func (modelledBuffer) Append(dst []byte, secret Exponent, updates ...Update) ([]byte, error) {
	var key protocols.Digest
	copy(key[:], secret)
	a, b := mix(binary.LittleEndian.Uint64(key[:])), mix(binary.LittleEndian.Uint64(key[8:]))
	for i := range updates {
		d := &updates[i].Digest
		v, w := binary.LittleEndian.Uint64(d[:]), binary.LittleEndian.Uint64(d[8:])
		dst = binary.LittleEndian.AppendUint64(dst, mix(a^v)^w)
		dst = binary.LittleEndian.AppendUint64(dst, mix(b^w)^v)
	}
	return dst, nil
}

type hashBuffer struct{ scheme Scheme }

func (b hashBuffer) Name() string   { return "hash" }
func (b hashBuffer) EntrySize() int { return b.scheme.Sizes().Hash }

func (b hashBuffer) Append(dst []byte, secret Exponent, updates ...Update) ([]byte, error) {
	for i := range updates {
		h, err := b.scheme.Hash(updates[i].Element, secret)
		if err != nil {
			return nil, err
		}
		dst = append(dst, h...)
	}
	return dst, nil
}

// Match looks up updates in a buffermap that somebody sent. own holds the entries of the
// updates under the same secret; the result has, for each, its index in theirs, or -1. If an
// entry occurs twice there, the first one counts.
func Match(b Buffermap, theirs, own []byte) ([]int, error) {
	size := b.EntrySize()
	if len(theirs)%size != 0 {
		return nil, fmt.Errorf("a buffermap of %d bytes: must be a multiple of %d", len(theirs), size)
	}
	found := make([]int, len(own)/size)
	if size == macSize { // without a string for each entry
		index := make(map[[macSize]byte]int32, len(theirs)/size)
		for i := len(theirs)/size - 1; i >= 0; i-- {
			index[[macSize]byte(theirs[i*size:])] = int32(i)
		}
		for i := range found {
			at, ok := index[[macSize]byte(own[i*size:])]
			if !ok {
				at = -1
			}
			found[i] = int(at)
		}
		return found, nil
	}
	index := make(map[string]int, len(theirs)/size)
	for i := len(theirs)/size - 1; i >= 0; i-- {
		index[string(theirs[i*size:(i+1)*size])] = i
	}
	for i := range found {
		at, ok := index[string(own[i*size:(i+1)*size])]
		if !ok {
			at = -1
		}
		found[i] = at
	}
	return found, nil
}
