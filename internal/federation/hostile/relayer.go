// SPDX-License-Identifier: Apache-2.0

package hostile

import (
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/internal/federation/forge"
	"github.com/edgebft/edgebft/internal/federation/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Attacks of a Relayer.
const (
	Replay      = "replay"       // resends an earlier operation
	Reorder     = "reorder"      // sends packets ahead of their turn
	Overlap     = "overlap"      // starts with packets that the receiver already has
	Truncate    = "truncate"     // omits the last bytes or packets
	Alter       = "alter"        // changes one bit or field
	Misdirect   = "misdirect"    // sends an operation that is to or from another site
	RetiredKeys = "retired-keys" // signs a forgery with keys that the receiver knows to be retired
	RejectedTx  = "rejected"     // presents a rejected transaction as a packet
)

// RelayerAttacks lists the attacks of a Relayer.
func RelayerAttacks() []string {
	return []string{Replay, Reorder, Overlap, Truncate, Alter, Misdirect, RetiredKeys, RejectedTx}
}

// Relayer attacks the stream from one ledger to another. It holds no key of a current validator.
type Relayer struct {
	From, To *Ledger
	// Hub is From or To, and Others are its other sites.
	Hub    *Ledger
	Others []*Ledger
	Rand   *rand.Rand

	source   *relay.Source
	row      *federation.Peer // the receiver's
	captured [][]byte
}

// Attack returns an operation for the receiver, or nil if the attack is impossible at present.
func (r *Relayer) Attack(name string) []byte {
	if r.source, r.row = r.From.Source(), r.To.Peer(r.To.pair(r.From)); r.source == nil || r.row == nil {
		return nil
	}
	switch taken := r.row.In.Count; name {
	case Replay:
		return r.replay()
	case Reorder:
		if d := delivery(r.next(r.source, r.To, taken+1+r.Rand.Uint64N(2))); d != nil && len(d.Packets) > 0 {
			return d.Encode()
		}
	case Overlap:
		d := delivery(r.next(r.source, r.To, taken-min(taken, 1+r.Rand.Uint64N(2))))
		if d != nil && d.After < taken && taken < d.End() {
			return d.Encode()
		}
	case Truncate:
		return r.truncate(r.next(r.source, r.To, taken))
	case Alter:
		return r.alter(r.next(r.source, r.To, taken))
	case Misdirect:
		return r.misdirect()
	case RetiredKeys:
		return r.useRetiredKeys()
	case RejectedTx:
		return r.passOffRejected()
	}
	return nil
}

// next returns an authentic operation with a few packets, or nil.
func (r *Relayer) next(s *relay.Source, to *Ledger, after uint64) []byte {
	if s == nil {
		return nil
	}
	return s.Next(to.Chain(), relay.Cursor{Epoch: r.row.Epoch, Packets: after, Acks: r.row.Acked}, 1+r.Rand.IntN(4), true)
}

// delivery returns nil unless op is a DELIVER.
func delivery(op []byte) *federation.Delivery {
	o, _ := federation.Decode(op)
	d, _ := o.(*federation.Delivery)
	return d
}

func (r *Relayer) replay() (op []byte) {
	if len(r.captured) > 0 {
		op = pick(r.Rand, r.captured)
	}
	if next := r.next(r.source, r.To, 0); next != nil {
		r.captured = append(r.captured, next)
	}
	return op
}

func (r *Relayer) truncate(op []byte) []byte {
	if d := delivery(op); d != nil && len(d.Packets) > 1 {
		if d.Packets = d.Packets[:len(d.Packets)-1]; r.Rand.IntN(2) == 0 {
			d.Sender.Out.Count = d.End()
		}
		return d.Encode()
	}
	if op == nil {
		return nil
	}
	return op[:1+r.Rand.IntN(len(op)-1)]
}

func (r *Relayer) alter(op []byte) []byte {
	switch d, choice := delivery(op), r.Rand.IntN(8); {
	case op == nil:
		return nil
	case d == nil || choice == 0:
		op[r.Rand.IntN(len(op))] ^= 1 << r.Rand.IntN(8)
		return op
	default:
		r.alterField(d)
		return d.Encode()
	}
}

func (r *Relayer) alterField(d *federation.Delivery) {
	changes := []func(){
		func() { d.Sender.In.Count++ },
		func() { d.Sender.Frozen = !d.Sender.Frozen },
		func() { // a consistent state, with the signatures of a different state
			c := d.Certificate
			*d = *forge.Delivery(d.Header, r.row, r.row.Acked, payment(r.From, r.To, 1))
			c.Root = d.Certificate.Root
			d.Certificate = c
		},
	}
	if len(d.Packets) > 0 {
		p := &d.Packets[r.Rand.IntN(len(d.Packets))]
		changes = append(changes, func() { p.Amount++ }, func() { p.Key[0]++ }, func() { p.Account++ })
	}
	if len(d.Packets) > 1 {
		changes = append(changes, func() { slices.Reverse(d.Packets) })
	}
	pick(r.Rand, changes)()
}

func (r *Relayer) misdirect() []byte {
	if len(r.Others) == 0 {
		return nil
	}
	from, to := r.source, pick(r.Rand, r.Others)
	if r.To == r.Hub {
		from, to = to.Source(), r.Hub
	}
	d := delivery(r.next(from, to, r.row.In.Count))
	if d == nil {
		return nil
	}
	if d.Receiver = r.To.pair(r.From); r.Rand.IntN(3) == 0 {
		d.Sender.Terms = r.row.Terms
	}
	return d.Encode()
}

// useRetiredKeys needs f+1 retired keys of one epoch. It waits for the receiver's UPDATE, because the rules cannot
// reject such a forgery earlier.
func (r *Relayer) useRetiredKeys() []byte {
	if r.row.Epoch == 0 || r.row.Epoch > uint64(len(r.source.Links)) {
		return nil
	}
	past, current := r.source.Validators(r.Rand.Uint64N(r.row.Epoch)), r.source.Validators(r.row.Epoch)
	retired := forge.Keys(func(id protocols.NodeID) auth.Keys {
		if current.Record.Member(id) != nil {
			return nil
		}
		return r.From.Keys(id)
	})
	if r.Rand.IntN(3) == 0 { // the retired members, with the current epoch number
		past.Record = new(*past.Record)
		past.Record.Epoch = r.row.Epoch
	}
	header := federation.Header{Receiver: r.To.pair(r.From), Validators: past}
	d := forge.Delivery(header, r.row, r.row.Acked, payment(r.From, r.To, 1))
	if op := retired.Sign(d); len(d.Certificate.Signers) > int(past.Record.F) {
		return op
	}
	return nil
}

// passOffRejected combines a rejected payment with an authentic certificate of a history that contains it.
func (r *Relayer) passOffRejected() []byte {
	c := r.source.Certificate
	if len(r.From.Rejected) == 0 || c.Epoch != r.row.Epoch || c.Epoch > uint64(len(r.source.Links)) {
		return nil
	}
	tx := pick(r.Rand, r.From.Rejected)
	if tx.Applied > c.Applied {
		return nil
	}
	header := federation.Header{Receiver: r.To.pair(r.From), Validators: r.source.Validators(c.Epoch)}
	d := forge.Delivery(header, r.row, r.row.Acked, tx.Packet)
	d.Certificate = *c
	return d.Encode()
}
