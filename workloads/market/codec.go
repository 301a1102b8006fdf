// SPDX-License-Identifier: Apache-2.0

package market

import (
	"encoding/binary"
	"slices"
)

// ID is a 16-byte identifier of a device, auction, topic, service or channel.
type ID [16]byte

// Hash is a 32-byte SHA-256 value.
type Hash [32]byte

// Key is a 32-byte Ed25519 public key.
type Key [32]byte

// Sig is a 64-byte Ed25519 signature.
type Sig [64]byte

// codec encodes or decodes the fields of a record in canonical order. A type defines its layout once for both
// directions, in its method encodeOrDecode. The first decoding error sets codec.failed, and every later field then
// reads as zero. Decoding allocates no more memory than it reads.
type codec struct {
	b          []byte
	off        int
	isEncoding bool
	failed     bool
	// beforeV2 is set when decoding a payload for version 1 of the rules; see optionalV2Field.
	beforeV2 bool
	// beforeV5 is set when decoding a payload under versions 1 to 4 of the rules; see optionalV5Fields.
	beforeV5 bool
	// beforeV6 is set when decoding a payload under versions 1 to 5 of the rules; see hasV6Fields.
	beforeV6 bool
	// beforeV7 is set when decoding a payload under versions 1 to 6 of the rules; see hasV7Fields.
	beforeV7 bool
}

func (c *codec) fail() {
	c.failed = true
	c.off = len(c.b)
}

// take returns the next n bytes of the input, or nil.
func (c *codec) take(n int) []byte {
	if c.failed || len(c.b)-c.off < n {
		c.fail()
		return nil
	}
	p := c.b[c.off : c.off+n]
	c.off += n
	return p
}

// isFullyDecoded reports whether decoding succeeded and consumed everything.
func (c *codec) isFullyDecoded() bool { return !c.failed && c.off == len(c.b) }

// setIfDecoding sets *field to v, unless c is encoding. Encoding must not write to a record, because a snapshot view
// may be reading the record concurrently.
func setIfDecoding[T any](c *codec, field *T, v T) {
	if !c.isEncoding {
		*field = v
	}
}

func (c *codec) u8(v *uint8) {
	if c.isEncoding {
		c.b = append(c.b, *v)
	} else if p := c.take(1); p != nil {
		*v = p[0]
	} else {
		*v = 0
	}
}

func (c *codec) u16(v *uint16) {
	if c.isEncoding {
		c.b = binary.BigEndian.AppendUint16(c.b, *v)
	} else if p := c.take(2); p != nil {
		*v = binary.BigEndian.Uint16(p)
	} else {
		*v = 0
	}
}

func (c *codec) u32(v *uint32) {
	if c.isEncoding {
		c.b = binary.BigEndian.AppendUint32(c.b, *v)
	} else if p := c.take(4); p != nil {
		*v = binary.BigEndian.Uint32(p)
	} else {
		*v = 0
	}
}

func (c *codec) u64(v *uint64) {
	if c.isEncoding {
		c.b = binary.BigEndian.AppendUint64(c.b, *v)
	} else if p := c.take(8); p != nil {
		*v = binary.BigEndian.Uint64(p)
	} else {
		*v = 0
	}
}

func (c *codec) i16(v *int16) {
	u := uint16(*v)
	c.u16(&u)
	setIfDecoding(c, v, int16(u))
}

func (c *codec) i32(v *int32) {
	u := uint32(*v)
	c.u32(&u)
	setIfDecoding(c, v, int32(u))
}

func (c *codec) i64(v *int64) {
	u := uint64(*v)
	c.u64(&u)
	setIfDecoding(c, v, int64(u))
}

// flag encodes or decodes a bool as one byte, 0 or 1.
func (c *codec) flag(v *bool) {
	var u uint8
	if *v {
		u = 1
	}
	c.u8(&u)
	if u > 1 {
		c.fail()
	}
	setIfDecoding(c, v, u == 1)
}

// raw encodes or decodes exactly len(v) bytes.
func (c *codec) raw(v []byte) {
	if c.isEncoding {
		c.b = append(c.b, v...)
	} else if p := c.take(len(v)); p != nil {
		copy(v, p)
	} else {
		clear(v)
	}
}

func (c *codec) id(v *ID)     { c.raw(v[:]) }
func (c *codec) hash(v *Hash) { c.raw(v[:]) }
func (c *codec) key(v *Key)   { c.raw(v[:]) }
func (c *codec) sig(v *Sig)   { c.raw(v[:]) }

// text encodes or decodes a string of exactly n bytes.
func (c *codec) text(v *string, n int) {
	if c.isEncoding {
		c.b = append(c.b, *v...)
	} else {
		*v = string(c.take(n))
	}
}

// optionalV2Field encodes an optional last field that version 2 of the rules added to a payload. A value of zero is
// omitted. Version 1 does not decode the field.
func (c *codec) optionalV2Field(v *uint16) {
	if c.isEncoding {
		if *v != 0 {
			c.u16(v)
		}
		return
	}
	*v = 0
	if c.beforeV2 || c.failed || c.off == len(c.b) {
		return
	}
	if c.u16(v); *v == 0 {
		c.fail()
	}
}

// optionalV5Fields encodes or decodes the fields that version 5 of the rules appended to a payload or record. The
// fields are omitted if all of them are zero, so they must come last.
func (c *codec) optionalV5Fields(fields ...*uint64) {
	nonzero := func(v *uint64) bool { return *v != 0 }
	if c.isEncoding && !slices.ContainsFunc(fields, nonzero) {
		return
	}
	if !c.isEncoding && (c.beforeV5 || c.off == len(c.b)) {
		for _, v := range fields {
			*v = 0
		}
		return
	}
	for _, v := range fields {
		c.u64(v)
	}
	if !slices.ContainsFunc(fields, nonzero) {
		c.fail()
	}
}

// hasV6Fields reports whether the encoding of a payload or record ends with the fields added by version 6 of the rules.
// These fields are encoded only if at least one is nonzero. In that case the optional fields of older versions are
// encoded first, even if they are zero. The argument "earlier" is the size of those older fields in bytes.
func (c *codec) hasV6Fields(nonzero bool, earlier int) bool {
	if c.isEncoding {
		return nonzero
	}
	return !c.beforeV6 && len(c.b)-c.off > earlier
}

// hasV7Fields is like hasV6Fields, but for the fields of version 7. They follow the fields of version 6.
func (c *codec) hasV7Fields(nonzero bool) bool { return !c.beforeV7 && c.hasV6Fields(nonzero, 0) }

// requireCanonical rejects an encoding that is not canonical.
func (c *codec) requireCanonical(canonical bool) {
	if !canonical {
		c.fail()
	}
}

// bytes encodes or decodes a u16 length and that many bytes. The length must not exceed limit. Decoding reuses the
// capacity of *v.
func (c *codec) bytes(v *[]byte, limit int) {
	n := c.listLength(len(*v), limit, 1)
	if c.isEncoding {
		c.b = append(c.b, (*v)[:n]...)
		return
	}
	*v = append((*v)[:0], c.take(n)...)
}

// listLength encodes or decodes the u16 length of a list. The parameter size is the minimum number of bytes per
// element. A length that exceeds the limit or the remaining input is an error.
func (c *codec) listLength(n, limit, size int) int {
	if c.isEncoding {
		if n > limit {
			c.failed = true
			n = limit
		}
		c.b = binary.BigEndian.AppendUint16(c.b, uint16(n))
		return n
	}
	var u uint16
	c.u16(&u)
	if int(u) > limit || int(u)*size > len(c.b)-c.off {
		c.fail()
		return 0
	}
	return int(u)
}

// list encodes or decodes a u16 count, followed by the elements. Decoding reuses the capacity of *v.
func list[T any](c *codec, v *[]T, limit, size int, field func(*codec, *T)) {
	n := c.listLength(len(*v), limit, size)
	if !c.isEncoding {
		*v = (*v)[:0]
		var zero T
		for range n {
			*v = append(*v, zero)
		}
	}
	for i := range n {
		field(c, &(*v)[i])
	}
}

// enumWithExtensionFlag encodes or decodes an enum value below 0x80 and a flag in one byte. The flag is the highest
// bit, and means that the record ends with fields added by later versions of the rules. A record without those fields
// thus keeps its original encoding.
func enumWithExtensionFlag[T ~uint8](c *codec, v *T, lo, hi T, has bool) bool {
	const more = 0x80
	u := uint8(*v)
	if has {
		u |= more
	}
	c.u8(&u)
	setIfDecoding(c, v, T(u&^more))
	if !c.isEncoding && (*v < lo || *v > hi) {
		c.fail()
	}
	return u&more != 0
}

// enum8 decodes a byte that must lie in [lo, hi].
func enum8[T ~uint8](c *codec, v *T, lo, hi T) {
	u := uint8(*v)
	c.u8(&u)
	setIfDecoding(c, v, T(u))
	if !c.isEncoding && (*v < lo || *v > hi) {
		c.fail()
	}
}
