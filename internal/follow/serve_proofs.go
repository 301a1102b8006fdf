// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// betterProofWait is how long a follower delays passing a doubtful proof of age to its peers. A proof is doubtful if
	// its ledger position is beyond all known certificates, because a Byzantine replica may have inflated that position.
	// Each peer's request can be answered only once, so it is worth waiting for a better proof.
	betterProofWait = 5 * time.Second
	// proofTimeout is how long a peer's GET-PROOF request may wait for a proof of age.
	proofTimeout = 10 * time.Second
	// maxProofRequestsPerPeer is the maximum number of unanswered GET-PROOF requests per peer.
	maxProofRequestsPerPeer = 32
)

type proofRequest struct {
	*GetProof
	peer  protocols.NodeID
	reply func(protocols.WireMessage)
}

func (f *Follower) maxUnansweredProofs() int { return maxProofRequestsPerPeer * f.maxAccounts() }

// onGetProof handles GET-PROOF.
func (f *Follower) onGetProof(from protocols.NodeID, m *GetProof, reply func(protocols.WireMessage)) {
	p := &f.prover
	switch {
	case m.Epoch < f.epoch():
		reply(f.linksFrom(m.ID, m.Epoch))
	case p.unansweredByPeer[from] >= maxProofRequestsPerPeer || p.unansweredCount >= f.maxUnansweredProofs():
		reply(f.refuse(m.ID, "the limit of %d pending proofs of age per peer is reached; retry later", maxProofRequestsPerPeer))
	default:
		if p.unansweredByPeer == nil {
			p.unansweredByPeer = make(map[protocols.NodeID]int)
		}
		p.unansweredByPeer[from]++
		p.queuedRequests, p.unansweredCount, p.urgent = append(p.queuedRequests,
			proofRequest{m, from, reply}), p.unansweredCount+1, p.urgent || m.Urgent
		f.advanceProver()
	}
}

// answerProofRequests answers the requests whose challenge has a usable proof or has timed out.
func (f *Follower) answerProofRequests() {
	p := &f.prover
	if f.stopped {
		f.answerRequestsOf(&challenge{peerRequests: p.queuedRequests})
		p.queuedRequests = nil
	}
	if p.unansweredCount == len(p.queuedRequests) {
		return
	}
	for _, c := range p.challenges {
		if f.since(c.createdAt) >= proofTimeout ||
			c.bestProof != nil && (c.proofIsFinal || c.bestProofPosition <= f.status.Head ||
				f.since(c.firstProofAt) >= betterProofWait) {
			f.answerRequestsOf(c)
		}
	}
}

func (f *Follower) answerRequestsOf(c *challenge) {
	p := &f.prover
	for i, r := range c.peerRequests {
		if p.unansweredByPeer[r.peer]--; p.unansweredByPeer[r.peer] == 0 {
			delete(p.unansweredByPeer, r.peer)
		}
		switch {
		case r.Epoch < f.epoch():
			r.reply(f.linksFrom(r.ID, r.Epoch))
		case c.bestProof == nil:
			r.reply(&Refused{ID: r.ID, Retry: true, Reason: []byte("no quorum of validators has answered")})
		default:
			path := append(c.tree.path(i), c.bestProof.Path...)
			r.reply(&AgeProof{ID: r.ID, Epoch: c.bestProof.Epoch, Path: path, Vouchers: c.bestProof.Vouchers})
		}
	}
	p.unansweredCount -= len(c.peerRequests)
	c.peerRequests, c.tree = nil, nil
}
