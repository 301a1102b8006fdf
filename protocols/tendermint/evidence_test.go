// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// Replica 3 is faulty and is assumed to vote for everything, so two votes of correct replicas are enough for a quorum.
func TestEvidence(t *testing.T) {
	type step func(*ruleChecker)
	a, b, none := protocols.Digest{1}, protocols.Digest{2}, protocols.Digest{}
	send := func(m protocols.WireMessage, from protocols.Group) step {
		return func(e *ruleChecker) {
			for _, id := range from {
				e.Sent(0, id, "o", nil, m)
			}
		}
	}
	prevote := func(round uint64, id protocols.Digest, from ...protocols.NodeID) step {
		return send(&Prevote{Vote{Height: 1, Round: round, ID: id}}, from)
	}
	precommit := func(round uint64, id protocols.Digest, from ...protocols.NodeID) step {
		return send(&Precommit{Vote{Height: 1, Round: round, ID: id}}, from)
	}
	decide := func(e *ruleChecker) {
		e.Observe(0, 0, &protocols.Event{Kind: protocols.EventCommitted, Path: "o", Seq: 1, View: 2, Digest: a})
	}
	polka, lock := prevote(2, a, 0, 1), precommit(2, a, 0)
	for _, tc := range []struct {
		name  string
		steps []step
		want  string
	}{
		{"normal case", []step{polka, precommit(2, a, 0, 1), decide}, ""},
		{"too few PREVOTEs", []step{prevote(2, a, 0, 3), lock}, "sends PRECOMMIT"},
		{"too few PRECOMMITs", []step{polka, lock, decide}, "decides"},
		{"votes for nil and for the lock", []step{polka, lock, prevote(3, none, 0), precommit(3, none, 0), prevote(4, a, 0)}, ""},
		{"a later polka unlocks", []step{polka, lock, prevote(3, b, 1, 2), prevote(4, b, 0)}, ""},
		{"an earlier polka does not", []step{prevote(1, b, 1, 2), polka, lock, prevote(4, b, 0)}, "no polka since"},
		{"one PREVOTE does not", []step{polka, lock, prevote(3, b, 1), prevote(4, b, 0)}, "no polka since"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			e := observers(&protocols.Config{N: 4, F: 1}, func(id protocols.NodeID) bool { return id != 3 })[0]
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
