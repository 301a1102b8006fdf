// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func withEdge(x *Replica) { x.opt.edge = true }

// edgeSlot returns the primary and the follower of three replicas after the follower has committed a request of c0.
func edgeSlot(t *testing.T, configure ...func(*Replica)) (primary, follower *fixture) {
	configure = append(configure, withEdge)
	primary = newFixture(t, 0, 3, configure...).receive(c0, requestOf(c0, 1))
	return primary, newFixture(t, 1, 3, configure...).receive(0, sentOnce[*packedPrepare](primary))
}

func TestReplacedSignatureNeitherCommitsNorEndsTheView(t *testing.T) {
	primary, _ := edgeSlot(t)
	p := sentOnce[*packedPrepare](primary)
	start := func(t *testing.T) *fixture { return newFixture(t, 1, 3, withEdge) }
	requireIgnored(t, start, 2, p, messageCases{"forged signature": forgePacked(p)})
}

func TestPassiveReplicaNeedsNoClientSignatures(t *testing.T) {
	_, follower := edgeSlot(t)
	l := sentOnce[*packedLazy](follower)
	require.Empty(t, l.Requests[0].Auth)
	unverified := batchOf(0)
	unverified[0].Auth = flipBits(unverified[0].Auth)
	for name, m := range (messageCases{
		"lazy":                      l,
		"lazy, forged signature":    lazyOf(l.Entry, unverified),
		"fetched":                   &Fetched{[]Batch{{l.Requests}}},
		"fetched, forged signature": &Fetched{[]Batch{{unverified}}},
	}) {
		f := newFixture(t, 2, 3, withEdge).receive(1, forgePacked(l))
		require.Zero(t, f.replica.log.lastExecuted, "forged operation")
		require.EqualValues(t, 1, f.receive(1, m).replica.log.lastExecuted, name)
		require.Empty(t, f.replica.log.requests(l.Entry.Digest)[0].Auth, name)
	}
}

func TestFaultDetectionKeepsClientSignatures(t *testing.T) {
	_, follower := edgeSlot(t, withDetection)
	require.Equal(t, digestOf(0), sentOnce[*packedLazy](follower).Entry.Digest)
	require.NotEmpty(t, sentOnce[*packedLazy](follower).Requests[0].Auth)
}

func TestRequestsWithoutSignaturesAreNotRequeued(t *testing.T) {
	for _, signed := range []bool{true, false} {
		primary, _ := edgeSlot(t)
		x := primary.replica
		if b := x.log.batches[x.log.slotAt(1).digest]; !signed {
			b.requests = x.committedForm(b.requests)
		}
		x.installNewView(&NewView{})
		require.Equal(t, signed, x.Backlog() == 1)
	}
}

func TestClientVerifiesTheFollowersMAC(t *testing.T) {
	primary, follower := edgeSlot(t)
	valid := sentOnce[*macReply](primary.receive(1, sentOnce[*replyMACs](follower), sentOnce[*Commit](follower)))
	full := sentOnce[*Reply](primary.receive(c0, requestOf(c0, 1)))
	for name, forge := range map[string]func(*macReply){
		"result": func(m *macReply) { m.Result = flipBits(m.Result) },
		"view":   func(m *macReply) { m.View += 3 },
		"slot":   func(m *macReply) { m.Seq++ },
		"no MAC": func(m *macReply) { m.MAC = nil },
	} {
		for _, answer := range []protocols.WireMessage{valid, full} {
			c, h := waitingClient(t, 3)
			forged := *valid
			forge(&forged)
			h.Deliver(c, 0, "", &forged)
			h.Deliver(c, 0, "", &forged)
			h.Deliver(c, 1, "", valid) // the follower alone
			h.Deliver(c, 0, "", pack(full))
			require.Empty(t, h.Completions, name)
			require.Len(t, scripted.Sent[*protocols.Request](h), 1, name)
			h.Deliver(c, 0, "", answer)
			require.Len(t, h.Completions, 1, name)
		}
	}
	c, h := waitingClient(t, 5)
	h.Deliver(c, 0, "", valid)
	require.Empty(t, h.Completions, "two of three active replicas")
}

func TestPrimaryIgnoresInvalidReplyMACs(t *testing.T) {
	mac := make([]byte, protocols.MACSize)
	primary, follower := edgeSlot(t)
	primary.receive(2, &replyMACs{0, 1, mac})
	primary.receive(1, &replyMACs{1, 1, mac}, &replyMACs{0, 2, mac}, &replyMACs{0, 1, mac[1:]})
	sentOnce[*Reply](primary.receive(1, sentOnce[*Commit](follower)))
}

func TestLargeGroupDefersPartialBatches(t *testing.T) {
	for n, slots := range map[int]uint64{9: 7, 11: 3} {
		f := newFixture(t, 0, n, withEdge, func(x *Replica) { x.opt.batchMax, x.opt.logWindow = 4, 8 })
		for i := range protocols.NodeID(7) {
			f.receive(c0+i, requestOf(c0+i, 1))
		}
		require.Equal(t, slots, f.replica.log.lastPrepared)
	}
}

func TestEdgeToleratesForgedMessages(t *testing.T) {
	for _, f := range []int{1, 2} {
		for attacker := range protocols.NodeID(2) {
			w := newTestCluster(t, setup{
				F: f, Clients: 4, PerClient: 20, Options: map[string]int64{"edge": 1},
				Liars: adversaries{attacker: newAttack(t, "replace", attacker, nil)},
			})
			w.finish(t, 5*time.Minute)
			require.Positive(t, w.sentCount("packed lazy replication"))
		}
	}
}
