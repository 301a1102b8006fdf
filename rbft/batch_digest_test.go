// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// A Byzantine primary sends one replica a forged identifier: the digest of a new request with the client and timestamp
// of an executed request. The replica must not diverge from the others by skipping the new request as a duplicate.
func TestBatchDigestCoversClientAndTimestamp(t *testing.T) {
	// digestOf returns the batch digest with which a correct primary proposes the given request.
	digestOf := func(id Ident) protocols.Digest {
		h, x := scripted.NewHost(testKeyRing.Keys(0), Messages(), 4), newInstance(testConfig(t, 0), 0)
		x.Start(h.Env(""), protocols.Boot{})
		x.onDispatched(newDispatchPost([]Ident{id}))
		h.Advance(x, x.resendInterval)
		return scripted.Sent[*pbft.PrePrepare](h)[0].Digest
	}
	run := func(second Ident) (history []uint64) {
		master, exec := startInstance(t, 0), startLane(t, newExecution)
		for i, id := range []Ident{identOf(1), second, identOf(3)} {
			slot := uint64(i + 1)
			r, d := signedRequest(firstClient, slot), digestOf(identOf(slot))
			exec.post(&readyPost{[]Ident{identOf(slot)}, []*protocols.Request{&r}})
			master.post(newDispatchPost([]Ident{identOf(slot)}))
			master.Deliver(master.node, 0, "i0", &pbft.PrePrepare{Seq: slot, Digest: d, Requests: []protocols.Request{id.request()}})
			for _, from := range []protocols.NodeID{1, 3} {
				master.Deliver(master.node, from, "i0", &pbft.Prepare{Seq: slot, Digest: d})
				master.Deliver(master.node, from, "i0", &pbft.Commit{Seq: slot, Digest: d})
			}
		}
		for _, m := range postedTo[*deliverPost](master.Host, laneExecution) {
			exec.post(m)
		}
		for _, e := range exec.Events {
			if e.Kind == protocols.EventExecuted {
				history = append(history, e.Timestamp)
			}
		}
		return history
	}
	correct, victim := run(identOf(2)), run(Ident{firstClient, 1, identOf(2).Digest})
	require.Equal(t, []uint64{1, 2, 3}, correct)
	require.Equal(t, correct[:len(victim)], victim)
}

func TestLegacyBatchDigestIsAcceptedOnlyInLegacyEpochs(t *testing.T) {
	id := identOf(1)
	released := authOf(0).Digest(slices.Concat([]byte("edgebft/pbft/batch/v1"), id.Digest[:], []byte{32, 1, 0, 0, 0}))
	for _, legacy := range []bool{false, true} {
		for k := range 2 {
			l := startLane(t, func(c *protocols.Config) protocols.Node {
				lanes := newReplica(c)
				lanes[laneExecution].(*execution).Follow(&smr.Changes{LegacyBatchDigest: legacy})
				return lanes[laneFirstInstance+k]
			})
			l.post(newDispatchPost([]Ident{id}))
			m := &pbft.PrePrepare{Seq: 1, Digest: released, Requests: []protocols.Request{id.request()}}
			l.Deliver(l.node, protocols.NodeID(k), instancePath(k), m)
			require.Equal(t, legacy, len(scripted.Sent[*pbft.Prepare](l.Host)) > 0, "instance %d", k)
		}
	}
}
