// SPDX-License-Identifier: Apache-2.0

package spending

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/internal/base/disk"
)

const (
	formatVersion = 1
	// recordBytes is the size of a record's file. It is one memory page, so that a killed process writes all of it or
	// nothing. It is fixed, because a file system may store a new size before the data.
	recordBytes = 4096
	checksumKey = `,"crc32":`
)

var padding = bytes.Repeat([]byte{' '}, recordBytes)

// condition is the state in which a record's file was found.
type condition int

const (
	empty     condition = iota
	corrupt             // the value is zero
	unchecked           // written by release 0.5, which stores no checksum
	intact
)

// Record is a locked file with a JSON object, which is overwritten in place and padded with spaces. A corrupt record
// has the zero value, like a missing one.
type Record[T any] struct {
	Version int `json:"version"`
	Value   T   `json:"value"`

	file      *os.File
	content   []byte
	condition condition
}

// Lock waits for a record's lock and reads it. It skips decoding if the file has not changed since the last Save.
func (r *Record[T]) Lock(ctx context.Context, d Dir, name string) (err error) {
	if r.file, err = d.open(name, os.O_RDWR); err != nil {
		return err
	}
	if err := lockOrClose(ctx, r.file); err != nil {
		return err
	}
	var buffer [recordBytes]byte
	n, err := r.file.Read(buffer[:])
	if (err == nil || errors.Is(err, io.EOF)) && (n == 0 || !bytes.Equal(buffer[:n], r.content)) {
		err = r.decode(bytes.Clone(buffer[:n]), r.file.Name())
	}
	if err != nil {
		r.Unlock()
	}
	return err
}

// read reads a record without locking or creating its file.
func (r *Record[T]) read(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return r.decode(nil, path)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, recordBytes))
	if err != nil {
		return err
	}
	return r.decode(content, path)
}

func appendChecksum(dst, fields []byte) []byte {
	return fmt.Appendf(dst, `%s"%08x"}`, checksumKey, crc32.ChecksumIEEE(fields))
}

func (r *Record[T]) decode(content []byte, path string) error {
	*r = Record[T]{Version: formatVersion, file: r.file}
	text := bytes.TrimRight(content, "\x00 \n") // a power cut can leave zeros at the end of a file that has grown
	at := bytes.LastIndex(text, []byte(checksumKey))
	decoded := Record[T]{Version: formatVersion}
	err := json.Unmarshal(text, &decoded)
	switch {
	case len(text) == 0:
	case at >= 0 && !bytes.Equal(text[at:], appendChecksum(nil, text[:at])):
		r.condition = corrupt
	case decoded.Version != formatVersion:
		return fmt.Errorf("%s has format version %d; upgrade this program", path, decoded.Version)
	case err != nil:
		r.condition = corrupt
	case at < 0:
		r.Value, r.condition = decoded.Value, unchecked
	default:
		r.Value, r.condition = decoded.Value, intact
	}
	r.content = content
	return nil
}

// encode replaces r.content with the encoding of the value.
func (r *Record[T]) encode() error {
	r.Version, r.content = formatVersion, r.content[:0]
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	fields := text[:len(text)-1]
	r.content = appendChecksum(append(r.content, fields...), fields)
	if len(r.content) > recordBytes {
		return fmt.Errorf("a record of %d bytes exceeds the limit of %d", len(r.content), recordBytes)
	}
	r.content, r.condition = append(r.content, padding[len(r.content):]...), intact
	return nil
}

// Save writes the record. The write survives a process crash. A power cut may restore an earlier value.
func (r *Record[T]) Save() error {
	err := r.encode()
	if err == nil {
		_, err = r.file.WriteAt(r.content, 0)
	}
	if err != nil {
		r.content = nil // the next Lock decodes the file
	}
	return err
}

// Sync is like Save, but also survives a power cut.
func (r *Record[T]) Sync() error {
	return errors.Join(r.Save(), r.file.Sync(), disk.SyncDir(filepath.Dir(r.file.Name())))
}

// Unlock releases the lock.
func (r *Record[T]) Unlock() { _ = r.file.Close() }
