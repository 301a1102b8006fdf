// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/internal/contract/view"
)

// snapshotMagic begins every snapshot.
const snapshotMagic = "BFTMKT/snap/v1"

// Snapshot implements protocols.Application. A snapshot consists of:
//   - snapshotMagic, the genesis digest and the number of applied operations
//   - every table of the current rules, each as a row count and the rows by ascending key
//   - the tables for the committee, bundles, the federation, the budget and rewinds, if they are in use
//   - the root
//
// If w is a replica's writer, w receives no bytes, but an immutable view of the state that is encoded later. Snapshot
// then takes only as long as Root, and like Root it needs exclusive access to the state.
func (s *State) Snapshot(w io.Writer) error {
	if s.restoreErr != nil {
		return s.restoreErr
	}
	v := stateView{root: Hash(s.Root())}
	v.header = binary.BigEndian.AppendUint64(append([]byte(snapshotMagic), s.config.genesisDigest[:]...), s.version)
	v.size = int64(len(v.header) + len(v.root))
	for _, t := range slices.Concat(s.requiredTables(), s.optionalTablesInUse()) {
		table, size := t.view()
		v.tables, v.size = append(v.tables, table), v.size+size
	}
	return view.Write(w, v.size, v.encode)
}

// snapshotBufferBytes is the size of the reads and writes of a snapshot.
const snapshotBufferBytes = 64 << 10

// stateView is a snapshot that is not encoded yet.
type stateView struct {
	header []byte
	tables []*tableView
	root   Hash
	size   int64
}

// encode is a view.Encoder.
func (v *stateView) encode(w io.Writer) error {
	_, err := w.Write(v.header) // unbuffered, so that a discarded snapshot fails before any table is sorted
	b := bufio.NewWriterSize(w, int(min(v.size, snapshotBufferBytes)))
	for _, t := range v.tables {
		if err == nil {
			err = t.write(b)
		}
		t.close()
	}
	if err != nil {
		return err
	}
	if _, err := b.Write(v.root[:]); err != nil {
		return err
	}
	return b.Flush()
}

// Restore implements protocols.Application. The snapshot must come from the same genesis or from a predecessor of this
// ledger, and its rows must hash to the root stored in it. The root does not cover the version. For an untrusted
// snapshot, the caller must therefore compare both root and version with the cluster's certificate.
func (s *State) Restore(r io.Reader) error {
	if err := s.restore(r); err != nil {
		s.restoreErr = fmt.Errorf("restore: %w", err)
		return s.restoreErr
	}
	s.restoreErr = nil
	return nil
}

func (s *State) restore(r io.Reader) error {
	b := bufio.NewReaderSize(r, snapshotBufferBytes)
	head := make([]byte, len(snapshotMagic)+40)
	if _, err := io.ReadFull(b, head); err != nil {
		return err
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return fmt.Errorf("this is not a valid snapshot: it begins with %q, want %q", head[:len(snapshotMagic)], snapshotMagic)
	}
	digest, version := head[len(snapshotMagic):], binary.BigEndian.Uint64(head[len(snapshotMagic)+32:])
	if d := Hash(digest[:32]); d != s.config.genesisDigest && !slices.Contains(s.config.formerDigests, d) {
		return fmt.Errorf("snapshot is of genesis %x, this is %x", digest[:8], s.config.genesisDigest[:8])
	}
	if version > maxVersion {
		return fmt.Errorf("version %d, at most 2^50", version)
	}
	s.detachMeter()
	for _, t := range s.tables {
		t.clear()
	}
	s.index.reset()
	s.tree, s.sharedTree = new(merkle.Tree), nil
	s.version, s.releasedVersion, s.journalStep = version, version, lastJournalStep(version)
	var err error
	s.tree.Load(func() { err = s.readTables(b) })
	if err != nil {
		return err
	}
	var root Hash
	if _, err := io.ReadFull(b, root[:]); err != nil {
		return err
	}
	if _, err := b.ReadByte(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("bytes after the end of the snapshot")
	}
	invalid := Check(s) // runs while the Merkle tree is built in the background
	if got := Hash(s.Root()); got != root {
		return fmt.Errorf("rows lead to root %x, the snapshot claims %x", got[:8], root[:8])
	}
	for _, t := range s.tables {
		t.trim()
	}
	if invalid == nil && s.hasBudget() {
		s.currentMeter() // count now, so that the next operation does not wait for it
	}
	return invalid
}

func (s *State) readTables(b *bufio.Reader) error {
	buf := make([]byte, maxRowBytes)
	// The first tables hold the version of the rules, which determines how many tables follow.
	for i := 0; i < len(s.requiredTables()); i++ {
		if err := s.tables[i].read(b, s.tree, buf); err != nil {
			return err
		}
	}
	var err error
	optional, read := s.tables[len(s.tables)-optionalTableCount:], 0
	for ; read < len(optional) && err == nil; read++ {
		if _, end := b.Peek(len(Hash{}) + 1); end != nil { // only the root is left
			break
		}
		err = optional[read].read(b, s.tree, buf)
	}
	if err != nil || read != len(s.optionalTablesInUse()) {
		return errors.Join(errors.New("bytes after the end of the snapshot, or a corrupt committee"), err)
	}
	return nil
}

// SkipTo raises the version as if refused operations had been applied, and releases all earlier versions.
func (s *State) SkipTo(version uint64) {
	s.Release(s.version)
	version = max(version, s.version)
	s.version, s.releasedVersion, s.journalStep = version, version, max(s.journalStep, lastJournalStep(version))
}
