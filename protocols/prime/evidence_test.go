// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestEvidence(t *testing.T) {
	type send struct {
		from protocols.NodeID
		m    protocols.WireMessage
	}
	const none = protocols.Nobody
	name := Name{Origin: 0, Seq: 1}
	request, whole := send{0, &PORequest{Name: name}}, &Preordered{Name: name}
	ack := &POAck{Name: name, Digest: protocols.Digest{1}}
	summary := func(era, seq uint64) send { return send{1, &Summary{Era: era, By: 1, Seqs: []uint64{seq, 0, 0, 0}}} }
	for _, tc := range []struct {
		name   string
		faulty protocols.NodeID
		sends  []send
		want   string
	}{
		{"quorum", none, []send{request, {1, ack}, {2, ack}, summary(0, 1)}, ""},
		{"too few PO-ACKs", none, []send{request, {1, ack}, summary(0, 1)}, "PO-SUMMARY for batch 1"},
		{"too few PO-ACKs to pass on", none, []send{request, {1, ack}, {1, whole}}, "PREORDERED"},
		{"one batch too many", none, []send{request, {1, ack}, {2, ack}, summary(0, 2)}, "batch 2"},
		{"a faulty originator counts once", 0, []send{request, {1, ack}, summary(0, 1)}, "batch 1"},
		{"unsent PO-ACK of a faulty replica", 3, []send{request, {1, ack}, summary(0, 1)}, ""},
		{"unsent own PO-ACK in PREORDERED", none, []send{request, {1, ack}, {2, whole}, summary(0, 1)}, ""},
		{"summary of a faulty replica", 1, []send{summary(0, 9)}, ""},
		{"PO-ACKs of an earlier era", none, []send{request, {1, ack}, {2, ack}, summary(0, 1), summary(5, 1)}, "era 5"},
		{"summary of a pruned era", none, []send{request, {1, ack}, {2, ack}, summary(5, 0), summary(0, 1)}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			all := Protocol().Observers(&protocols.Config{N: 4, F: 1}, func(id protocols.NodeID) bool { return id != tc.faulty })
			e, table := all[1].(*ruleChecker), messages()
			for _, s := range tc.sends {
				require.NotNil(t, table.Lookup(s.m.Tag()).Once, "the simulator reports only such types")
				e.Sent(0, s.from, "o", nil, s.m)
			}
			if found := e.Finish(0); tc.want == "" {
				require.Empty(t, found)
			} else {
				require.Len(t, found, 1)
				require.Contains(t, found[0].Detail, tc.want)
			}
		})
	}
}

func TestEvidenceSeparatesDigests(t *testing.T) {
	for last, violations := range []int{0, 1} {
		e := observers(&protocols.Config{N: 7, F: 2}, func(id protocols.NodeID) bool { return id != 0 })[1].(*ruleChecker)
		for i, digest := range []byte{1, 1, 1, 1 + byte(last)} {
			e.Sent(0, protocols.NodeID(i+1), "o", nil, &POAck{Name: Name{Seq: 1}, Digest: protocols.Digest{digest}})
		}
		e.Sent(0, 1, "o", nil, &Summary{By: 1, Seqs: []uint64{1}})
		require.Len(t, e.Finish(0), violations)
	}
}
