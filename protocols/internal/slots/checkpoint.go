// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// checkpoints tracks the checkpoints (see [Mark]) of this replica and its peers.
type checkpoints struct {
	stable                Mark
	ownCheckpoints        []Mark // this replica's checkpoints above the stable checkpoint, ascending
	peersAtNextCheckpoint int    // the number of peers that have reached ownCheckpoints[0]
	diverged              bool
	tallies               map[protocols.Digest]*tally // keyed by a digest of the whole CHECKPOINT message
	vouchedCheckpoints    []*tally                    // checkpoints sent by f+1 replicas, ascending
}

// tally is a checkpoint with the replicas that have sent it.
type tally struct {
	Mark
	key      protocols.Digest
	senders  smr.Bitset
	refCount int // the number of peers whose recent checkpoints include this checkpoint
}

// maxVouchedCheckpoints limits how many checkpoints ahead of the local state are stored once f+1 replicas have sent
// them. The limit is high because a state transfer may outlast many checkpoints, and needs the data of its target
// checkpoint when it completes.
const maxVouchedCheckpoints = 256

// checkpointsKeptPerPeer returns how many checkpoints are stored for each peer: enough for the peer's stable checkpoint
// and all checkpoints in the window above it.
func (b *Base) checkpointsKeptPerPeer() int { return int(b.Window/b.Interval) + 1 }

// Stable returns the last stable checkpoint; the slot of the result is 0 if no checkpoint is stable yet.
func (b *Base) Stable() *Mark { return &b.stable }

// Checkpoint implements smr.Orderer.
func (b *Base) Checkpoint(slot uint64, digest protocols.Digest) {
	e := b.entryAt(slot)
	if e == nil || slot <= b.stable.Slot {
		return
	}
	m := Mark{Slot: slot, Digest: digest, Note: e.note}
	if b.ownCheckpoints = append(b.ownCheckpoints, m); len(b.ownCheckpoints) == 1 {
		b.countPeersAtNextCheckpoint()
	}
	if b.replaying {
		return
	}
	// Make the decisions durable first, because peers may prune their copies once they receive this CHECKPOINT.
	b.Settle()
	b.Env.Multicast(b.Replicas, &m)
	for _, t := range b.vouchedCheckpoints {
		b.checkDivergence(t)
	}
	b.stabilise()
	b.scheduleTick()
}

// onMark handles CHECKPOINT.
func (b *Base) onMark(from protocols.NodeID, m *Mark) {
	if m.Slot <= min(b.stable.Slot, b.delivered) || m.Slot%b.Interval != 0 || len(m.Note) > b.NoteMax {
		return
	}
	p := &b.peers[from]
	at, known := slices.BinarySearchFunc(p.checkpoints, m.Slot, compareTallySlot)
	if known || at == 0 && len(p.checkpoints) == b.checkpointsKeptPerPeer() {
		return
	}
	if len(b.ownCheckpoints) > 0 && p.latestCheckpointSlot() < b.ownCheckpoints[0].Slot &&
		m.Slot >= b.ownCheckpoints[0].Slot {
		b.peersAtNextCheckpoint++
	}
	key := b.Env.Auth().Digest(slices.Concat(binary.BigEndian.AppendUint64(nil, m.Slot), m.Digest[:], m.Note))
	t := b.tallies[key]
	if t == nil {
		t = &tally{Mark: *m, key: key}
		b.tallies[key] = t
	}
	t.refCount++
	if p.checkpoints = slices.Insert(p.checkpoints, at, t); len(p.checkpoints) > b.checkpointsKeptPerPeer() {
		if p.checkpoints[0].refCount--; p.checkpoints[0].refCount == 0 {
			delete(b.tallies, p.checkpoints[0].key)
		}
		p.checkpoints = slices.Delete(p.checkpoints, 0, 1)
	}
	if t.senders.Add(int(from)) && t.senders.Len() == b.F+1 {
		b.addVouched(t)
	}
	b.stabilise()
}

func compareTallySlot(t *tally, slot uint64) int { return cmp.Compare(t.Slot, slot) }

// addVouched records a checkpoint that f+1 replicas have sent, at least one of them correct.
func (b *Base) addVouched(t *tally) {
	at, known := slices.BinarySearchFunc(b.vouchedCheckpoints, t.Slot, compareTallySlot)
	if known {
		return
	}
	if b.vouchedCheckpoints = slices.Insert(b.vouchedCheckpoints, at, t); len(b.vouchedCheckpoints) > maxVouchedCheckpoints {
		b.vouchedCheckpoints = slices.Delete(b.vouchedCheckpoints, 0, 1)
	}
	switch {
	case t.Slot <= b.loadedStateSlot:
		b.adoptCheckpoint(t.Mark)
	case b.Lost():
		b.fetchState()
	default:
		b.checkDivergence(t)
	}
}

// checkDivergence detects whether this replica's state differs from a checkpoint that f+1 replicas have sent.
func (b *Base) checkDivergence(t *tally) {
	for _, m := range b.ownCheckpoints {
		if m.Slot == t.Slot && m.Digest != t.Digest && !b.diverged {
			b.diverged = true
			b.Env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: m.Slot, Digest: m.Digest, Note: protocols.NoteWrongState})
		}
	}
}

// Ahead returns the latest checkpoint that f+1 replicas vouch for. Its slot is 0 if none is above the stable
// checkpoint.
func (b *Base) Ahead() *Mark {
	if len(b.vouchedCheckpoints) == 0 {
		return &Mark{}
	}
	return &b.vouchedCheckpoints[len(b.vouchedCheckpoints)-1].Mark
}

// Lost reports whether this replica is so far behind that it needs a state transfer.
func (b *Base) Lost() bool { return b.Ahead().Slot > b.delivered+b.Window }

// fetchState starts a state transfer to the latest checkpoint that f+1 replicas have sent, if that checkpoint is ahead
// of the local state.
func (b *Base) fetchState() {
	if b.Ahead().Slot > b.delivered {
		t := b.vouchedCheckpoints[len(b.vouchedCheckpoints)-1]
		b.shell.Behind(t.Slot, t.Digest, t.senders.AppendMembers(nil))
	}
}

func (b *Base) countPeersAtNextCheckpoint() {
	b.peersAtNextCheckpoint = 0
	for i := range b.peers {
		if len(b.ownCheckpoints) > 0 && b.peers[i].latestCheckpointSlot() >= b.ownCheckpoints[0].Slot {
			b.peersAtNextCheckpoint++
		}
	}
}

// stabilise marks this replica's checkpoints as stable once a quorum has reached them.
func (b *Base) stabilise() {
	for len(b.ownCheckpoints) > 0 && b.peersAtNextCheckpoint+1 >= b.Quorum && !b.diverged {
		m := b.ownCheckpoints[0]
		b.Env.Emit(protocols.Event{Kind: protocols.EventCheckpoint, Seq: m.Slot, Digest: m.Digest})
		if b.Log {
			b.decisionLog.LogLazily(&Stable{m})
		}
		// The log window is full and is about to advance. Resume delivery from a timer, because this function may have been
		// called during the execution of a slot.
		if b.decided >= b.lowWatermark()+b.Window {
			b.Env.SetTimer(1, timerDeferredDelivery, 0)
		}
		b.makeStable(m)
	}
}

func (b *Base) makeStable(m Mark) {
	if m.Slot <= b.stable.Slot {
		return
	}
	b.setStableAndPrune(m)
	if m.Slot <= b.delivered && b.shell.Stable(m.Slot, m.Digest) {
		b.compact()
	}
}

// setStableAndPrune makes m the stable checkpoint, and prunes older data.
func (b *Base) setStableAndPrune(m Mark) {
	b.stable = m
	b.ownCheckpoints = slices.DeleteFunc(b.ownCheckpoints, func(o Mark) bool { return o.Slot <= m.Slot })
	b.vouchedCheckpoints = slices.DeleteFunc(b.vouchedCheckpoints, func(t *tally) bool {
		return t.Slot < m.Slot || t.Slot == m.Slot && m.Slot <= b.delivered
	})
	b.countPeersAtNextCheckpoint()
	b.prune()
}

// adoptCheckpoint resumes from a checkpoint. The durable state must be at or above that checkpoint.
func (b *Base) adoptCheckpoint(m Mark) {
	if m.Slot <= b.stable.Slot {
		return
	}
	b.skipToCheckpoint(&m)
	b.setStableAndPrune(m)
	b.compact()
}

// Vouched implements smr.Orderer.
func (b *Base) Vouched(slot uint64, digest protocols.Digest) bool {
	return b.vouchedMark(slot, digest) != nil
}

func (b *Base) vouchedMark(slot uint64, digest protocols.Digest) *Mark {
	if at, ok := slices.BinarySearchFunc(b.vouchedCheckpoints, slot, compareTallySlot); ok &&
		b.vouchedCheckpoints[at].Digest == digest {
		return &b.vouchedCheckpoints[at].Mark
	}
	return nil
}

// Least implements smr.Orderer.
func (b *Base) Least() uint64 {
	if b.awaitingState {
		return 0
	}
	return b.delivered + 1
}

// Jump implements smr.Orderer. Normally the protocol resumes from the checkpoint at the given slot. If that
// checkpoint's data has been pruned, the protocol continues from its current position or from a later state.
func (b *Base) Jump(slot uint64, digest protocols.Digest) {
	if b.diverged {
		b.Env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: slot, Note: divergence.NoteResolved})
	}
	b.awaitingState, b.diverged = false, false
	b.delivered, b.loadedStateSlot, b.ownCheckpoints = slot, slot, nil
	if m := b.vouchedMark(slot, digest); m != nil {
		own := *m
		b.adoptCheckpoint(own)
		b.Env.Multicast(b.Replicas, &own)
	}
	b.pruneOrdered(true)
	b.deliver()
	if b.Lost() {
		b.fetchState()
	}
	b.startResync()
	b.broadcastStatus()
	b.Step()
}
