// SPDX-License-Identifier: Apache-2.0

package hostile

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Attacks of a Relayer.
const (
	Replay      = "replay"       // resends an earlier operation
	Reorder     = "reorder"      // skips the packets that the receiver expects next
	Overlap     = "overlap"      // starts with packets that the receiver already has
	Truncate    = "truncate"     // omits the last bytes or packets
	Misdirect   = "misdirect"    // sends an operation that is to or from another site
	RetiredKeys = "retired-keys" // signs a forgery with keys that the receiver knows to be retired
	RejectedTx  = "rejected"     // presents a rejected transaction as a packet
)

// RelayerAttacks lists the attacks of a Relayer.
func RelayerAttacks() []string {
	return []string{Replay, Reorder, Overlap, Truncate, Misdirect, RetiredKeys, RejectedTx}
}

// Relayer attacks the stream from one ledger to another. The attacker holds no key of a current validator.
type Relayer struct {
	From, To *Ledger
	// Hub is the federation's hub, which equals either From or To. Others lists the remaining sites.
	Hub    *Ledger
	Others []*Ledger
	Rand   *rand.Rand

	source      *relayer.Source
	senderEntry *federation.Peer // the receiver's entry for the sender
	capturedOps [][]byte
}

// Attack returns an operation for the receiver, or nil if the attack is impossible at present.
func (r *Relayer) Attack(name string) []byte {
	if r.source, r.senderEntry = r.From.Source(), r.To.Peer(r.To.peerKey(r.From)); r.source == nil ||
		r.senderEntry == nil {
		return nil
	}
	switch taken := r.senderEntry.In.Count; name {
	case Replay:
		return r.replay()
	case Reorder:
		if d := decodeDelivery(r.nextAuthenticOp(r.source, r.To, taken+1+r.Rand.Uint64N(2))); d != nil &&
			len(d.Packets) > 0 {
			return d.Encode()
		}
	case Overlap:
		d := decodeDelivery(r.nextAuthenticOp(r.source, r.To, taken-min(taken, 1+r.Rand.Uint64N(2))))
		if d != nil && d.After < taken && taken < d.End() {
			return d.Encode()
		}
	case Truncate:
		return r.truncate(r.nextAuthenticOp(r.source, r.To, taken))
	case Misdirect:
		return r.misdirect()
	case RetiredKeys:
		return r.useRetiredKeys()
	case RejectedTx:
		return r.forgeFromRejected()
	}
	return nil
}

// nextAuthenticOp returns an authentic operation with a few packets, or nil.
func (r *Relayer) nextAuthenticOp(s *relayer.Source, to *Ledger, after uint64) []byte {
	if s == nil {
		return nil
	}
	return s.Next(to.Chain(), relayer.Cursor{Epoch: r.senderEntry.Epoch, Packets: after, Acks: r.senderEntry.Acked},
		1+r.Rand.IntN(4), true)
}

// decodeDelivery decodes a DELIVER operation. It returns nil for any other input.
func decodeDelivery(op []byte) *federation.Delivery {
	o, _ := federation.Decode(op)
	d, _ := o.(*federation.Delivery)
	return d
}

func (r *Relayer) replay() (op []byte) {
	if len(r.capturedOps) > 0 {
		op = pickRandom(r.Rand, r.capturedOps)
	}
	if next := r.nextAuthenticOp(r.source, r.To, 0); next != nil {
		r.capturedOps = append(r.capturedOps, next)
	}
	return op
}

func (r *Relayer) truncate(op []byte) []byte {
	if d := decodeDelivery(op); d != nil && len(d.Packets) > 1 {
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

func (r *Relayer) misdirect() []byte {
	if len(r.Others) == 0 {
		return nil
	}
	from, to := r.source, pickRandom(r.Rand, r.Others)
	if r.To == r.Hub {
		from, to = to.Source(), r.Hub
	}
	d := decodeDelivery(r.nextAuthenticOp(from, to, r.senderEntry.In.Count))
	if d == nil {
		return nil
	}
	if d.Receiver = r.To.peerKey(r.From); r.Rand.IntN(3) == 0 {
		d.Sender.Terms = r.senderEntry.Terms
	}
	return d.Encode()
}

// useRetiredKeys forges a delivery with f+1 retired keys of one past epoch, or returns nil. It uses only keys that the
// receiver knows to be retired, because the rules cannot detect such a forgery before the receiver has applied the
// UPDATE.
func (r *Relayer) useRetiredKeys() []byte {
	if r.senderEntry.Epoch == 0 || r.senderEntry.Epoch > uint64(len(r.source.Links)) {
		return nil
	}
	past, current := r.source.Validators(r.Rand.Uint64N(r.senderEntry.Epoch)), r.source.Validators(r.senderEntry.Epoch)
	retired := forge.Keys(func(id protocols.NodeID) auth.Keys {
		if current.Record.Member(id) != nil {
			return nil
		}
		return r.From.Keys(id)
	})
	if r.Rand.IntN(3) == 0 { // label the retired members with the current epoch number
		past.Record = new(*past.Record)
		past.Record.Epoch = r.senderEntry.Epoch
	}
	header := federation.Header{Receiver: r.To.peerKey(r.From), Validators: past}
	d := forge.Delivery(header, r.senderEntry, r.senderEntry.Acked, newPayment(r.From, r.To, 1))
	if op := retired.Sign(d); len(d.Certificate.Signers) > int(past.Record.F) {
		return op
	}
	return nil
}

// forgeFromRejected presents a rejected payment as a packet. The delivery carries an authentic certificate from after
// the payment was ordered.
func (r *Relayer) forgeFromRejected() []byte {
	c := r.source.Certificate
	if len(r.From.Rejected) == 0 || c.Epoch != r.senderEntry.Epoch || c.Epoch > uint64(len(r.source.Links)) {
		return nil
	}
	tx := pickRandom(r.Rand, r.From.Rejected)
	if tx.Applied > c.Applied {
		return nil
	}
	header := federation.Header{Receiver: r.To.peerKey(r.From), Validators: r.source.Validators(c.Epoch)}
	d := forge.Delivery(header, r.senderEntry, r.senderEntry.Acked, tx.Packet)
	d.Certificate = *c
	return d.Encode()
}
