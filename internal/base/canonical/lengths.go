// SPDX-License-Identifier: Apache-2.0

package canonical

import (
	"encoding/binary"

	"github.com/tinylib/msgp/msgp"
)

// The readers in this file accept the same encodings as msgp's readers. They exist because msgp's readers panic on
// 32-bit machines for lengths of 2 GiB or more.

// ReadStringBytes reads a string.
func ReadStringBytes(b []byte) (string, []byte, error) {
	const str32 = 0xdb
	if lengthExceedsInput(b, str32) {
		return "", b, msgp.ErrShortBytes
	}
	return msgp.ReadStringBytes(b)
}

// ReadBytesZC reads a string of bytes, which aliases b.
func ReadBytesZC(b []byte) (value, rest []byte, err error) {
	if lengthExceedsInput(b, bin32) {
		return nil, b, msgp.ErrShortBytes
	}
	return msgp.ReadBytesZC(b)
}

// lengthExceedsInput reports whether b begins with the given MessagePack type byte, followed by a 32-bit length that
// exceeds len(b).
func lengthExceedsInput(b []byte, lead byte) bool {
	return len(b) >= 5 && b[0] == lead && uint64(binary.BigEndian.Uint32(b[1:])) > uint64(len(b))
}
