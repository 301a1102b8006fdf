// SPDX-License-Identifier: Apache-2.0

package walfiles

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
)

// Level is a number that only rises, in a file of its own: the durable length of another file. If that other
// file gets shorter, the loss is found, even where the lost part would look as if it had never existed.
//
// The number is written without a sync. After the death of the process the last one is there, after a failure
// of the machine perhaps an earlier one, which detects fewer losses and reports no wrong ones.
type Level struct{ file *os.File }

// levelSize is that of the number and its checksum.
const levelSize = 8 + 4

// ReadLevel returns the number in a file. A missing or damaged file counts as 0.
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

// OpenLevel opens a file, or makes it.
func OpenLevel(path string) (*Level, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	return &Level{f}, err
}

// Set writes the number. The content that it stands for must be durable.
func (l *Level) Set(n uint64) error {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, levelSize), n)
	_, err := l.file.WriteAt(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)), 0)
	return err
}

// WriteLevel writes the number of a file that is not kept open.
func WriteLevel(path string, n uint64) error {
	l, err := OpenLevel(path)
	if err != nil {
		return err
	}
	return errors.Join(l.Set(n), l.Close())
}

// Close implements io.Closer.
func (l *Level) Close() error { return l.file.Close() }
