// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// Without faults a batch costs two messages between replicas where t = 1, and t(t+1) otherwise; a
// client waits for four delays. Each active replica signs once per batch.
func TestCostOfABatch(t *testing.T) {
	for f := 1; f <= 3; f++ {
		for _, batch := range []int{1, 8} {
			each := 50
			if f == 1 && batch == 1 {
				each = 1000
			}
			t.Run(fmt.Sprintf("t=%d, batch %d", f, batch), func(t *testing.T) {
				w := newTestCluster(t, setup{
					F: f, Clients: batch, PerClient: each,
					Options: map[string]int64{"batch_max": int64(batch), "checkpoint": 4096, "pipeline": 1},
				})
				w.finish(t, time.Minute)
				w.Run(t, time.Second) // let lazy replication finish
				for _, s := range w.Samples {
					if d := s.Finished.Sub(s.Sent); batch == 1 {
						require.Equal(t, 4*hop, d)
					} else {
						require.LessOrEqual(t, d, 6*hop, "a request may wait for the previous batch")
					}
				}
				requests := each * batch
				batches := w.sentCount("PREPARE") / f
				if batch == 1 {
					require.Equal(t, each, batches)
				} else {
					require.Less(t, batches, requests/2, "requests come in batches")
				}
				replies := requests
				if f > 1 {
					replies *= f + 1
				}
				want := map[string]int{"REPLICATE": requests, "PREPARE": f * batches, "COMMIT": f * batches, "REPLY": replies, "lazy replication": f * batches}
				if f > 1 {
					want["COMMIT"] = f * f * batches
					require.Equal(t, f*(f+1), (want["PREPARE"]+want["COMMIT"])/batches)
				}
				stats := w.Sim.Stats()
				for _, mt := range stats.Types {
					if mt.Name != "STATUS" { // idle passive replicas poll with STATUS
						require.EqualValues(t, want[mt.Name], mt.Sent, mt.Name)
					}
				}

				ops := func(id protocols.NodeID, op protocols.Op) int { return int(stats.Node(id).Ops[op]) }
				group := groupsOf(f).At(0)
				for _, r := range group.Members {
					require.Equal(t, batches, ops(r, protocols.OpSign), "signatures of s%d", r)
					// For each batch, a replica verifies the PREPARE or, if t = 1, the only COMMIT.
					verified := batches
					if f > 1 {
						// For each batch, a follower verifies the PREPARE and t-1 COMMITs, and the primary verifies t
						// COMMITs.
						verified = f * batches
					}
					require.Equal(t, requests+verified, ops(r, protocols.OpVerify), "signatures that s%d checks", r)
					macs := requests
					if f == 1 && r != group.Primary {
						macs = 0
					}
					require.Equal(t, macs, ops(r, protocols.OpMAC), "MACs of s%d", r)
				}
				for i := range batch {
					id := c0 + protocols.NodeID(i)
					require.Equal(t, each, ops(id, protocols.OpSign))
					if f == 1 {
						require.Equal(t, each, ops(id, protocols.OpVerify), "m1")
						require.Equal(t, each, ops(id, protocols.OpMACVerify))
					} else {
						require.Zero(t, ops(id, protocols.OpVerify))
						require.Equal(t, (f+1)*each, ops(id, protocols.OpMACVerify))
					}
				}
				for i := range w.N { // all replicas execute the same order
					require.Equal(t, w.executionOrders[0], w.executionOrders[protocols.NodeID(i)], "s%d", i)
				}
			})
		}
	}
}

// If all replicas respond, a view change does not wait for 2Δ. It takes five message delays: SUSPECT, VIEW-CHANGE,
// VC-FINAL, NEW-VIEW and COMMIT. Every replica forwards the SUSPECT to all others.
func TestCostOfAViewChange(t *testing.T) {
	for f := 1; f <= 3; f++ {
		w := newTestCluster(t, setup{
			F: f, Clients: 1, PerClient: 5,
			Taps: adversaries{0: scriptedAdversary{actions: []action{{30 * hop, forceViewChange}}}},
		})
		w.finish(t, time.Minute)
		w.Run(t, 50*hop)
		require.Equal(t, protocols.Time(35*hop), w.viewStartedAt[1])
		n := 2*f + 1
		for name, want := range map[string]int{"SUSPECT": n * (n - 1), "VIEW-CHANGE": (n - 1) * (f + 1), "VC-FINAL": f * (f + 1), "NEW-VIEW": f, "SUSPECT chain": 0} {
			require.Equal(t, want, w.sentCount(name), "%s, t=%d", name, f)
		}
	}
}
