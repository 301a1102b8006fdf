// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// The checker requires a quorum for a stable checkpoint. A replica's own CHECKPOINT counts even if it was never sent,
// and then also counts for replicas that declare the checkpoint stable later.
func TestCheckerRequiresQuorumForStableCheckpoint(t *testing.T) {
	for _, tc := range []struct {
		name   string
		sent   []protocols.NodeID
		stable []protocols.NodeID
		bad    []protocols.NodeID
	}{
		{"sent by all", []protocols.NodeID{0, 1, 2, 3}, []protocols.NodeID{0, 1, 2, 3}, nil},
		{"own CHECKPOINT not sent", []protocols.NodeID{1, 3}, []protocols.NodeID{0, 2}, nil},
		{"supported by replicas that are already stable", []protocols.NodeID{1, 3}, []protocols.NodeID{0, 2, 3}, nil},
		{"too few", []protocols.NodeID{1, 3}, []protocols.NodeID{3}, []protocols.NodeID{3}},
		{"wrongly stable replicas support no other replica", []protocols.NodeID{1}, []protocols.NodeID{0, 2, 3}, []protocols.NodeID{0, 2, 3}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			options, err := protocols.ResolveOptions(Options(), nil)
			require.NoError(t, err)
			c := &protocols.Config{N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options}
			e := observers(c, func(protocols.NodeID) bool { return true })[0].(*evidenceChecker)
			d := protocols.Digest{1}
			for _, id := range tc.sent {
				e.Sent(1, id, smr.OrdererPath, nil, &Checkpoint{Seq: 42, Digest: d})
			}
			for _, id := range tc.stable {
				e.Observe(2, id, &protocols.Event{Kind: protocols.EventCheckpoint, Path: smr.OrdererPath, Seq: 42, Digest: d})
			}
			var bad []protocols.NodeID
			for _, v := range e.Finish(3) {
				bad = append(bad, v.Node)
			}
			require.Equal(t, tc.bad, bad)
		})
	}
}

// The checker rejects a vote in a view that its sender has left, unless the vote was sent before or is reported in the
// sender's VIEW-CHANGE.
func TestCheckerRejectsNewVotesInAbandonedView(t *testing.T) {
	d, other := protocols.Digest{1}, protocols.Digest{2}
	prepare := &Prepare{View: 3, Seq: 5, Digest: d}
	commit := &Commit{View: 3, Seq: 5, Digest: d}
	for _, tc := range []struct {
		name    string
		before  []protocols.WireMessage
		p, q    []Entry
		stable  uint64
		after   protocols.WireMessage
		allowed bool
	}{
		{name: "new PREPARE", after: prepare},
		{name: "new COMMIT", after: commit},
		{name: "PREPARE again", before: []protocols.WireMessage{prepare}, q: []Entry{{5, d, 3}}, after: prepare, allowed: true},
		{name: "PREPARE from the log", q: []Entry{{5, d, 3}}, after: prepare, allowed: true},
		{name: "PREPARE that is missing from Q", q: []Entry{{5, other, 3}}, after: prepare},
		{name: "COMMIT from the log", p: []Entry{{5, d, 3}}, q: []Entry{{5, d, 3}}, after: commit, allowed: true},
		{name: "COMMIT older than the entry in P", p: []Entry{{5, other, 4}}, q: []Entry{{5, other, 4}}, after: commit, allowed: true},
		{name: "COMMIT that conflicts with P", p: []Entry{{5, other, 3}}, q: []Entry{{5, other, 3}}, after: commit},
		{name: "below the stable checkpoint", stable: 8, after: commit, allowed: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			options, err := protocols.ResolveOptions(Options(), nil)
			require.NoError(t, err)
			c := &protocols.Config{N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options}
			e := observers(c, func(protocols.NodeID) bool { return true })[0].(*evidenceChecker)
			for _, id := range []protocols.NodeID{0, 1, 3} { // the primary's proposal is its vote
				e.Sent(1, id, smr.OrdererPath, nil, prepare)
			}
			for _, m := range tc.before {
				e.Sent(2, 2, smr.OrdererPath, nil, m)
			}
			e.Sent(3, 2, smr.OrdererPath, nil, &ViewChange{View: 5, Replica: 2, Stable: tc.stable, Prepared: tc.p, PrePrepared: tc.q})
			require.Empty(t, e.Finish(4))
			e.Sent(5, 2, smr.OrdererPath, nil, tc.after)
			require.Equal(t, tc.allowed, len(e.Finish(6)) == 0, "%v", e.Finish(6))
		})
	}
}

func TestFarFutureMessagesDoNotDisableTheChecker(t *testing.T) {
	const byzantine, far = 3, 1 << 40
	for _, kind := range []protocols.EventKind{protocols.EventNewView, protocols.EventCommitted} {
		config := OrdererConfig{N: 4, F: 1, Window: 256, Primary: func(uint64) protocols.NodeID { return 0 }}
		e := Judge(config, "", func(id protocols.NodeID) bool { return id != byzantine }).(*evidenceChecker)
		for i := range uint64(3 * maxCheckedVotes) {
			e.Sent(1, byzantine, "", nil, &ViewChange{View: far + i, Replica: byzantine})
			e.Sent(1, byzantine, "", nil, &Checkpoint{Seq: far + i})
		}
		require.LessOrEqual(t, len(e.historyByView), maxCheckedViews)
		e.Observe(2, 1, &protocols.Event{Kind: kind, View: far + maxCheckedViews, Seq: far})
		require.Empty(t, e.Finish(2), "the evidence was evicted")
		e.Observe(2, 1, &protocols.Event{Kind: kind, View: 1, Seq: 1})
		require.Len(t, e.Finish(2), 1, "%v without evidence", kind)
	}
}
