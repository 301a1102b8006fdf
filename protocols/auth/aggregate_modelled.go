// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// encodeModelledShare encodes a modelled signature share or aggregate. A share consists of two 64-bit words, and an
// aggregate is the word-wise sum of shares. The other 32 bytes are a checksum. The checksum makes a corrupt share count
// as malformed, as on the real curve, and keeps two corrupt shares from cancelling out.
func encodeModelledShare(x, y uint64) (out [protocols.AggregateSize]byte) {
	binary.LittleEndian.PutUint64(out[0:], x)
	binary.LittleEndian.PutUint64(out[8:], y)
	check := fastDigest(out[:16])
	copy(out[16:], check[:])
	return out
}

func (*modelledKeys) canAggregate() bool { return true }

func (k *modelledKeys) signShare(s Scope, d protocols.Digest) []byte {
	out := encodeModelledShare(k.token('b', s, k.self, protocols.Nobody, &d))
	return out[:]
}

func (*modelledKeys) add(shares [][]byte) []byte {
	var sumX, sumY uint64
	for _, s := range shares {
		if len(s) != protocols.AggregateSize {
			return nil
		}
		x, y := binary.LittleEndian.Uint64(s), binary.LittleEndian.Uint64(s[8:])
		if encodeModelledShare(x, y) != [protocols.AggregateSize]byte(s) {
			return nil
		}
		sumX, sumY = sumX+x, sumY+y
	}
	out := encodeModelledShare(sumX, sumY)
	return out[:]
}

func (k *modelledKeys) verifyAggregate(s Scope, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	var sumX, sumY uint64
	for _, id := range signers {
		x, y := k.token('b', s, id, protocols.Nobody, &d)
		sumX, sumY = sumX+x, sumY+y
	}
	want := encodeModelledShare(sumX, sumY)
	return string(sum) == string(want[:])
}
