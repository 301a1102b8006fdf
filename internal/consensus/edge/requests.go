// SPDX-License-Identifier: Apache-2.0

package edge

import (
	"encoding/binary"
	"errors"

	"github.com/edgebft/edgebft/protocols"
)

// Requests is a list of requests whose encoding omits repeated headers. It can be a field of a generated message.
//
// The encoding is a u16 count and then, for each request: its header, the first opPrefixSize bytes of its operation,
// the rest of the operation, Ident and Auth. Header and prefix are each written as a bitmap of the bytes that differ
// from the previous request's, followed by those bytes. The encoding is canonical.
type Requests []protocols.Request

// MaxRequests bounds the length of Requests.
const MaxRequests = 4096

const (
	// headerSize is the size of a request's header: the client (u32), the timestamp (u64), len(Op) (u32), len(Auth)
	// (u32), and a u32 that holds 2*len(Ident), plus 1 if Signed is set.
	headerSize = 24
	// opPrefixSize is the number of leading bytes of an operation that are delta-encoded. In a marketplace transaction,
	// these bytes hold fixed fields, but no key, digest or signature. The encoded size is therefore the same with real
	// and with modelled cryptography.
	opPrefixSize = 32
	maxAuthSize  = protocols.MaxReplicas * protocols.MACSize
)

var (
	errMalformed = errors.New("packed requests are truncated or not canonical")
	errTooLarge  = errors.New("packed requests exceed a size limit")
)

// Msgsize returns an upper bound of the size of the encoding.
func (list Requests) Msgsize() int {
	size := 2
	for i := range list {
		size += headerSize + (headerSize+opPrefixSize)/8 + len(list[i].Op) + len(list[i].Ident) + len(list[i].Auth)
	}
	return size
}

// MarshalMsg appends the encoding.
func (list Requests) MarshalMsg(b []byte) ([]byte, error) {
	if len(list) > MaxRequests {
		return b, errTooLarge
	}
	b = binary.BigEndian.AppendUint16(b, uint16(len(list)))
	var header, lastHeader [headerSize]byte
	var lastPrefix [opPrefixSize]byte
	for i := range list {
		r := &list[i]
		binary.BigEndian.PutUint32(header[0:], uint32(r.Client))
		binary.BigEndian.PutUint64(header[4:], r.Timestamp)
		binary.BigEndian.PutUint32(header[12:], uint32(len(r.Op)))
		binary.BigEndian.PutUint32(header[16:], uint32(len(r.Auth)))
		binary.BigEndian.PutUint32(header[20:], uint32(2*len(r.Ident)))
		if r.Signed {
			header[headerSize-1] |= 1
		}
		n := min(len(r.Op), opPrefixSize)
		b = appendDelta(b, lastHeader[:], header[:])
		b = appendDelta(b, lastPrefix[:n], r.Op[:n])
		b = append(append(append(b, r.Op[n:]...), r.Ident...), r.Auth...)
	}
	return b, nil
}

// UnmarshalMsg decodes a list and returns the remaining input. The requests do not alias the input.
func (list *Requests) UnmarshalMsg(b []byte) ([]byte, error) {
	if len(b) < 2 {
		return nil, errMalformed
	}
	count := int(binary.BigEndian.Uint16(b))
	b = b[2:]
	if count > MaxRequests {
		return nil, errTooLarge
	} else if count*headerSize/8 > len(b) {
		return nil, errMalformed
	}
	*list = make(Requests, 0, min(count, 1+len(b)/headerSize))
	var header [headerSize]byte
	var prefix [opPrefixSize]byte
	for range count {
		var ok bool
		if b, ok = applyDelta(header[:], b); !ok {
			return nil, errMalformed
		}
		field := func(at int) uint32 { return binary.BigEndian.Uint32(header[at:]) }
		op, auth, ident := field(12), field(16), field(20)/2
		if op > protocols.MaxOperation || auth > maxAuthSize || ident > protocols.DigestSize {
			return nil, errTooLarge
		}
		n, size := min(int(op), opPrefixSize), int(op+ident+auth)
		if b, ok = applyDelta(prefix[:n], b); !ok || len(b) < size-n {
			return nil, errMalformed
		}
		data := append(append(make([]byte, 0, size), prefix[:n]...), b[:size-n]...)
		b = b[size-n:]
		*list = append(*list, protocols.Request{
			Client: protocols.NodeID(field(0)), Timestamp: binary.BigEndian.Uint64(header[4:]), Signed: field(20)&1 == 1,
			Op: data[:op:op], Ident: data[op : op+ident : op+ident], Auth: data[op+ident:],
		})
	}
	return b, nil
}

// appendDelta appends the difference between the slices last and next: a bitmap of the positions that differ,
// followed by the new bytes at those positions. It updates last to match next.
func appendDelta(b, last, next []byte) []byte {
	bitmap := len(b)
	b = append(b, make([]byte, (len(next)+7)/8)...)
	for i, v := range next {
		if v != last[i] {
			b[bitmap+i/8] |= 1 << (i % 8)
			b, last[i] = append(b, v), v
		}
	}
	return b
}

// applyDelta is the inverse of appendDelta. It returns the remaining input.
func applyDelta(last, b []byte) (rest []byte, ok bool) {
	size := (len(last) + 7) / 8
	if len(b) < size {
		return nil, false
	}
	rest = b[size:]
	for i := range 8 * size {
		if b[i/8]&(1<<(i%8)) == 0 {
			continue
		}
		if i >= len(last) || len(rest) == 0 || rest[0] == last[i] {
			return nil, false
		}
		last[i], rest = rest[0], rest[1:]
	}
	return rest, true
}
