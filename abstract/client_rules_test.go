// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// scriptedClient is client c0 with a pending request in instance 1. The test plays the replicas.
type scriptedClient struct {
	*scripted.Host
	client protocols.Client
}

func startClient(t *testing.T, e protocols.Entry) scriptedClient {
	h, config := hostFor(t, &e, c0)
	c := e.NewClient(config)
	c.Start(h.Env(""), protocols.Boot{})
	c.Invoke(1, []byte("operation"))
	return scriptedClient{h, c}
}

func (c scriptedClient) deliver(from protocols.NodeID, m protocols.WireMessage) {
	c.Deliver(c.client, from, "", m)
}

func (c scriptedClient) lastRequest() *abstract.Req {
	sent := scripted.Sent[*abstract.Req](c.Host)
	return sent[len(sent)-1]
}

func TestClientBuildsProofFromValidAborts(t *testing.T) {
	empty := emptyHistory(t)
	for name, spoil := range map[string]func(*abstract.Abort){
		"invalid signature":      func(a *abstract.Abort) { a.Streak++ },
		"signer is not a member": func(a *abstract.Abort) { a.Replica = 4; sign(a) },
		"wrong successor":        func(a *abstract.Abort) { a.Next = 4; sign(a) },
		"second of one replica":  func(a *abstract.Abort) { a.Replica, a.Streak = 0, 1; sign(a) },
	} {
		c, proof := startClient(t, threeKindProtocol()), proofFor(2, empty)
		invalid := proof[2]
		spoil(&invalid)
		for _, a := range []*abstract.Abort{&proof[0], &proof[1], &invalid} {
			c.deliver(a.Replica, a)
		}
		require.EqualValues(t, 1, c.lastRequest().Instance, name)
		c.deliver(3, &proof[2])
		require.EqualValues(t, 2, c.lastRequest().Instance, name)
		require.Equal(t, proof[0], c.lastRequest().Init[0], name)
	}
}

func TestClientFollowsOnlyValidProofOfLaterInstance(t *testing.T) {
	c, empty := startClient(t, threeKindProtocol()), emptyHistory(t)
	c.deliver(0, &abstract.Here{Instance: 4, Init: proofFor(4, empty)[:2]})
	require.EqualValues(t, 1, c.lastRequest().Instance)
	c.deliver(0, hereWithProof(4, empty))
	require.EqualValues(t, 4, c.lastRequest().Instance)
	c.deliver(0, hereWithProof(2, empty))
	require.EqualValues(t, 4, c.lastRequest().Instance)
}

func TestClientCommitsOnMatchingRepliesFromSameBackup(t *testing.T) {
	commits := func(first, second abstract.Resp) bool {
		c := startClient(t, quorumBackup())
		first.Timestamp, second.Timestamp = 1, 1
		c.deliver(0, &first)
		c.deliver(1, &second)
		return len(c.Completions) > 0
	}
	require.True(t, commits(abstract.Resp{Instance: 2}, abstract.Resp{Instance: 2}))
	for name, replies := range map[string][2]abstract.Resp{
		"instance 0":          {},
		"fast instance":       {{Instance: 3}, {Instance: 3}},
		"different Backups":   {{Instance: 2}, {Instance: 4}},
		"different positions": {{Instance: 2}, {Instance: 2, Position: 1}},
	} {
		require.False(t, commits(replies[0], replies[1]), name)
	}
}

func TestAnswersIgnoreInvalidRepliesAndDetectDisagreement(t *testing.T) {
	a := abstract.NewAnswers(4, 4)
	add := func(from protocols.NodeID, m abstract.Resp) abstract.Outcome {
		m.Timestamp = 1
		return a.Add(authOf(c0), from, &m, requestOf(c0, 4, 1))
	}
	require.Zero(t, add(0, abstract.Resp{Instance: 4}))
	require.Zero(t, add(1, abstract.Resp{Instance: 1}), "earlier instance")
	require.Zero(t, add(1, abstract.Resp{Instance: 4, Short: true, Result: []byte{1}}), "truncated digest")
	require.Equal(t, protocols.Group{1, 2, 3}, a.Missing())
	require.True(t, add(1, abstract.Resp{Instance: 4, Result: []byte{1}}).Hopeless)
}
