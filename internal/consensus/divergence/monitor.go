// SPDX-License-Identifier: Apache-2.0

// Package divergence detects that executing the same requests has led to different states, either on different replicas
// ([Monitor]) or in two incarnations of one replica ([CheckReplay]).
package divergence

import (
	"maps"

	"github.com/edgebft/edgebft/protocols"
)

// NoteResolved is the note of the EventProtocol that clears an earlier protocols.NoteWrongState. It means that the
// replica's checkpoint matches the checkpoint of a quorum again.
const NoteResolved = "own state matches the stable checkpoint again"

// Remedy tells the operator how to resolve a divergence.
const Remedy = "a single diverged replica fetches the others' state at a checkpoint; if the cluster stalls, make " +
	"the application deterministic, stop all replicas and start them on the corrected program; if that fails, use " +
	"cluster backup --offline and cluster restore --trust-replica (" + operatorGuidePath + ")"

// Monitor raises an alarm once f+1 peers report a state that differs from this replica's. The alarm is an event with
// the note protocols.NoteWrongState. At least one of those peers is correct, so Byzantine replicas alone cannot raise
// the alarm. The peers need not agree with each other.
type Monitor struct {
	env               protocols.Env
	f                 int
	lastAgreedSeq     uint64                      // highest sequence number at which a quorum had this replica's state
	mismatchSeqByPeer map[protocols.NodeID]uint64 // per peer, the highest sequence number above lastAgreedSeq with a mismatch
	divergedSeq       uint64                      // sequence number at which the alarm was raised, or 0
}

// NewMonitor returns the monitor of a replica in a cluster that tolerates f faults.
func NewMonitor(env protocols.Env, f int) Monitor {
	return Monitor{env: env, f: f, mismatchSeqByPeer: make(map[protocols.NodeID]uint64)}
}

// Diverged reports whether this replica's state is currently known to differ from its peers' states.
func (m *Monitor) Diverged() bool { return m.divergedSeq > 0 }

// AgreedAt returns the highest sequence number passed to Agreed.
func (m *Monitor) AgreedAt() uint64 { return m.lastAgreedSeq }

// Differs records that a peer reports a different state or result at sequence number seq. The caller must ensure that a
// correct peer has executed the same requests as this replica up to seq. index is the number of those requests, or 0 if
// it is unknown.
func (m *Monitor) Differs(peer protocols.NodeID, seq, index uint64) {
	if seq <= m.lastAgreedSeq {
		return
	}
	m.mismatchSeqByPeer[peer] = max(m.mismatchSeqByPeer[peer], seq)
	if len(m.mismatchSeqByPeer) > m.f {
		m.Raise(seq, index)
	}
}

// Raise reports at once that this replica's state has diverged at seq. The caller must already have checked that f+1
// peers have a different state.
func (m *Monitor) Raise(seq, index uint64) {
	if !m.Diverged() {
		m.divergedSeq = seq
		m.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: seq, Index: index, Note: protocols.NoteWrongState})
	}
}

// Agreed records that a quorum has the same state as this replica at seq. This clears all mismatches up to seq.
func (m *Monitor) Agreed(seq uint64) {
	m.lastAgreedSeq = max(m.lastAgreedSeq, seq)
	maps.DeleteFunc(m.mismatchSeqByPeer, func(_ protocols.NodeID, at uint64) bool { return at <= seq })
	if m.Diverged() && m.divergedSeq <= seq {
		m.divergedSeq = 0
		m.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: seq, Note: NoteResolved})
	}
}
