// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
)

const (
	magic         = "edgebft-backup\n"
	formatVersion = 1
	trailer       = "\nbackup\n"
)

// Names of parts. The name of a part that holds a file is filePartPrefix followed by the file name.
const (
	aboutPart       = "about"
	filePartPrefix  = "file/"
	certificatePart = "certificate"
	linkPart        = "link"
	statePart       = "state"
)

// Limits of a backup: the number of parts, the total bytes of all parts before the state, and the bytes of the state.
const (
	maxParts      = 1 << 16 // each epoch needs one part, for its entry in Head.Links
	maxHeadBytes  = 512 << 20
	maxStateBytes = 1 << 40
	// zstdWindowBytes is the zstd window size, which determines a reader's memory use.
	zstdWindowBytes = 4 << 20
)

// Head holds all parts of a backup that precede the state.
type Head struct {
	About
	// Files are the public files of the cluster, and archives of its portals' files.
	Files []File
	// Certificate is the encoded certificate for the state.
	Certificate []byte
	// Links are the certificates that lead from the first membership epoch to the epoch of Certificate. They are opaque
	// to this package.
	Links [][]byte
}

// About is unauthenticated metadata from the machine that took the backup.
type About struct {
	// Taken is the time of the backup, by the clock of the machine that took it.
	Taken time.Time `json:"taken"`
	// Program is the edgebft release that wrote the backup.
	Program string `json:"program"`
}

// File is a named part of a Head.
type File struct {
	Name string
	Data []byte
}

// Write writes a backup. size is the length of the state in bytes.
func Write(w io.Writer, h *Head, state io.Reader, size int64) error {
	sum := sha256.New()
	out := io.MultiWriter(w, sum)
	if _, err := out.Write(append([]byte(magic), formatVersion)); err != nil {
		return err
	}
	// Compress on one thread, because replicas may be running on this machine.
	z, err := zstd.NewWriter(out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(zstdWindowBytes))
	if err != nil {
		return err
	}
	if err := writeParts(z, h, state, size); err != nil {
		return errors.Join(err, z.Close())
	}
	if err := z.Close(); err != nil {
		return err
	}
	_, err = w.Write(append(sum.Sum(nil), trailer...))
	return err
}

func writeParts(w io.Writer, h *Head, state io.Reader, size int64) error {
	about, err := json.Marshal(h.About)
	if err != nil {
		return err
	}
	list := []File{{aboutPart, about}}
	for _, f := range h.Files {
		list = append(list, File{filePartPrefix + f.Name, f.Data})
	}
	list = append(list, File{certificatePart, h.Certificate})
	for _, link := range h.Links {
		list = append(list, File{linkPart, link})
	}
	if len(list) >= maxParts {
		return fmt.Errorf("the backup has %d parts, and the limit is %d; add --no-portals, and copy the portals' "+
			"directories instead", len(list)+1, maxParts)
	}
	left := maxHeadBytes
	for _, p := range list {
		if left -= len(p.Data); left < 0 {
			return fmt.Errorf("with %s, the files beside the state exceed the limit of %d MiB; add --no-portals, and copy the portals' directories instead", p.Name, maxHeadBytes>>20)
		}
		if err := writePart(w, p.Name, bytes.NewReader(p.Data), int64(len(p.Data))); err != nil {
			return err
		}
	}
	return writePart(w, statePart, state, size)
}

func writePart(w io.Writer, name string, content io.Reader, size int64) error {
	if len(name) > 255 {
		return fmt.Errorf("the name %q is too long for a backup", name)
	}
	head := append([]byte{byte(len(name))}, name...)
	if _, err := w.Write(binary.BigEndian.AppendUint64(head, uint64(size))); err != nil {
		return err
	}
	sum := sha256.New()
	if n, err := io.Copy(io.MultiWriter(w, sum), io.LimitReader(content, size)); err != nil {
		return err
	} else if n != size {
		return fmt.Errorf("the part %s has %d bytes, not %d", name, n, size)
	}
	_, err := w.Write(sum.Sum(nil))
	return err
}

// Reader reads a backup. Open loads the head, and Read streams the state. If the state is corrupt, Read returns an
// error instead of io.EOF.
type Reader struct {
	Head
	// Size of the state in bytes.
	Size int64

	decompressor  *zstd.Decoder
	partBytesLeft int64
	partChecksum  hash.Hash
	err           error
}

// Open verifies that a file is a complete backup, and reads its head. The caller must close the Reader to release a few
// MB of memory.
func Open(f io.ReadSeeker) (*Reader, error) {
	if err := verifyFile(f); err != nil {
		return nil, err
	}
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(int64(len(magic))+1, io.SeekStart); err != nil {
		return nil, err
	}
	return newReader(io.LimitReader(f, end-int64(len(magic)+1+sha256.Size+len(trailer))))
}

// verifyFile checks the file's header, trailer and checksum.
func verifyFile(f io.ReadSeeker) error {
	head := make([]byte, len(magic)+1)
	if _, err := io.ReadFull(f, head); err != nil || string(head[:len(magic)]) != magic {
		return errors.New("not a cluster backup: the file header is missing")
	}
	if v := head[len(magic)]; v != formatVersion {
		return fmt.Errorf("the backup has format %d, but this release supports format %d; use a later release", v, formatVersion)
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	size -= int64(sha256.Size + len(trailer))
	tail := make([]byte, sha256.Size+len(trailer))
	if size >= int64(len(head)) {
		if _, err := f.Seek(size, io.SeekStart); err != nil {
			return err
		}
		if _, err := io.ReadFull(f, tail); err != nil {
			return err
		}
	}
	if string(tail[sha256.Size:]) != trailer {
		return errors.New("the backup is truncated: it was not written or copied completely")
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.CopyN(sum, f, size); err != nil {
		return err
	}
	if string(sum.Sum(nil)) != string(tail[:sha256.Size]) {
		return errors.New("the backup is corrupt: checksum mismatch")
	}
	return nil
}

// newReader returns a Reader for the compressed parts. It reads all parts that precede the state.
func newReader(in io.Reader) (*Reader, error) {
	z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdWindowBytes))
	if err != nil {
		return nil, err
	}
	r := &Reader{decompressor: z}
	if err := r.readHead(); err != nil {
		z.Close()
		return nil, fmt.Errorf("the backup cannot be read: %w", err)
	}
	return r, nil
}

// Close releases the Reader's memory.
func (r *Reader) Close() { r.decompressor.Close() }

// partRank returns the position of a part in the required order, or -1 for an unknown part.
func partRank(name string) int {
	switch {
	case name == aboutPart:
		return 0
	case strings.HasPrefix(name, filePartPrefix):
		return 1
	case name == certificatePart:
		return 2
	case name == linkPart:
		return 3
	case name == statePart:
		return 4
	}
	return -1
}

func (r *Reader) readHead() error {
	left, last := int64(maxHeadBytes), -1
	for range maxParts {
		name, size, err := r.readPartHeader()
		if err != nil {
			return err
		}
		at := partRank(name)
		switch {
		case at < 0:
			return fmt.Errorf("part %q is unknown to this release", name)
		case at < last || at == last && at != 1 && at != 3 || at > last+1 && !(last == 2 && at == 4):
			return fmt.Errorf("part %q is out of order", name)
		case at == 4 && size > maxStateBytes:
			return fmt.Errorf("the state has %d bytes; the maximum is %d", size, int64(maxStateBytes))
		case at < 4 && size > left:
			return fmt.Errorf("part %q is too large (%d bytes)", name, size)
		}
		last = at
		r.partChecksum, r.partBytesLeft = sha256.New(), size
		if at == 4 {
			r.Size = size
			return nil
		}
		left -= size
		data, err := io.ReadAll(r) // allocates by the actual data, not by the declared size
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := r.storePart(at, name, data); err != nil {
			return err
		}
	}
	return errors.New("too many parts")
}

// readPartHeader reads name and size of a part.
func (r *Reader) readPartHeader() (name string, size int64, err error) {
	var b [255]byte
	if _, err := io.ReadFull(r.decompressor, b[:1]); err != nil {
		return "", 0, markEOFUnexpected(err)
	}
	text := b[:b[0]]
	if _, err := io.ReadFull(r.decompressor, text); err != nil {
		return "", 0, markEOFUnexpected(err)
	}
	name = string(text)
	if _, err := io.ReadFull(r.decompressor, b[:8]); err != nil {
		return "", 0, markEOFUnexpected(err)
	}
	n := binary.BigEndian.Uint64(b[:])
	if n > maxStateBytes {
		return "", 0, fmt.Errorf("part %q is too large (%d bytes)", name, n)
	}
	return name, int64(n), nil
}

func markEOFUnexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (r *Reader) storePart(at int, name string, data []byte) error {
	switch at {
	case 0:
		return json.Unmarshal(data, &r.About)
	case 1:
		// The name is later used as a file name, so it must not contain a path.
		name = strings.TrimPrefix(name, filePartPrefix)
		if !filepath.IsLocal(name) || name != filepath.Base(name) {
			return fmt.Errorf("invalid file name %q", name)
		}
		r.Files = append(r.Files, File{name, data})
	case 2:
		r.Certificate = data
	case 3:
		r.Links = append(r.Links, data)
	}
	return nil
}

// Read implements io.Reader for the current part. It returns io.EOF only if the part's checksum matches. The state must
// be the last part, so for the state Read also checks that no data follows.
func (r *Reader) Read(b []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	if r.partBytesLeft == 0 {
		if r.partChecksum != nil {
			r.err = r.finishPart()
			r.partChecksum = nil
		}
		if err := r.err; err != nil {
			return 0, err
		}
		return 0, io.EOF
	}
	n, err := r.decompressor.Read(b[:min(int64(len(b)), r.partBytesLeft)])
	r.partBytesLeft -= int64(n)
	r.partChecksum.Write(b[:n])
	if err != nil && (r.partBytesLeft > 0 || !errors.Is(err, io.EOF)) {
		r.err = markEOFUnexpected(err)
		return n, r.err
	}
	return n, nil
}

func (r *Reader) finishPart() error {
	var want [sha256.Size]byte
	if _, err := io.ReadFull(r.decompressor, want[:]); err != nil {
		return markEOFUnexpected(err)
	}
	if string(r.partChecksum.Sum(nil)) != string(want[:]) {
		return errors.New("checksum mismatch")
	}
	if r.Size == 0 {
		return nil
	}
	if n, err := io.ReadFull(r.decompressor, want[:1]); n > 0 || !errors.Is(err, io.EOF) {
		return errors.New("unexpected data after the state")
	}
	return nil
}
