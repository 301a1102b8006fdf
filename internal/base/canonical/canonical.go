// SPDX-License-Identifier: Apache-2.0

// Package canonical reads MessagePack as package msgp does, but only in the form that msgp writes: numbers and lengths
// take as few bytes as possible, and use the signed or unsigned format that matches their Go type. Accepted input is
// therefore canonical, and callers need not re-encode it to check.
//
// The command in the subdirectory "strict" rewrites generated codecs, so that they call these functions instead of
// msgp's.
package canonical

import (
	"encoding/binary"
	"errors"

	"github.com/tinylib/msgp/msgp"
)

// ErrForm means that a value is not encoded in the form that msgp writes.
var ErrForm = errors.New("encoding is not canonical")

// Leading bytes of MessagePack.
const (
	bin8, bin16, bin32                    = 0xc4, 0xc5, 0xc6
	leadUint8, leadUint16, leadUint32     = 0xcc, 0xcd, 0xce
	leadUint64                            = 0xcf
	leadInt8, leadInt16, leadInt32        = 0xd0, 0xd1, 0xd2
	array16, array32                      = 0xdc, 0xdd
	fixarray, fixarrayEnd, negativeFixint = 0x90, 0x9f, 0xe0
)

// orErrForm returns the error for input that a canonical reader rejected: msgp's error, or ErrForm if msgp accepts the
// input.
func orErrForm(err error) error {
	if err == nil {
		return ErrForm
	}
	return err
}

// ReadUint64Bytes reads an unsigned number.
func ReadUint64Bytes(b []byte) (uint64, []byte, error) {
	if len(b) > 0 {
		switch lead := b[0]; {
		case lead < 0x80:
			return uint64(lead), b[1:], nil
		case lead == leadUint8 && len(b) >= 2 && b[1] >= 0x80:
			return uint64(b[1]), b[2:], nil
		case lead == leadUint16 && len(b) >= 3:
			if v := binary.BigEndian.Uint16(b[1:]); v >= 1<<8 {
				return uint64(v), b[3:], nil
			}
		case lead == leadUint32 && len(b) >= 5:
			if v := binary.BigEndian.Uint32(b[1:]); v >= 1<<16 {
				return uint64(v), b[5:], nil
			}
		case lead == leadUint64 && len(b) >= 9:
			if v := binary.BigEndian.Uint64(b[1:]); v >= 1<<32 {
				return v, b[9:], nil
			}
		}
	}
	_, _, err := msgp.ReadUint64Bytes(b)
	return 0, b, orErrForm(err)
}

// ReadUint32Bytes reads an unsigned number of at most 32 bits.
func ReadUint32Bytes(b []byte) (uint32, []byte, error) {
	v, rest, err := ReadUint64Bytes(b)
	if err != nil || v >= 1<<32 {
		_, _, err = msgp.ReadUint32Bytes(b)
		return 0, b, orErrForm(err)
	}
	return uint32(v), rest, nil
}

// ReadUint8Bytes reads an unsigned number of at most 8 bits.
func ReadUint8Bytes(b []byte) (uint8, []byte, error) {
	v, rest, err := ReadUint64Bytes(b)
	if err != nil || v >= 1<<8 {
		_, _, err = msgp.ReadUint8Bytes(b)
		return 0, b, orErrForm(err)
	}
	return uint8(v), rest, nil
}

// ReadInt32Bytes reads a signed number. msgp writes such a number in MessagePack's signed formats even if it is not
// negative.
func ReadInt32Bytes(b []byte) (int32, []byte, error) {
	if len(b) > 0 {
		switch lead := b[0]; {
		case lead < 0x80:
			return int32(lead), b[1:], nil
		case lead >= negativeFixint:
			return int32(int8(lead)), b[1:], nil
		case lead == leadInt8 && len(b) >= 2:
			if v := int8(b[1]); v < -32 {
				return int32(v), b[2:], nil
			}
		case lead == leadInt16 && len(b) >= 3:
			if v := int16(binary.BigEndian.Uint16(b[1:])); v > 127 || v < -128 {
				return int32(v), b[3:], nil
			}
		case lead == leadInt32 && len(b) >= 5:
			if v := int32(binary.BigEndian.Uint32(b[1:])); v > 1<<15-1 || v < -1<<15 {
				return v, b[5:], nil
			}
		}
	}
	_, _, err := msgp.ReadInt32Bytes(b)
	return 0, b, orErrForm(err)
}

// ReadArrayHeaderBytes reads the length of an array.
func ReadArrayHeaderBytes(b []byte) (uint32, []byte, error) {
	if len(b) > 0 {
		switch lead := b[0]; {
		case lead >= fixarray && lead <= fixarrayEnd:
			return uint32(lead - fixarray), b[1:], nil
		case lead == array16 && len(b) >= 3:
			if v := binary.BigEndian.Uint16(b[1:]); v >= 1<<4 {
				return uint32(v), b[3:], nil
			}
		case lead == array32 && len(b) >= 5:
			if v := binary.BigEndian.Uint32(b[1:]); v >= 1<<16 {
				return v, b[5:], nil
			}
		}
	}
	_, _, err := msgp.ReadArrayHeaderBytes(b)
	return 0, b, orErrForm(err)
}

// ReadBytesHeader reads the length of a string of bytes.
func ReadBytesHeader(b []byte) (uint32, []byte, error) {
	if len(b) > 0 {
		switch lead := b[0]; {
		case lead == bin8 && len(b) >= 2:
			return uint32(b[1]), b[2:], nil
		case lead == bin16 && len(b) >= 3:
			if v := binary.BigEndian.Uint16(b[1:]); v >= 1<<8 {
				return uint32(v), b[3:], nil
			}
		case lead == bin32 && len(b) >= 5:
			if v := binary.BigEndian.Uint32(b[1:]); v >= 1<<16 {
				return v, b[5:], nil
			}
		}
	}
	_, _, err := msgp.ReadBytesHeader(b)
	return 0, b, orErrForm(err)
}

// ReadExactBytes reads a byte string of exactly len(into) bytes, and copies it to the second argument.
func ReadExactBytes(b, into []byte) ([]byte, error) {
	n, rest, err := ReadBytesHeader(b)
	if err != nil || int64(n) != int64(len(into)) || len(rest) < len(into) {
		_, err = msgp.ReadExactBytes(b, into)
		return b, orErrForm(err)
	}
	return rest[copy(into, rest):], nil
}
