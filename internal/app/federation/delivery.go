// SPDX-License-Identifier: Apache-2.0

package federation

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// MaxPackets is the maximum number of packets in a Delivery.
const MaxPackets = 512

// Delivery (DELIVER) carries packets and acknowledgements to another ledger, with Merkle proofs that they are in the
// sender's certified state. A proof of inclusion in a block would not be enough, because blocks also contain rejected
// transactions.
type Delivery struct {
	Header
	// Certificate certifies the sender's state. It belongs to the same epoch as Header.Validators.
	Certificate smr.Certificate
	// Sender is the [Peer] entry that the sending ledger stores for the receiver.
	Sender      Peer
	SenderProof merkle.Proof
	// After is the number of packets in the stream that precede Packets.
	After   uint64
	Packets []Packet
	// LastProof is the Merkle proof of the last packet's [Row]. It is encoded only if IsPartial returns true.
	LastProof merkle.Proof

	streamAfterPacket []Stream // set by verify: the receiver's stream after each new packet
}

// End returns the sequence number of the last packet.
func (d *Delivery) End() uint64 { return d.After + uint64(len(d.Packets)) }

// IsPartial reports whether the sender's stream has further packets after those in d. A partial delivery needs
// LastProof; in a complete delivery, the stream's head hash proves the packets.
func (d *Delivery) IsPartial() bool { return len(d.Packets) > 0 && d.End() < d.Sender.Out.Count }

// Encode returns the delivery as an encoded ledger operation.
func (d *Delivery) Encode() []byte {
	c := &d.Certificate
	b := be.AppendUint64(d.encode(kindDelivery, 1536+PacketSize*len(d.Packets)), c.Applied)
	b = appendCount(append(append(append(b, c.Block[:]...), c.Root[:]...), c.State[:]...), len(c.Signers))
	for i, signer := range c.Signers {
		b = append(append(b, byte(signer)), c.Signatures[i]...)
	}
	b = appendProof(d.Sender.Append(b), &d.SenderProof)
	b = appendCount(be.AppendUint64(b, d.After), len(d.Packets))
	for i := range d.Packets {
		b = d.Packets[i].append(b)
	}
	if d.IsPartial() {
		b = appendProof(b, &d.LastProof)
	}
	return b
}

func (r *reader) readDelivery(h Header) *Delivery {
	d := &Delivery{Header: h}
	c := &d.Certificate
	*c = smr.Certificate{Epoch: h.Validators.Record.Epoch, Applied: r.u64(), Block: r.hash(), Root: r.hash(), State: r.hash()}
	for range r.readCount(MaxValidators, 1+protocols.SignatureSize) {
		c.Signers = append(c.Signers, protocols.NodeID(r.u8()))
		c.Signatures = append(c.Signatures, r.take(protocols.SignatureSize))
	}
	r.require(d.Sender.Decode(r.take(PeerSize)))
	d.SenderProof, d.After, d.Packets = r.readProof(), r.u64(), make([]Packet, r.readCount(MaxPackets, PacketSize))
	for i := range d.Packets {
		d.Packets[i] = r.readPacket()
	}
	r.require(d.After <= d.End() && d.End() <= d.Sender.Out.Count)
	if d.IsPartial() {
		d.LastProof = r.readProof()
	}
	return d
}

func (d *Delivery) advances(p *Peer) bool {
	return len(d.Packets) > 0 && d.End() > p.In.Count || d.Sender.In.Count > p.Acked || d.endsStream(p)
}

// endsStream reports whether the sender has frozen the receiver, and the receiver has all of the sender's packets.
func (d *Delivery) endsStream(p *Peer) bool {
	return d.Sender.Frozen && p.In.Count >= d.Sender.Out.Count
}

func (d *Delivery) verify(p *Peer, verify protocols.Verify) error {
	if d.Sender.Terms != p.Terms {
		return ErrTerms
	}
	if err := d.verifyProofs(p, verify); err != nil {
		return fmt.Errorf("%w: %w", ErrProof, err)
	}
	return nil
}

func (d *Delivery) verifyProofs(p *Peer, verify protocols.Verify) error {
	if d.After > p.In.Count {
		return fmt.Errorf("the delivery skips packet %d", p.In.Count+1)
	}
	if d.Sender.In.Count > p.Out.Count {
		return fmt.Errorf("the peer acknowledges %d packets, but only %d were sent", d.Sender.In.Count, p.Out.Count)
	}
	if err := d.Validators.VerifyCertificate(&d.Certificate, verify); err != nil {
		return err
	}
	sender, root := d.Receiver.Reverse(), d.Certificate.Root
	if err := d.SenderProof.Verify(root, Table, sender.Append(nil), d.Sender.Append(nil)); err != nil {
		return err
	}
	if d.End() <= p.In.Count {
		return nil
	}
	in := p.In
	for in.Count < d.End() {
		in = in.Extend(sender, &d.Packets[in.Count-d.After])
		d.streamAfterPacket = append(d.streamAfterPacket, in)
	}
	if d.IsPartial() {
		last := Row{d.Packets[len(d.Packets)-1], in.Head}
		return d.LastProof.Verify(root, Table, RowKey{sender, in.Count}.Append(nil), last.Append(nil))
	}
	if in.Head != d.Sender.Out.Head {
		return fmt.Errorf("the packets up to %d do not hash to the head of the stream", in.Count)
	}
	return nil
}

func (d *Delivery) apply(l Ledger) (outcomes []Outcome) {
	k := d.Receiver
	acknowledge(l, k, d.Sender.In.Count) // do this first, to free room in the stream for returned payments
	for i, packet := range d.Packets[len(d.Packets)-len(d.streamAfterPacket):] {
		if !isLegitimatePacket(l, k, &packet) {
			freeze(l, k)
			return outcomes
		}
		l.WritablePeer(k).In = d.streamAfterPacket[i]
		take := receiveReturn
		if packet.Kind == Payment {
			take = receivePayment
		}
		outcomes = append(outcomes, take(l, k, packet))
	}
	if d.endsStream(l.Peer(k)) {
		freeze(l, k)
	}
	return outcomes
}
