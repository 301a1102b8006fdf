// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func startAnnouncingLane(t *testing.T) *testLane[*propagation] {
	return startLane(t, func(c *protocols.Config) *propagation {
		x := newPropagation(c)
		x.announcements.enabled, x.announcements.bodyWait = true, 10*ms
		return x
	})
}

func announceOf(timestamps ...uint64) *announce {
	var keys []protocols.RequestKey
	var digests []byte
	for _, timestamp := range timestamps {
		id := identOf(timestamp)
		keys, digests = append(keys, id.key()), append(digests, id.Digest[:]...)
	}
	return &announce{Keys: packKeys(keys), Digest: authOf(0).Digest(digests), MaxBytes: 2}
}

func requestPostOf(timestamp uint64) *requestPost {
	return &requestPost{&propagateOf(timestamp).Requests[0]}
}

// secondBodyOf returns a valid request that differs from requestPostOf(timestamp) in its operation.
func secondBodyOf(timestamp uint64) *requestPost {
	r, a := &protocols.Request{Client: firstClient, Timestamp: timestamp, Signed: true}, authOf(firstClient)
	r.Auth = a.Sign(protocols.TagRequest, r.Digest(a))
	return &requestPost{r}
}

func TestPackedKeysRoundTrip(t *testing.T) {
	keys := []protocols.RequestKey{{Client: firstClient + 9, Timestamp: 1<<64 - 1}, {Client: firstClient, Timestamp: 1 << 32}, {}}
	require.Equal(t, keys, unpackKeys(packKeys(keys)))
	require.Equal(t, keys[:2], unpackKeys(packKeys(keys)[:5]))
}

func TestAnnounceCountsOnlyForTheSameBodies(t *testing.T) {
	one, two, both, throttle := requestPostOf(1), requestPostOf(2), announceOf(1, 2), &throttlePost{true}
	type steps = []protocols.Message
	for name, c := range map[string]struct {
		steps               steps
		ready, wants, haves int
	}{
		"bodies first":       {steps: steps{one, two, both}, ready: 2},
		"announcement first": {steps: steps{both, two, one}, ready: 2},
		"parked bodies":      {steps: steps{throttle, one, both, two}, ready: 2},
		"missing body":       {steps: steps{one, both, both}, wants: 1},
		"fetched body":       {steps: steps{one, both, propagateOf(2)}, ready: 2},
		"other body":         {steps: steps{one, secondBodyOf(2), both, both}, haves: 1},
	} {
		l := startAnnouncingLane(t)
		for _, m := range c.steps {
			if wire, ok := m.(protocols.WireMessage); ok {
				l.receive(1, wire)
			} else {
				l.post(m)
			}
		}
		ready := 0
		for _, m := range postedTo[*readyPost](l.Host, laneMonitor) {
			ready += len(m.idents)
		}
		require.Equal(t, c.ready, ready, name)
		l.Advance(l.node, 20*ms)
		require.Len(t, scripted.Sent[*wantBodies](l.Host), c.wants, name)
		require.Len(t, scripted.Sent[*Have](l.Host), c.haves, name)
	}
}

func TestMissingBodyIsWantedFromAWeakQuorumAfterABoundedWait(t *testing.T) {
	for _, c := range []struct {
		fastest       int // the instance that orders first; the other one takes an hour longer
		latency, wait time.Duration
	}{{0, 40 * ms, 5 * ms}, {1, 40 * ms, 5 * ms}, {1, time.Minute, 250 * ms}} {
		monitor, ids := startEdgeMonitor(t), []Ident{identOf(9)}
		monitor.post(&readyPost{idents: ids})
		monitor.Now = monitor.Now.Add(c.latency)
		monitor.post(&orderedPost{c.fastest, 1, ids})
		monitor.Now = monitor.Now.Add(time.Hour)
		monitor.post(&orderedPost{1 - c.fastest, 1, ids})

		l := startLane(t, newPropagation)
		l.node.announcements.enabled = true
		for _, m := range postedTo[*bodyWaitPost](monitor.Host, lanePropagation) {
			l.post(m)
		}
		for _, peer := range l.node.peers {
			l.receive(peer, announceOf(1))
		}
		l.Advance(l.node, c.wait-1)
		require.Empty(t, l.Sends, "%+v", c)
		l.Advance(l.node, 1)
		require.Len(t, scripted.Sent[*wantBodies](l.Host), 2, "%+v", c)
	}
}

func TestPeerThatFetchesOftenGetsGroupsInFull(t *testing.T) {
	l := startAnnouncingLane(t)
	for timestamp := range uint64(4) {
		l.post(requestPostOf(1 + timestamp))
	}
	l.Advance(l.node, ms)
	for _, timestamp := range []uint64{1, 2, 3, 4, 4, 99} { // repeated and unknown keys do not count
		l.receive(1, &wantBodies{Keys: announceOf(timestamp).Keys})
	}
	for i := range uint64(2*groupsPerFetch + 1) {
		l.Sends = nil
		l.node.sendAnnounce(propagateOf(1).Requests)
		if i < 2*groupsPerFetch {
			require.Equal(t, TagPropagate, l.Sends[0].Message.Tag())
			require.Equal(t, []protocols.Group{{1}, {0, 3}}, []protocols.Group{l.Sends[0].To, l.Sends[1].To})
		}
	}
	require.Empty(t, scripted.Sent[*Propagate](l.Host))
}

func TestCongestedLinkGetsNoGroupsInFull(t *testing.T) {
	x := startAnnouncingLane(t).node
	x.env = sendQueues{x.env, [4]time.Duration{10 * ms, 11 * ms}}
	x.announcements.fetchDebt = []int{maxFetchDebt, maxFetchDebt}
	require.True(t, x.takeFullGroup(0))
	require.False(t, x.takeFullGroup(1))
}

func TestWantedBodyIsSentOncePerPeer(t *testing.T) {
	l := startAnnouncingLane(t)
	l.post(requestPostOf(1))
	for _, peer := range []protocols.NodeID{1, 1, 3} {
		l.receive(peer, &wantBodies{Keys: announceOf(1, 2).Keys})
	}
	require.Len(t, scripted.Sent[*Propagate](l.Host), 2)
}

func TestAllWantedBodiesAreSentWhateverTheirSize(t *testing.T) {
	l, a := startAnnouncingLane(t), authOf(firstClient)
	for timestamp := range uint64(3) {
		r := &protocols.Request{Client: firstClient, Timestamp: 1 + timestamp, Op: make([]byte, 600<<10), Signed: true}
		r.Auth = a.Sign(protocols.TagRequest, r.Digest(a))
		l.post(&requestPost{r})
	}
	l.receive(1, &wantBodies{Keys: announceOf(1, 2, 3).Keys})
	require.Len(t, scripted.Sent[*Propagate](l.Host), 3)
}

func TestInventedAnnouncementsAreBoundedPerPeer(t *testing.T) {
	l := startAnnouncingLane(t)
	l.receive(1, announceOf(1))
	keys := make([]protocols.RequestKey, maxRequestsPerPropagate)
	for round := range uint64(2 * maxHeldAnnouncements) {
		for i := range keys {
			keys[i] = protocols.RequestKey{Client: firstClient + protocols.NodeID(i), Timestamp: 2 + round}
		}
		l.receive(3, &announce{Keys: packKeys(keys)})
		l.Advance(l.node, 20*ms)
	}
	require.Len(t, l.node.announcements.held[3], maxHeldAnnouncements)
	require.LessOrEqual(t, len(l.node.announcements.askedPeers), maxOpenQueries)
	require.Empty(t, l.node.pool.entries)
	l.post(requestPostOf(1))
	require.Len(t, postedTo[*readyPost](l.Host, laneMonitor), 1)
}

func TestEquivocatingClientIsPropagatedInFull(t *testing.T) {
	l := startAnnouncingLane(t)
	l.post(requestPostOf(1))
	l.Advance(l.node, ms)
	require.Equal(t, announceOf(1), scripted.Sent[*announce](l.Host)[0])
	l.Sends = nil
	l.post(secondBodyOf(1))
	l.post(requestPostOf(2))
	l.Advance(l.node, ms)
	require.Empty(t, scripted.Sent[*announce](l.Host))
	require.Len(t, scripted.Sent[*Propagate](l.Host)[0].Requests, 3)
}

func TestAnnouncementIsHeldOnlyForAMissingBodyThatWouldBeAccepted(t *testing.T) {
	for name, prepare := range map[string]func(*propagation){
		"missing":             func(*propagation) {},
		"stored":              func(x *propagation) { x.onRequest(requestPostOf(1).request) },
		"executed":            func(x *propagation) { x.onExecuted(&executedPost{1, []Ident{identOf(1)}}) },
		"client at its limit": func(x *propagation) { x.pool.openByClient[firstClient] = 2 * clientWindow },
	} {
		l := startAnnouncingLane(t)
		prepare(l.node)
		l.receive(1, announceOf(1))
		require.Equal(t, name == "missing", len(l.node.announcements.held[1]) > 0, name)
		l.Advance(l.node, 20*ms)
		require.Equal(t, name == "missing", len(scripted.Sent[*wantBodies](l.Host)) > 0, name)
	}
}

func TestSetOfEquivocatingClientsIsClearedWhenFull(t *testing.T) {
	for before, after := range map[int]int{maxBannedClients - 1: maxBannedClients, maxBannedClients: 1} {
		l := startAnnouncingLane(t)
		for _, id := range distinctIdents(before) {
			l.node.announcements.equivocators[id.Client] = true
		}
		l.post(requestPostOf(1))
		l.post(secondBodyOf(1))
		require.Equal(t, after, len(l.node.announcements.equivocators))
	}
}

func TestTableOfWantedBodiesIsClearedWhenFull(t *testing.T) {
	x := startAnnouncingLane(t).node
	var keys []protocols.RequestKey
	for _, id := range distinctIdents(maxOpenQueries + 1) {
		keys = append(keys, id.key())
	}
	x.sendWantBodies(1, keys[1:])
	require.Equal(t, maxOpenQueries, len(x.announcements.askedPeers))
	x.sendWantBodies(1, keys[:1])
	require.Equal(t, 1, len(x.announcements.askedPeers))
}

func TestWantedBodiesAreSplitAtTheSizeLimit(t *testing.T) {
	for size, messages := range map[int]int{maxPropagateBytes - 1: 1, maxPropagateBytes: 2} {
		l := startAnnouncingLane(t)
		l.post(&requestPost{requestOfSize(1, size)})
		l.post(requestPostOf(2))
		l.receive(1, &wantBodies{Keys: announceOf(1, 2).Keys})
		require.Len(t, scripted.Sent[*Propagate](l.Host), messages, "%d bytes", size)
	}
}
