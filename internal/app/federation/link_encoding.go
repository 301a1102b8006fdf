// SPDX-License-Identifier: Apache-2.0

package federation

import (
	"bytes"

	"github.com/edgebft/edgebft/protocols/epoch"
)

func appendLink(dst []byte, l *epoch.Link) []byte {
	dst, err := l.MarshalMsg(dst)
	if err != nil {
		panic("federation: cannot encode a link: " + err.Error()) // the link has passed the same limits when decoded
	}
	return dst
}

// readLink decodes an epoch link, and accepts only the exact encoding that appendLink produces. It checks the declared
// lengths against the input first, because the generated decoder allocates arrays before it reads their elements.
func (r *reader) readLink() (l epoch.Link) {
	encoded := r.rest
	for values := 1; values > 0 && !r.malformed; values-- {
		values += r.skipValue()
		r.require(values-1 <= len(r.rest))
	}
	if !r.malformed {
		encoded = encoded[:len(encoded)-len(r.rest)]
		_, err := l.UnmarshalMsg(encoded)
		r.require(err == nil && hasValidSize(&l.Record) && bytes.Equal(appendLink(nil, &l), encoded))
	}
	return l
}

// skipValue skips one MessagePack value. It supports only the types that occur in an epoch link. For an array, it skips
// only the header and returns the number of elements.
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
