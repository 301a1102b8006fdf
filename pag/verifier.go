// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// verifier checks signed messages using only public data: the configuration, the epochs and the public keys. Message
// handlers and Prove share these checks, so they agree on which messages are valid.
type verifier struct {
	*Config
	auth protocols.Auth
	path string
	// plans holds the plans of the recent epochs, oldest first.
	plans []*Plan
	// verifyContent caches the result of Config.Certified.Judge.
	verifyContent func(a protocols.Auth, payload, proof []byte) error
}

// plan returns the plan of the epoch that contains a round, or nil if that epoch is not retained.
func (r *verifier) plan(round uint64) *Plan {
	for i := len(r.plans) - 1; i >= 0; i-- {
		if r.plans[i].First <= round {
			return r.plans[i]
		}
	}
	return nil
}

// plannedExchange returns the gossip graph of an exchange's round, and whether the graph contains the exchange.
func (r *verifier) plannedExchange(x *Exchange) (*Round, bool) {
	p := r.plan(x.Round)
	if p == nil || p.Number != x.Epoch {
		return nil, false
	}
	at := p.Round(x.Round)
	return at, slices.Contains(at.Successors(x.From), x.To)
}

// predecessorCount returns the number of a node's predecessors in a round. ok is false if the round's epoch is not
// retained.
func (r *verifier) predecessorCount(node protocols.NodeID, round uint64) (k int, ok bool) {
	p := r.plan(round)
	if p == nil {
		return 0, false
	}
	return len(p.Round(round).Predecessors(node)), true
}

// mustForward reports whether an update received in the given round stays valid for a whole window, and must therefore
// be forwarded.
func (r *verifier) mustForward(u *Update, round uint64) bool {
	return u.Created+uint64(r.Expiry) >= round+uint64(r.Window)
}

// buffermapView gives checkServe access to the receiver's buffermap, either at the receiver or from a proof.
type buffermapView interface {
	// updateAt returns the update at an index of the buffermap, or nil if the index is invalid.
	updateAt(place uint32) *Update
	// contains reports whether the buffermap lists an update.
	contains(u *Update) bool
	// isAuthentic reports whether an update has a valid signature or proof.
	isAuthentic(u *Update) bool
}

// checkServe validates a Serve against the KeyResponse that it answers, and returns the batch hashes to acknowledge.
func (r *verifier) checkServe(k *KeyResponse, s *Serve, own buffermapView) ([]Sum, error) {
	a := &s.Attestation
	x := &a.Exchange
	if !bytes.Equal(a.Share, k.Share) || !bytes.Equal(a.Key, k.Key) {
		return nil, errors.New("the attestation has different commitments")
	}
	if err := r.checkBatches(x, s.Batches); err != nil {
		return nil, err
	}
	list := scratchPool.Get().(*scratchLists)
	defer list.release()
	sums := make([]Sum, len(s.Batches))
	for i := range s.Batches {
		b := &s.Batches[i]
		list.all = list.all[:0]
		for j := range b.Items {
			it := &b.Items[j]
			u := it.Update
			if u == nil {
				if u = own.updateAt(it.Owned); u == nil {
					return nil, fmt.Errorf("position %d is not in the buffermap", it.Owned)
				}
			} else if err := r.checkUpdate(x, b, it, own); err != nil {
				return nil, err
			}
			if it.Count == 0 {
				return nil, errors.New("an item has a count of zero")
			}
			t := sethash.Term{Element: u.element(r.auth, r.Scheme), Count: it.Count}
			list.all = append(list.all, t)
			if it.Update != nil && r.mustForward(u, x.Round) {
				list.forward = append(list.forward, t)
			} else {
				list.exempt = append(list.exempt, t)
			}
		}
		h, err := r.Scheme.Hash(r.Scheme.Product(list.all), b.Key)
		if err != nil {
			return nil, err
		}
		sums[i] = Sum{Round: b.Round, Late: b.Late, Hash: h}
	}
	for _, side := range []struct {
		set  []sethash.Term
		hash []byte
	}{{list.forward, a.Forward}, {list.exempt, a.Rest}} {
		h, err := r.Scheme.Hash(r.Scheme.Product(side.set), k.Secret)
		if err != nil {
			return nil, err
		}
		if !h.Equal(side.hash) {
			return nil, errors.New("the attestation does not match what was served")
		}
	}
	return sums, nil
}

// serveMatchesResponse reports whether a Serve answers the KeyResponse k and matches its own attestation. Only then
// does the attestation's signature make the sender accountable for the content.
func (r *verifier) serveMatchesResponse(k *KeyResponse, s *Serve) bool {
	return s.Attestation.Exchange == k.Exchange && s.Response == k.digest(r.auth) &&
		s.Attestation.Content == s.digest(r.auth)
}

// checkBatches checks that all batches are from the forwarding window, are distinct, and have valid keys, and that
// on-time batches precede late ones. A missing batch is not an error, because the sender may have been inactive. The
// sender's monitors detect it from the acknowledgement.
func (r *verifier) checkBatches(x *Exchange, list []Batch) error {
	window, before, late := uint64(r.Window), x.Round, false
	if !r.plan(x.Round).Has(x.From) { // a source serves the updates of the current round
		window, before = 0, x.Round+1
	}
	for i := range list {
		b := &list[i]
		if b.Late && !late {
			window, before, late = window+1, max(x.Round, 1)-1, true
		}
		if b.Late != late || b.Round >= before || b.Round+window < x.Round || b.Late && len(b.Items) == 0 {
			return fmt.Errorf("batch %d is of round %d, late: %v, with %d items, in round %d", i, b.Round, b.Late,
				len(b.Items), x.Round)
		}
		before = b.Round
		k, ok := r.predecessorCount(x.From, b.Round)
		if !ok {
			continue // a node that joined recently lacks that round's epoch, so it cannot check the key
		}
		if err := r.Scheme.CheckKey(b.Key, k, b.Commitment); err != nil {
			return err
		}
	}
	return nil
}

// checkUpdate validates an item of a Serve that carries a full update.
func (r *verifier) checkUpdate(x *Exchange, b *Batch, it *Item, own buffermapView) error {
	u := it.Update
	p := r.plan(u.Created)
	end := u.Created + uint64(r.Expiry)
	if b.Late {
		end++ // a late batch is forwarded one round later, so its expiry is extended
	}
	switch {
	case it.Owned != 0:
		return errors.New("an item has both content and a buffermap position")
	case u.Created > x.Round || u.Created == x.Round && u.Source != x.From ||
		r.Certified != nil && !r.plan(x.Round).Has(x.From) && u.Created != x.Round:
		return fmt.Errorf("an update of round %d in round %d", u.Created, x.Round)
	case end < x.Round:
		return fmt.Errorf("an update of round %d, which expired, in round %d", u.Created, x.Round)
	case u.Index >= MaxUpdates || p != nil && !slices.Contains(p.Sources, u.Source) ||
		p == nil && r.plan(x.Round).Has(u.Source):
		// Only sources may create updates. A node that joined recently may lack the update's epoch (p == nil), and thus
		// its list of sources. It then rejects an update whose creator is currently a member. If it forwarded such an
		// update, its successors, which have the epoch, would convict it.
		return fmt.Errorf("update %d of node %d, which is not a source of such updates", u.Index, u.Source)
	case own.contains(u):
		return errors.New("served content is already in the buffermap")
	case !own.isAuthentic(u):
		return errors.New("served content is not signed by its source")
	}
	return nil
}

// isAuthentic reports whether an update has a valid signature or proof.
func (r *verifier) isAuthentic(u *Update) bool {
	if r.Certified != nil {
		if r.verifyContent == nil {
			r.verifyContent = r.Certified.Judge()
		}
		proof := r.Certified.ProofOf(u)
		if r.Certified.Signed {
			p := u.signedPart(r.auth, r.path)
			if p.Digest, p.Proof = u.digestWithProof(r.auth, proof), u.Proof[len(proof):]; !r.auth.VerifyPart(&p, 0,
				0) {
				return false
			}
		}
		return r.verifyContent(r.auth, u.Payload, proof) == nil
	}
	p := u.signedPart(r.auth, r.path)
	return r.auth.VerifyPart(&p, 0, 0)
}

// receiptIsConsistent reports whether a Receipt's Ack refers to the Receipt's attestation and cofactor. It verifies
// neither the signatures nor the cofactor's value.
func (r *verifier) receiptIsConsistent(m *Receipt) bool {
	return m.Attestation.Exchange == m.Ack.Exchange && m.Ack.Attestation == m.Attestation.digest(r.auth) &&
		m.Ack.Cofactor == cofactorDigest(r.auth, m.Cofactor)
}

// checkCofactor validates the cofactor of a receipt.
func (r *verifier) checkCofactor(m *Receipt) error {
	x := &m.Ack.Exchange
	k, ok := r.predecessorCount(x.To, x.Round)
	if !ok {
		return nil
	}
	return r.Scheme.CheckCofactor(m.Cofactor, k, m.Attestation.Share, m.Attestation.Key)
}

// ackCoversBatch reports whether an acknowledgement contains a batch's hash. An empty late batch is never served, so it
// needs no acknowledgement.
func (r *verifier) ackCoversBatch(a *Ack, s Sum) bool {
	if slices.ContainsFunc(a.Sums, s.equal) {
		return true
	}
	if !s.Late || slices.ContainsFunc(a.Sums, func(o Sum) bool { return o.Round == s.Round && o.Late }) {
		return false
	}
	nothing, err := r.Scheme.Combine()
	return err == nil && nothing.Equal(s.Hash)
}

// liftHash converts a receipt's attested hash from the exchange's secret to the receiver's round key.
func (r *verifier) liftHash(m *Receipt) (sethash.Hash, error) {
	return r.Scheme.Lift(m.Attestation.Forward, m.Cofactor)
}
