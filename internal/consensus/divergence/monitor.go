// SPDX-License-Identifier: Apache-2.0

// Package divergence detects that equal requests led to different states, either on different replicas ([Monitor]) or
// in two incarnations of one replica ([CheckReplay]).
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
	"cluster backup --offline and cluster restore --trust-replica (" + guidePath + ")"

// Monitor raises an alarm, the event protocols.NoteWrongState, once f+1 peers report a state that differs from this
// replica's. At least one of those peers is correct, so Byzantine replicas alone cannot raise the alarm. The peers need
// not agree with each other.
type Monitor struct {
	env        protocols.Env
	f          int
	agreedAt   uint64                      // highest sequence number at which a quorum had this replica's state
	differsAt  map[protocols.NodeID]uint64 // per peer, the highest sequence number above agreedAt with a mismatch
	divergedAt uint64                      // sequence number at which the alarm was raised, or 0
}

// NewMonitor returns the monitor of a replica in a cluster that tolerates f faults.
func NewMonitor(env protocols.Env, f int) Monitor {
	return Monitor{env: env, f: f, differsAt: make(map[protocols.NodeID]uint64)}
}

// Diverged reports whether the alarm is raised.
func (m *Monitor) Diverged() bool { return m.divergedAt > 0 }

// AgreedAt returns the highest sequence number passed to Agreed.
func (m *Monitor) AgreedAt() uint64 { return m.agreedAt }

// Differs records that a peer reports a different state or result at sequence number seq. The caller must ensure that a
// correct peer has executed the same requests as this replica up to seq. index is the number of those requests, or 0 if
// it is unknown.
func (m *Monitor) Differs(peer protocols.NodeID, seq, index uint64) {
	if seq <= m.agreedAt {
		return
	}
	m.differsAt[peer] = max(m.differsAt[peer], seq)
	if len(m.differsAt) > m.f {
		m.Raise(seq, index)
	}
}

// Raise raises the alarm, for a caller that has counted f+1 differing peers itself.
func (m *Monitor) Raise(seq, index uint64) {
	if !m.Diverged() {
		m.divergedAt = seq
		m.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: seq, Index: index, Note: protocols.NoteWrongState})
	}
}

// Agreed records that a quorum has the same state as this replica at seq. This clears all mismatches up to seq.
func (m *Monitor) Agreed(seq uint64) {
	m.agreedAt = max(m.agreedAt, seq)
	maps.DeleteFunc(m.differsAt, func(_ protocols.NodeID, at uint64) bool { return at <= seq })
	if m.Diverged() && m.divergedAt <= seq {
		m.divergedAt = 0
		m.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: seq, Note: NoteResolved})
	}
}
