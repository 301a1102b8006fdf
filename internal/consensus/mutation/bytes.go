// SPDX-License-Identifier: Apache-2.0

package mutation

import (
	"encoding/binary"
	"slices"

	"github.com/tinylib/msgp/msgp"

	"github.com/edgebft/edgebft/protocols"
)

// changeBytes returns a changed copy of a byte string.
func (ed *editor) changeBytes(b []byte) []byte {
	// The draws come first, so that they do not depend on bytes that differ between real and modelled cryptography.
	choice, asStructure := ed.IntN(8), ed.IntN(4) > 0
	if tokens := embeddedTokens(b); len(tokens) > 1 && asStructure {
		return ed.changeToken(b, pick(ed.Rand, tokens...))
	}
	b = slices.Clone(b)
	switch {
	case len(b) == 0 || choice == 0:
		return append(b, 1)
	case choice == 1:
		return nil
	case choice == 2:
		return b[:len(b)-1]
	case choice <= 4 && len(b)%protocols.MACSize == 0:
		var out []byte
		for _, i := range ed.drawRows(pick(ed.Rand, Short, Repeat), len(b)/protocols.MACSize) {
			out = append(out, b[i*protocols.MACSize:][:protocols.MACSize]...)
		}
		return out
	case choice <= 5 && len(b) >= 8:
		number := b[ed.IntN(len(b)-7):]
		binary.BigEndian.PutUint64(number, ed.changeNumber(binary.BigEndian.Uint64(number), 64))
	default:
		ed.flipBit(b)
	}
	return b
}

func (ed *editor) flipBit(b []byte) {
	if len(b) > 0 {
		b[ed.IntN(len(b))] ^= 1 << ed.IntN(8)
	}
}

// token is one MessagePack value inside a byte string.
type token struct {
	kind       msgp.Type
	start, end int
	// entries holds the offset of each entry of an array, and then the array's end.
	entries []int
}

// Limits of the search for a structure in a byte string.
const (
	// maxPrefixBytes is the longest magic string or command code that may precede the structure.
	maxPrefixBytes = 32
	maxNesting     = 16
	// minStructureBytes keeps short strings from being taken for a structure by chance.
	minStructureBytes = 4
)

// embeddedTokens returns all values of the MessagePack array or map with which b ends, parents first. It returns nil if
// b is not such an encoding.
func embeddedTokens(b []byte) []token {
	if len(b) <= protocols.SignatureSize && len(b)%protocols.MACSize == 0 { // a MAC, a digest or a signature
		return nil
	}
	for start := 0; start <= maxPrefixBytes && start+minStructureBytes <= len(b); start++ {
		if kind := msgp.NextType(b[start:]); kind != msgp.ArrayType && kind != msgp.MapType {
			if b[start] >= 0x80 { // a prefix is text or small numbers
				return nil
			}
			continue
		}
		if tokens, end := appendTokens(nil, b, start, 0); end == len(b) {
			return tokens
		}
		return nil
	}
	return nil
}

// appendTokens appends the value at offset start, and its descendants. The returned end is -1 if the value is invalid.
func appendTokens(dst []token, b []byte, start, depth int) (tokens []token, end int) {
	t := token{kind: msgp.NextType(b[start:]), start: start}
	var count uint32
	var rest []byte
	var err error
	switch t.kind {
	case msgp.ArrayType:
		count, rest, err = msgp.ReadArrayHeaderBytes(b[start:])
	case msgp.MapType:
		count, rest, err = msgp.ReadMapHeaderBytes(b[start:])
		count = 2 * min(count, protocols.MaxFrame)
	default:
		rest, err = msgp.Skip(b[start:])
	}
	if err != nil || depth > maxNesting {
		return nil, -1
	}
	index := len(dst)
	dst = append(dst, t)
	t.end = len(b) - len(rest)
	t.entries = []int{t.end}
	for range count {
		dst, t.end = appendTokens(dst, b, t.end, depth+1)
		if t.end < 0 {
			return nil, -1
		}
		t.entries = append(t.entries, t.end)
	}
	dst[index] = t
	return dst, t.end
}

// changeToken returns a copy of b in which one embedded value has changed.
func (ed *editor) changeToken(b []byte, t token) []byte {
	old := b[t.start:t.end]
	var changed []byte
	switch t.kind {
	case msgp.IntType, msgp.UintType:
		x := ed.changeNumber(t.number(b), 64)
		// Go's signed and unsigned types have different canonical encodings, and the field's type is unknown.
		changed = msgp.AppendUint64(nil, x)
		if ed.IntN(4) == 0 {
			changed = msgp.AppendInt64(nil, int64(x))
		}
	case msgp.BoolType:
		changed = []byte{old[0] ^ 1}
	case msgp.BinType:
		changed = msgp.AppendBytes(nil, ed.changeBytes(t.content(b)))
	case msgp.StrType:
		changed = msgp.AppendStringFromBytes(nil, ed.changeBytes(t.content(b)))
	case msgp.ArrayType:
		if len(t.entries) == 1 {
			return b
		}
		rows := ed.drawRows(pick(ed.Rand, Empty, Short, Repeat), len(t.entries)-1)
		changed = msgp.AppendArrayHeader(nil, uint32(len(rows)))
		for _, i := range rows {
			changed = append(changed, b[t.entries[i]:t.entries[i+1]]...)
		}
	case msgp.MapType:
		changed = msgp.AppendMapHeader(nil, 0)
	default:
		return b
	}
	return slices.Concat(b[:t.start], changed, b[t.end:])
}

// number returns the value of an integer token.
func (t token) number(b []byte) uint64 {
	if x, _, err := msgp.ReadUint64Bytes(b[t.start:]); err == nil {
		return x
	}
	x, _, _ := msgp.ReadInt64Bytes(b[t.start:]) // appendTokens has validated the token
	return uint64(x)
}

// content returns the bytes of a binary or string token, as a part of b.
func (t token) content(b []byte) []byte {
	read := msgp.ReadBytesZC
	if t.kind == msgp.StrType {
		read = msgp.ReadStringZC
	}
	content, _, _ := read(b[t.start:]) // appendTokens has validated the token
	return content
}
