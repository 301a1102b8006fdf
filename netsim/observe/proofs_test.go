// SPDX-License-Identifier: Apache-2.0

package observe_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

func TestProofsRequireAQuorumForADecision(t *testing.T) {
	vote := protocols.ReplyType()
	vote.Evidence = &protocols.Evidence{Decides: true, States: func(_ protocols.Hasher, m protocols.WireMessage) protocols.Statement {
		return protocols.Statement{Seq: m.(*protocols.Reply).Timestamp}
	}}
	config := &protocols.Config{N: 7, F: 2, Replicas: protocols.Replicas(7)}
	for _, tc := range []struct {
		name              string
		voters, restarted protocols.Group
		slot              uint64
		quorum            int
		proven            bool
	}{
		{"three votes, plus the decider and a Byzantine replica", protocols.Group{1, 2, 3}, nil, 9, 5, true},
		{"a larger quorum", protocols.Group{1, 2, 3}, nil, 9, 6, false},
		{"a repeated voter", protocols.Group{1, 2, 2}, nil, 9, 5, false},
		{"another slot", protocols.Group{1, 2, 3}, nil, 8, 5, false},
		{"a vote that may have been logged", protocols.Group{1, 2}, protocols.Group{3}, 9, 5, true},
		{"a slot long after the restarts", protocols.Group{1}, protocols.Group{1, 2, 3}, 20, 5, false},
	} {
		p := observe.NewProofs(config, tc.quorum, protocols.NewMessageTable([]protocols.MessageType{vote}), nil,
			func(id protocols.NodeID) bool { return id != 6 })
		for _, id := range tc.voters {
			p.Sent(0, id, "", &vote, &protocols.Reply{Timestamp: 9})
		}
		for _, id := range tc.restarted {
			p.(netsim.Restarter).Restarted(id)
		}
		p.Observe(1, 0, &protocols.Event{Kind: protocols.EventCommitted, Seq: tc.slot})
		require.Equal(t, tc.proven, len(p.Finish(2)) == 0, tc.name)
	}
}
