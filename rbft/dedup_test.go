// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

// A restarted client uses much higher timestamps while requests of its earlier incarnations are still being ordered.
// requestSet must agree with the client table for any arrival order, and also after a merge.
func TestRequestSetAgreesWithClientTable(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 1))
		table, all, parts := smr.NewClientTable(clientWindow), make(requestSet), [2]requestSet{make(requestSet), make(requestSet)}
		keys := make([]protocols.RequestKey, 0, 3*clientWindow)
		for life := range uint64(3) {
			for i := range uint64(clientWindow) {
				keys = append(keys, protocols.RequestKey{Client: firstClient, Timestamp: life<<32 + i*(1+seed%3) + 1})
			}
		}
		r.Shuffle(len(keys), func(i, j int) {
			if j >= i-int(seed)*16 { // higher seeds shuffle more thoroughly
				keys[i], keys[j] = keys[j], keys[i]
			}
		})
		for i, k := range keys {
			_, _, done := table.Executed(k)
			require.Equal(t, done, all.has(k), "seed %d, request %d: %v", seed, i, k)
			if !done {
				table.Record(k, uint64(i+1), nil)
			}
			all.add(k)
			parts[r.IntN(2)].add(k)
		}
		parts[0].merge(parts[1])
		for _, k := range keys {
			_, _, done := table.Executed(k)
			require.Equal(t, done, all.has(k), "seed %d: %v", seed, k)
			require.Equal(t, done, parts[0].has(k), "seed %d, merged: %v", seed, k)
		}
	}
}

// A new primary that lags may propose an obsolete request. No node will propagate that request again, so instances must
// accept it without waiting for PROPAGATE messages.
func TestObsoleteRequestIsReadyWithoutPropagation(t *testing.T) {
	w, _ := newCluster(t, cluster.Setup{Clients: 1, PerClient: clientWindow + 20})
	w.Finish(t, time.Minute)
	for node := range protocols.NodeID(4) {
		for k := range 2 {
			x := w.Nodes[node][laneFirstInstance+k].(*instance)
			for _, c := range []struct {
				timestamp uint64
				ready     bool
			}{{1, true}, {20, true}, {clientWindow + 20, true}, {clientWindow + 21, false}} {
				r := Ident{Client: firstClient, Timestamp: c.timestamp}.request()
				require.Equal(t, c.ready, x.Ready(&r, false), "node %d, instance %d, request %d", node, k, c.timestamp)
			}
		}
	}
}
