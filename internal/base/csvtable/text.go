// SPDX-License-Identifier: Apache-2.0

package csvtable

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// decodeText returns a file's text as UTF-8 with Unix line endings. After an error, line is the number of the invalid
// line.
func decodeText(data []byte) (text string, line int, err error) {
	if order := utf16ByteOrder(data); order != nil {
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		text = string(utf16.Decode(units))
	} else if text = string(data); !utf8.ValidString(text) {
		line = 1
		for rest := data; len(rest) > 0; line++ {
			here, after, _ := bytes.Cut(rest, []byte("\n"))
			if !utf8.Valid(here) {
				break
			}
			rest = after
		}
		return "", line, errors.New(`this is not UTF-8; save the file as "CSV UTF-8"`)
	}
	text = strings.TrimPrefix(text, "\ufeff")
	if strings.Contains(text, "\r") {
		text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	}
	return strings.TrimRight(text, "\x00\x1a"), 0, nil // some editors append an end-of-file marker
}

// utf16ByteOrder returns the byte order of a UTF-16 file, or nil for any other file. It needs no byte order mark: a
// table begins with a letter, so in UTF-16 one of the first two bytes is 0.
func utf16ByteOrder(data []byte) binary.ByteOrder {
	switch {
	case len(data) < 2:
	case bytes.HasPrefix(data, []byte("\xff\xfe")), data[0] != 0 && data[1] == 0:
		return binary.LittleEndian
	case bytes.HasPrefix(data, []byte("\xfe\xff")), data[0] == 0 && data[1] != 0:
		return binary.BigEndian
	}
	return nil
}
