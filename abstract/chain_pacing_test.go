// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/protocols"
)

// longChain returns a Chain whose clients start at equal intervals within the latency of one request, so that no two
// requests reach the head together. Their first requests form no batches, because the head has not yet timed a pass.
func longChain(f, clients int, clusterVersion uint32) setup {
	entry := chainBackup()
	s := setup{F: f, Entry: entry, Replica: func(c *protocols.Config) []protocols.Node {
		c.ClusterVersion = clusterVersion
		return entry.NewReplica(c)
	}}
	for i := range clients {
		s.Plan = append(s.Plan, clientPlan{Begin: hop * time.Duration(i*(3*f+2)) / time.Duration(clients), Ops: 16})
	}
	return s
}

// onReceipts passes the receipts of a chain of 16 replicas through a function, which returns nil to drop one.
func onReceipts(change func(chain.Chain) protocols.WireMessage) adversaries {
	return adversaries{15: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if c, ok := m.(*chain.Chain); ok && len(c.Items) == 0 {
			return change(*c)
		}
		return m
	})}
}

// The bound is the formula of docs/concepts/abstract.md, for batches of three requests. With 16 replicas, that many
// outweigh the chain authenticator.
func TestChainBytesFollowTheBatchedMessagePattern(t *testing.T) {
	const clients, minBatch, requestBytes, headerBytes = 48, 3, 40, 80
	for _, f := range []int{5, 10, 21, 33} {
		w := newTestCluster(t, longChain(f, clients, 6))
		w.finish(t, time.Minute)
		require.Equal(t, map[uint64]int{1: w.Want()}, w.commitsByInstance())

		n, sent := w.N, 0
		perBatch := n * headerBytes
		for distance := 1; distance <= f+1; distance++ {
			perBatch += (n - distance) * distance * protocols.MACSize
		}
		perRequest := n*requestBytes + 2*headerBytes + (f+1)*(f+2)*protocols.MACSize
		perCheckpoint := n * (n - 1) * 2 * headerBytes
		for _, m := range w.Sim.Stats().Types {
			sent += int(m.Bytes)
			if m.Sent > 0 {
				t.Logf("n=%d: %d %s, %d bytes per request", n, m.Sent, m.Name, int(m.Bytes)/w.Want())
			}
		}
		require.LessOrEqual(t, sent/w.Want(), perRequest+perBatch/minBatch+perCheckpoint/128, "n=%d", n)
		for _, s := range w.Samples {
			require.LessOrEqual(t, s.Finished.Sub(s.Sent), time.Duration(n+1)*hop*9/8, "n=%d", n)
		}
	}
}

func TestChainForwardsWithoutWaiting(t *testing.T) {
	alone, older := longChain(5, 1, 6), longChain(5, 32, 5)
	lost, forged := longChain(5, 32, 6), longChain(5, 32, 6)
	lost.Taps = onReceipts(func(chain.Chain) protocols.WireMessage { return nil })
	forged.Taps = onReceipts(func(m chain.Chain) protocols.WireMessage { m.MACs = make([]byte, len(m.MACs)); return &m })
	older.Taps = onReceipts(func(chain.Chain) protocols.WireMessage {
		t.Error("a receipt was sent before cluster version 6")
		return nil
	})
	for name, s := range map[string]setup{
		"one client": alone, "older cluster": older, "two clients": longChain(5, 2, 6),
		"short chain": longChain(4, 32, 6), "receipts lost": lost, "receipts with invalid MACs": forged,
	} {
		w := newTestCluster(t, s)
		w.finish(t, time.Minute)
		for _, s := range w.Samples {
			require.Equal(t, time.Duration(w.N+1)*hop, s.Finished.Sub(s.Sent).Truncate(time.Microsecond), name)
		}
	}
}

// The tail delays the receipt for the first batch until the last but one round of requests.
func TestLateReceiptCausesABoundedWait(t *testing.T) {
	const rounds, delta = 40, 2 * hop
	s, receipts := longChain(5, 2, 6), 0
	var first chain.Chain
	s.Options = map[string]int64{"delta": int64(delta)}
	s.Plan = []clientPlan{{Ops: rounds}, {Begin: hop, Ops: rounds}}
	s.Taps = onReceipts(func(m chain.Chain) protocols.WireMessage {
		if receipts++; receipts == 1 {
			first = m
		} else if receipts == 2*(rounds-2) {
			return &first
		}
		return nil
	})
	w := newTestCluster(t, s)
	w.finish(t, time.Minute)
	require.Equal(t, map[uint64]int{1: w.Want()}, w.commitsByInstance())
	var longest time.Duration
	for _, s := range w.Samples {
		longest = max(longest, s.Finished.Sub(s.Sent)-17*hop)
	}
	require.Equal(t, 16*delta/8-hop, longest.Round(time.Microsecond))
}
