// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"encoding/binary"
	"iter"
)

const (
	// maxBundleBytes is the size up to which pieces are bundled into one gossip update. Each update costs one signature
	// and one element in PAG's set hashes.
	maxBundleBytes = 32 << 10
	// maxBytesPerRound limits the total size of the blocks that all source agents together inject into gossip in one
	// round. Relays pull the blocks that exceed the limit.
	maxBytesPerRound = 1 << 20
	// lengthPrefixBytes is the size of the length prefix that precedes each piece in a bundle.
	lengthPrefixBytes = 4
)

// outbox holds the block pieces that a source agent will publish in the next gossip round, packed into bundles.
type outbox struct {
	bundles [][]byte
	size    int
}

// add queues the pieces of a block, or drops the whole block if it exceeds this source's equal share of
// maxBytesPerRound. The first block of a round may use all of maxBytesPerRound.
func (o *outbox) add(pieces [][]byte, injectors int) {
	size := o.size
	for _, p := range pieces {
		size += lengthPrefixBytes + len(p)
	}
	if size > maxBytesPerRound || o.size > 0 && size > maxBytesPerRound/injectors {
		return
	}
	o.size = size
	for _, p := range pieces {
		if n := len(o.bundles); n == 0 || len(o.bundles[n-1])+lengthPrefixBytes+len(p) > maxBundleBytes {
			o.bundles = append(o.bundles, nil)
		}
		b := &o.bundles[len(o.bundles)-1]
		*b = append(binary.BigEndian.AppendUint32(*b, uint32(len(p))), p...)
	}
}

func (o *outbox) take() [][]byte {
	bundles := o.bundles
	*o = outbox{}
	return bundles
}

// unbundle yields the pieces of a bundle. A malformed remainder is yielded as one piece, so that the follower rejects
// it and reports the sender as a suspect.
func unbundle(b []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := b; len(rest) > 0; {
			var size uint64
			if len(rest) > lengthPrefixBytes {
				size = uint64(binary.BigEndian.Uint32(rest))
			}
			end := lengthPrefixBytes + size
			if size == 0 || end > uint64(len(rest)) {
				yield(rest)
				return
			}
			if !yield(rest[lengthPrefixBytes:end:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}
