// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func identifierOf(r *protocols.Request) *protocols.Request {
	d := r.Digest(authOf(r.Client))
	return &protocols.Request{Client: r.Client, Timestamp: r.Timestamp, Ident: d[:]}
}

func TestReplicaSubmitsOnlyAuthenticRequests(t *testing.T) {
	for name, c := range map[string]struct {
		from           protocols.NodeID
		request        *protocols.Request
		trusting, want bool
	}{
		"valid":                  {from: clientID, request: withAuthenticator(request(0, 1)), want: true},
		"no authenticator":       {from: clientID, request: request(0, 1)},
		"replica as client":      {from: 2, request: withAuthenticator(&protocols.Request{Client: 2, Timestamp: 1})},
		"identifier":             {from: clientID, request: withAuthenticator(identifierOf(request(0, 1)))},
		"trusting, own request":  {from: clientID, request: request(0, 1), trusting: true, want: true},
		"trusting, relayed":      {from: 2, request: request(0, 1), trusting: true, want: true},
		"trusting, impersonated": {from: clientID + 1, request: request(0, 1), trusting: true},
	} {
		x := newTestReplica(0, ReplicaOptions{Trusting: c.trusting})
		x.handle(c.from, c.request)
		require.Equal(t, c.want, x.stub.queue.Len() > 0, name)
	}
}

func TestReplicaVouchesOnlyForAuthenticBodies(t *testing.T) {
	x := newTestReplica(1, ReplicaOptions{})
	require.True(t, x.Ready(request(0, 1), true))
	require.False(t, x.Ready(&protocols.Request{Client: 2, Timestamp: 1}, true), "replica as client")
	require.False(t, x.Ready(identifierOf(request(0, 1)), true), "identifier")
	require.False(t, x.Ready(request(0, 1), false), "invalid authenticator")
	x.handle(clientID, withAuthenticator(request(0, 1)))
	require.True(t, x.Ready(request(0, 1), false), "received from the client")
	require.False(t, x.Ready(&protocols.Request{Client: clientID, Timestamp: 1, Op: []byte{1}}, false), "other body")
}

func TestAbandonedMACRequestForcesItsClientToSign(t *testing.T) {
	for name, c := range map[string]struct {
		request *protocols.Request
		after   time.Duration
		want    bool
	}{
		"MAC vector":               {request(0, 2), 0, false},
		"signature":                {withSignature(request(0, 2)), 0, true},
		"MAC vector after SignFor": {request(0, 2), time.Second, true},
		"client that had signed":   {request(1, 2), 0, true},
	} {
		x := newTestReplica(0, ReplicaOptions{SignFor: time.Second})
		x.Abandoned([]protocols.Request{*request(0, 1), *withSignature(request(1, 1))})
		x.host.Advance(x, c.after)
		x.handle(c.request.Client, withAuthenticator(c.request))
		require.Equal(t, c.want, x.stub.queue.Len() > 0, name)
	}
}

func TestOrderedRequestWaitsOnlyForItsSignatureChecks(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{})
	x.commit(request(0, 1))
	require.Len(t, takeSent[*protocols.Reply](x.host), 1, "no signatures to check")

	x.exec.app = &verifyingApp{Application: x.exec.app, announcedChecks: []protocols.SigCheck{{Message: []byte("one")}}}
	x.commit(request(0, 2))
	require.Empty(t, x.handle(clientID, withAuthenticator(request(0, 2))))
	require.Zero(t, x.stub.queue.Len(), "a retransmission is not ordered again")
	require.Zero(t, x.Executor().ExecutedAt(request(0, 2).Key()))

	x.Receive(&protocols.Envelope{Local: true}, x.host.Posts[0].Message, protocols.Verdicts{})
	require.EqualValues(t, 2, x.Executor().ExecutedAt(request(0, 2).Key()))
}

func TestExecutorRejectsUnannouncedForgery(t *testing.T) {
	x, _ := newVerifyingExecutor(&verifyingApp{unannouncedChecks: []protocols.SigCheck{{Message: []byte("one")}}}, false)
	require.Equal(t, []byte{0}, x.Apply(request(0, 1), nil).Reply[8:], "the verdict that the application received")
}

func TestReplicaRoutesMessagesByPath(t *testing.T) {
	x, m := newTestReplica(0, ReplicaOptions{}), &probe.Probe{Timestamp: 1}
	x.host.Deliver(x, clientID, "other", m)
	require.Empty(t, x.stub.received)
	x.host.Deliver(x, clientID, OrdererPath, m)
	require.Len(t, x.stub.received, 1)
	require.Empty(t, x.host.Sends)
}

func TestProbeReportsTheStatusOfARequest(t *testing.T) {
	x, m := newTestReplica(0, ReplicaOptions{}), &probe.Probe{Timestamp: 1}
	require.Empty(t, x.handle(2, m), "not from a client")
	require.False(t, x.handle(clientID, m)[0].(*probe.Busy).Held, "unknown")
	x.stub.proposed = request(0, 1).Key()
	require.True(t, x.handle(clientID, m)[0].(*probe.Busy).Held, "proposed")
	x.commit(request(0, 1))
	require.IsType(t, &protocols.Reply{}, x.handle(clientID, m)[0], "executed")

	var late protocols.Group
	x.epochEnded, x.reconfig = true, &Changes{Late: func(id protocols.NodeID) { late = append(late, id) }}
	require.NotEmpty(t, x.handle(clientID, m), "executed before the epoch ended")
	require.Empty(t, x.handle(clientID+1, m), "left to the next epoch")
	require.Equal(t, protocols.Group{clientID + 1}, late)
}

func TestBackupRelaysFirstTransmissionsAndOffersRetransmissions(t *testing.T) {
	x, r := newTestReplica(1, ReplicaOptions{RelayAfter: time.Second}), withAuthenticator(request(0, 1))
	require.Equal(t, []protocols.WireMessage{r}, x.handle(clientID, r))
	require.Empty(t, x.handle(clientID, withAuthenticator(withSignature(r))))
	x.host.Advance(x, time.Second)
	require.Equal(t, []*probe.Offer{{Keys: []probe.Key{probe.Key(r.Key())}}}, scripted.Sent[*probe.Offer](x.host))
}

func TestPrimaryAnswersOffersOnlyFromMembers(t *testing.T) {
	x, keys := newTestReplica(0, ReplicaOptions{}), []probe.Key{probe.Key(request(0, 1).Key())}
	for _, from := range []protocols.NodeID{protocols.Nobody, 4, clientID} {
		require.Empty(t, x.handle(from, &probe.Offer{Keys: keys}), "from %d", from)
	}
	require.Equal(t, []protocols.WireMessage{&probe.Offer{Want: true, Keys: keys}}, x.handle(1, &probe.Offer{Keys: keys}))
}

func TestPendingBoundsTheBytesOfSignedReplacements(t *testing.T) {
	p, op := NewPending(1000, 1), make([]byte, protocols.MaxOperation)
	for client := range 300 {
		require.True(t, p.Add(request(client, 1), 0))
	}
	for client := range 300 {
		r := withSignature(request(client, 1))
		r.Op = op
		p.Add(r, 0)
	}
	require.InDelta(t, maxPendingBytes/len(op), p.Awaited(), 1)
	require.True(t, p.Add(withSignature(request(299, 1)), 0), "a replacement of the same size")
}

func TestClientNeedsAQuorumOfMatchingReplies(t *testing.T) {
	for name, c := range map[string]struct {
		from   protocols.NodeID
		second protocols.Reply
	}{
		"valid":           {1, protocols.Reply{Replica: 1, Client: clientID, Timestamp: 1}},
		"same replica":    {0, protocols.Reply{Replica: 0, Client: clientID, Timestamp: 1}},
		"impersonated":    {0, protocols.Reply{Replica: 1, Client: clientID, Timestamp: 1}},
		"not a member":    {4, protocols.Reply{Replica: 4, Client: clientID, Timestamp: 1}},
		"other client":    {1, protocols.Reply{Replica: 1, Client: clientID + 1, Timestamp: 1}},
		"other timestamp": {1, protocols.Reply{Replica: 1, Client: clientID, Timestamp: 2}},
		"other result":    {1, protocols.Reply{Replica: 1, Client: clientID, Timestamp: 1, Result: []byte{1}}},
	} {
		h, cfg := newHost(clientID)
		x := NewClient(cfg, ClientOptions{Quorum: 2, AskAll: true, Timeout: time.Second, MaxTimeout: time.Second})
		x.Start(h.Env(""), protocols.Boot{})
		x.Invoke(1, nil)
		h.Deliver(x, 0, "", &protocols.Reply{Replica: 0, Client: clientID, Timestamp: 1})
		h.Deliver(x, c.from, "", &c.second)
		require.Equal(t, name == "valid", len(h.Completions) > 0, name)
	}
}

func TestFullRelayQueueRelaysImmediately(t *testing.T) {
	x := newTestReplica(1, ReplicaOptions{RelayAfter: time.Second})
	x.relays.waiting = make([]relayEntry, maxRelayEntries-1, maxRelayEntries)
	require.Empty(t, x.handle(clientID, withAuthenticator(withSignature(request(0, 1)))))
	r := withAuthenticator(withSignature(request(1, 1)))
	require.Equal(t, []protocols.WireMessage{r}, x.handle(r.Client, r))
}

func TestPrimaryAsksForARequestOnceUntilItsTableIsFull(t *testing.T) {
	x, keys := newTestReplica(0, ReplicaOptions{}), make([]probe.Key, maxRelayEntries)
	for i := range keys {
		keys[i] = probe.Key{Client: clientID, Timestamp: uint64(i + 1)}
	}
	x.fetchOfferedRequests(1, keys[1:])
	require.Empty(t, x.handle(2, &probe.Offer{Keys: keys[1:2]}))
	x.handle(1, &probe.Offer{Keys: keys[:1]})
	require.Len(t, x.handle(2, &probe.Offer{Keys: keys[1:2]}), 1)
}

func TestOldestSigningRequirementIsEvictedAtTheLimit(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{SignFor: time.Second})
	for client := range maxSigningClients + 1 {
		x.Abandoned([]protocols.Request{*request(client, 1)})
	}
	require.True(t, x.MayPropose(request(0, 2)))
	require.False(t, x.MayPropose(request(1, 2)))
}
