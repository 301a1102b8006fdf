// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestEvidence(t *testing.T) {
	type step func(*ruleChecker)
	type steps = []step
	type ids = protocols.Group
	a, b := protocols.Digest{1}, protocols.Digest{2}
	sendOn := func(path string, m protocols.WireMessage, from ...protocols.NodeID) step {
		return func(e *ruleChecker) {
			for _, id := range from {
				e.Sent(0, id, path, nil, m)
			}
		}
	}
	prepare := func(round uint64, id protocols.Digest, from ...protocols.NodeID) step {
		return sendOn("o", &Prepare{Vote{Slot: 1, Round: round, ID: id}}, from...)
	}
	commit := func(round uint64, id protocols.Digest, from ...protocols.NodeID) step {
		return sendOn("o", &Commit{Vote{Slot: 1, Round: round, ID: id}}, from...)
	}
	merge := func(from ...protocols.NodeID) step { return sendOn("o", &Merge{Slot: 1, Round: 1}, from...) }
	decide := func(id protocols.Digest, node protocols.NodeID) step {
		return func(e *ruleChecker) {
			e.Observe(0, node, &protocols.Event{Kind: protocols.EventCommitted, Path: "o", Seq: 1, Digest: id})
		}
	}
	prepared, merged := prepare(0, a, 0, 1, 2), merge(0, 1, 2)
	propose := sendOn("o", &PrePrepare{Slot: 1, Round: 1}, 1)
	for _, tc := range []struct {
		name   string
		faulty ids
		steps  steps
		want   string
	}{
		{"normal case", nil, steps{prepared, commit(0, a, 0, 1, 2), decide(a, 0)}, ""},
		{"too few PREPAREs", nil, steps{prepare(0, a, 0, 1, 1), commit(0, a, 0)}, "sends COMMIT"},
		{"PREPAREs for another value", nil, steps{prepared, commit(0, b, 0)}, "sends COMMIT"},
		{"PREPAREs of another round", nil, steps{prepared, commit(1, a, 0)}, "sends COMMIT"},
		{"PREPAREs on another path", nil, steps{prepared, sendOn("x/o", &Commit{Vote{Slot: 1, ID: a}}, 0)}, "sends COMMIT"},
		{"unsent vote of a faulty replica", ids{3}, steps{prepare(0, a, 0, 1), commit(0, a, 0)}, ""},
		{"a faulty replica counts once", ids{3}, steps{prepare(0, a, 0, 3), commit(0, a, 0)}, "sends COMMIT"},
		{"actions of a faulty replica", ids{3}, steps{commit(0, a, 3), decide(b, 3)}, ""},
		{"too few COMMITs", nil, steps{prepared, commit(0, a, 0, 1), decide(a, 0)}, "decides"},
		{"COMMITs for another value", nil, steps{prepared, commit(0, a, 0, 1, 2), decide(b, 0)}, "decides"},
		{"unsent own COMMIT in a DECISION", nil, steps{prepared, commit(0, a, 0, 1), decide(a, 2), decide(a, 0)}, ""},
		{"too few MERGEs to propose", nil, steps{merge(0, 1), propose}, "sends PRE-PREPARE"},
		{"too few MERGEs to prepare", nil, steps{merge(0, 1), prepare(1, a, 0)}, "matching MERGE"},
		{"unsent MERGE of the primary", nil, steps{merge(0, 2), propose, prepare(1, a, 0)}, ""},
		{"value carried over", nil, steps{prepared, commit(0, a, 0, 1, 2), merged, prepare(1, a, 0)}, ""},
		{"undecided value replaced", ids{3}, steps{prepared, commit(0, a, 0), merged, prepare(1, b, 0)}, ""},
		{"decidable value replaced", ids{3}, steps{prepared, commit(0, a, 0, 1), merged, prepare(1, b, 0)}, "may have been decided"},
		{"more than f faults", ids{2, 3}, steps{prepared, commit(0, a, 0, 1), merged, prepare(1, b, 0)}, ""},
		{"pruned slot", nil, steps{prepared, sendOn("o", &Prepare{Vote{Slot: 1 + maxTalliedSlots}}, 1), commit(0, a, 0)}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			e := Observers(&protocols.Config{N: 4, F: 1}, func(id protocols.NodeID) bool { return tc.faulty.Index(id) < 0 })[0]
			for _, s := range tc.steps {
				s(e.(*ruleChecker))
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

func TestTallyBoundsSubjectsPerSlot(t *testing.T) {
	var tally Tally
	for round := range uint64(maxSubjectsPerSlot) {
		require.NotNil(t, tally.Of(Subject{Round: round}))
	}
	require.Nil(t, tally.Of(Subject{Round: maxSubjectsPerSlot}))
	require.NotNil(t, tally.Of(Subject{}))
}

func TestPlausibleAllowsForFUnseenVotes(t *testing.T) {
	a := NewAudit(&protocols.Config{N: 4, F: 1}, func(protocols.NodeID) bool { return true })
	var v Votes
	v.Add(0)
	require.False(t, a.Plausible(&v))
	v.Add(1)
	require.True(t, a.Plausible(&v))
}
