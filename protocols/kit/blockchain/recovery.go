// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// logVote makes a vote durable, together with its block and the ancestors that are not logged yet. Otherwise a power
// failure could lose every copy of a certified block.
func (c *Chain) logVote(v *Vote) {
	m := &record{View: c.view, Committed: c.committed, Votes: []loggedVote{{uint8(v.kind), v.Ref}}}
	for _, n := range c.undecidedPath(v.Ref) {
		if !n.logged && n.linked {
			n.logged, m.Blocks = true, append(m.Blocks, *n.Block)
		}
	}
	c.certificatesSinceVote = 0
	c.replica.Persist(m, c.summaryRecord)
}

// logCertificate logs a certificate, normally without waiting for the disk. If the replica has logged viewWindow
// certificates without voting, logCertificate calls Persist instead, so that the log is compacted even if the replica
// never votes.
func (c *Chain) logCertificate(m *certificate) {
	r := &record{Certificates: []certificate{*m}}
	if c.certificatesSinceVote++; c.certificatesSinceVote%viewWindow == 0 {
		c.replica.Persist(r, c.summaryRecord)
	} else {
		c.replica.PersistLazily(r)
	}
}

// summaryRecord returns a log record with the whole durable state. That record replaces all earlier records on
// compaction.
func (c *Chain) summaryRecord() protocols.WireMessage {
	m := &record{View: c.view, Committed: c.committed}
	for _, n := range c.nodes {
		if n.logged {
			m.Blocks = append(m.Blocks, *n.Block)
		}
	}
	for _, r := range c.storedViews {
		for _, proof := range r.certificates() {
			m.Certificates = append(m.Certificates, *proof)
		}
		for kind := range r.tallies {
			if own := r.tallies[kind].ownVote; own != nil {
				m.Votes = append(m.Votes, loggedVote{uint8(kind), own.Ref})
			}
		}
	}
	return m
}

// Start restores the state of the previous incarnation.
func (e engine) Start(log []protocols.Record) {
	if e.misuseErr != nil {
		e.reportMisuse()
		return
	}
	for _, r := range log {
		if m, ok := r.Message.(*record); ok {
			e.restore(m)
		}
	}
	// Count the votes only after everything is restored, because counting can log a certificate and compact the log.
	for _, r := range e.storedViews {
		for kind := range r.tallies {
			if own := r.tallies[kind].ownVote; own != nil {
				e.countVote(e.replica.Self, own)
			}
		}
	}
}

func (c *Chain) restore(m *record) {
	c.view = max(c.view, m.View)
	c.setCommitted(m.Committed)
	for i := range m.Blocks {
		if b := &m.Blocks[i]; b.View > c.root.View {
			c.addBlock(b.Ref(c.auth()), b).logged = true
		}
	}
	for i := range m.Certificates {
		if proof := &m.Certificates[i]; c.isRelevant(Kind(proof.Kind), proof.Ref) {
			c.storeCertificate(proof)
		}
	}
	for _, v := range m.Votes {
		if r := c.openViewMessages(v.Ref.View); r != nil && c.isRelevant(Kind(v.Kind), v.Ref) {
			r.tallies[v.Kind].ownVote = NewVote(c.auth(), Kind(v.Kind), v.Ref)
		}
	}
}

// tryFinishRecovery lets a replica that lost its disk vote again, once it has decided a block above view horizon+1. The
// horizon is a view that no member of some quorum had passed when the disk was lost.
//
// This is safe because every certificate has a correct signer in that quorum, so no view above the horizon had a
// certificate. Entering a view requires a certificate for the view before. The lost votes are therefore for views up to
// horizon+1, and the replica never votes below the committed view.
func (c *Chain) tryFinishRecovery() {
	if !c.replica.Recovering() {
		return
	}
	if horizon, ok := c.replica.RecoveryHorizon(); ok && max(c.root.View, 1)-1 > horizon {
		c.replica.FinishRecovery()
	}
}

// Checkpoint returns the Ref of the last decided block.
func (e engine) Checkpoint() []byte {
	return append(binary.BigEndian.AppendUint64(nil, e.root.View), e.root.ref.ID[:]...)
}

// Restore resumes from a checkpoint. The block that the checkpoint names becomes the last decided block.
func (e engine) Restore(data []byte) {
	if len(data) == 8+protocols.DigestSize {
		ref := Ref{binary.BigEndian.Uint64(data), protocols.Digest(data[8:])}
		e.setRoot(ref, &Block{View: ref.View}, e.replica.Decided())
	}
}

func (engine) NewDecision() protocols.WireMessage { return new(Block) }

func (e engine) Replay(decision protocols.WireMessage) {
	if b, ok := decision.(*Block); ok && b.Parent == e.root.ref {
		e.setRoot(b.Ref(e.auth()), b, e.root.height+1)
		e.replica.Decide(b.View, e.root.ref.ID, b.Requests, b)
	}
}

func (c *Chain) setRoot(ref Ref, b *Block, height uint64) {
	c.root = &node{Block: b, ref: ref, linked: true, height: height}
	c.setCommitted(ref)
	c.prune()
}
