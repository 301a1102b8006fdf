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

// codec encodes or decodes the fields of a record in canonical order. A type defines its layout once, in a method
// fields(*codec) that serves both directions. Decoding stops at the first error: bad is set and every later field reads
// as zero. It allocates no more than it reads.
type codec struct {
	b   []byte
	off int
	enc bool
	bad bool
	// before2 is set when decoding a payload for version 1 of the rules; see addedInV2.
	before2 bool
	// before5 is set when decoding a payload for a version before fairRules; see added.
	before5 bool
	// before6 is set when decoding a payload for a version before soundRules; see hasGroup6.
	before6 bool
	// before7 is the same for queueRules: see hasGroup7.
	before7 bool
}

func (c *codec) fail() {
	c.bad = true
	c.off = len(c.b)
}

// take returns the next n bytes of the input, or nil.
func (c *codec) take(n int) []byte {
	if c.bad || len(c.b)-c.off < n {
		c.fail()
		return nil
	}
	p := c.b[c.off : c.off+n]
	c.off += n
	return p
}

// done reports whether decoding succeeded and consumed everything.
func (c *codec) done() bool { return !c.bad && c.off == len(c.b) }

// decoded stores a field when decoding. Encoding must not write to a record, because a view may be reading it.
func decoded[T any](c *codec, field *T, v T) {
	if !c.enc {
		*field = v
	}
}

func (c *codec) u8(v *uint8) {
	if c.enc {
		c.b = append(c.b, *v)
	} else if p := c.take(1); p != nil {
		*v = p[0]
	} else {
		*v = 0
	}
}

func (c *codec) u16(v *uint16) {
	if c.enc {
		c.b = binary.BigEndian.AppendUint16(c.b, *v)
	} else if p := c.take(2); p != nil {
		*v = binary.BigEndian.Uint16(p)
	} else {
		*v = 0
	}
}

func (c *codec) u32(v *uint32) {
	if c.enc {
		c.b = binary.BigEndian.AppendUint32(c.b, *v)
	} else if p := c.take(4); p != nil {
		*v = binary.BigEndian.Uint32(p)
	} else {
		*v = 0
	}
}

func (c *codec) u64(v *uint64) {
	if c.enc {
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
	decoded(c, v, int16(u))
}

func (c *codec) i32(v *int32) {
	u := uint32(*v)
	c.u32(&u)
	decoded(c, v, int32(u))
}

func (c *codec) i64(v *int64) {
	u := uint64(*v)
	c.u64(&u)
	decoded(c, v, int64(u))
}

// flag is a byte that is 0 or 1.
func (c *codec) flag(v *bool) {
	var u uint8
	if *v {
		u = 1
	}
	c.u8(&u)
	if u > 1 {
		c.fail()
	}
	decoded(c, v, u == 1)
}

// raw is a fixed-size field.
func (c *codec) raw(v []byte) {
	if c.enc {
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

// text is a string of exactly n bytes.
func (c *codec) text(v *string, n int) {
	if c.enc {
		c.b = append(c.b, *v...)
	} else {
		*v = string(c.take(n))
	}
}

// addedInV2 encodes an optional last field that version 2 of the rules added to a payload. Zero is omitted. Version 1
// does not decode the field.
func (c *codec) addedInV2(v *uint16) {
	if c.enc {
		if *v != 0 {
			c.u16(v)
		}
		return
	}
	*v = 0
	if c.before2 || c.bad || c.off == len(c.b) {
		return
	}
	if c.u16(v); *v == 0 {
		c.fail()
	}
}

// added is the group of fields that version 5 of the rules has appended to a payload or record. The group is encoded
// only if one of its fields is nonzero, so nothing may follow it.
func (c *codec) added(fields ...*uint64) {
	nonzero := func(v *uint64) bool { return *v != 0 }
	if c.enc && !slices.ContainsFunc(fields, nonzero) {
		return
	}
	if !c.enc && (c.before5 || c.off == len(c.b)) {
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

// hasGroup6 reports whether a payload or record ends with a group of fields from version 6 of the rules. The group is
// encoded only if it is nonzero. The optional fields of earlier versions then precede it even if they are zero; earlier
// is their size in bytes.
func (c *codec) hasGroup6(nonzero bool, earlier int) bool {
	if c.enc {
		return nonzero
	}
	return !c.before6 && len(c.b)-c.off > earlier
}

// hasGroup7 is hasGroup6 for the fields of version 7, which follow a group of version 6.
func (c *codec) hasGroup7(nonzero bool) bool { return !c.before7 && c.hasGroup6(nonzero, 0) }

// require rejects an encoding that is not canonical.
func (c *codec) require(canonical bool) {
	if !canonical {
		c.fail()
	}
}

// bytes is a u16 length and that many bytes, at most limit. A decoded field
// reuses the capacity of *v.
func (c *codec) bytes(v *[]byte, limit int) {
	n := c.count(len(*v), limit, 1)
	if c.enc {
		c.b = append(c.b, (*v)[:n]...)
		return
	}
	*v = append((*v)[:0], c.take(n)...)
}

// count encodes the u16 length of a list whose elements have at least size bytes each. A length that exceeds the limit
// or the remaining input is an error.
func (c *codec) count(n, limit, size int) int {
	if c.enc {
		if n > limit {
			c.bad = true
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

// list is a u16 count and the elements. A decoded list reuses the capacity of *v.
func list[T any](c *codec, v *[]T, limit, size int, field func(*codec, *T)) {
	n := c.count(len(*v), limit, size)
	if !c.enc {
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

// extended encodes an enum8 below 0x80. Its highest bit indicates that the record ends with fields added by later
// versions of the rules. A record without those fields keeps its original encoding.
func extended[T ~uint8](c *codec, v *T, lo, hi T, has bool) bool {
	const more = 0x80
	u := uint8(*v)
	if has {
		u |= more
	}
	c.u8(&u)
	decoded(c, v, T(u&^more))
	if !c.enc && (*v < lo || *v > hi) {
		c.fail()
	}
	return u&more != 0
}

// enum8 decodes a byte that must lie in [lo, hi].
func enum8[T ~uint8](c *codec, v *T, lo, hi T) {
	u := uint8(*v)
	c.u8(&u)
	decoded(c, v, T(u))
	if !c.enc && (*v < lo || *v > hi) {
		c.fail()
	}
}
