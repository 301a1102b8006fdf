// SPDX-License-Identifier: Apache-2.0

package hostile

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// drawKeys chooses the keys that the attacker holds during one attack. A relayer holds as many keys as possible, but
// at most f of any epoch that the receiver still trusts or will trust. Keys that the sender has retired thus count
// until the receiver has the UPDATE, because the rules cannot detect such a forgery earlier.
func (f *Forger) drawKeys() {
	if f.Byzantine {
		return
	}
	f.withheld = make(map[protocols.NodeID]bool)
	var trusted []*epoch.Record
	var candidates []protocols.NodeID
	for number := min(f.entry.Epoch, uint64(len(f.source.Links))); number <= uint64(len(f.source.Links)); number++ {
		r := f.source.Validators(number).Record
		trusted = append(trusted, r)
		for _, i := range f.Rand.Perm(len(r.Members)) {
			if id := r.Members[i].ID; !f.withheld[id] {
				f.withheld[id], candidates = true, append(candidates, id)
			}
		}
	}
	if f.oneIn(2) { // otherwise the epoch that the receiver has stored comes first
		slices.Reverse(candidates)
	}
	for _, id := range candidates {
		f.withheld[id] = slices.ContainsFunc(trusted, func(r *epoch.Record) bool {
			return r.Member(id) != nil && len(f.heldRanks(r)) >= int(r.F)
		})
	}
}

// heldRanks returns the ranks of the members whose keys the attacker holds.
func (f *Forger) heldRanks(r *epoch.Record) (ranks []int) {
	for rank := range r.Members {
		if id := r.Members[rank].ID; id.IsReplica() && !f.withheld[id] {
			ranks = append(ranks, rank)
		}
	}
	return ranks
}

// renewalsOf returns the steps that make an operation consistent again, from its content to its signatures.
func (f *Forger) renewalsOf(o federation.Operation) []func() {
	d, ok := o.(*federation.Delivery)
	if !ok {
		return []func(){func() { f.signLinks(o.(*federation.Update)) }}
	}
	var lastHead federation.Hash
	return []func(){func() { lastHead = f.renewStream(d) }, func() { renewProofs(d, lastHead) }, func() { f.signCertificate(d) }}
}

// renewStream makes the sender's stream continue the receiver's with the delivery's packets, and returns the hash of
// the last packet. It may claim that more packets follow.
func (f *Forger) renewStream(d *federation.Delivery) federation.Hash {
	s := f.entry.In
	s.Count = max(s.Count, d.After)
	for i := s.Count - d.After; i < uint64(len(d.Packets)); i++ {
		s = s.Extend(d.Receiver.Reverse(), &d.Packets[i])
	}
	d.Sender.Out = s
	if f.oneIn(4) {
		d.Sender.Out = s.Extend(d.Receiver.Reverse(), new(federation.Packet))
	}
	return s.Head
}

// renewProofs invents a state that contains the rows of a delivery, and makes the certificate name its root.
func renewProofs(d *federation.Delivery, lastHead federation.Hash) {
	var tree merkle.Tree
	sender := d.Receiver.Reverse()
	senderKey, lastKey := sender.Append(nil), federation.RowKey{Pair: sender, Number: d.End()}.Append(nil)
	tree.Set(federation.Table, senderKey, d.Sender.Append(nil))
	if d.IsPartial() {
		last := federation.Row{Packet: d.Packets[len(d.Packets)-1], Head: lastHead}
		tree.Set(federation.Table, lastKey, last.Append(nil))
		d.LastProof, _ = tree.Prove(merkle.Path(federation.Table, lastKey))
	}
	d.SenderProof, _ = tree.Prove(merkle.Path(federation.Table, senderKey))
	d.Certificate.Root = tree.Root()
}

func (f *Forger) signCertificate(d *federation.Delivery) {
	if f.oneIn(12) { // keep the signatures on another state
		return
	}
	c, r := &d.Certificate, d.Validators.Record
	c.Epoch, c.Signers, c.Signatures = r.Epoch, nil, nil
	for _, s := range f.sign(r, f.oneIn(5), func(keys auth.Keys) []byte { return forge.SignCertificate(keys, c) }) {
		c.Signers, c.Signatures = append(c.Signers, protocols.NodeID(s.rank)), append(c.Signatures, s.signature)
	}
}

func (f *Forger) isAuthentic(l *epoch.Link) bool {
	i := l.Record.Epoch - 1
	return i < uint64(len(f.source.Links)) && reflect.DeepEqual(l.Record, f.source.Links[i].Record)
}

// signLinks signs the links that the sender never produced. One link of the chain may get too few signatures, or those
// of the wrong epoch.
func (f *Forger) signLinks(u *federation.Update) {
	u.Links = slices.Clone(u.Links)
	old, defective := u.Validators.Record, f.Rand.IntN(2*len(u.Links)+1)
	for i := range u.Links {
		l, signers := &u.Links[i], old
		if i == defective && f.oneIn(3) {
			signers = oneOf(f.Rand, &l.Record, u.Validators.Record, f.source.Founding)
		}
		if !f.isAuthentic(l) {
			l.Signers, l.Signatures = nil, nil
			for _, s := range f.sign(signers, i == defective, func(keys auth.Keys) []byte { return forge.SignLink(keys, old.Epoch, l) }) {
				l.Signers, l.Signatures = append(l.Signers, s.id), append(l.Signatures, s.signature)
			}
		}
		old = &l.Record
	}
}

// vote is a signature, and the member that it claims to be from.
type vote struct {
	rank      int
	id        protocols.NodeID
	signature []byte
}

// sign signs with the members' keys that the attacker holds, or with fewer if partly is set. It may fill up the missing
// signatures with repeated ones, with those of outsiders, or with signatures in the name of other members.
func (f *Forger) sign(r *epoch.Record, partly bool, signWith func(auth.Keys) []byte) (votes []vote) {
	ranks := f.heldRanks(r)
	if partly && len(ranks) > 0 {
		count := f.Rand.IntN(len(ranks))
		ranks = ranks[f.Rand.IntN(len(ranks)-count+1):][:count]
	}
	for _, rank := range ranks {
		votes = append(votes, vote{rank, r.Members[rank].ID, signWith(f.From.Keys(r.Members[rank].ID))})
	}
	if len(votes) == len(r.Members) || f.oneIn(2) {
		return votes
	}
	weakQuorum := int(min(r.F, uint32(len(r.Members)-1))) + 1
	count, method := oneOf(f.Rand, weakQuorum, len(r.Members)-weakQuorum+1, len(r.Members)), f.Rand.IntN(3)
	for rank := 0; len(votes) < count; rank++ {
		switch outsider := firstOutsider + protocols.NodeID(32+rank); {
		case method == 0 && len(ranks) > 0:
			votes = append(votes, votes[rank%len(ranks)])
		case method == 1 || rank >= len(r.Members):
			votes = append(votes, vote{len(r.Members) + rank, outsider, signWith(f.From.Keys(outsider))})
		case !slices.Contains(ranks, rank):
			votes = append(votes, vote{rank, r.Members[rank].ID, signWith(f.From.Keys(outsider))})
		}
	}
	if !f.oneIn(4) {
		slices.SortStableFunc(votes, func(a, b vote) int { return cmp.Compare(a.rank, b.rank) })
	}
	return votes
}
