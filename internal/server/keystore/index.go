// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"crypto/sha256"
	"slices"
)

const (
	// In memory, the low bits of a key's hash select a bucket. Each element of a bucket packs the remaining hash bits
	// and the entry's offset modulo 4 TiB. That offset is unambiguous, because no store may be that large.
	hashBits   = 36
	bucketBits = 14
	offsetBits = 64 - (hashBits - bucketBits)
	offsetMask = 1<<offsetBits - 1

	// In the file, each entry has one index word, which packs the key's hash and the entry's length.
	indexWordSize = 8
	lengthBits    = 64 - hashBits
)

// hash returns the index hash of a key. It is salted, so that callers cannot choose keys that collide.
func (l *layout) hash(key string) uint64 {
	sum := sha256.Sum256(append(l.Salt[:], key...))
	return bigEndian.Uint64(sum[:]) >> (64 - hashBits)
}

func indexWord(hash uint64, length int) []byte {
	return bigEndian.AppendUint64(nil, hash<<lengthBits|uint64(length))
}

// index maps hashes to offsets in the entry queue. Each bucket is in the order of that queue.
type index [1 << bucketBits][]uint64

func (x *index) bucket(hash uint64) *[]uint64 { return &x[hash%uint64(len(x))] }

func (x *index) add(hash, offset uint64) {
	b := x.bucket(hash)
	if n := len(*b); n == cap(*b) { // grow by an eighth, because append's doubling could waste half of the memory
		*b = append(slices.Grow([]uint64(nil), n+n/8+1), *b...)
	}
	*b = append(*b, hash>>bucketBits<<offsetBits|offset&offsetMask)
}

// removeOldest removes the first entry of the queue, given its hash.
func (x *index) removeOldest(hash uint64) {
	b := x.bucket(hash)
	*b = (*b)[1:]
}

// find returns the offsets of the entries with the given hash, newest first. start is the offset of the oldest entry in
// the queue.
func (x *index) find(hash, start uint64) (offsets []uint64) {
	for _, slot := range slices.Backward(*x.bucket(hash)) {
		if slot>>offsetBits == hash>>bucketBits {
			offsets = append(offsets, start+(slot-start)&offsetMask)
		}
	}
	return offsets
}

// load fills the in-memory index from the index queue. offset is the position of the first entry in the entry queue.
func (x *index) load(words *queue, offset uint64) error {
	mean := int(words.size() / indexWordSize >> bucketBits)
	for i := range x {
		x[i] = slices.Grow(x[i], mean+mean/16)
	}
	return words.scan(func(piece []byte) {
		for ; len(piece) >= indexWordSize; piece = piece[indexWordSize:] {
			word := bigEndian.Uint64(piece)
			x.add(word>>lengthBits, offset)
			offset += word % (1 << lengthBits)
		}
	})
}
