// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// A keeper (protocols.Config.Keepers) takes a copy of the whole state for a backup, whenever it wants one. Certificates of blocks
// come too seldom for that: in a quiet cluster days may pass between two that cover the whole state. So replicas sign on demand:
//
//	FETCH-STATE, chunk signState   sign the state after Slot requests, or the present one if that is later
//	FETCH-STATE, chunk keepState   the same, and keep it
//	CERTIFY                        the answer; its Block is zero, since no block has to end there
//	FETCH-STATE, another chunk     send pieces of the state that was kept
//	FETCH-STATE, chunk dropState   it is not needed any more
//
// A replica signs a state once it is final. A stalled cluster may have no final state that f+1 replicas are in, or that
// includes all acknowledged requests. So with signExact and keepExact, a replica returns to the state after Slot requests
// if it can, and does not wait for finality. A speculative replica leaves the root out of such a statement, which
// therefore proves nothing to a reader. While no keeper asks, none of this costs anything.
const (
	signState = 1<<32 - 1 - iota
	keepState
	dropState
	signExact
	keepExact
)

// signMost is how many states a replica signs for a keeper in one TransferTimeout: each costs about as much as a request.
const signMost = 16

// copyKept is how long a state is kept that its keeper does not ask for any more. A MiB may take long on a thin link.
const copyKept = 5 * time.Minute

// copying is what a replica does for one keeper.
type copying struct {
	at     uint64 // the position to sign at, 0 for none
	keep   bool   // and to keep the state
	exact  bool
	signed int // states since began
	began  protocols.Time
	wanted protocols.Time // when at was set

	// The state that was kept, and when the keeper asked for a piece last.
	applied  uint64
	digest   protocols.Digest
	snapshot *State
	asked    protocols.Time
}

// onKeeperFetchState handles FETCH-STATE from keeper i.
func (x *notary) onKeeperFetchState(from protocols.NodeID, i int, m *FetchState) {
	if x.copies == nil {
		x.copies = make([]copying, len(x.cfg.Keepers))
	}
	c, now := &x.copies[i], x.env.Now()
	switch m.Chunk {
	case signState, keepState, signExact, keepExact:
		if now.Sub(c.began) > x.opt.TransferTimeout {
			c.began, c.signed = now, 0
		}
		if c.signed++; c.signed > signMost {
			return
		}
		c.keep, c.exact = m.Chunk == keepState || m.Chunk == keepExact, m.Chunk == signExact || m.Chunk == keepExact
		if c.at = max(m.Slot, x.exec.Executed()); c.exact && m.Slot > 0 && x.exec.reaches(m.Slot) {
			c.at = m.Slot
		}
		c.wanted = now
		x.copyDue()
	case dropState:
		c.drop()
	default:
		if c.snapshot == nil || m.Slot != c.applied || !x.budget.AllowState(from, c.applied, m.Chunk, c.snapshot.Size()) {
			return
		}
		c.asked = now
		if err := x.transfer.SendState(from, m.Chunk, c.applied, c.digest, c.snapshot); err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: c.applied, Note: fmt.Sprintf("the state for a backup cannot be read: %v", err)})
			c.drop()
		}
	}
}

// copyDue signs the states that keepers have asked for, as far as they are reached and final.
func (x *notary) copyDue() {
	for i := range x.copies {
		c, limit := &x.copies[i], x.final()
		if c.exact {
			limit = x.exec.Executed()
		}
		if c.at == 0 || c.at > limit || x.lacksState() || x.over {
			continue
		}
		at := c.at
		if c.at = 0; !x.exec.reaches(at) { // a state transfer has skipped it
			at = limit
		}
		if err := x.exec.visit(at, func() { x.signCopy(i) }); err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: at, Note: err.Error()})
		}
	}
}

// signCopy signs the current state for keeper i. If the state was to be kept and cannot be, State is zero in the answer,
// so that the keeper turns to another replica.
func (x *notary) signCopy(i int) {
	c, m := &x.copies[i], &Certify{Applied: x.exec.Executed()}
	if m.State, m.Root = x.exec.Digest(); c.exact && x.speculative {
		m.Root = protocols.Digest{}
	}
	if c.keep && !x.keepCopy(c, m) {
		m.State = protocols.Digest{}
	}
	auth := x.env.Auth()
	m.Signature = auth.Sign(TagCertify, m.Digest(auth))
	x.env.Send(x.cfg.Keepers[i], m)
}

func (x *notary) keepCopy(c *copying, m *Certify) bool {
	now := x.env.Now()
	if c.snapshot != nil && c.digest == m.State {
		c.asked = now
		return true
	}
	if now.Sub(x.made) < makeEvery*x.opt.TransferTimeout {
		return false
	}
	x.made = now
	snapshot, err := x.exec.snapshot(x.env)
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: m.Applied, Note: err.Error()})
		return false
	}
	c.drop()
	c.applied, c.digest, c.snapshot, c.asked = m.Applied, m.State, snapshot, now
	return true
}

func (c *copying) drop() {
	c.snapshot.Release()
	c.snapshot = nil
}

// forgetCopies releases what keepers have not asked for in a while: they may be gone.
func (x *notary) forgetCopies(now protocols.Time) {
	for i := range x.copies {
		if c := &x.copies[i]; c.snapshot != nil && now.Sub(c.asked) > copyKept {
			c.drop()
		}
	}
}
