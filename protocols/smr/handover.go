// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
)

// This file passes a large state to the next epoch without writing or reading all of it on the lane.
//
// The first log record of an epoch holds its initial state, and must be durable before the replica votes. A replica
// therefore writes a snapshot while the change is still a draft, and extends it up to the end of the epoch. The format
// is that of compaction.go, except that the requests are followed by the snapshot's block size (8 bytes), and that the
// footer has handoverMagic. The next epoch takes over the running application, so only a restart reads this state.

const handoverMagic = "edgebftE1"

// minHandoverLimit is the smallest extension, in bytes, for which PrepareEnd starts over with a new snapshot.
const minHandoverLimit = 64 << 20

// PreviousEpoch describes the epoch before a replica's own.
type PreviousEpoch struct {
	// NewApplication and Judge are that epoch's Config.NewApplication and Changes.Judge. They replay its last requests.
	NewApplication func() protocols.Application
	Judge          func(op []byte) (answer, next []byte)
	// Continue configures an application of that epoch for the current one.
	Continue func(protocols.Application)
	// End is set if this incarnation ended that epoch and has closed its replica. The new replica takes over its
	// application, and resets End to nil.
	End *End
}

// handover is an executor's progress towards the initial state of the next epoch. Its baseIndex remains set after that
// state is complete, so that the journal keeps the panics of the extension.
type handover struct {
	compaction
	next []byte // the record of the drafted epoch; nil if no snapshot has been taken
	// unneeded is true if the state is small or cannot be written in the background.
	unneeded bool
}

// PrepareEnd writes a large state in the background, so that little remains to be written if the epoch of the record
// next begins. It reports whether that work is done or unneeded. Call it repeatedly, and call CancelEnd if the change
// is abandoned.
func (x *Executor) PrepareEnd(next []byte) bool {
	h := &x.handover
	if x.legacySnapshots || !x.undoEnabled || h.unneeded || x.Ended() {
		return true
	}
	if h.state != nil && h.baseSize > 0 && h.state.Size()-h.baseSize > max(h.baseSize, minHandoverLimit) {
		x.CancelEnd()
		return true // otherwise a heavy load could postpone the change forever
	}
	if h.state == nil {
		s := x.backgroundSnapshot()
		if h.unneeded = s == nil; h.unneeded {
			return true
		}
		h.begin(s, x.executedCount)
	}
	h.next = next
	return h.baseSize > 0 || !h.state.Busy()
}

// CancelEnd discards the work of PrepareEnd.
func (x *Executor) CancelEnd() {
	x.handover.cancel()
	x.handover = handover{}
}

// backgroundSnapshot returns the current state if the host writes it in the background, and otherwise nil.
func (x *Executor) backgroundSnapshot() *State {
	if size, ok := view.Probe(x.app.Snapshot); !ok || size < largeStateBytes/2 { // the size is an estimate
		return nil
	}
	s, inBackground, _ := x.encode(x.env) // End reports a persistent error
	if !inBackground {
		s.Release()
		return nil
	}
	return s
}

// extendHandover adds the requests up to index to the prepared state, if there is one.
func (x *Executor) extendHandover(index uint64) {
	h := &x.handover
	x.extend(&h.compaction, index)
	if len(h.requests) > largeStateBytes && !h.state.Busy() {
		h.writeRequests()
	}
}

// finishHandover returns the prepared state, extended to the end of the epoch, or nil if there is none. digest is that
// of the next epoch's initial state. The caller takes ownership.
func (x *Executor) finishHandover(digest protocols.Digest) *State {
	h, s := &x.handover, x.handover.state
	if s == nil || !bytes.Equal(h.next, x.stateEpochRecord) {
		x.CancelEnd()
		return nil
	}
	x.extend(&h.compaction, x.executedCount)
	tail := binary.BigEndian.AppendUint64(h.requests, x.blockSize)
	x.env.Auth().Charge(protocols.OpSnapshot, len(tail)+footerSize)
	_, err := s.Write(tail) // waits for the host, so that the size is exact
	if h.baseSize == 0 {
		h.baseSize = s.Size() - int64(len(tail))
	}
	if err == nil {
		_, err = s.Write(appendFooter(nil, h.baseSize, handoverMagic, digest))
	}
	if err != nil {
		x.CancelEnd()
		return nil
	}
	h.state, h.requests, s.extended, x.snapshotSize = nil, nil, true, int(h.baseSize)
	return s
}

// takeOver continues with the application that ended the previous epoch, and reports whether that is possible. s is the
// logged form of its state.
func (x *Executor) takeOver(s *State, want protocols.Digest) bool {
	if x.previous == nil || x.previous.End == nil {
		return false
	}
	end, old := x.previous.End, x.previous.End.exec
	x.previous.End = nil
	if old == nil || old.blockSize != x.blockSize || old.repliesPerClient != x.repliesPerClient {
		return false
	}
	fresh := x.withoutState()
	fresh.app, fresh.clients, fresh.executedCount = old.app, old.clients, old.executedCount
	fresh.blockTree, fresh.stateEpochRecord, fresh.snapshotSize = old.blockTree, old.stateEpochRecord, old.snapshotSize
	if got, _ := fresh.Digest(); got != want {
		return false
	}
	fresh.app.Release(fresh.app.Version())
	x.previous.Continue(fresh.app)
	x.replaceBy(fresh)
	s.extended = end.extended
	return true
}

// restoreHandover restores a snapshot of the previous epoch, and executes its extension under that epoch's rules.
func (x *Executor) restoreHandover(base *State, extension []byte, want protocols.Digest) error {
	end := len(extension) - 8
	if x.previous == nil || end < 0 {
		return errors.New("snapshot: the end of the previous epoch is malformed or unexpected")
	}
	old := x.withoutState()
	old.newApp, old.checkReconfig = x.previous.NewApplication, x.previous.Judge
	old.blockSize = binary.BigEndian.Uint64(extension[end:])
	err := old.restoreVerified(base, func(fresh *Executor) error {
		return fresh.executeExtension(extension[:end], x.blockSize, want)
	})
	if err != nil {
		return err
	}
	old.newApp, old.checkReconfig = x.newApp, x.checkReconfig
	x.previous.Continue(old.app)
	x.replaceBy(old)
	return nil
}
