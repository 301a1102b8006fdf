// SPDX-License-Identifier: Apache-2.0

package device

import (
	"bytes"
	"encoding/binary"
	"errors"
)

const (
	// RosterPrefix begins the operation that reads the next page of the roster, the list of enrolments and revocations.
	// The prefix is followed by the number of changes that the caller has already read (8 bytes).
	RosterPrefix = "\x00edgebft/devices/roster"
	// PageBytes is the size at which a page is full, so that no further change is added.
	PageBytes = 128 << 10

	pagePrefix = "edgebft roster 1\n"
)

// ErrUnsupported means that the cluster's application has no devices and executes no batches.
var ErrUnsupported = errors.New("devices need an application over an edgebft.Store")

// EncodePage returns a page of the roster. The parameter entries holds the page's encoded changes, next is the index of
// the first change after the page, and total is the number of changes in the roster.
func EncodePage(next, total uint64, entries []byte) []byte {
	return append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(pagePrefix), next), total), entries...)
}

// ReadRoster skips the given number of changes, and calls the callback add with the entries of all later changes, in
// order. It returns the total number of changes that the caller has read, even after an error.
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
