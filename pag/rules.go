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

// rules judges what nodes sign by what is public: configuration, epochs and keys. Nodes
// apply them to what they receive, and everybody to verdicts, so that both agree.
type rules struct {
	*Config
	auth  protocols.Auth
	path  string
	plans []*Plan                                             // of the latest epochs, in their order
	judge func(a protocols.Auth, payload, proof []byte) error // that of Config.Certified
}

// plan returns the plan of a round, nil if it is not known (any more).
func (r *rules) plan(round uint64) *Plan {
	for i := len(r.plans) - 1; i >= 0; i-- {
		if r.plans[i].First <= round {
			return r.plans[i]
		}
	}
	return nil
}

// planned returns the relations of the round of an exchange, and whether it belongs there.
func (r *rules) planned(x *Exchange) (*Round, bool) {
	p := r.plan(x.Round)
	if p == nil || p.Number != x.Epoch {
		return nil, false
	}
	at := p.Round(x.Round)
	return at, slices.Contains(at.Successors(x.From), x.To)
}

// expected is the number of predecessors of a node in a round; ok is false if nobody knows.
func (r *rules) expected(node protocols.NodeID, round uint64) (k int, ok bool) {
	p := r.plan(round)
	if p == nil {
		return 0, false
	}
	return len(p.Round(round).Predecessors(node)), true
}

// forwards reports whether an update that came as content in a round has to be forwarded.
func (r *rules) forwards(u *Update, round uint64) bool {
	return u.Created+uint64(r.Expiry) >= round+uint64(r.Window)
}

// owner is the receiver's side of an exchange.
type owner interface {
	// update returns what a place in the buffermap stands for, nil if there is no such.
	update(place uint32) *Update
	// owns reports whether the buffermap has an update.
	owns(u *Update) bool
	// genuine reports whether an update is one of its source.
	genuine(u *Update) bool
}

// serve judges a Serve by the KeyResponse that it answers, and returns the sums that have to
// be acknowledged.
func (r *rules) serve(k *KeyResponse, s *Serve, own owner) ([]Sum, error) {
	a := &s.Attestation
	x := &a.Exchange
	if !bytes.Equal(a.Share, k.Share) || !bytes.Equal(a.Key, k.Key) {
		return nil, errors.New("the attestation has different commitments")
	}
	if err := r.batches(x, s.Batches); err != nil {
		return nil, err
	}
	list := rooms.Get().(*room)
	defer list.free()
	sums := make([]Sum, len(s.Batches))
	for i := range s.Batches {
		b := &s.Batches[i]
		list.all = list.all[:0]
		for j := range b.Items {
			it := &b.Items[j]
			u := it.Update
			if u == nil {
				if u = own.update(it.Owned); u == nil {
					return nil, fmt.Errorf("position %d is not in the buffermap", it.Owned)
				}
			} else if err := r.content(x, b, it, own); err != nil {
				return nil, err
			}
			if it.Count == 0 {
				return nil, errors.New("an item has a count of zero")
			}
			t := sethash.Term{Element: u.element(r.auth, r.Scheme), Count: it.Count}
			list.all = append(list.all, t)
			if it.Update != nil && r.forwards(u, x.Round) {
				list.forward = append(list.forward, t)
			} else {
				list.rest = append(list.rest, t)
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
	}{{list.forward, a.Forward}, {list.rest, a.Rest}} {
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

// answers reports whether a Serve is one to this KeyResponse, and its attestation for it. If it
// is not, its signer did not say what is in it.
func (r *rules) answers(k *KeyResponse, s *Serve) bool {
	return s.Attestation.Exchange == k.Exchange && s.Response == k.digest(r.auth) && s.Attestation.Content == s.digest(r.auth)
}

// batches checks that a Serve has batches of the last rounds only, each once and with a key of
// the right size: first what came in time, then what came late. One that is missing shows in the
// acknowledgement, and is up to the monitors: the sender may have been away.
func (r *rules) batches(x *Exchange, list []Batch) error {
	window, before, late := uint64(r.Window), x.Round, false
	if !r.plan(x.Round).Has(x.From) { // a source makes its own
		window, before = 0, x.Round+1
	}
	for i := range list {
		b := &list[i]
		if b.Late && !late {
			window, before, late = window+1, max(x.Round, 1)-1, true
		}
		if b.Late != late || b.Round >= before || b.Round+window < x.Round || b.Late && len(b.Items) == 0 {
			return fmt.Errorf("batch %d is of round %d, late: %v, with %d items, in round %d", i, b.Round, b.Late, len(b.Items), x.Round)
		}
		before = b.Round
		k, ok := r.expected(x.From, b.Round)
		if !ok {
			continue // before what a newcomer knows
		}
		if err := r.Scheme.CheckKey(b.Key, k, b.Commitment); err != nil {
			return err
		}
	}
	return nil
}

// content judges an update that came with an exchange.
func (r *rules) content(x *Exchange, b *Batch, it *Item, own owner) error {
	u := it.Update
	p := r.plan(u.Created)
	end := u.Created + uint64(r.Expiry)
	if b.Late {
		end++ // it was worth forwarding when it should have come
	}
	switch {
	case it.Owned != 0:
		return errors.New("an item has both content and a buffermap position")
	case u.Created > x.Round || u.Created == x.Round && u.Source != x.From || r.Certified != nil && !r.plan(x.Round).Has(x.From) && u.Created != x.Round:
		return fmt.Errorf("an update of round %d in round %d", u.Created, x.Round)
	case end < x.Round:
		return fmt.Errorf("an update of round %d, which expired, in round %d", u.Created, x.Round)
	case u.Index >= MaxUpdates || p != nil && !slices.Contains(p.Sources, u.Source) ||
		p == nil && r.plan(x.Round).Has(u.Source): // a newcomer would be convicted of forwarding it
		return fmt.Errorf("update %d of node %d, which is not a source of such updates", u.Index, u.Source)
	case own.owns(u):
		return errors.New("served content is already in the buffermap")
	case !own.genuine(u):
		return errors.New("served content is not signed by its source")
	}
	return nil
}

// genuine checks the proof of an update.
func (r *rules) genuine(u *Update) bool {
	if r.Certified != nil {
		if r.judge == nil {
			r.judge = r.Certified.Judge()
		}
		proof := r.Certified.ProofOf(u)
		if r.Certified.Signed {
			p := u.part(r.auth, r.path)
			if p.Digest, p.Proof = u.vouched(r.auth, proof), u.Proof[len(proof):]; !r.auth.VerifyPart(&p, 0, 0) {
				return false
			}
		}
		return r.judge(r.auth, u.Payload, proof) == nil
	}
	p := u.part(r.auth, r.path)
	return r.auth.VerifyPart(&p, 0, 0)
}

// receipt checks what the signatures in a Receipt do not cover, but for its cofactor.
func (r *rules) receipt(m *Receipt) bool {
	return m.Attestation.Exchange == m.Ack.Exchange && m.Ack.Attestation == m.Attestation.digest(r.auth) && m.Ack.Cofactor == cofactorDigest(r.auth, m.Cofactor)
}

// cofactor checks the cofactor of a receipt.
func (r *rules) cofactor(m *Receipt) error {
	x := &m.Ack.Exchange
	k, ok := r.expected(x.To, x.Round)
	if !ok {
		return nil
	}
	return r.Scheme.CheckCofactor(m.Cofactor, k, m.Attestation.Share, m.Attestation.Key)
}

// acknowledges reports whether an acknowledgement has the sum of a batch. A late batch of
// which nothing has to be forwarded does not come.
func (r *rules) acknowledges(a *Ack, s Sum) bool {
	if slices.ContainsFunc(a.Sums, s.equal) {
		return true
	}
	if !s.Late || slices.ContainsFunc(a.Sums, func(o Sum) bool { return o.Round == s.Round && o.Late }) {
		return false
	}
	nothing, err := r.Scheme.Combine()
	return err == nil && nothing.Equal(s.Hash)
}

// lift computes what the designated monitor has to tell the others.
func (r *rules) lift(m *Receipt) (sethash.Hash, error) {
	return r.Scheme.Lift(m.Attestation.Forward, m.Cofactor)
}
