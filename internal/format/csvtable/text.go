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

// decode returns the text of a file with \n at the end of its lines. An error is about the line.
func decode(data []byte) (text string, line int, err error) {
	if order := wide(data); order != nil {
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
	return strings.TrimRight(text, "\x00\x1a"), 0, nil // some editors mark the end
}

// wide is the byte order of a file in UTF-16, nil for any other. A table begins with a letter, so that
// one of its first two bytes is 0 there also without a mark.
func wide(data []byte) binary.ByteOrder {
	switch {
	case len(data) < 2:
	case bytes.HasPrefix(data, []byte("\xff\xfe")), data[0] != 0 && data[1] == 0:
		return binary.LittleEndian
	case bytes.HasPrefix(data, []byte("\xfe\xff")), data[0] == 0 && data[1] != 0:
		return binary.BigEndian
	}
	return nil
}
