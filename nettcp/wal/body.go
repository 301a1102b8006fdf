// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// Record bodies of at least minExternalBodyBytes bytes, in practice service snapshots, are stored in separate files, so
// that they are not rewritten with the records around them. Such a file is a sequence of chunks, each preceded by its
// CRC-32C. The log record holds the file's number, the body's size, and the checksum of the chunk checksums.
const (
	minExternalBodyBytes = 1 << 20
	chunkSize            = 1 << 20
)

// pendingBody is a large record body or a State that has its own file and is not yet durable.
type pendingBody struct {
	fileNumber uint64
	data       []byte
	refOffset  int    // offset of the encoded fileRef in the group's buffer
	state      *State // if set, "data" is unused: the state's file is written, but not yet synced
}

// fileRef identifies the file that holds a record's external body or state.
type fileRef struct {
	fileNumber, size uint64
	checksum         uint32
}

const fileRefSize = 8 + 8 + 4

func (x fileRef) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, x.fileNumber)
	dst = binary.BigEndian.AppendUint64(dst, x.size)
	return binary.BigEndian.AppendUint32(dst, x.checksum)
}

// fileRef returns the file reference of a record with an external body or a state.
func (r *Record) fileRef() (fileRef, error) {
	if r.Kind&flagAttachedState != 0 {
		return readFileRef(r.Body[max(len(r.Body)-fileRefSize, 0):])
	}
	return readFileRef(r.Body)
}

func readFileRef(b []byte) (fileRef, error) {
	if len(b) != fileRefSize {
		return fileRef{}, errTruncatedRecord
	}
	return fileRef{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint32(b[16:])}, nil
}

// appendWithExternalBody adds a record whose body is stored in a separate file.
func (l *Log) appendWithExternalBody(r *Record) uint64 {
	b := &pendingBody{fileNumber: l.nextIndex, data: r.Body}
	r.Kind |= flagExternalBody
	r.Body = fileRef{fileNumber: b.fileNumber, size: uint64(len(b.data))}.append(nil)
	l.pendingBodies, l.pendingBodyBytes = append(l.pendingBodies, b), l.pendingBodyBytes+len(b.data)
	index := l.append(r)
	b.refOffset = len(l.buf) - fileRefSize
	return index
}

// writeBodies makes the separate body files of a group of records durable. It must precede the write of the group,
// which refers to those files.
func writeBodies(d disk.Disk, dir string, g *batch) error {
	for _, b := range g.bodies {
		if b.state != nil {
			if err := b.state.persist(numberedFilePath(dir, b.fileNumber, bodySuffix)); err != nil {
				return fmt.Errorf("cannot store a state of %d bytes: %w", b.state.size, err)
			}
			continue
		}
		sum, err := writeBody(d, numberedFilePath(dir, b.fileNumber, bodySuffix), b.data)
		if err != nil {
			return fmt.Errorf("a state of %d bytes cannot be written: %w", len(b.data), err)
		}
		binary.BigEndian.PutUint32(g.buf[b.refOffset+16:], sum)
		b.data = nil
	}
	if len(g.bodies) > 0 {
		return d.SyncDir(dir)
	}
	return nil
}

func writeBody(d disk.Disk, path string, data []byte) (sum uint32, err error) {
	pieces := (len(data) + chunkSize - 1) / chunkSize
	f, err := d.Create(path, int64(len(data)+4*pieces))
	if err != nil {
		return 0, err
	}
	defer func() {
		if e := f.Close(); err == nil {
			err = e
		}
	}()
	buf := make([]byte, 4+chunkSize)
	for at := int64(0); len(data) > 0; {
		n := copy(buf[4:], data)
		binary.BigEndian.PutUint32(buf, crc32.Checksum(data[:n], castagnoli))
		sum = crc32.Update(sum, castagnoli, buf[:4])
		if _, err := f.WriteAt(buf[:4+n], at); err != nil {
			return 0, err
		}
		data, at = data[n:], at+int64(4+n)
	}
	return sum, f.Sync()
}

// checkBody verifies the chunk checksums and the size of a body file.
func checkBody(path string, size uint64) error {
	f, err := os.Open(path)
	if err != nil {
		return classifyReadError(err)
	}
	defer f.Close()
	got, _, err := checkChunks(f)
	if err == nil && got != size {
		err = corruptionf("the file is corrupt: %d bytes are left of %d", got, size)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// checkChunks verifies chunks one at a time, and returns their total size and the checksum of their checksums.
func checkChunks(r io.Reader) (size uint64, sum uint32, err error) {
	buf := make([]byte, 4+chunkSize)
	for {
		n, err := io.ReadFull(r, buf)
		if errors.Is(err, io.EOF) {
			return size, sum, nil
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return size, sum, classifyReadError(err)
		}
		if n <= 4 || crc32.Checksum(buf[4:n], castagnoli) != binary.BigEndian.Uint32(buf) {
			return size, sum, corruptionf("the chunk at %d is corrupt", size)
		}
		size, sum = size+uint64(n-4), crc32.Update(sum, castagnoli, buf[:4])
	}
}

// readBody reads and verifies the external body of a record.
func readBody(dir string, r *Record) ([]byte, error) {
	x, err := r.fileRef()
	if err != nil {
		return nil, corruptionError{err}
	}
	path := numberedFilePath(dir, x.fileNumber, bodySuffix)
	data, err := readFile(path)
	if err != nil {
		return nil, err
	}
	sum, whole := uint32(0), 0 // chunks are joined in place, overwriting their checksums
	for rest := data; len(rest) > 4; {
		n := min(chunkSize, len(rest)-4)
		if crc32.Checksum(rest[4:4+n], castagnoli) != binary.BigEndian.Uint32(rest) {
			return nil, corruptionf("%s: the chunk at %d is corrupt", path, whole)
		}
		sum = crc32.Update(sum, castagnoli, rest[:4])
		whole += copy(data[whole:], rest[4:4+n])
		rest = rest[4+n:]
	}
	if uint64(whole) != x.size || sum != x.checksum {
		return nil, corruptionf("%s: it has %d bytes and checksum %08x, not %d and %08x",
			path, whole, sum, x.size, x.checksum)
	}
	return data[:whole], nil
}
