// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Buffermap encodes the list of updates that a node has, as one fixed-size entry per update. Recognising an entry
// requires both the update and the secret of the exchange. Without them, the list reveals only its length.
type Buffermap interface {
	// Name is one of BufferNames.
	Name() string
	// EntrySize is the size of an entry in bytes.
	EntrySize() int
	// Append appends the entries of the updates under the secret.
	Append(dst []byte, secret Exponent, updates ...Update) ([]byte, error)
}

// Update is the input for a buffermap entry. Digest covers the update's whole content, so an entry cannot be computed
// from an id alone. Element is the result of Scheme.Element for that digest.
type Update struct {
	Digest  protocols.Digest
	Element Element
}

// BufferNames returns the names that NewBuffermap accepts, in a stable order.
func BufferNames() []string { return []string{"mac", "hash"} }

// NewBuffermap returns the buffermap with this name. "mac" uses a short keyed hash; two updates collide with
// probability 2^-128. "hash" is the paper's buffermap, with the homomorphic hash of each update. It costs an
// exponentiation and a full-size hash per update, and has no advantage.
func NewBuffermap(name string, s Scheme) (Buffermap, error) {
	switch name {
	case "mac":
		if _, ok := s.(*modelledScheme); ok {
			return modelledBuffermap{}, nil
		}
		return macBuffermap{}, nil
	case "hash":
		return hashBuffermap{s}, nil
	}
	return nil, fmt.Errorf("unknown buffermap %q; choose one of %v", name, BufferNames())
}

type macBuffermap struct{}

// macSize is the size of an entry, in bytes.
const macSize = 16

func (macBuffermap) Name() string   { return "mac" }
func (macBuffermap) EntrySize() int { return macSize }

// Append hashes the key followed by each update's digest. Both have a fixed size, so this is a secure MAC.
func (macBuffermap) Append(dst []byte, secret Exponent, updates ...Update) ([]byte, error) {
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

// modelledBuffermap is a fast substitute for macBuffermap in simulations. Its entries have the same size but provide no
// privacy.
type modelledBuffermap struct{ macBuffermap }

func (modelledBuffermap) Append(dst []byte, secret Exponent, updates ...Update) ([]byte, error) {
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

type hashBuffermap struct{ scheme Scheme }

func (b hashBuffermap) Name() string   { return "hash" }
func (b hashBuffermap) EntrySize() int { return b.scheme.Sizes().Hash }

func (b hashBuffermap) Append(dst []byte, secret Exponent, updates ...Update) ([]byte, error) {
	for i := range updates {
		h, err := b.scheme.Hash(updates[i].Element, secret)
		if err != nil {
			return nil, err
		}
		dst = append(dst, h...)
	}
	return dst, nil
}

// Match looks up the entries of the local buffermap (own) in a received buffermap (theirs). Both must use the same
// secret. For each local entry, it returns the index of the first matching received entry, or -1.
func Match(b Buffermap, theirs, own []byte) ([]int, error) {
	size := b.EntrySize()
	if len(theirs)%size != 0 {
		return nil, fmt.Errorf("a buffermap of %d bytes: must be a multiple of %d", len(theirs), size)
	}
	found := make([]int, len(own)/size)
	if size == macSize { // array keys avoid allocating a string per entry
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
