// SPDX-License-Identifier: Apache-2.0

package hostile

import (
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// firstOutsider is the lowest id of the validators that an attacker invents. No simulated cluster has such a member.
const firstOutsider protocols.NodeID = 200

// invent returns an operation that the sender never produced. It lacks proofs and signatures; see renewalsOf.
func (f *Forger) invent() federation.Operation {
	h := federation.Header{Receiver: f.To.peerKey(f.From), Validators: f.drawValidators()}
	if f.oneIn(4) || f.entry.Epoch < uint64(len(f.source.Links)) && f.oneIn(2) {
		return &federation.Update{Header: h, Links: f.inventLinks(h.Validators.Record.Epoch)}
	}
	d := &federation.Delivery{
		Header: h, Certificate: *f.source.Certificate, After: f.entry.In.Count,
		Sender: federation.Peer{Terms: f.entry.Terms, Frozen: f.oneIn(16)},
	}
	d.Certificate.Applied = max(d.Certificate.Applied, 1)
	d.Sender.In.Count = oneOf(f.Rand, f.entry.Acked, f.entry.Out.Count, f.Rand.Uint64N(f.entry.Out.Count+2))
	count := f.Rand.IntN(5)
	if f.oneIn(8) { // enough returned payments to overfill the stream in the other direction
		count = 2*min(int(f.entry.Terms.Window), 16) + 1
	}
	for range count {
		d.Packets = append(d.Packets, f.inventPacket())
	}
	if count > 0 && f.oneIn(6) {
		d.Packets[f.Rand.IntN(count)].Amount = f.drawCriticalAmount(d.Packets)
	}
	return d
}

// drawValidators usually returns the validators that the receiver expects. Otherwise it returns those of another epoch
// or invented ones, which may be labelled with the expected epoch.
func (f *Forger) drawValidators() federation.Validators {
	if !f.oneIn(4) {
		return f.expected
	}
	v := f.source.Validators(f.Rand.Uint64N(uint64(len(f.source.Links)) + 1))
	if f.oneIn(2) {
		v.Record = f.inventRecord(f.entry.Epoch + 1)
	}
	if f.oneIn(2) {
		v.Record = new(*v.Record)
		v.Record.Epoch = f.entry.Epoch
	}
	return v
}

func (f *Forger) inventRecord(number uint64) *epoch.Record {
	return f.From.Public.Record(number, oneOf(f.Rand, 0, 1, 1, 2, 3), firstOutsider+protocols.NodeID(f.Rand.IntN(4)))
}

// inventLinks returns a chain that starts at the given epoch. Some or all of the authentic links come first.
func (f *Forger) inventLinks(from uint64) []epoch.Link {
	authentic := f.source.Links[min(from, uint64(len(f.source.Links))):]
	links := slices.Clone(authentic[:oneOf(f.Rand, len(authentic), f.Rand.IntN(len(authentic)+1))])
	count := 1
	if f.Byzantine || f.oneIn(4) {
		count = oneOf(f.Rand, 1, 2, 3, 3, 4, 1+f.Rand.IntN(federation.MaxLinks+1))
	}
	for range count {
		links = append(links, epoch.Link{Record: *f.inventRecord(from + uint64(len(links)) + 1)})
	}
	return links
}

// inventPacket returns a payment or a returned payment. Most of them take a route that is possible on this stream,
// because any other route freezes the sender and so ends the attack.
func (f *Forger) inventPacket() federation.Packet {
	source, destination := f.From, f.To
	if other := pickRandom(f.Rand, f.All); f.oneIn(32) {
		source, destination = other, pickRandom(f.Rand, f.All)
	} else if other != f.From && f.entry.IsSite(f.To.peerKey(f.From)) {
		destination = other
	} else if other != f.From && other != f.To {
		source = other
	}
	p := newPayment(source, destination, 1+f.Rand.Uint64N(1000))
	if f.oneIn(3) {
		p = newPayment(destination, source, p.Amount)
		p.Kind = federation.ReturnUnknownKey + federation.Kind(f.Rand.IntN(4))
	}
	p.Nonce = f.Rand.Uint64N(4)
	if f.oneIn(3) {
		p.Key, p.Account = [32]byte{}, oneOf(f.Rand, 0, ^uint64(0))
	}
	return p
}

// drawCriticalAmount returns an amount near the most that the receiver can accept, alone or with the other packets.
func (f *Forger) drawCriticalAmount(packets []federation.Packet) uint64 {
	limit := federation.MaxSupply - federation.Supply(f.To.View)
	if k := f.To.peerKey(f.From); f.entry.IsSite(k) {
		limit = f.entry.Backing(k)
	}
	return oneOf(f.Rand, 0, limit/2, limit-1, limit, limit, limit+1, -packets[0].Amount, 1<<63)
}
