// SPDX-License-Identifier: Apache-2.0

package baseline

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// node holds the state common to all baselines: the round counter and the received updates.
type node struct {
	*pag.Config
	env       protocols.Env
	plan      *pag.Plan
	isSource  bool
	nextRound uint64 // the round that begins next
	updates   map[Ref]*pag.Update
	arrivals  []arrival // the stored updates, in order of arrival
	// encodedTraffic counts the sent traffic if Config.Metered is set.
	encodedTraffic pag.Traffic
}

// Encoded returns the node's sent traffic by encoded size, if Config.Metered is set. Offers and requests count as
// Buffermap.
func (n *node) Encoded() pag.Traffic { return n.encodedTraffic }

func (n *node) send(to protocols.NodeID, m protocols.WireMessage) {
	n.countTraffic(m, 1)
	n.env.Send(to, m)
}

func (n *node) multicast(to protocols.Group, m protocols.WireMessage) {
	n.countTraffic(m, len(to))
	n.env.Multicast(to, m)
}

func (n *node) countTraffic(m protocols.WireMessage, copies int) {
	if !n.Metered {
		return
	}
	c := uint64(copies)
	bits := pag.EncodedBits(m)
	p, ok := m.(*Push)
	if !ok {
		n.encodedTraffic.Buffermap += c * bits
		return
	}
	for _, u := range p.Updates {
		n.encodedTraffic.Payload += c * 8 * uint64(len(u.Payload))
		bits -= 8 * uint64(len(u.Payload))
	}
	n.encodedTraffic.Copies += c * uint64(len(p.Updates))
	n.encodedTraffic.Exchange += c * bits
}

type arrival struct {
	*pag.Update
	round uint64
}

// Kinds of timer.
const (
	roundTimer uint32 = iota
	burstTimer
	pullTimer
)

func (n *node) start(env protocols.Env) {
	n.env, n.updates = env, make(map[Ref]*pag.Update)
	plan, err := n.Plans.Of(n.Genesis)
	if err != nil {
		panic(err) // pag.Config.Check was not called
	}
	n.plan = plan
	n.isSource = slices.Contains(plan.Sources, env.Self())
	if now := env.Clock(); now > n.Config.Start {
		n.nextRound = uint64(now.Sub(n.Config.Start)/n.Round) + 1
	}
	n.scheduleRound()
}

func (n *node) scheduleRound() {
	at := n.Config.Start.Add(time.Duration(n.nextRound) * n.Round)
	n.env.SetTimer(at.Sub(n.env.Clock()), roundTimer, 0)
}

// beginRound starts the next round and prunes expired updates. It returns the round's number and, at a source, the new
// updates.
func (n *node) beginRound() (round uint64, made []*pag.Update) {
	round = n.nextRound
	n.nextRound++
	n.scheduleRound()
	n.arrivals = slices.DeleteFunc(n.arrivals, func(a arrival) bool {
		if n.isCurrent(refOf(a.Update)) {
			return false
		}
		delete(n.updates, refOf(a.Update))
		return true
	})
	if n.isSource {
		for i, payload := range n.Produce(n.env.Self(), round) {
			u := &pag.Update{Source: n.env.Self(), Created: round, Index: uint32(i), Payload: payload}
			u.Proof = n.env.Auth().Sign(TagPush, n.digest(u))
			made = append(made, u)
		}
	}
	return round, made
}

// isCurrent reports whether r can identify an unexpired update of a source. It allows the next round because of clock
// skew. This check bounds the number of stored and requested updates.
func (n *node) isCurrent(r Ref) bool {
	return r.Created <= n.nextRound && r.Created+uint64(n.Expiry) >= n.nextRound-1 &&
		r.Index < pag.MaxUpdates && slices.Contains(n.plan.Sources, r.Source)
}

func refOf(u *pag.Update) Ref { return Ref{Source: u.Source, Created: u.Created, Index: u.Index} }

// digest returns the digest that the update's source signs.
func (n *node) digest(u *pag.Update) protocols.Digest {
	unsigned := pag.Update{Source: u.Source, Created: u.Created, Index: u.Index, Payload: u.Payload}
	b, err := unsigned.MarshalMsg(nil)
	if err != nil {
		panic(err) // generated codecs do not fail
	}
	return n.env.Auth().Digest(b)
}

func (n *node) isAuthentic(u *pag.Update) bool {
	return n.env.Auth().VerifyPart(&protocols.Part{
		Kind: protocols.PartSignature, Signer: u.Source, Path: n.env.Path(), Type: TagPush, Digest: n.digest(u),
		Proof: u.Proof,
	}, 0, 0)
}

// accept stores, delivers and returns the new, valid updates of a PUSH.
func (n *node) accept(m *Push) (fresh []*pag.Update) {
	if n.nextRound == 0 || n.isSource {
		return nil
	}
	for _, u := range m.Updates {
		if u == nil || n.updates[refOf(u)] != nil || !n.isCurrent(refOf(u)) || !n.isAuthentic(u) {
			continue
		}
		n.updates[refOf(u)] = u
		n.arrivals = append(n.arrivals, arrival{u, n.nextRound - 1})
		if n.Deliver != nil {
			n.Deliver(n.env.Self(), n.env.Now(), n.nextRound-1, u)
		}
		fresh = append(fresh, u)
	}
	return fresh
}

// onOfferOrWant handles OFFER and WANT. It requests a missing update only if shouldRequest returns true for it.
func (n *node) onOfferOrWant(from protocols.NodeID, m protocols.Message, repair bool, shouldRequest func(Ref) bool) {
	if n.nextRound == 0 || n.isSource {
		return
	}
	switch m := m.(type) {
	case *Offer:
		var w Want
		for _, r := range m.Updates {
			if n.updates[r] == nil && n.isCurrent(r) && shouldRequest(r) {
				w.Updates = append(w.Updates, r)
			}
		}
		if len(w.Updates) > 0 {
			n.send(from, &w)
		}
	case *Want:
		p := Push{Repair: repair}
		for _, r := range m.Updates {
			if u := n.updates[r]; u != nil {
				p.Updates = append(p.Updates, u)
			}
		}
		if len(p.Updates) > 0 {
			n.send(from, &p)
		}
	}
}

// newOffer returns an Offer of the given updates.
func newOffer(list []*pag.Update) *Offer {
	o := &Offer{Updates: make([]Ref, len(list))}
	for i, u := range list {
		o.Updates[i] = refOf(u)
	}
	return o
}
