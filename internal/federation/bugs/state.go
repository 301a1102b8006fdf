// SPDX-License-Identifier: Apache-2.0

package bugs

import (
	"slices"

	"github.com/edgebft/edgebft/internal/app/bundle"
	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/internal/federation/forge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Ordered reports whether a rejected payment is among the first applied operations of the ledger that it names.
type Ordered func(p federation.Packet, applied uint64) bool

// State executes operations on a marketplace with a bug.
type State struct {
	State   *market.State
	Bug     *Bug
	Ordered Ordered
}

// ApplyEach replaces market.State.ApplyEach. For each relayed operation, the correct ledger executes a malformed
// placeholder. The real operation then runs in the placeholder's step of the undo journal, so it can be rolled back.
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

// encodeResult gives all rejections one code.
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
		a := &attempt{Delivery: d, ledger: l, row: l.Peer(d.Receiver), verify: verify, ordered: s.Ordered}
		if a.row != nil && !a.row.Frozen && s.Bug.accepts(a) {
			return a.take()
		}
	}
	return federation.Apply(l, op, verify)
}

// take makes the correct rules take the packets, by building proofs that fit the receiver's row.
func (a *attempt) take() ([]byte, error) {
	row := a.ledger.WritablePeer(a.Receiver)
	stored := *row
	row.Epoch, row.Validators = a.Validators.Record.Epoch, a.Validators.Digest()
	row.Terms.Backing += a.credit
	d := forge.Delivery(a.Header, row, a.Sender.In.Count, a.Packets[min(row.In.Count, a.End())-a.After:]...)
	a.Certificate.Root = d.Certificate.Root
	d.Certificate = a.Certificate
	result, err := federation.Apply(a.ledger, d.Encode(), func(protocols.SigCheck) bool { return true })
	row = a.ledger.WritablePeer(a.Receiver)
	if row.Epoch, row.Validators, row.Terms = stored.Epoch, stored.Validators, stored.Terms; row.Frozen {
		row.Unclaimed -= a.credit
	}
	return result, err
}
