// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// This file makes batches form on a long chain; see "Batches" in doc.go.

const (
	// batchesPerPass is roughly the number of small batches that are in the chain at once. A request waits at the head
	// for at most the inverse of it, as a share of its message delays.
	batchesPerPass = 8
	// pacingVersion is the first cluster version whose members all send receipts.
	pacingVersion = 6
	// maxHeldBytes leaves room for the chain authenticator of 100 replicas in TCP's initial window of ten segments. On
	// an idle connection, a longer message costs another round trip at every hop.
	maxHeldBytes = 4 << 10
)

// pacer determines whether the head holds back its next batch.
type pacer struct {
	// reporter is the replica that sends receipts, or 0 if the head never waits for them.
	reporter protocols.NodeID
	// A batch that reaches maxRequests, or maxBytes of operations and client MACs, is not held.
	maxRequests, maxBytes int

	awaitsReceipt bool
	lastClient    protocols.NodeID          // the first client in the last batch
	heldClients   map[protocols.NodeID]bool // the clients in the next batch
	heldBytes     int
}

func newPacer(c *protocols.Config, maxRequests int) pacer {
	authenticatorBytes := (c.F + 1) * (c.F + 2) / 2 * protocols.MACSize
	p := pacer{
		maxRequests: maxRequests, maxBytes: min(authenticatorBytes, maxHeldBytes),
		heldClients: make(map[protocols.NodeID]bool),
	}
	if maxRequests > 1 && (c.SingleRelease || c.ClusterVersion >= pacingVersion) {
		// A request takes n+1 message delays, and a receipt from replica k takes k+1.
		p.reporter = protocols.NodeID(max(0, (c.N+1)/batchesPerPass-1))
	}
	return p
}

// sent records that the head has forwarded a batch.
func (p *pacer) sent(batch []abstract.Req) {
	p.awaitsReceipt, p.lastClient, p.heldBytes = p.reporter != 0, batch[0].Request.Client, 0
	clear(p.heldClients)
}

// endsWait records a request for the next batch, and reports whether the head stops waiting because of it. That is the
// case if the batch is large enough, or if the receipt is overdue: a client of the last batch has sent its next
// request, or a waiting client has retransmitted.
func (p *pacer) endsWait(m *abstract.Req) bool {
	if !p.awaitsReceipt {
		return false
	}
	r := &m.Request
	overdue := r.Client == p.lastClient || p.heldClients[r.Client]
	p.heldClients[r.Client], p.heldBytes = true, p.heldBytes+len(r.Op)+len(m.Auth)
	p.awaitsReceipt = !overdue && len(p.heldClients) < p.maxRequests && p.heldBytes < p.maxBytes
	return !p.awaitsReceipt
}

// sendReceipt reports the end of the local history to the head, in a CHAIN without requests.
func (c *instance) sendReceipt() {
	env := c.replica.Env()
	m := &Chain{Instance: c.replica.Number(), Position: c.replica.Length(), History: c.replica.History()}
	auth := env.Auth()
	m.MACs = auth.MACs(TagChain, c.replica.Config().Replicas[:1], m.Digest(auth))
	env.Send(0, m)
}

// onReceipt releases the head's next batch if the receipt covers its last one.
func (c *instance) onReceipt(from protocols.NodeID, m *Chain) {
	if !c.pacer.awaitsReceipt || from != c.pacer.reporter || m.Position != c.replica.Length() {
		return
	}
	env := c.replica.Env()
	p := protocols.Part{
		Kind: protocols.PartMAC, Signer: from, Path: env.Path(), Type: TagChain, Digest: m.Digest(env.Auth()),
		Proof: m.MACs, Size: 1,
	}
	if env.Auth().VerifyPart(&p, 0, 0) {
		c.pacer.awaitsReceipt = false
		c.replica.Later()
	}
}
