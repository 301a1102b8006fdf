// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"encoding/binary"
	"iter"
)

const (
	// bundleBytes is the size up to which pieces share one update, and so one signature and one set element.
	bundleBytes = 32 << 10
	// roundBytes limits what the sources inject in one round. Relays pull the blocks beyond it.
	roundBytes = 1 << 20
	// lengthBytes is the size of the length that precedes each piece in a bundle.
	lengthBytes = 4
)

// outbox holds the bundles that a source injects in the next round.
type outbox struct {
	bundles [][]byte
	size    int
}

// add queues a whole block if it fits this injector's share of roundBytes. A round's first block may use all of it.
func (o *outbox) add(pieces [][]byte, injectors int) {
	size := o.size
	for _, p := range pieces {
		size += lengthBytes + len(p)
	}
	if size > roundBytes || o.size > 0 && size > roundBytes/injectors {
		return
	}
	o.size = size
	for _, p := range pieces {
		if n := len(o.bundles); n == 0 || len(o.bundles[n-1])+lengthBytes+len(p) > bundleBytes {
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

// unbundle yields the pieces of a bundle. It yields a malformed remainder as it is, so that the follower rejects it and
// names its source.
func unbundle(b []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := b; len(rest) > 0; {
			var size uint64
			if len(rest) > lengthBytes {
				size = uint64(binary.BigEndian.Uint32(rest))
			}
			end := lengthBytes + size
			if size == 0 || end > uint64(len(rest)) {
				yield(rest)
				return
			}
			if !yield(rest[lengthBytes:end:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}
