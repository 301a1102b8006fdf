// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// voteType returns a message type that may have only one result per view and timestamp.
func voteType() *protocols.MessageType {
	mt := protocols.ReplyType()
	mt.Name = "VOTE"
	mt.Once = func(m protocols.WireMessage) protocols.Round {
		r := m.(*protocols.Reply)
		return protocols.Round{View: r.View, Seq: r.Timestamp}
	}
	mt.Trace = func(m protocols.WireMessage, t protocols.TraceHash) { t.Digest(digest(m.(*protocols.Reply).Result[0])) }
	return &mt
}

func TestEquivocationIsDetected(t *testing.T) {
	type send struct {
		node      protocols.NodeID
		path      string
		view, seq uint64
		value     byte
	}
	for _, tt := range []struct {
		name string
		send []send
		want []string
	}{
		{"retransmission", []send{{0, "", 1, 1, 5}, {0, "", 1, 1, 5}}, nil},
		{"different subjects", []send{{0, "", 1, 1, 5}, {0, "", 1, 2, 6}, {0, "", 2, 1, 7}, {1, "", 1, 1, 8}, {0, "a", 1, 1, 9}}, nil},
		{"no subject", []send{{0, "", 0, 0, 5}, {0, "", 0, 0, 6}}, nil},
		{"Byzantine sender", []send{{3, "", 1, 1, 5}, {3, "", 1, 1, 6}}, nil},
		{
			"two digests for one slot",
			[]send{{0, "a", 1, 1, 5}, {0, "a", 1, 2, 5}, {0, "a", 1, 1, 6}},
			[]string{"promise 0: contradicts itself: a second, different VOTE of a about view 1, slot 1"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newCheckerFixture(Config{Correct: func(id protocols.NodeID) bool { return id != 3 }, StopAtFirst: true})
			for i, s := range tt.send {
				require.Empty(t, r.Stopped())
				m := &protocols.Reply{View: s.view, Timestamp: s.seq, Result: []byte{s.value}}
				r.Sent(protocols.Time(i), s.node, s.path, voteType(), m)
			}
			require.Equal(t, len(tt.want) > 0, r.Stopped() != "")
			require.Equal(t, tt.want, r.finishAndListViolations())
		})
	}
}

// The equivocation checker evicts old messages, and still detects conflicts with recent ones.
func TestEquivocationMemoryIsBounded(t *testing.T) {
	r := newCheckerFixture(Config{N: 1})
	keep := r.equivocation.generationSize
	send := func(seq int, value byte) {
		r.Sent(1, 0, "", voteType(), &protocols.Reply{Timestamp: uint64(seq), Result: []byte{value}})
	}
	for seq := range 5 * keep {
		send(seq, 1)
	}
	s := r.equivocation.sentByNode[0]
	require.LessOrEqual(t, len(s.current)+len(s.previous), 2*keep)
	send(4*keep, 2)
	send(1, 2) // a subject that is not stored
	require.Len(t, r.finishAndListViolations(), 1)
}
