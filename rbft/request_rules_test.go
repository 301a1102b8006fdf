// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// requestVariants returns a request named "valid", and malformed variants of it.
func requestVariants() map[string]protocols.Request {
	valid := signedRequest(firstClient, 1)
	unsigned, forged, identifier := valid, valid, identOf(1).request()
	unsigned.Signed, forged.Auth, identifier.Auth = false, flipBit(valid.Auth), valid.Auth
	return map[string]protocols.Request{
		"valid": valid, "not marked as signed": unsigned, "forged": forged, "identifier": identifier,
		"replica as client": signedRequest(1, 1),
	}
}

func withMACs(r protocols.Request) *Signed {
	m, a := &Signed{Request: r}, authOf(r.Client)
	m.MACs = a.MACs(TagSigned, protocols.Replicas(4), m.digest(a))
	return m
}

func TestOnlySignedBodiesOfClientsAreAccepted(t *testing.T) {
	for name, r := range requestVariants() {
		v, p := startLane(t, newVerification), startLane(t, newPropagation)
		v.receive(r.Client, withMACs(r))
		require.Equal(t, name == "valid", len(v.Posts) > 0, "REQUEST: %s", name)
		p.receive(1, &Propagate{Requests: []protocols.Request{r}})
		require.Equal(t, name == "valid", len(p.Posts) > 0, "PROPAGATE: %s", name)
	}
}

func TestVerificationChecksTheSender(t *testing.T) {
	l, m := startLane(t, newVerification), withMACs(signedRequest(firstClient, 1))
	l.receive(firstClient+1, m)
	require.Empty(t, l.Posts, "replayed by another client")
	l.receive(firstClient, &Signed{Request: m.Request, MACs: flipAll(m.MACs)})
	require.Empty(t, l.Posts, "invalid MAC")
	l.node.Receive(&protocols.Envelope{From: firstClient, Path: "other"}, m, protocols.Verdicts{})
	require.Empty(t, l.Posts, "other path")
	l.receive(firstClient, withMACs(requestVariants()["forged"]))
	l.receive(firstClient, m)
	require.Empty(t, l.Posts, "blacklisted")
	l.Advance(l.node, l.node.banDuration)
	l.receive(firstClient, m)
	require.Len(t, l.Posts, 1)
}

func TestPropagateCountsOnlyFromMembers(t *testing.T) {
	for name, e := range map[string]*protocols.Envelope{
		"valid": {From: 1}, "client": {From: firstClient}, "not a member": {From: 4},
		"other path": {From: 1, Path: "other"},
	} {
		l := startLane(t, newPropagation)
		l.node.Receive(e, propagateOf(1), protocols.Verdicts{})
		require.Equal(t, name == "valid", len(postedTo[*readyPost](l.Host, laneMonitor)) > 0, name)
	}
}

func TestPropagationIgnoresRequestsThatCannotBeExecuted(t *testing.T) {
	l, done := startLane(t, newPropagation), make(requestSet)
	done.add(identOf(1).key())
	l.post(&restoredPost{executedRequests: done, slot: 1})
	l.Posts = nil
	l.receive(1, propagateOf(1))
	require.Empty(t, l.Posts)
	l.receive(1, &Have{Idents: []Ident{identOf(1), {Client: 3}, identOf(2)}})
	require.Equal(t, []*Fetch{{Idents: []Ident{identOf(2)}}}, scripted.Sent[*Fetch](l.Host))
}

func TestPropagationExceedsTheClientLimitOnlyForProposedRequests(t *testing.T) {
	const limit = 2 * clientWindow
	l := startLane(t, newPropagation)
	for timestamp := range uint64(limit + 1) {
		l.receive(1, propagateOf(timestamp))
	}
	require.Len(t, postedTo[*readyPost](l.Host, laneMonitor), limit)
	l.post(&missingRequestsPost{idents: []Ident{identOf(limit)}})
	l.receive(1, propagateOf(limit))
	require.Len(t, postedTo[*readyPost](l.Host, laneMonitor), limit+1)
}

func TestFetchIsRateLimitedPerPeer(t *testing.T) {
	l := startLane(t, newPropagation)
	l.receive(0, propagateOf(1))
	answered := func(from protocols.NodeID) bool {
		l.Sends = nil
		l.receive(from, &Fetch{Idents: []Ident{identOf(1)}})
		return len(l.Sends) > 0
	}
	require.True(t, answered(1))
	require.False(t, answered(1))
	require.True(t, answered(3))
	l.Advance(l.node, l.node.resendInterval/16)
	require.True(t, answered(1))
}

func TestBodyIsReleasedAtTheSecondStableCheckpoint(t *testing.T) {
	l, idents := startLane(t, newPropagation), []Ident{identOf(1)}
	l.receive(1, propagateOf(1))
	l.post(&executedPost{1, idents})
	l.post(&stableCheckpointPost{slot: 1})
	require.Empty(t, postedTo[*prunePost](l.Host, laneExecution))
	l.post(&stableCheckpointPost{slot: 2})
	require.Equal(t, []*prunePost{{idents}}, postedTo[*prunePost](l.Host, laneExecution))
}

func TestInstanceVouchesOnlyForWellFormedIdentifiers(t *testing.T) {
	for name, spoil := range map[string]func(*protocols.Request){
		"valid":             func(*protocols.Request) {},
		"short digest":      func(r *protocols.Request) { r.Ident = r.Ident[1:] },
		"with a body":       func(r *protocols.Request) { r.Op = []byte{1} },
		"replica as client": func(r *protocols.Request) { r.Client = 1 },
	} {
		l, r := startInstance(t, 0), identOf(1).request()
		l.post(newDispatchPost([]Ident{identOf(1)}))
		spoil(&r)
		require.Equal(t, name == "valid", l.node.Ready(&r, false), name)
		l.Advance(l.node, l.node.resendInterval)
		require.Empty(t, postedTo[*missingRequestsPost](l.Host, lanePropagation), name)
	}
}

func TestOnlyInstancePathsHaveAnInstanceLane(t *testing.T) {
	for path, lane := range map[string]int{"i0": laneFirstInstance, "e1/i1": laneFirstInstance + 1, "": -1, "ix": -1, "i-1": -1} {
		require.Equal(t, lane, laneOf(&protocols.Envelope{Path: path}, nil), "path %q", path)
	}
}

func TestClientNeedsAWeakQuorumOfMatchingReplies(t *testing.T) {
	for name, c := range map[string]struct {
		from   protocols.NodeID
		second protocols.Reply
	}{
		"valid":        {1, protocols.Reply{Replica: 1, Client: firstClient, Timestamp: 1}},
		"same replica": {0, protocols.Reply{Replica: 0, Client: firstClient, Timestamp: 1}},
		"impersonated": {0, protocols.Reply{Replica: 1, Client: firstClient, Timestamp: 1}},
		"not a member": {4, protocols.Reply{Replica: 4, Client: firstClient, Timestamp: 1}},
		"other client": {1, protocols.Reply{Replica: 1, Client: firstClient + 1, Timestamp: 1}},
		"other result": {1, protocols.Reply{Replica: 1, Client: firstClient, Timestamp: 1, Result: []byte{1}}},
	} {
		h, x := scripted.NewHost(testKeyRing.Keys(firstClient), Messages(), 4), newClient(testConfig(t, firstClient))
		x.Start(h.Env(""), protocols.Boot{})
		x.Invoke(1, nil)
		h.Deliver(x, 0, "", &protocols.Reply{Replica: 0, Client: firstClient, Timestamp: 1})
		h.Deliver(x, c.from, "", &c.second)
		require.Equal(t, name == "valid", len(h.Completions) > 0, name)
	}
}

func TestPropagateIsSentAsSoonAsItIsFull(t *testing.T) {
	for free, messages := range []int{1, 0} {
		l := startLane(t, newPropagation)
		for timestamp := range uint64(maxRequestsPerPropagate - free) {
			l.post(requestPostOf(1 + timestamp))
		}
		require.Len(t, l.Sends, messages, "%d free places", free)
		l = startLane(t, newPropagation)
		const half = maxPropagateBytes/2 - protocols.SignatureSize
		l.post(&requestPost{requestOfSize(1, half)})
		l.post(&requestPost{requestOfSize(2, half-free)})
		require.Len(t, l.Sends, messages, "%d free bytes", free)
	}
}

// A primary's PRE-PREPARE must not queue behind the copies of a large body.
func TestLargeRequestIsReadyBeforeItIsPropagated(t *testing.T) {
	const size = maxPropagateBytes - protocols.SignatureSize
	l := startLane(t, newPropagation)
	l.receive(1, &Propagate{Requests: []protocols.Request{*requestOfSize(1, size)}})
	require.Len(t, postedTo[*readyPost](l.Host, laneMonitor), 1)
	require.Empty(t, l.Sends)
	l.post(&requestPost{requestOfSize(2, size)})
	l.node.Timeout(protocols.Timer{Kind: timerPropagate})
	sent := scripted.Sent[*Propagate](l.Host)
	require.Len(t, sent, 2)
	require.Len(t, sent[0].Requests, 1)
}

func TestRepeatedStableCheckpointReleasesNoBody(t *testing.T) {
	for second, released := range map[uint64]int{1: 0, 2: 1} {
		l := startLane(t, newPropagation)
		l.receive(1, propagateOf(1))
		l.post(&executedPost{1, []Ident{identOf(1)}})
		l.post(&stableCheckpointPost{slot: 1})
		l.post(&stableCheckpointPost{slot: second})
		require.Len(t, postedTo[*prunePost](l.Host, laneExecution), released)
	}
}

func TestFullBlacklistEvictsItsOldestClient(t *testing.T) {
	x, idents := startLane(t, newVerification).node, distinctIdents(maxBannedClients+1)
	for _, id := range idents {
		x.blacklist(id.Client)
	}
	require.False(t, x.isBanned(idents[0].Client))
	require.True(t, x.isBanned(idents[1].Client))
}

func TestFullVerificationCacheEvictsItsOldestRequest(t *testing.T) {
	x, idents := startLane(t, newVerification).node, distinctIdents(maxVerifiedDigests+1)
	for _, id := range idents {
		x.cacheVerified(id.key(), protocols.Digest{1})
	}
	require.Zero(t, x.verifiedDigests[idents[0].key()])
	require.NotZero(t, x.verifiedDigests[idents[1].key()])
}

func flipBit(b []byte) []byte {
	b = append([]byte(nil), b...)
	if len(b) > 0 {
		b[0] ^= 1
	}
	return b
}
