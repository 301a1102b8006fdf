// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// summand encodes a modelled share or aggregate. A share is a token of two words, and an aggregate is the word-wise
// sum. The other 32 bytes are a checksum, so that corrupt bytes are malformed, as on the real curve, and two corrupt
// shares never cancel out.
func summand(x, y uint64) (out [protocols.AggregateSize]byte) {
	binary.LittleEndian.PutUint64(out[0:], x)
	binary.LittleEndian.PutUint64(out[8:], y)
	check := fastDigest(out[:16])
	copy(out[16:], check[:])
	return out
}

func (*modelledKeys) aggregates() bool { return true }

func (k *modelledKeys) share(s Scope, d protocols.Digest) []byte {
	out := summand(k.token('b', s, k.self, protocols.Nobody, &d))
	return out[:]
}

func (*modelledKeys) add(shares [][]byte) []byte {
	var sumX, sumY uint64
	for _, s := range shares {
		if len(s) != protocols.AggregateSize {
			return nil
		}
		x, y := binary.LittleEndian.Uint64(s), binary.LittleEndian.Uint64(s[8:])
		if summand(x, y) != [protocols.AggregateSize]byte(s) {
			return nil
		}
		sumX, sumY = sumX+x, sumY+y
	}
	out := summand(sumX, sumY)
	return out[:]
}

func (k *modelledKeys) verifyAggregate(s Scope, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	var sumX, sumY uint64
	for _, id := range signers {
		x, y := k.token('b', s, id, protocols.Nobody, &d)
		sumX, sumY = sumX+x, sumY+y
	}
	want := summand(sumX, sumY)
	return string(sum) == string(want[:])
}
