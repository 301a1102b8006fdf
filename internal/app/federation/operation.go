// SPDX-License-Identifier: Apache-2.0

package federation

import (
	"bytes"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// operationPrefix begins every UPDATE and DELIVER. Its sixth byte is not a valid transaction type, so these operations
// cannot be mistaken for marketplace transactions.
const operationPrefix = "RELAY/v1"

const (
	kindUpdate   = 1
	kindDelivery = 2
)

// Header is the part that [Update] and [Delivery] have in common.
type Header struct {
	// Receiver is the key under which the receiving ledger stores its [Peer] entry for the sender.
	Receiver Pair
	// Validators are the sending ledger's validators, in the latest epoch known to the receiver.
	Validators Validators
}

// Operation is an *Update or a *Delivery.
type Operation interface {
	Encode() []byte
	header() *Header
	// advances reports whether the operation, if valid, would change p, the receiver's entry for the sender.
	advances(p *Peer) bool
	verify(p *Peer, verify protocols.Verify) error
	apply(l Ledger) []Outcome
}

func (h *Header) header() *Header { return h }

func (h *Header) encode(kind byte, size int) []byte {
	return h.Validators.append(h.Receiver.Append(append(append(make([]byte, 0, size), operationPrefix...), kind)))
}

// IsOperation reports whether op begins like an UPDATE or a DELIVER.
func IsOperation(op []byte) bool { return bytes.HasPrefix(op, []byte(operationPrefix)) }

// Decode decodes an UPDATE or a DELIVER, or returns ErrMalformed. The result may alias op.
func Decode(op []byte) (Operation, error) {
	if !IsOperation(op) {
		return nil, ErrMalformed
	}
	r := &reader{rest: op[len(operationPrefix):]}
	var o Operation
	switch kind, h := r.u8(), (Header{Pair{r.u32(), r.u32()}, r.readValidators()}); kind {
	case kindUpdate:
		o = r.readUpdate(h)
	case kindDelivery:
		o = r.readDelivery(h)
	}
	if o == nil || !r.isFullyDecoded() {
		return nil, ErrMalformed
	}
	return o, nil
}

// decodeAndPrecheck decodes op and looks up its sender. It makes only the checks that need no signature or proof
// verification.
func decodeAndPrecheck(v View, op []byte) (Operation, *Peer, error) {
	o, err := Decode(op)
	if err != nil {
		return nil, nil, err
	}
	h := o.header()
	p, err := activePeer(v, h.Receiver)
	switch {
	case err != nil:
		return nil, nil, err
	case h.Validators.Record.Epoch < p.Epoch || !o.advances(p):
		return nil, nil, ErrStale
	case h.Validators.Digest() != p.Validators:
		return nil, nil, fmt.Errorf("%w: the validators differ from those stored for epoch %d", ErrProof, p.Epoch)
	}
	return o, p, nil
}

// Verify returns the error that Apply would return, without changing the state. It also returns the sender's chain id
// if the operation is valid.
func Verify(v View, op []byte, verify protocols.Verify) (sender uint32, err error) {
	o, p, err := decodeAndPrecheck(v, op)
	if err != nil {
		return 0, err
	}
	return o.header().Receiver.Remote, o.verify(p, verify)
}

// Checks appends the signature checks that a DELIVER needs to dst, so that a host can run them in advance. It appends
// nothing for an UPDATE: Apply verifies those signatures itself, and can stop at the first forged epoch link.
func Checks(dst []protocols.SigCheck, v View, op []byte) []protocols.SigCheck {
	o, _, _ := decodeAndPrecheck(v, op)
	if d, ok := o.(*Delivery); ok {
		_ = d.Validators.VerifyCertificate(&d.Certificate, func(c protocols.SigCheck) bool { // Apply reports errors
			dst = append(dst, c)
			return true
		})
	}
	return dst
}

// Apply executes an operation. If the ledger accepts packets, the result contains the first packet's number as a
// uint64, followed by one Outcome byte per packet.
func Apply(l Ledger, op []byte, verify protocols.Verify) (result []byte, err error) {
	o, p, err := decodeAndPrecheck(l, op)
	if err != nil {
		return nil, err
	}
	if err := o.verify(p, verify); err != nil {
		return nil, err
	}
	first := p.In.Count + 1
	for i, outcome := range o.apply(l) {
		if i == 0 {
			result = be.AppendUint64(result, first)
		}
		result = append(result, byte(outcome))
	}
	return result, nil
}

// Receipt describes a packet that a ledger has accepted from a peer.
type Receipt struct {
	Packet
	// Peer is the chain id of the ledger that delivered the packet. Number is the packet's sequence number in the
	// stream from that ledger.
	Peer    uint32
	Number  uint64
	Outcome Outcome
}

// Receipts lists the packets that a ledger accepted from op, given the result of Apply. It returns nil if op is not a
// DELIVER.
func Receipts(op, result []byte) (receipts []Receipt) {
	o, _ := Decode(op)
	d, ok := o.(*Delivery)
	if !ok {
		return nil
	}
	r := reader{rest: result}
	for n := r.u64(); len(r.rest) > 0 && n-d.After-1 < uint64(len(d.Packets)); n++ {
		receipts = append(receipts, Receipt{d.Packets[n-d.After-1], d.Receiver.Remote, n, Outcome(r.u8())})
	}
	return receipts
}
