// SPDX-License-Identifier: Apache-2.0

package federation

import (
	"bytes"

	"github.com/edgebft/edgebft/protocols/epoch"
)

func appendLink(dst []byte, l *epoch.Link) []byte {
	dst, err := l.MarshalMsg(dst)
	if err != nil {
		panic("federation: cannot encode a link: " + err.Error()) // it was decoded with the same limits
	}
	return dst
}

// link accepts only the output of appendLink. It checks the declared lengths first, because the generated decoder
// allocates arrays in advance.
func (r *reader) link() (l epoch.Link) {
	encoded := r.rest
	for values := 1; values > 0 && !r.malformed; values-- {
		values += r.skipValue()
		r.require(values-1 <= len(r.rest))
	}
	if !r.malformed {
		encoded = encoded[:len(encoded)-len(r.rest)]
		_, err := l.UnmarshalMsg(encoded)
		r.require(err == nil && isUsable(&l.Record) && bytes.Equal(appendLink(nil, &l), encoded))
	}
	return l
}

// skipValue skips a MessagePack value of a type that links have. Of an array, it skips only the header.
func (r *reader) skipValue() (elements int) {
	var size uint32
	switch lead := r.u8(); {
	case lead < 0x80 || lead >= 0xe0: // fixint
	case lead&0xf0 == 0x90: // fixarray
		return int(lead & 0x0f)
	case lead == 0xdc: // array 16
		return int(r.u16())
	case lead >= 0xcc && lead <= 0xd3: // uint 8 to 64, int 8 to 64
		size = 1 << (lead & 3)
	case lead&0xe0 == 0xa0: // fixstr
		size = uint32(lead & 0x1f)
	case lead == 0xc4 || lead == 0xd9: // bin 8, str 8
		size = uint32(r.u8())
	case lead == 0xc5 || lead == 0xda: // bin 16, str 16
		size = uint32(r.u16())
	case lead == 0xdb: // str 32
		size = r.u32()
	default:
		r.require(false)
	}
	if r.require(uint64(size) <= uint64(len(r.rest))); !r.malformed {
		r.rest = r.rest[size:]
	}
	return 0
}
