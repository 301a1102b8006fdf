// SPDX-License-Identifier: Apache-2.0

package walfiles

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
)

// Level is a high-water mark stored in its own file, such as the durable length of a log. Comparing the log with the
// mark reveals a lost tail, even if the rest of the log looks complete.
//
// The mark is written without a sync. The latest value survives a process crash. A machine failure may leave an earlier
// value, which detects fewer losses but causes no false alarms.
type Level struct{ file *os.File }

// levelSize is the size of a Level's file in bytes: the high-water mark and its checksum.
const levelSize = 8 + 4

// ReadLevel returns the high-water mark that is stored in a Level's file. A missing or corrupt file counts as 0.
func ReadLevel(path string) (uint64, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil || len(b) != levelSize || binary.BigEndian.Uint32(b[8:]) != crc32.Checksum(b[:8], castagnoli) {
		return 0, err
	}
	return binary.BigEndian.Uint64(b), nil
}

// OpenLevel opens or creates the file of a Level.
func OpenLevel(path string) (*Level, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	return &Level{f}, err
}

// Set writes a new high-water mark. The data that the mark describes must already be durable.
func (l *Level) Set(n uint64) error {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, levelSize), n)
	_, err := l.file.WriteAt(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)), 0)
	return err
}

// WriteLevel opens the file of a Level, writes the high-water mark n, and closes the file.
func WriteLevel(path string, n uint64) error {
	l, err := OpenLevel(path)
	if err != nil {
		return err
	}
	return errors.Join(l.Set(n), l.Close())
}

// Close implements io.Closer.
func (l *Level) Close() error { return l.file.Close() }
