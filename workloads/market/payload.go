// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"slices"
)

// Maximum lengths of lists and byte strings in payloads. A payload that exceeds a limit is rejected with ErrEncoding.
const (
	MaxMemo    = 256
	MaxSealed  = 256 // sealed keys and credentials
	SealedSize = 80  // exact size of a sealed key or credential since version 2 of the rules
	MaxAttrs   = 16
	MaxBatch   = 256
	MaxReports = MaxPayload / 74
)

// Payload is the body of a transaction. Its implementations are named after their transactions, and declare their
// fields in canonical order.
type Payload interface {
	// Type is the transaction code.
	Type() Type
	encodeOrDecode(c *codec)
}

// AppendPayload appends the canonical encoding. It fails if a list exceeds its bound or the payload exceeds MaxPayload.
func AppendPayload(dst []byte, p Payload) ([]byte, error) {
	c := codec{isEncoding: true, b: dst}
	p.encodeOrDecode(&c)
	if c.failed || len(c.b)-len(dst) > MaxPayload {
		return dst, fmt.Errorf("%s payload of %d bytes: a list is over its bound, or the whole over %d bytes; split it", p.Type(), len(c.b)-len(dst), MaxPayload)
	}
	return c.b, nil
}

// DecodePayload decodes the body of a transaction of the given type.
func DecodePayload(t Type, b []byte) (Payload, error) {
	e := rules[t]
	if e == nil {
		return nil, fmt.Errorf("transaction type 0x%02x is unknown", uint8(t))
	}
	p := e.newPayload()
	c := codec{b: b}
	p.encodeOrDecode(&c)
	if !c.isFullyDecoded() {
		return nil, fmt.Errorf("%s payload of %d bytes is not canonical: truncated, trailing bytes, an unsorted set, or a value out of range", t, len(b))
	}
	return p, nil
}

// String returns the name of the transaction.
func (t Type) String() string {
	if e := rules[t]; e != nil {
		return e.name
	}
	return fmt.Sprintf("Type(0x%02x)", uint8(t))
}

// Types returns the transaction codes of all versions of the rules, in ascending order.
func Types() []Type {
	var out []Type
	for t, e := range rules {
		if e != nil {
			out = append(out, Type(t))
		}
	}
	return out
}

// Refusals returns the error codes that this type's handler can return under any version of the rules, in the order of
// the checks. It omits the codes for an invalid envelope (see Code.Refused), which apply to every type.
func (t Type) Refusals() []Code {
	if e := rules[t]; e != nil {
		return slices.Clone(e.codes)
	}
	return nil
}
