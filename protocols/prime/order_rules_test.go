// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/phases"
)

func TestSummaryValidation(t *testing.T) {
	r, forged := newReplica(t, 3), summaryBy(1, 2)
	r.deliver(1, summaryBy(1, 2))
	r.requireIgnored(t, 1, summaryBy(4, 3), "unknown signer")
	r.requireIgnored(t, 1, summaryBy(3, 3), "own summary")
	r.requireIgnored(t, 1, summaryBy(1, 1), "older summary")
	r.requireIgnored(t, 1, signSummary(Summary{Era: 1, By: 1, Seqs: []uint64{3, 0, 0, 0}}), "another era")
	r.requireIgnored(t, 1, signSummary(Summary{By: 1, Seqs: []uint64{3}}), "too few originators")
	forged.Seqs[0]++
	r.deliver(1, forged)
	require.Equal(t, []Summary{*summaryBy(1, 2)}, r.matrix().Rows)
	require.False(t, r.validSummary(summaryBy(4, 3)), "unknown signer")
}

func TestNewEraNeedsWeakQuorum(t *testing.T) {
	r := newReplica(t, 0)
	for proposals, id := range []protocols.NodeID{1, 2} {
		r.deliver(id, signSummary(Summary{By: id, Seqs: make([]uint64, 4), Renew: true}))
		require.Len(t, scripted.Sent[*phases.PrePrepare](r.host), proposals)
	}
}

func TestProposalValidation(t *testing.T) {
	for _, tc := range []struct {
		name     string
		order    func(*Order)
		value    func(*phases.Value)
		prepares int
	}{
		{name: "valid", prepares: 1},
		{name: "unknown signer", order: func(o *Order) { o.Matrix.Rows = append(o.Matrix.Rows, *summaryBy(4, 1)) }},
		{name: "repeated row", order: func(o *Order) { o.Matrix.Rows = append(o.Matrix.Rows, *summaryBy(2, 1)) }},
		{name: "forged row", order: func(o *Order) { o.Matrix.Rows[1].Seqs[0]++ }},
		{name: "too few rows", order: func(o *Order) { o.Matrix.Rows = o.Matrix.Rows[:2] }},
		{name: "eligible batch omitted", order: func(o *Order) { clear(o.UpTo) }},
		{name: "malformed", value: func(v *phases.Value) { v.Extra[len(v.Extra)-1] = 0xc1 }},
		{name: "trailing bytes", value: func(v *phases.Value) { v.Extra = append(v.Extra, 0) }},
		{name: "requests from the leader", value: func(v *phases.Value) { v.Requests = requests(2) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			order := Order{Matrix{[]Summary{*summaryBy(0, 1), *summaryBy(1, 1), *summaryBy(2, 1)}}, []uint64{1, 0, 0, 0}}
			if tc.order != nil {
				tc.order(&order)
			}
			extra, err := order.MarshalMsg(nil)
			require.NoError(t, err)
			v := phases.Value{Extra: extra}
			if tc.value != nil {
				tc.value(&v)
			}
			r := newReplica(t, 3)
			r.deliver(0, preorderedBatch(firstBatch, requests(1)))
			r.deliver(0, &phases.PrePrepare{Slot: 1, Value: v})
			require.Len(t, scripted.Sent[*phases.Prepare](r.host), tc.prepares)
		})
	}
}

func TestApplyIgnoresMalformedOrder(t *testing.T) {
	r := newReplica(t, 3)
	before := r.Save()
	r.Apply(&phases.Value{Round: 1, Extra: []byte{0xc1}})
	require.Equal(t, before, r.Save())
}
