// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// congestionTimeoutFactor bounds the age of a waiting block on a congested network, in multiples of
// Speculation.Timeout.
const congestionTimeoutFactor = 8

// timeUntilStall returns how much longer the oldest tentative block may wait to become final before Speculation.OnStall
// is called. CONFIRMs for earlier positions do not extend the deadline. Otherwise a Byzantine replica could confirm one
// position per timeout and delay finality without bound.
func (n *Notary) timeUntilStall(witnesses protocols.Group, head uint64) time.Duration {
	oldest, start := n.oldestTentativeBlock()
	if oldest == nil { // only a backup client is waiting for finality
		return n.protocol.Timeout
	}
	return n.timeLeft(start, n.countUnconfirmed(witnesses, head, oldest.index))
}

// oldestTentativeBlock returns the last request of the oldest complete block that is not final, and the start of its
// wait. It returns nil if no tentative block is complete.
func (n *Notary) oldestTentativeBlock() (last *tentativeRequest, start protocols.Time) {
	i := slices.IndexFunc(n.tentativeRequests, func(t tentativeRequest) bool { return t.index%n.opt.Block == 0 })
	if i < 0 {
		return nil, 0
	}
	last = &n.tentativeRequests[i]
	return last, max(last.executedAt, n.confirms.waitStart)
}

// certificateOverdue reports whether a block for readers has waited too long for its certificate in this term. Blocks up
// to the stable checkpoint do not count, because every replica signs them without CONFIRMs. Nor do the blocks replayed
// from the log: their certificates may have been lost in the restart, and peers do not repeat their votes.
func (n *Notary) certificateOverdue() bool {
	first := max(n.stableIndex, n.replayedIndex) + 1
	for k := n.blocks.firstEndingFrom(first); k != nil; k = n.blocks.firstEndingFrom(k.endPosition + 1) {
		if n.certs.lacks(k.endPosition) {
			return n.timeLeft(max(k.signedAt().Add(n.distributorWait()), n.confirms.termStart), 0) <= 0
		}
	}
	return false
}

// timeLeft returns the remainder of the stall timeout for a wait that began at start, and for which the given number of
// witnesses have yet to confirm.
func (n *Notary) timeLeft(start protocols.Time, unconfirmed int) time.Duration {
	c, now, timeout := &n.confirms, n.env.Now(), n.protocol.Timeout
	if n.protocol.RoundTrip != nil {
		timeout = probe.Bound(timeout, n.protocol.RoundTrip())
	}
	age := now.Sub(start)
	// Extend the deadline if more than f peers are slow. One of them is correct, so ending the view or instance would
	// not help.
	if backoff.Congestion(n.env, n.cfg.Replicas, n.cfg.F, timeout/8) > 0 || age >= timeout/2 && unconfirmed > n.cfg.F {
		c.congestedUntil = now.Add(congestionTimeoutFactor * timeout)
	}
	if now < c.congestedUntil {
		timeout *= congestionTimeoutFactor
	}
	return timeout - age
}

// countUnconfirmed returns the number of other witnesses that have not confirmed the first index requests.
func (n *Notary) countUnconfirmed(witnesses protocols.Group, head, index uint64) (count int) {
	for _, id := range witnesses {
		if _, confirmed, ok := n.protocol.At(n.positionConfirmedBy(id, head)); id != n.env.Self() &&
			(!ok || confirmed < index) {
			count++
		}
	}
	return count
}
