// SPDX-License-Identifier: Apache-2.0

package bugs

import (
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Ordered reports whether payment p is in the log of its sending ledger, but was rejected on execution. The parameter
// applied is the height up to which that log is searched.
type Ordered func(p federation.Packet, applied uint64) bool

// State wraps a marketplace state, and executes operations with an injected bug.
type State struct {
	State   *market.State
	Bug     *Bug
	Ordered Ordered
}

// ApplyEach is like market.State.ApplyEach, but executes relayed operations with the bug. For each relayed operation,
// the correct ledger first executes a malformed placeholder. The real operation then shares the placeholder's entry in
// the undo journal, so that the real operation can be rolled back.
func (s *State) ApplyEach(op []byte, verify protocols.Verify, onResult func(tx, result []byte)) (results []byte) {
	transactions, isBundle := bundle.Decode(op)
	if !isBundle {
		transactions = [][]byte{op}
	}
	masked := slices.Clone(transactions)
	for i, tx := range masked {
		if federation.IsOperation(tx) {
			masked[i] = tx[:1]
		}
	}
	if op = masked[0]; isBundle {
		op = bundle.Encode(masked)
	}
	s.State.ApplyEach(op, verify, func(_, result []byte) {
		tx := transactions[0]
		if transactions = transactions[1:]; federation.IsOperation(tx) {
			result = encodeResult(s.applyRelayed(tx, verify))
		}
		if onResult(tx, result); isBundle {
			result = bundle.AppendResult(results, result)
		}
		results = result
	})
	return results
}

// encodeResult encodes the result of a relayed operation. Every error is encoded as market.ErrRelayProof.
func encodeResult(body []byte, err error) []byte {
	code := market.OK
	if err != nil {
		code = market.ErrRelayProof
	}
	return append([]byte{byte(code >> 8), byte(code)}, body...)
}

func (s *State) applyRelayed(op []byte, verify protocols.Verify) ([]byte, error) {
	l := s.State.Federation().(federation.Ledger)
	o, _ := federation.Decode(op) // nil if malformed
	if d, ok := o.(*federation.Delivery); ok {
		a := &deliveryAttempt{Delivery: d, ledger: l, senderEntry: l.Peer(d.Receiver), verify: verify, wasOrdered: s.Ordered}
		if a.senderEntry != nil && !a.senderEntry.Frozen && s.Bug.accepts(a) {
			return a.forceApply()
		}
	}
	return federation.Apply(l, op, verify)
}

// forceApply makes the correct rules accept the delivery's packets, by forging proofs that match the receiver's state.
func (a *deliveryAttempt) forceApply() ([]byte, error) {
	row := a.ledger.WritablePeer(a.Receiver)
	stored := *row
	row.Epoch, row.Validators = a.Validators.Record.Epoch, a.Validators.Digest()
	row.Terms.Backing += a.extraBacking
	d := forge.Delivery(a.Header, row, a.Sender.In.Count, a.Packets[min(row.In.Count, a.End())-a.After:]...)
	a.Certificate.Root = d.Certificate.Root
	d.Certificate = a.Certificate
	result, err := federation.Apply(a.ledger, d.Encode(), func(protocols.SigCheck) bool { return true })
	row = a.ledger.WritablePeer(a.Receiver)
	if row.Epoch, row.Validators, row.Terms = stored.Epoch, stored.Validators, stored.Terms; row.Frozen {
		row.Unclaimed -= a.extraBacking
	}
	return result, err
}
