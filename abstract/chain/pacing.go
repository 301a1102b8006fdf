// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// This file makes batches form on a long chain; see "Batches" in doc.go.

const (
	// batchesPerPass is roughly the number of small batches that are in the chain at once. A request waits at the head
	// for at most the inverse of it, as a share of a pass through the chain.
	batchesPerPass = 8
	// minPacedReplicas is the shortest chain whose head holds batches. Its chain authenticator has 21 MACs.
	minPacedReplicas = 16
	// pacingVersion is the first cluster version whose members all send receipts.
	pacingVersion = 6
	// maxHeldBytes leaves room for the chain authenticator of 100 replicas in TCP's initial window of ten segments. On
	// an idle connection, a longer message costs another round trip at every hop.
	maxHeldBytes = 4 << 10
)

// pacer determines whether the head holds back its next batch.
type pacer struct {
	enabled bool
	// A batch that reaches maxRequests, or maxBytes of operations and client MACs, is not held.
	maxRequests, maxBytes int
	maxPass               time.Duration

	// pass is the latest time from forwarding a batch to the tail's receipt, or 0. One batch is timed at once: it was
	// sent at timedAt, and ends at timedPosition, which is 0 if there is none.
	pass          time.Duration
	timedAt       protocols.Time
	timedPosition uint64

	holdUntil               protocols.Time
	lastClient              protocols.NodeID // the first client in the last batch
	heldRequests, heldBytes int
}

func newPacer(c *protocols.Config) pacer {
	authenticatorBytes, maxRequests := (c.F+1)*(c.F+2)/2*protocols.MACSize, c.Options.Int("chain_batch")
	return pacer{
		enabled:     c.N >= minPacedReplicas && maxRequests > 1 && (c.SingleRelease || c.ClusterVersion >= pacingVersion),
		maxRequests: maxRequests, maxBytes: min(authenticatorBytes, maxHeldBytes),
		maxPass: time.Duration(c.N) * c.Options.Duration("delta"),
	}
}

// sent records that the head has forwarded a batch, after which its history has the given length.
func (p *pacer) sent(now protocols.Time, batch []abstract.Req, length uint64) {
	p.holdUntil, p.lastClient, p.heldRequests, p.heldBytes = now.Add(p.pass/batchesPerPass), batch[0].Request.Client, 0, 0
	if p.enabled && p.timedPosition == 0 {
		p.timedAt, p.timedPosition = now, length
	}
}

// hold records a request for the next batch, and schedules that batch. The wait ends early if the batch is large
// enough, or if a client of the last batch has already sent its next request.
func (c *instance) hold(m *abstract.Req) {
	p := &c.pacer
	wait := p.holdUntil.Sub(c.replica.Env().Now())
	p.heldRequests, p.heldBytes = p.heldRequests+1, p.heldBytes+len(m.Request.Op)+len(m.Auth)
	switch {
	case wait <= 0:
	case m.Request.Client == p.lastClient || p.heldRequests >= p.maxRequests || p.heldBytes >= p.maxBytes:
		p.holdUntil = 0
		c.replica.Later()
	case p.heldRequests == 1:
		c.replica.FlushAfter(wait)
	}
}

// sendReceipt reports the end of the local history to the head, in a CHAIN without requests.
func (c *instance) sendReceipt() {
	env := c.replica.Env()
	m := &Chain{Instance: c.replica.Number(), Position: c.replica.Length(), History: c.replica.History()}
	auth := env.Auth()
	m.MACs = auth.MACs(TagChain, c.replica.Config().Replicas[:1], m.Digest(auth))
	env.Send(0, m)
}

// onReceipt ends the measurement of a pass if the receipt covers the timed batch.
func (c *instance) onReceipt(from protocols.NodeID, m *Chain) {
	if c.pacer.timedPosition == 0 || int(from) != c.n-1 || m.Position < c.pacer.timedPosition {
		return
	}
	env := c.replica.Env()
	p := protocols.Part{
		Kind: protocols.PartMAC, Signer: from, Path: env.Path(), Type: TagChain, Digest: m.Digest(env.Auth()),
		Proof: m.MACs, Size: 1,
	}
	if !env.Auth().VerifyPart(&p, 0, 0) {
		return
	}
	if m.Position == c.pacer.timedPosition { // otherwise its own receipt was lost
		c.pacer.pass = min(env.Now().Sub(c.pacer.timedAt), c.pacer.maxPass)
	}
	c.pacer.timedPosition = 0
}
