// SPDX-License-Identifier: Apache-2.0

package device

import (
	"bytes"
	"encoding/binary"
	"errors"
)

const (
	// RosterPrefix, followed by the number of changes that the reader has (8 bytes), is the operation that reads the
	// next page of the roster.
	RosterPrefix = "\x00edgebft/devices/roster"
	// PageBytes is the size from which a page takes no further change.
	PageBytes = 128 << 10

	pagePrefix = "edgebft roster 1\n"
)

// ErrUnsupported means that the cluster's application has no devices and executes no batches.
var ErrUnsupported = errors.New("devices need an application over an edgebft.Store")

// EncodePage returns a page of the roster. It has the encoded entries of the changes up to next, of total changes.
func EncodePage(next, total uint64, entries []byte) []byte {
	return append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(pagePrefix), next), total), entries...)
}

// ReadRoster passes the entries that took effect after a number of changes to add, in order. It returns the number of
// changes that the caller then has, also after an error.
func ReadRoster(changes uint64, invoke func(op []byte) ([]byte, error), add func([]Entry)) (uint64, error) {
	for {
		result, err := invoke(binary.BigEndian.AppendUint64([]byte(RosterPrefix), changes))
		if err != nil {
			return changes, err
		}
		page, ok := bytes.CutPrefix(result, []byte(pagePrefix))
		if !ok || len(page) < 16 {
			return changes, ErrUnsupported
		}
		entries, ok := decodeEntries(page[16:])
		if !ok {
			return changes, ErrUnsupported
		}
		add(entries)
		if changes = binary.BigEndian.Uint64(page); changes >= binary.BigEndian.Uint64(page[8:]) {
			return changes, nil
		}
	}
}
