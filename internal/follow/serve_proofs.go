// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// betterProofWait is how long a proof is held back while no certificate shows that its position exists. A Byzantine
	// replica may have inflated it, and a peer gets only one reply.
	betterProofWait = 5 * time.Second
	// proofTimeout is how long a request waits for any proof.
	proofTimeout = 10 * time.Second
	// maxProofRequests bounds the unanswered requests of one peer.
	maxProofRequests = 32
)

type proofRequest struct {
	*GetProof
	peer  protocols.NodeID
	reply func(protocols.WireMessage)
}

func (f *Follower) maxUnansweredProofs() int { return maxProofRequests * f.maxAccounts() }

// onGetProof handles GET-PROOF.
func (f *Follower) onGetProof(from protocols.NodeID, m *GetProof, reply func(protocols.WireMessage)) {
	p := &f.prover
	switch {
	case m.Epoch < f.epoch():
		reply(f.linksFrom(m.ID, m.Epoch))
	case p.perPeer[from] >= maxProofRequests || p.unanswered >= f.maxUnansweredProofs():
		reply(f.refuse(m.ID, "the limit of %d pending proofs of age per peer is reached; retry later", maxProofRequests))
	default:
		if p.perPeer == nil {
			p.perPeer = make(map[protocols.NodeID]int)
		}
		p.perPeer[from]++
		p.queued, p.unanswered, p.urgent = append(p.queued, proofRequest{m, from, reply}), p.unanswered+1, p.urgent || m.Urgent
		f.proceedProofs()
	}
}

// answerProofRequests answers the requests whose challenge has a usable proof or has timed out.
func (f *Follower) answerProofRequests() {
	p := &f.prover
	if f.stopped {
		f.answerRequestsOf(&challenge{requests: p.queued})
		p.queued = nil
	}
	if p.unanswered == len(p.queued) {
		return
	}
	for _, c := range p.challenges {
		if f.since(c.created) >= proofTimeout ||
			c.best != nil && (c.final || c.position <= f.status.Head || f.since(c.proved) >= betterProofWait) {
			f.answerRequestsOf(c)
		}
	}
}

func (f *Follower) answerRequestsOf(c *challenge) {
	p := &f.prover
	for i, r := range c.requests {
		if p.perPeer[r.peer]--; p.perPeer[r.peer] == 0 {
			delete(p.perPeer, r.peer)
		}
		switch {
		case r.Epoch < f.epoch():
			r.reply(f.linksFrom(r.ID, r.Epoch))
		case c.best == nil:
			r.reply(&Refused{ID: r.ID, Retry: true, Reason: []byte("no quorum of validators has answered")})
		default:
			path := append(c.tree.path(i), c.best.Path...)
			r.reply(&AgeProof{ID: r.ID, Epoch: c.best.Epoch, Path: path, Vouchers: c.best.Vouchers})
		}
	}
	p.unanswered -= len(c.requests)
	c.requests, c.tree = nil, nil
}
