// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/xpaxos"
)

// Agents 3 and 4 of five collude, and show the view of agent 3 only to agent 0.
func TestViewCountsAtAllCorrectAgentsOrNone(t *testing.T) {
	for _, tc := range []struct {
		steps     int // broadcast steps that have ended when the view arrives
		witnesses []uint32
		counts    bool
	}{
		{0, nil, true},
		{1, nil, false},
		{1, []uint32{4}, true},
		{1, []uint32{3}, false},
		{2, []uint32{4}, false},
		{2, []uint32{4, 4}, false},
		{2, []uint32{4, 1}, false},
		{2, []uint32{4, 9}, false},
	} {
		w := newWorld(t, setup{relays: 1, protocol: xpaxos.Protocol, faults: 2})
		w.hook = func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if w.isFaulty(env.Self()) {
				return nil
			}
			return m
		}
		late := Witnessed{View: w.falseView(2)}
		for _, rank := range tc.witnesses {
			a := w.auth(agentID(protocols.NodeID(min(max(rank, 3), 4))))
			late.Witnesses = append(late.Witnesses, Signature{rank, a.Sign(tagEcho, late.View.digest(a))})
		}
		w.runTo(1, 2)
		var deliver func()
		deliver = func() {
			if s := w.source[0]; s.ballot.completedStepCount == tc.steps {
				s.onEcho(&Echo{Views: []Witnessed{late}})
			} else {
				w.actions[agentID(0)] = deliver
			}
		}
		w.actions[agentID(0)] = deliver
		w.runTo(2, 0)
		for _, s := range w.source[:3] {
			c := s.gossip.rosters.at(2)
			require.NotNil(t, c, "%v", tc)
			require.Equal(t, tc.counts, hasBit(c.Roster.Injectors, 3), "%v", tc)
		}
	}
}
