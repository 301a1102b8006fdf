// SPDX-License-Identifier: Apache-2.0

package federation

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/base/merkle"
)

// Integers are big-endian, as in the marketplace's transactions.
var be = binary.BigEndian

// reader decodes fields in sequence. After the first error, it returns zeros.
type reader struct {
	rest      []byte
	malformed bool
}

func (r *reader) require(ok bool) {
	if !ok {
		r.rest, r.malformed = nil, true
	}
}

// isFullyDecoded reports whether the input was valid and has been consumed.
func (r *reader) isFullyDecoded() bool { return !r.malformed && len(r.rest) == 0 }

func (r *reader) take(n int) (b []byte) {
	if r.require(n <= len(r.rest)); r.malformed {
		return make([]byte, n)
	}
	b, r.rest = r.rest[:n:n], r.rest[n:]
	return b
}

func (r *reader) u8() uint8   { return r.take(1)[0] }
func (r *reader) u16() uint16 { return be.Uint16(r.take(2)) }
func (r *reader) u32() uint32 { return be.Uint32(r.take(4)) }
func (r *reader) u64() uint64 { return be.Uint64(r.take(8)) }
func (r *reader) hash() Hash  { return Hash(r.take(len(Hash{}))) }

func (r *reader) readBool() bool {
	b := r.u8()
	r.require(b <= 1)
	return b == 1
}

// readCount reads the length of a list. The input is malformed if the length exceeds limit, or if too few bytes remain
// for that many elements of the given size.
func (r *reader) readCount(limit, size int) int {
	n := int(r.u16())
	if r.require(n <= limit && n*size <= len(r.rest)); r.malformed {
		return 0
	}
	return n
}

func appendCount(dst []byte, n int) []byte { return be.AppendUint16(dst, uint16(n)) }

func appendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// appendProof appends the encoding of a Merkle inclusion proof. Proofs of absence are not supported.
func appendProof(dst []byte, p *merkle.Proof) []byte {
	dst = appendCount(be.AppendUint64(dst, p.Count), len(p.Siblings))
	for i := range p.Siblings {
		dst = append(dst, p.Siblings[i][:]...)
	}
	return dst
}

func (r *reader) readProof() merkle.Proof {
	const maxDepth = 256
	p := merkle.Proof{Count: r.u64(), Siblings: make([]Hash, r.readCount(maxDepth, len(Hash{})))}
	for i := range p.Siblings {
		p.Siblings[i] = r.hash()
	}
	return p
}
