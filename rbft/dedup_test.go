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

// A client that restarts goes on with much higher timestamps, while the requests of its earlier lives are
// still being ordered. Marks say of each what the clients' table says, in whatever order they come, and also
// if they were gathered in two places.
func TestMarksJudgeAsTheTableDoes(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 1))
		table, all, parts := smr.NewClientTable(window), make(marks), [2]marks{make(marks), make(marks)}
		keys := make([]protocols.RequestKey, 0, 3*window)
		for life := range uint64(3) {
			for i := range uint64(window) {
				keys = append(keys, protocols.RequestKey{Client: c0, Timestamp: life<<32 + i*(1+seed%3) + 1})
			}
		}
		r.Shuffle(len(keys), func(i, j int) {
			if j >= i-int(seed)*16 { // from nearly sorted to anyhow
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

// A new primary that lags may propose what its client is a window past. Nobody needs or has copies of that any more,
// and nobody waits for them.
func TestReadyWithoutCopiesOfWhatIsLongDone(t *testing.T) {
	w, _ := play(t, cluster.Setup{Clients: 1, PerClient: window + 20})
	w.Finish(t, time.Minute)
	for node := range protocols.NodeID(4) {
		for k := range 2 {
			x := w.Nodes[node][laneInstances+k].(*instance)
			for _, c := range []struct {
				timestamp uint64
				ready     bool
			}{{1, true}, {20, true}, {window + 20, true}, {window + 21, false}} {
				r := Ident{Client: c0, Timestamp: c.timestamp}.request()
				require.Equal(t, c.ready, x.Ready(&r, false), "node %d, instance %d, request %d", node, k, c.timestamp)
			}
		}
	}
}
