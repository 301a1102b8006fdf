// SPDX-License-Identifier: Apache-2.0

package federation

import (
	"bytes"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// prefix begins UPDATE and DELIVER. Its sixth byte is not a valid transaction type, so they never decode as one.
const prefix = "RELAY/v1"

const (
	kindUpdate   = 1
	kindDelivery = 2
)

// Header is common to both operations.
type Header struct {
	// Receiver is the key of the sending ledger's row at the receiving ledger.
	Receiver Pair
	// Validators are the sender's, in the epoch that the receiver has stored.
	Validators Validators
}

// Operation is an *Update or a *Delivery.
type Operation interface {
	Encode() []byte
	header() *Header
	// advances reports whether the operation, if valid, changes the peer's row.
	advances(p *Peer) bool
	verify(p *Peer, verify protocols.Verify) error
	apply(l Ledger) []Outcome
}

func (h *Header) header() *Header { return h }

func (h *Header) encode(kind byte, size int) []byte {
	return h.Validators.append(h.Receiver.Append(append(append(make([]byte, 0, size), prefix...), kind)))
}

// IsOperation reports whether op begins like an UPDATE or a DELIVER.
func IsOperation(op []byte) bool { return bytes.HasPrefix(op, []byte(prefix)) }

// Decode returns an operation that may alias op, or ErrMalformed.
func Decode(op []byte) (Operation, error) {
	if !IsOperation(op) {
		return nil, ErrMalformed
	}
	r := &reader{rest: op[len(prefix):]}
	var o Operation
	switch kind, h := r.u8(), (Header{Pair{r.u32(), r.u32()}, r.validators()}); kind {
	case kindUpdate:
		o = r.update(h)
	case kindDelivery:
		o = r.delivery(h)
	}
	if o == nil || !r.done() {
		return nil, ErrMalformed
	}
	return o, nil
}

// admit makes the checks that need no signature and no proof.
func admit(v View, op []byte) (Operation, *Peer, error) {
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
	o, p, err := admit(v, op)
	if err != nil {
		return 0, err
	}
	return o.header().Receiver.Remote, o.verify(p, verify)
}

// Checks appends the signatures of a DELIVER, so that a host can verify them in advance. Those of an UPDATE are left to
// Apply, which stops at the first forged link.
func Checks(dst []protocols.SigCheck, v View, op []byte) []protocols.SigCheck {
	o, _, _ := admit(v, op)
	if d, ok := o.(*Delivery); ok {
		_ = d.Validators.VerifyCertificate(&d.Certificate, func(c protocols.SigCheck) bool { // Apply reports errors
			dst = append(dst, c)
			return true
		})
	}
	return dst
}

// Apply executes an operation. If it takes packets, the result has the number of the first as a u64, and one Outcome
// for each.
func Apply(l Ledger, op []byte, verify protocols.Verify) (result []byte, err error) {
	o, p, err := admit(l, op)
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

// Receipt describes a packet that a ledger took.
type Receipt struct {
	Packet
	// Peer is the chain id of the ledger that handed the packet over, and Number its place in that stream.
	Peer    uint32
	Number  uint64
	Outcome Outcome
}

// Receipts lists the packets that an operation took, given the result of Apply. It accepts any operation of a ledger.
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
