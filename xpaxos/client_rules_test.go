// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// waitingClient returns a client of n replicas that waits for the reply to its request with timestamp 1.
func waitingClient(t *testing.T, n int) (*client, *scripted.Host) {
	c, h := newClient(fixtureConfig(t, c0, n)), scripted.NewHost(fixtureRing.Keys(c0), fixtureTable, n)
	c.Start(h.Env(""), protocols.Boot{})
	c.Invoke(1, []byte("op"))
	h.Sends = nil
	return c, h
}

func TestClientNeedsRepliesOfOneView(t *testing.T) {
	c, h := waitingClient(t, 5)
	h.Deliver(c, 0, "", &Reply{View: 1, Seq: 1, Timestamp: 1})
	for _, from := range (nodes{1, 2, 3, 0}) {
		require.Empty(t, h.Completions)
		h.Deliver(c, from, "", &Reply{Seq: 1, Timestamp: 1})
	}
	require.Len(t, h.Completions, 1)
}

func TestClientIgnoresInvalidSignedReplies(t *testing.T) {
	reply := func(to protocols.NodeID, named nodes, signers ...protocols.NodeID) *SignedReply {
		m := &SignedReply{Client: to, Timestamp: 1, Result: []byte("result"), Replicas: named}
		for _, id := range signers {
			s := signAs(id, &Signed{Client: to, Timestamp: 1, Reply: authOf(id).Digest(m.Result)})
			m.Signatures = append(m.Signatures, s.Signature)
		}
		return m
	}
	for name, m := range (messageCases{
		"other client":      reply(c0+1, nodes{0, 1}, 0, 1),
		"missing signature": reply(c0, nodes{0, 1}, 0),
		"forged signature":  reply(c0, nodes{0, 1}, 0, 0),
		"missing replica":   reply(c0, nodes{0}, 0),
		"passive replica":   reply(c0, nodes{0, 2}, 0, 2),
	}) {
		c, h := waitingClient(t, 3)
		h.Deliver(c, 0, "", m)
		require.Empty(t, h.Completions, name)
		h.Deliver(c, 0, "", reply(c0, nodes{0, 1}, 0, 1))
		require.Len(t, h.Completions, 1, name)
	}
}

func TestClientIgnoresInvalidSuspects(t *testing.T) {
	for name, s := range map[string]*Suspect{
		"forged signature": signAs(2, suspectOf(0, 0)),
		"passive replica":  suspectOf(2, 0),
		"other view":       suspectOf(0, 1),
	} {
		c, h := waitingClient(t, 3)
		h.Deliver(c, 0, "", s)
		h.Deliver(c, 0, "", chainOf(s))
		require.Empty(t, h.Sends, name)
		h.Deliver(c, 0, "", suspectOf(0, 0))
		h.Deliver(c, 0, "", chainOf(suspectOf(0, 1)))
		require.EqualValues(t, 2, c.view, name)
	}
}

func TestClientIgnoresRepliesOfNonMembersAndForOtherRequests(t *testing.T) {
	c, h := waitingClient(t, 5)
	for completions, timestamp := range []uint64{2, 1} {
		for _, from := range (nodes{5, 0, 1, 2}) {
			h.Deliver(c, from, "", &Reply{Seq: 1, Timestamp: timestamp})
		}
		require.Len(t, h.Completions, completions)
	}
}

func TestClientRetransmitsOnlyAfterAnInvalidMACForItsOpenRequest(t *testing.T) {
	for sends, timestamp := range []uint64{2, 1} {
		c, h := waitingClient(t, 3)
		h.Deliver(c, 0, "", &macReply{Timestamp: timestamp, MAC: make([]byte, protocols.MACSize)})
		require.Len(t, h.Sends, sends)
		require.Empty(t, h.Completions)
	}
}

func TestClientAndItsHostKeepTheHighestView(t *testing.T) {
	for _, tc := range []struct{ own, host, reply uint64 }{{6, 0, 0}, {0, 6, 0}, {0, 0, 6}} {
		c, h := waitingClient(t, 5)
		c.view, c.host.View = tc.own, tc.host
		for _, from := range c.groups.At(tc.reply).Members {
			h.Deliver(c, from, "", &Reply{View: tc.reply, Seq: 1, Timestamp: 1})
		}
		c.Invoke(2, nil)
		require.Equal(t, protocols.Group{1}, h.Sends[0].To, "%+v: replica 1 leads view 6", tc)
	}
}

func TestClientSkipsOnlyForwardToTheViewOfACheckpoint(t *testing.T) {
	c, h := waitingClient(t, 3)
	for _, view := range []uint64{2, 1} {
		h.Deliver(c, 0, "", &Chain{Proof: proofInView(view, 2, protocols.Digest{1}).Proof})
		require.EqualValues(t, 2, c.view)
		require.Len(t, h.Sends, 1)
	}
}
