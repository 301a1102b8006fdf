// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// magic is the prefix of gateway operations. All other operations are passed to the application unchanged.
const magic = wrapper.GatewayDomain

// kind is the type of an entry.
type kind uint8

const (
	kindTransaction kind = iota + 1 // owner: a device; body: its operation
	kindAnchor                      // owner: the index of a gateway; body: count and root
	kindLookup                      // owner: the index of a gateway; body: empty
)

// entry is one item in a gateway's operation. Its encoding is:
//
//	kind u8, owner u32, number u64, length u32, body, signed u8, signature 64 if signed is 1
type entry struct {
	kind      kind
	owner     uint32
	number    uint64
	body      []byte
	signature []byte // 64 bytes or none
}

// anchorSize is the size of the body of an anchor.
const anchorSize = 4 + protocols.DigestSize

// anchorBody encodes the number of readings and their Merkle root.
func anchorBody(count uint32, root protocols.Digest) []byte {
	return append(binary.BigEndian.AppendUint32(nil, count), root[:]...)
}

// Overhead is the number of bytes that a transaction occupies in a request in addition to its operation. The overhead
// of a result is smaller.
const Overhead = 1 + 4 + 8 + 4 + 1 + protocols.SignatureSize

const resultOverhead = 1 + 4

func (e *entry) append(dst []byte) []byte {
	dst = append(dst, byte(e.kind))
	dst = binary.BigEndian.AppendUint32(dst, e.owner)
	dst = binary.BigEndian.AppendUint64(dst, e.number)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(e.body)))
	dst = append(dst, e.body...)
	if len(e.signature) != protocols.SignatureSize {
		return append(dst, 0)
	}
	return append(append(dst, 1), e.signature...)
}

// cutEntry decodes the first entry and returns the remaining bytes. ok is false if the entry is missing or malformed.
func cutEntry(op []byte) (e entry, rest []byte, ok bool) {
	const head = 1 + 4 + 8 + 4
	if len(op) < head {
		return e, nil, false
	}
	e.kind, e.owner, e.number = kind(op[0]), binary.BigEndian.Uint32(op[1:]), binary.BigEndian.Uint64(op[5:])
	n := binary.BigEndian.Uint32(op[13:])
	op = op[head:]
	if uint64(len(op)) < uint64(n)+1 || op[n] > 1 {
		return e, nil, false
	}
	e.body = op[:n]
	signed := op[n] == 1
	op = op[n+1:]
	if signed {
		if len(op) < protocols.SignatureSize {
			return e, nil, false
		}
		e.signature, op = op[:protocols.SignatureSize], op[protocols.SignatureSize:]
	}
	return e, op, true
}

// decodeEntries decodes the entries of a gateway request. It returns false if the request is malformed.
func decodeEntries(op []byte) ([]entry, bool) {
	var list []entry
	for op = op[len(magic):]; len(op) > 0; {
		e, rest, ok := cutEntry(op)
		if !ok {
			return nil, false
		}
		list, op = append(list, e), rest
	}
	return list, true
}

// signedBytes returns the bytes that the entry's signature covers.
func (e *entry) signedBytes(chain uint64) []byte {
	b := make([]byte, 0, len(magic)+8+13+len(e.body))
	b = binary.BigEndian.AppendUint64(append(b, magic...), chain)
	b = binary.BigEndian.AppendUint32(append(b, byte(e.kind)), e.owner)
	return append(binary.BigEndian.AppendUint64(b, e.number), e.body...)
}

// Status of a result.
const (
	statusOK uint8 = iota
	// statusRefused means that the signature is invalid, or that the device or gateway is not in the cluster.
	statusRefused
	// statusStale means that the device has sent a later transaction, or that the anchor is no longer retained.
	statusStale
)

func appendResult(dst []byte, status uint8, result []byte) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, status), uint32(len(result)))
	return append(dst, result...)
}

// cutResult decodes the first result and returns the remaining bytes.
func cutResult(b []byte) (status uint8, result, rest []byte, ok bool) {
	if len(b) < resultOverhead {
		return 0, nil, nil, false
	}
	n := binary.BigEndian.Uint32(b[1:])
	status, b = b[0], b[resultOverhead:]
	if uint64(len(b)) < uint64(n) {
		return 0, nil, nil, false
	}
	return status, b[:n], b[n:], true
}
