// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Snapshot returns the current state as bytes; equal states give equal bytes.
func (x *Executor) Snapshot() ([]byte, error) {
	s, err := x.snapshot(nil)
	return s.bytes(), err
}

// snapshot encodes the current state. If storage is not nil, a large state is written to that Env's host.
func (x *Executor) snapshot(storage protocols.Env) (*State, error) {
	s, inBackground, err := x.encode(storage)
	if err != nil {
		return nil, err
	}
	x.snapshotSize = int(s.Size())
	if !inBackground {
		x.env.Auth().Charge(protocols.OpSnapshot, x.snapshotSize)
	}
	return s, nil
}

// encode is snapshot without the accounting.
func (x *Executor) encode(storage protocols.Env) (s *State, inBackground bool, err error) {
	s = &State{env: storage, sizeHint: x.snapshotSize + x.snapshotSize/4}
	head := binary.BigEndian.AppendUint64([]byte(snapshotMagic), x.executedCount)
	head = append(binary.BigEndian.AppendUint32(head, uint32(len(x.stateEpochRecord))), x.stateEpochRecord...)
	_, err = s.Write(x.clients.AppendTo(x.blockTree.appendPeaks(head)))
	if err == nil && storage != nil {
		w := &snapshotWriter{state: s, wasLarge: x.snapshotSize >= largeStateBytes}
		inBackground, err = w.finish(x.app.Snapshot(w))
	} else if err == nil {
		err = x.app.Snapshot(s)
	}
	if err != nil {
		s.Release()
		return nil, false, fmt.Errorf("snapshot: %w", err)
	}
	return s, inBackground, nil
}

// SnapshotAt returns the state at an earlier index that was not released. It rolls back the later requests and executes
// them again, without replies or events.
func (x *Executor) SnapshotAt(index uint64) ([]byte, error) {
	s, err := x.SnapshotTo(nil, index)
	return s.bytes(), err
}

// SnapshotTo is like SnapshotAt, but returns a State. If storage is not nil, a large state is written to that Env's
// host instead of memory, in the background if the application allows that; see State.Busy.
func (x *Executor) SnapshotTo(storage protocols.Env, index uint64) (s *State, err error) {
	if err := x.withStateAt(index, func() { s, err = x.snapshot(storage) }); err != nil {
		return nil, err
	}
	return s, err
}

// withStateAt rolls back to index, calls read, and executes the later requests again, without replies or events.
func (x *Executor) withStateAt(index uint64, read func()) error {
	if !x.canRewindTo(index) {
		return fmt.Errorf("snapshot at %d: executed %d, only the last %d can be rolled back", index, x.executedCount,
			len(x.undo))
	}
	redo := slices.Clone(x.undo[uint64(len(x.undo))-(x.executedCount-index):])
	if err := x.rewind(index); err != nil {
		return err
	}
	read()
	ignoreReconfig := x.ignoreReconfig
	for _, u := range redo {
		x.ignoreReconfig = u.ignoreReconfig
		x.execute(u.request, u.prechecked)
	}
	x.ignoreReconfig = ignoreReconfig
	return nil
}

// snapshotMagic begins every snapshot, and its last character is the format version. Version 4 has no epoch record, and
// is read as a state of the first epoch.
const (
	snapshotMagic   = "edgebft5"
	snapshotMagicV4 = "edgebft4"
)

// Restore replaces the state by a snapshot if that is well formed and has this checkpoint digest; otherwise it leaves
// the state unchanged and returns an error.
func (x *Executor) Restore(snapshot []byte, want protocols.Digest) error {
	return x.RestoreFrom(newMemoryState(snapshot), want)
}

// RestoreFrom is Restore for a state that may be in the host's storage. The caller retains ownership.
func (x *Executor) RestoreFrom(s *State, want protocols.Digest) error {
	return x.restoreVerified(s, func(fresh *Executor) error {
		if got, _ := fresh.Digest(); got != want {
			return fmt.Errorf("snapshot: digest %v, want %v", got, want)
		}
		return nil
	})
}

// restoreVerified replaces the state by a snapshot, unless verify rejects the decoded snapshot.
func (x *Executor) restoreVerified(s *State, verify func(fresh *Executor) error) error {
	if s == nil {
		return errors.New("snapshot: missing")
	}
	d := s.decoded
	s.decoded = nil
	if d == nil {
		x.env.Auth().Charge(protocols.OpSnapshot, int(s.Size()))
		d = &decodedState{exec: x.withoutState()}
		d.err = d.exec.decode(s.reader())
	}
	if d.err != nil {
		return d.err
	}
	fresh := d.exec
	fresh.verify, fresh.snapshotSize = fresh.verifyApp, int(s.Size())
	if err := verify(fresh); err != nil {
		return err
	}
	x.replaceBy(fresh)
	return nil
}

// replaceBy adopts the state of an executor with the same configuration.
func (x *Executor) replaceBy(fresh *Executor) {
	fresh.verify = x.verify // keep the method value bound to x, not to fresh
	x.compaction.cancel()
	x.CancelEnd()
	fresh.size = sizeReport{onSize: x.size.onSize, meter: x.size.meter}
	fresh.onStateChange, fresh.onIncarnation = x.onStateChange, x.onIncarnation
	*x = *fresh
	x.reportAllIncarnations()
	x.stateChanged()
	x.reportSize()
}

// withoutState returns an executor with the same configuration, for decode.
func (x *Executor) withoutState() *Executor {
	return &Executor{
		env: x.env, newApp: x.newApp, repliesPerClient: x.repliesPerClient, undoEnabled: x.undoEnabled,
		blockSize: x.blockSize, checkReconfig: x.checkReconfig, runningEpochRecord: x.runningEpochRecord,
		journal: x.journal, legacySnapshots: x.legacySnapshots, previous: x.previous,
	}
}

// decode reads the state from a snapshot. It does not use the Env, so any goroutine may call it.
func (x *Executor) decode(r stateReader) error {
	var head [len(snapshotMagic) + 8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return errors.New("snapshot: unknown format")
	}
	var epoch []byte
	switch string(head[:len(snapshotMagic)]) {
	case snapshotMagicV4:
	case snapshotMagic:
		var size [4]byte
		if _, err := io.ReadFull(r, size[:]); err != nil {
			return errors.New("snapshot: truncated in the epoch record")
		}
		n := binary.BigEndian.Uint32(size[:])
		if n > protocols.MaxOperation {
			return fmt.Errorf("snapshot: an epoch record of %d bytes exceeds the size limit", n)
		}
		epoch = make([]byte, n)
		if _, err := io.ReadFull(r, epoch); err != nil {
			return errors.New("snapshot: truncated in the epoch record")
		}
	default:
		return errors.New("snapshot: unknown format")
	}
	ordered := binary.BigEndian.Uint64(head[len(snapshotMagic):])
	leaves := x.blockLenAt(ordered)
	peaks := make([]byte, bits.OnesCount64(leaves)*protocols.DigestSize)
	if _, err := io.ReadFull(r, peaks); err != nil {
		return errors.New("snapshot: truncated in the block")
	}
	clients, err := readClientTable(r, x.repliesPerClient)
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	app := x.newApp()
	if err := app.Restore(r); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	if r.Len() != 0 {
		return fmt.Errorf("snapshot: %d bytes after the state", r.Len())
	}
	x.app, x.clients, x.executedCount, x.blockTree, x.stateEpochRecord = app, clients, ordered, readPeaks(leaves, peaks), epoch
	x.reportAllIncarnations()
	return nil
}
