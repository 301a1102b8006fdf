// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// readPrefix is the prefix of a read-only operation.
const readPrefix = "BFTMKT/read/v1"

// encodeFields concatenates a domain string and the parts of a message to be hashed or signed. Integers are big-endian,
// with the width of their type.
func encodeFields(domain string, parts ...any) []byte {
	b := []byte(domain)
	for _, p := range parts {
		switch p := p.(type) {
		case uint8:
			b = append(b, p)
		case uint16:
			b = binary.BigEndian.AppendUint16(b, p)
		case uint32:
			b = binary.BigEndian.AppendUint32(b, p)
		case uint64:
			b = binary.BigEndian.AppendUint64(b, p)
		case []byte:
			b = append(b, p...)
		case market.ID:
			b = append(b, p[:]...)
		case market.Hash:
			b = append(b, p[:]...)
		case market.Key:
			b = append(b, p[:]...)
		default:
			panic(fmt.Sprintf("model: %T cannot be hashed", p))
		}
	}
	return b
}

func hash(domain string, parts ...any) market.Hash {
	return sha256.Sum256(encodeFields(domain, parts...))
}

// deriveID returns an object ID, which is the first half of a hash.
func deriveID(domain string, parts ...any) (id market.ID) {
	h := hash(domain, parts...)
	copy(id[:], h[:])
	return id
}

// encodeEnvelope returns the wire encoding of a transaction's envelope.
func encodeEnvelope(x *market.Tx) []byte {
	return encodeFields("", x.Version, x.Chain, uint8(x.Type), x.Sender, x.Nonce, x.ValidUntil, x.Fee, uint16(len(x.Payload)))
}

// randomStream generates the random numbers with which voter panels are drawn. It reads SHA-256(seed ‖ counter) as
// big-endian 64-bit integers.
type randomStream struct {
	seed      market.Hash
	drawCount uint64
}

func (n *randomStream) next() uint64 {
	block := hash("", n.seed, uint32(n.drawCount/4))
	v := binary.BigEndian.Uint64(block[8*(n.drawCount%4):])
	n.drawCount++
	return v
}

// drawBelow returns a uniform random number from 0 to m-1. To avoid modulo bias, it rejects draws at or above the last
// multiple of m.
func (n *randomStream) drawBelow(m uint64) uint64 {
	for {
		x := n.next()
		if top := x - x%m; top <= -m { // top+m does not exceed 2^64
			return x % m
		}
	}
}
