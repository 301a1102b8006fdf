// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func edgeDigest(h protocols.Hasher, batch []protocols.Request) protocols.Digest {
	return digestInto(new([]byte), h, batch, false, true)
}

// newEdgeReplica returns the only running replica of n. The option batch_max is 2.
func newEdgeReplica(t *testing.T, n int, id protocols.NodeID) soloReplica {
	options := map[string]int64{"edge": 1, "batch_max": 2, "batch_bytes": 4096}
	return soloReplica{newScript(t, n, protocols.MaxByzantine(n), options, replicasExcept(n, id)...).replicas[id]}
}

func TestBackupVerifiesItsOnlyMAC(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"edge": 1})
	s.submit(request(1, 1, 4, 2), 0)
	copies := sentMessages[*packedPrePrepare](s, 0)
	require.Len(t, copies, 3)
	s.deliverRound()
	for i, m := range copies {
		backup := protocols.NodeID(i + 1)
		require.Len(t, m.Requests[0].Auth, protocols.MACSize)
		require.Equal(t, backup != 2, len(sentMessages[*Prepare](s, backup)) > 0, "backup %d", backup)
	}
}

func TestOnlyVerifiableRequestsAreRequeued(t *testing.T) {
	signed := []protocols.Request{*withSignature(request(1, 1, 4))}
	for name, batch := range map[string][]protocols.Request{
		"signed":           signed,
		"forged signature": withForgedAuthenticators(signed),
		"single MAC":       {*request(1, 1, 1)},
	} {
		r := newEdgeReplica(t, 4, 3)
		r.receive(&packedPrePrepare{0, 1, edgeDigest(fakeAuth{}, batch), batch}, 0)
		require.True(t, hasSent[*Prepare](r), name)
		r.enterView(&NewView{View: 1})
		require.Equal(t, name == "signed", r.orderer.Holds(batch[0].Key()), name)
	}
}

func TestFetchedBatchMustNotBePadded(t *testing.T) {
	r := newEdgeReplica(t, 4, 3)
	batch := func(macs int) []protocols.Request {
		return []protocols.Request{*request(1, 1, 1), *request(2, 1, macs)}
	}
	r.receive(&Commit{0, 1, edgeDigest(fakeAuth{}, batch(4))}, 0, 1, 2)
	r.receive(&Batch{batch(1000)}, 1)
	require.Empty(t, r.executed)
	r.receive(&Batch{batch(1)}, 1)
	require.Len(t, r.executed, 2)
}

func TestLargeClusterDefersPartialBatches(t *testing.T) {
	for n, want := range map[int][]int{4: {1, 1, 1, 1, 1, 1, 1}, 10: {1, 1, 4}} {
		r := newEdgeReplica(t, n, 0)
		for client := range 7 {
			r.cluster.submit(request(client, 1, n), 0)
		}
		var sizes []int
		r.orderer.log.each(0, func(s *slot) { sizes = append(sizes, len(s.batch)) })
		require.Equal(t, want, sizes)
	}
}

func TestEdgeToleratesForgedAuthenticators(t *testing.T) {
	a, set := Attacks()[0], fastOptions()
	set["edge"] = 1
	options, err := protocols.ResolveOptions(Protocol().Options, set)
	require.NoError(t, err)
	o, err := protocols.ResolveOptions(a.Options, nil)
	require.NoError(t, err)
	views := uint64(0)
	for seed, n := range []int{4, 4, 4, 10} {
		c := &protocols.Config{Cluster: 7, N: n, F: n / 3, Replicas: protocols.Replicas(n), Options: options}
		w := newSimCluster(t, clusterSetup{
			n: n, f: c.F, clients: 4, opsPerClient: 10, seed: uint64(seed), options: set,
			adversaries: map[protocols.NodeID]protocols.Adversary{0: a.New(c, o, protocols.Group{0})},
		})
		w.finish(t, time.Minute)
		views += w.orderers[1].view
	}
	require.Positive(t, views, "the attack had no effect")
}
