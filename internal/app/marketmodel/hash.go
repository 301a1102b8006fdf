// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// read heads an operation that only asks something.
const read = "BFTMKT/read/v1"

// under joins the parts of a hashed or signed text under a domain string: integers big-endian in their width.
func under(domain string, parts ...any) []byte {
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

func hash(domain string, parts ...any) market.Hash { return sha256.Sum256(under(domain, parts...)) }

// name is the first half of a hash, which names things.
func name(domain string, parts ...any) (id market.ID) {
	h := hash(domain, parts...)
	copy(id[:], h[:])
	return id
}

// envelopeOf is the envelope of a transaction on the wire.
func envelopeOf(x *market.Tx) []byte {
	return under("", x.Version, x.Chain, uint8(x.Type), x.Sender, x.Nonce, x.ValidUntil, x.Fee, uint16(len(x.Payload)))
}

// numbers is the stream that panels are drawn from: SHA-256(seed ‖ counter), as big-endian u64.
type numbers struct {
	seed  market.Hash
	count uint64
}

func (n *numbers) next() uint64 {
	block := hash("", n.seed, uint32(n.count/4))
	v := binary.BigEndian.Uint64(block[8*(n.count%4):])
	n.count++
	return v
}

// below draws from 0 to m-1, all alike: numbers from the last multiple of m on are passed over.
func (n *numbers) below(m uint64) uint64 {
	for {
		x := n.next()
		if top := x - x%m; top <= -m { // top+m does not pass 2^64
			return x % m
		}
	}
}
