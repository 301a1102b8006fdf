// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
)

// This file produces the states that replace a log.
//
// A protocol can compact its log only up to its current stable checkpoint, and that checkpoint advances while a large
// snapshot is written in the background. The executor therefore appends the requests that became stable in the meantime.
// The result, an extended snapshot, restores to the current checkpoint:
//
//	snapshot
//	per request: 1 if reconfiguration was disabled, else 0 (1 byte), and the encoding of appendRequest
//	footer:      size of the snapshot (8 bytes), extensionMagic, checkpoint digest after the last request
//
// No plain snapshot ends with this footer, because a state cannot contain its own digest. The log is not changed until
// the state is complete, so a crash loses only the work. Byzantine-tolerant replicas neither send extended
// snapshots nor accept them from peers.

const (
	extensionMagic = "edgebftX1"
	footerSize     = 8 + len(extensionMagic) + protocols.DigestSize
)

// bytesPerSnapshotInterval is the state size up to which a snapshot is taken every snapshot_every requests. The interval
// of a larger state is proportionally longer, so that snapshots cost the same per request.
const bytesPerSnapshotInterval = 16 << 20

// maxBackgroundExtensions bounds how often accumulated requests are appended in the background. The lane writes the
// remainder itself, so that a disk that is slower than the clients cannot postpone compaction forever.
const maxBackgroundExtensions = 4

// compaction is an executor's progress towards the next state for the log.
//
// Invariant: if state is set, it and requests together reach endIndex, and no later undo record has been released.
type compaction struct {
	operationBytes int64 // executed since the log was last compacted

	state               *State // nil unless a snapshot is being written or extended
	baseIndex, endIndex uint64 // executed requests in the snapshot, without and with the extension
	baseSize            int64  // 0 until the snapshot has been written
	requests            []byte // the part of the extension that has not been written
	extensionCount      int
}

// cancel discards the unfinished state, if there is one.
func (c *compaction) cancel() {
	c.state.Release()
	*c = compaction{operationBytes: c.operationBytes}
}

// begin takes ownership of an unfinished snapshot of the final state at index.
func (c *compaction) begin(s *State, index uint64) {
	c.cancel()
	c.state, c.baseIndex, c.endIndex = s, index, index
}

// snapshotDue reports whether a log of this many requests justifies a snapshot. interval is the option snapshot_every.
func (x *Executor) snapshotDue(requests, interval uint64) bool {
	size := int64(x.snapshotSize)
	return requests >= interval &&
		(requests >= interval*uint64(size)/bytesPerSnapshotInterval || x.compaction.operationBytes >= size)
}

// writeRequests appends the accumulated requests in the background. The state must not be busy.
func (c *compaction) writeRequests() {
	if c.baseSize == 0 {
		c.baseSize = c.state.Size()
	}
	c.state.stored.(protocols.BackgroundState).WriteInBackground(int64(len(c.requests)), view.Bytes(c.requests))
	c.requests, c.extensionCount = nil, c.extensionCount+1
}

func appendFooter(b []byte, baseSize int64, magic string, digest protocols.Digest) []byte {
	return append(append(binary.BigEndian.AppendUint64(b, uint64(baseSize)), magic...), digest[:]...)
}

// extend adds the requests up to index to an unfinished state, if there is one.
func (x *Executor) extend(c *compaction, index uint64) {
	for ; c.state != nil && c.endIndex < min(index, x.executedCount); c.endIndex++ {
		u, flag := &x.undo[uint64(len(x.undo))-(x.executedCount-c.endIndex)], byte(0)
		if u.ignoreReconfig {
			flag = 1
		}
		c.requests = appendRequest(append(c.requests, flag), u.request)
	}
}

// finishSnapshot returns the unfinished state, extended to the stable checkpoint at index, or nil while the host is
// still writing it. The caller takes ownership.
func (x *Executor) finishSnapshot(index uint64, digest protocols.Digest) (*State, error) {
	c, s := &x.compaction, x.compaction.state
	x.extend(c, index)
	if s == nil || s.Busy() && !x.legacySnapshots || c.endIndex != index {
		return nil, nil
	}
	if c.baseSize == 0 {
		c.baseSize = s.Size()
	}
	if len(c.requests) > largeStateBytes && c.extensionCount < maxBackgroundExtensions {
		c.writeRequests()
		return nil, nil
	}
	if s.extended = index > c.baseIndex; s.extended {
		b := appendFooter(c.requests, c.baseSize, extensionMagic, digest)
		x.env.Auth().Charge(protocols.OpSnapshot, len(b)-len(digest))
		if _, err := s.Write(b); err != nil {
			c.cancel()
			return nil, fmt.Errorf("snapshot: %w", err)
		}
	}
	c.state, c.requests, x.snapshotSize = nil, nil, int(c.baseSize)
	return s, nil
}

// compacted records that the log is being replaced by the state at index. The journal keeps the panics of an extension,
// because its requests are executed again after a restart.
func (x *Executor) compacted(index uint64) {
	if c := &x.compaction; c.state == nil && c.endIndex == index {
		index = c.baseIndex
	}
	if x.handover.next != nil {
		index = min(index, x.handover.baseIndex)
	}
	if x.journal != nil {
		x.journal.Compacted(index)
	}
	x.compaction.cancel()
	x.compaction.operationBytes = 0
}

// restoreLogged is RestoreFrom for a state that may be an extended snapshot from this replica's log.
func (x *Executor) restoreLogged(s *State, want protocols.Digest) error {
	if s == nil || !s.logged || s.Size() < int64(footerSize) {
		return x.RestoreFrom(s, want)
	}
	if x.takeOver(s, want) {
		return nil
	}
	end := s.Size() - int64(footerSize)
	footer, err := s.readRange(end, int64(footerSize))
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	magic, hasDigest := bytes.CutSuffix(footer[8:], want[:])
	if s.extended = hasDigest && (string(magic) == extensionMagic || string(magic) == handoverMagic); !s.extended {
		return x.RestoreFrom(s, want)
	}
	baseSize := int64(min(binary.BigEndian.Uint64(footer), uint64(end)))
	requests, err := s.readRange(baseSize, end-baseSize)
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	base := &State{stored: statePrefix{s.stored, baseSize}}
	if s.stored == nil {
		base = newMemoryState(s.bytes()[:baseSize])
	}
	if string(magic) == handoverMagic {
		return x.restoreHandover(base, requests, want)
	}
	return x.restoreVerified(base, func(fresh *Executor) error {
		return fresh.executeExtension(requests, x.blockSize, want)
	})
}

// executeExtension executes the requests of an extended snapshot and converts the state to blockSize. The result must
// have the checkpoint digest want.
func (x *Executor) executeExtension(b []byte, blockSize uint64, want protocols.Digest) error {
	first := x.executedCount + 1
	for len(b) > 0 {
		r, rest, ok := readRequest(b[1:])
		if !ok {
			return errors.New("snapshot: the requests after the state are malformed")
		}
		if _, _, done := x.clients.Executed(r.Key()); done {
			return errors.New("snapshot: a request after the state has already been executed")
		}
		x.ignoreReconfig, b = b[0] == 1, rest
		x.execute(&r, nil)
		x.Release(x.executedCount)
	}
	x.ignoreReconfig = false
	if blockSize != x.blockSize {
		x.resizeBlocks(blockSize)
	}
	if got, _ := x.Digest(); got != want {
		return fmt.Errorf("snapshot: replaying requests %d to %d gives digest %v, want %v; this program executes them "+
			"differently from the one that logged them", first, x.executedCount, got, want)
	}
	return nil
}

// statePrefix is the first size bytes of a state.
type statePrefix struct {
	protocols.State
	size int64
}

// Size implements protocols.State.
func (s statePrefix) Size() int64 { return s.size }
