// SPDX-License-Identifier: Apache-2.0

package hostile

import (
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/protocols"
)

// Attacks of a Forger.
const (
	Alter         = "alter"          // a relayer holds the keys of up to f validators, and all retired keys
	ByzantineSite = "byzantine-site" // a site certifies anything to its hub
	ByzantineHub  = "byzantine-hub"  // the hub certifies anything to one site
)

// ForgerAttacks lists the attacks of a Forger.
func ForgerAttacks() []string { return []string{Alter, ByzantineSite, ByzantineHub} }

const (
	// trialsPerAttack is the number of forgeries from which an attack chooses one.
	trialsPerAttack = 16
	// maxCaptured bounds the authentic operations that a Forger stores. At the bound, it drops the oldest.
	maxCaptured = 16
)

// Forger attacks the stream from one ledger to another. It takes an authentic or an invented operation, and changes any
// part of it. It then renews some or all of the hashes, proofs and signatures, as far as its keys allow.
//
// Ordering an operation costs far more than verifying it. Like a real attacker, a Forger therefore tries its forgeries
// on a copy of the receiving ledger, and prefers one that this copy accepts.
type Forger struct {
	From, To *Ledger
	// All lists all ledgers, including those that a restore has replaced.
	All []*Ledger
	// Byzantine gives the attacker the keys of all of the sender's validators. Otherwise, see drawKeys.
	Byzantine bool
	Rand      *rand.Rand

	mutator  mutator
	captured []federation.Operation // authentic operations, of this stream and of others

	// These fields are valid during one attack.
	source   *relayer.Source
	entry    *federation.Peer      // the receiver's entry for the sender
	expected federation.Validators // the validators that this entry names
	withheld map[protocols.NodeID]bool
	fresh    federation.Operation // an authentic operation that is due, or nil
	plain    bool                 // inventions are not mutated
}

// Attack returns an operation for the receiver, or nil if no attack is possible at present.
func (f *Forger) Attack() (op []byte) {
	f.source, f.entry = f.From.Source(), f.To.Peer(f.To.peerKey(f.From))
	if f.source == nil || f.entry == nil {
		return nil
	}
	var known bool
	if f.expected, known = f.From.validatorsKnownTo(f.entry, f.source); !known {
		return nil
	}
	f.mutator.rand = f.Rand
	f.capture()
	f.drawKeys()
	f.plain = f.oneIn(3)
	if f.entry.Frozen || f.Byzantine && f.oneIn(4) {
		op = f.forge()
	} else {
		op = f.chooseForgery()
	}
	if u, ok := decode(op).(*federation.Update); ok && f.Byzantine && len(u.Links) > 0 {
		last := federation.Validators{Cluster: u.Validators.Cluster, Record: &u.Links[len(u.Links)-1].Record}
		f.From.inventedValidators = append(f.From.inventedValidators, last)
	}
	return op
}

func (f *Forger) oneIn(n int) bool { return f.Rand.IntN(n) == 0 }

func decode(op []byte) federation.Operation {
	o, _ := federation.Decode(op) // nil if malformed
	return o
}

// chooseForgery returns the most dangerous of several forgeries: an accepted lie, or else any accepted forgery, or else
// a rejected one.
func (f *Forger) chooseForgery() (best []byte) {
	for range trialsPerAttack {
		op := f.forge()
		_, err := federation.Verify(f.To.View, op, f.To.Verify)
		if err == nil && !f.isTruthful(decode(op)) {
			return op
		}
		if err == nil || best == nil {
			best = op
		}
	}
	return best
}

// isTruthful reports whether an accepted operation tells the receiver only what the sender's state contains.
func (f *Forger) isTruthful(o federation.Operation) bool {
	if u, ok := o.(*federation.Update); ok && len(u.Links) > 0 {
		return f.isAuthentic(&u.Links[len(u.Links)-1])
	}
	k := f.From.peerKey(f.To)
	d, ok := o.(*federation.Delivery)
	sender := f.source.Peer(k)
	if !ok || sender == nil || d.Sender.In.Count > sender.In.Count || d.Sender.Frozen && !sender.Frozen {
		return false
	}
	for i, p := range d.Packets {
		n := d.After + uint64(i) + 1
		if row := f.source.Row(federation.RowKey{Pair: k, Number: n}); n > f.entry.In.Count && (row == nil || row.Packet != p) {
			return false
		}
	}
	return true
}

// capture obtains an authentic operation of the attacked stream, and one of any stream.
func (f *Forger) capture() {
	taken := f.entry.In.Count
	after := oneOf(f.Rand, taken, taken, taken, max(taken, 1)-1, taken/2, taken+1)
	f.fresh = f.captureFrom(f.source, f.To, relayer.Cursor{Epoch: f.entry.Epoch, Packets: after})
	if s := pickRandom(f.Rand, f.All).Source(); s != nil {
		at := relayer.Cursor{Epoch: oneOf(f.Rand, uint64(len(s.Links)), f.Rand.Uint64N(uint64(len(s.Links))+1))}
		f.captureFrom(s, oneOf(f.Rand, f.From, f.To, pickRandom(f.Rand, f.All)), at)
	}
}

func (f *Forger) captureFrom(s *relayer.Source, to *Ledger, at relayer.Cursor) federation.Operation {
	o := decode(s.Next(to.Chain(), at, oneOf(f.Rand, 1, 2, 4, federation.MaxPackets), true))
	if o != nil {
		f.mutator.observe(reflect.ValueOf(o).Elem())
		f.captured = append(f.captured[max(0, len(f.captured)+1-maxCaptured):], o)
	}
	return o
}

// forge returns one encoded forgery.
func (f *Forger) forge() []byte {
	var o federation.Operation
	var renewals []func()
	mutateAt := 0 // the number of renewals before the mutation
	if authentic := f.pickAuthentic(); authentic != nil {
		o = authentic
		renewals = f.renewalsOf(o)
		first := f.Rand.IntN(len(renewals) + 1)
		renewals = renewals[first : first+f.Rand.IntN(len(renewals)-first+1)]
	} else {
		o = f.invent()
		renewals = f.renewalsOf(o)
		mutateAt = f.Rand.IntN(len(renewals) + 1)
		if f.plain {
			mutateAt = -1
		}
	}
	for i, renew := range append(renewals, func() {}) {
		for more := i == mutateAt; more; more = f.oneIn(4) {
			f.mutator.mutate(reflect.ValueOf(o).Elem())
		}
		renew()
	}
	if d, ok := o.(*federation.Delivery); ok { // the encoding has one signature per signer
		d.Certificate.Signers = d.Certificate.Signers[:min(len(d.Certificate.Signers), len(d.Certificate.Signatures))]
	}
	op := o.Encode()
	if f.oneIn(16) {
		f.mutator.mutateList(reflect.ValueOf(&op).Elem(), reflect.Value{})
	}
	return op
}

// pickAuthentic returns a shallow copy of an authentic operation, which it may readdress to the receiver. It returns
// nil if the forgery is to be invented instead.
func (f *Forger) pickAuthentic() federation.Operation {
	if len(f.captured) == 0 || f.oneIn(2) || f.Byzantine && f.oneIn(2) {
		return nil
	}
	o := f.fresh
	if o == nil || f.oneIn(4) {
		o = pickRandom(f.Rand, f.captured)
	}
	readdress := func(h *federation.Header) {
		if f.oneIn(2) {
			h.Receiver = f.To.peerKey(f.From)
		}
	}
	if u, ok := o.(*federation.Update); ok {
		u = new(*u)
		u.Links = slices.Clone(u.Links)
		readdress(&u.Header)
		return u
	}
	d := new(*o.(*federation.Delivery))
	readdress(&d.Header)
	return d
}
