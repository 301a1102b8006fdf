// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"bytes"
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
)

// packedMagic begins an operation in packed form. The last byte of packedMagic is not a valid entry kind, which
// distinguishes the packed form from the plain form. The size of the plain form follows (see wrapper.PlainSize), and
// then each entry: either as 0 and its plain form or, if its body has the layout of a marketplace transaction, as
//
//	device+1, number, transaction
//
// Integers are varints, the field "number" holds the difference from the previous entry's number, and a bundle.Packer
// writes the transaction.
const packedMagic = wrapper.PackedDomain

// pack returns the packed form of an operation, or op itself if packing saves nothing.
func pack(op []byte) []byte {
	out := append(make([]byte, 0, len(op)), packedMagic...)
	out = binary.BigEndian.AppendUint32(out, uint32(len(op)))
	var packer bundle.Packer
	var lastNumber uint64
	list, _ := decodeEntries(op)
	for i := range list {
		e := &list[i]
		if e.kind != kindTransaction || len(e.signature) > 0 || !bundle.CanPack(e.body) {
			out = e.append(append(out, 0))
			continue
		}
		out = binary.AppendUvarint(out, uint64(e.owner)+1)
		out = binary.AppendVarint(out, int64(e.number-lastNumber))
		out, lastNumber = packer.Append(out, e.body), e.number
	}
	if len(out) >= len(op) {
		return op
	}
	return out
}

// decodeRequest returns the entries of an operation that begins with magic, in either form, or false if it is
// malformed.
func (c *Config) decodeRequest(op []byte) ([]entry, bool) {
	packed, ok := bytes.CutPrefix(op, []byte(packedMagic))
	if !ok || !c.Edge {
		return decodeEntries(op)
	}
	var list []entry
	var number uint64
	u := bundle.Unpacker{Rest: packed}
	for u.Take(4); len(u.Rest) > 0; {
		var e entry
		if device := u.Uvarint(); device == 0 {
			e, u.Rest, ok = cutEntry(u.Rest)
		} else {
			number += u.Difference()
			e = entry{kind: kindTransaction, owner: uint32(device - 1), number: number, body: u.Transaction()}
		}
		if list = append(list, e); !ok || u.Malformed || len(list) > MaxBatch {
			return nil, false
		}
	}
	return list, !u.Malformed
}
