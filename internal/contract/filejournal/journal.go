// SPDX-License-Identifier: Apache-2.0

// Package filejournal stores a protocols.Journal in two files of a replica's data directory. Each file has a header line,
// followed by records of a fixed size. A record holds an index (64 bits, big-endian), a digest and a CRC-32. The CRC
// covers the file's header, the index and the digest.
package filejournal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/protocols"
)

const (
	checkpointFileName = "checkpoint" // one record, overwritten in place and not synced
	panicsFileName     = "panics"     // appended to and synced

	headerPrefix = "edgebft journal "
	header       = headerPrefix + "1\n"
	recordSize   = 8 + protocols.DigestSize + crc32.Size
)

// Files implements protocols.Journal. It is not safe for concurrent use.
type Files struct {
	dir     string
	onError func(error)

	checkpoint     record
	checkpointFile *os.File // nil until the first write

	panics          map[uint64][]protocols.Digest
	canAppendPanics bool   // set once this process has rewritten the file, which removes any torn record
	compactedIndex  uint64 // index of the previous compaction
}

type record struct {
	index  uint64
	digest protocols.Digest
}

// Open reads the journal in dir, and writes nothing. A missing file counts as empty, and corrupt records are skipped.
// onError is called for each corrupt file, and for every later write error.
func Open(dir string, onError func(error)) (*Files, error) {
	j := &Files{dir: dir, onError: onError, panics: make(map[uint64][]protocols.Digest)}
	return j, errors.Join(
		j.read(checkpointFileName, func(r record) { j.checkpoint = r }),
		j.read(panicsFileName, func(r record) { j.panics[r.index] = append(j.panics[r.index], r.digest) }),
	)
}

func (j *Files) path(name string) string { return filepath.Join(j.dir, name) }

func (j *Files) read(name string, add func(record)) error {
	data, err := os.ReadFile(j.path(name))
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && len(data) == 0:
		return nil
	case err != nil && !disk.Unreadable(err):
		return err
	}
	hasRecords := false // a record's CRC covers the header, so a valid record proves the format version
	intact := decode(data, func(r record) {
		hasRecords = true
		add(r)
	})
	rest, ok := bytes.CutPrefix(data, []byte(headerPrefix))
	if !hasRecords && ok && len(rest) > 0 && rest[0] > '1' && rest[0] <= '9' {
		return fmt.Errorf("%s has version %c, and this program reads version 1; install a newer release",
			j.path(name), rest[0])
	}
	if !intact {
		j.onError(fmt.Errorf("%s is corrupt; its unreadable records are ignored", j.path(name)))
	}
	return nil
}

// decode passes the valid records of a file to add, and reports whether the whole file is valid.
func decode(data []byte, add func(record)) (intact bool) {
	intact = bytes.HasPrefix(data, []byte(header))
	for b := range slices.Chunk(data[min(len(header), len(data)):], recordSize) {
		if len(b) < recordSize {
			return false
		}
		if r := (record{binary.BigEndian.Uint64(b), protocols.Digest(b[8:])}); bytes.Equal(r.appendTo(nil), b) {
			add(r)
		} else {
			intact = false
		}
	}
	return intact
}

func (r record) appendTo(b []byte) []byte {
	start := len(b)
	b = append(binary.BigEndian.AppendUint64(b, r.index), r.digest[:]...)
	return binary.BigEndian.AppendUint32(b, crc32.Update(crc32.ChecksumIEEE([]byte(header)), crc32.IEEETable, b[start:]))
}

func (j *Files) reportError(err error) {
	if err != nil {
		j.onError(err)
	}
}

// DropCheckpoint discards the recorded checkpoint. Call it before RecordCheckpoint if the replica starts without its
// log. If all replicas have lost their logs, they begin a new history, which the old checkpoint would not match.
func (j *Files) DropCheckpoint() {
	if j.checkpoint.index > 0 {
		j.checkpoint = record{}
		j.reportError(os.Remove(j.path(checkpointFileName)))
	}
}

// Checkpoint implements protocols.Journal.
func (j *Files) Checkpoint() (uint64, protocols.Digest) {
	return j.checkpoint.index, j.checkpoint.digest
}

// RecordCheckpoint implements protocols.Journal.
func (j *Files) RecordCheckpoint(index uint64, digest protocols.Digest) {
	if index <= j.checkpoint.index {
		return
	}
	j.checkpoint = record{index, digest}
	var err error
	if j.checkpointFile == nil {
		j.checkpointFile, err = os.OpenFile(j.path(checkpointFileName), os.O_CREATE|os.O_WRONLY, 0o600)
	}
	if err == nil {
		_, err = j.checkpointFile.WriteAt(j.checkpoint.appendTo([]byte(header)), 0)
	}
	j.reportError(err)
}

// Panics implements protocols.Journal.
func (j *Files) Panics(index uint64) []protocols.Digest { return j.panics[index] }

// RecordPanic implements protocols.Journal.
func (j *Files) RecordPanic(index uint64, fingerprint protocols.Digest) {
	j.RecordPanics(index, []protocols.Digest{fingerprint})
}

// RecordPanics implements divergence.BatchJournal.
func (j *Files) RecordPanics(index uint64, fingerprints []protocols.Digest) {
	j.panics[index] = append(j.panics[index], fingerprints...)
	var records []byte
	for _, fingerprint := range fingerprints {
		records = record{index, fingerprint}.appendTo(records)
	}
	if !j.canAppendPanics || j.appendPanics(records) != nil {
		j.rewritePanics()
	}
}

func (j *Files) appendPanics(records []byte) error {
	f, err := os.OpenFile(j.path(panicsFileName), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(records)
	return errors.Join(err, f.Sync(), f.Close())
}

func (j *Files) rewritePanics() {
	data := []byte(header)
	for _, index := range slices.Sorted(maps.Keys(j.panics)) {
		for _, fingerprint := range j.panics[index] {
			data = record{index, fingerprint}.appendTo(data)
		}
	}
	err := disk.Replace(j.path(panicsFileName), data)
	j.canAppendPanics = err == nil
	j.reportError(err)
}

// Compacted implements protocols.Journal. The log compaction at index is not durable yet, so Compacted prunes j.panics
// only up to the index of the previous compaction.
func (j *Files) Compacted(index uint64) {
	before := len(j.panics)
	maps.DeleteFunc(j.panics, func(i uint64, _ []protocols.Digest) bool { return i <= j.compactedIndex })
	if j.compactedIndex = index; len(j.panics) < before {
		j.rewritePanics()
	}
}

// Close closes the files. The replica must have stopped.
func (j *Files) Close() error {
	if j.checkpointFile == nil {
		return nil
	}
	return j.checkpointFile.Close()
}
