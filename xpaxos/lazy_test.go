// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/largestate"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

// A follower replicates committed batches in an altered form with the same digest: the requests carry only an
// identifier and a different timestamp, or are marked as unsigned. The passive replica rejects them and obtains the
// genuine batches from another replica.
func TestPassiveReplicaRejectsForgedBatches(t *testing.T) {
	for name, forge := range map[string]func(protocols.Hasher, *protocols.Request){
		"identifier only": func(h protocols.Hasher, r *protocols.Request) {
			d := r.Known(h)
			*r = protocols.Request{
				Client: r.Client, Timestamp: r.Timestamp + 1<<20, Ident: d[:], Signed: true, Auth: r.Auth,
			}
		},
		"unsigned": func(_ protocols.Hasher, r *protocols.Request) { r.Signed = false },
	} {
		t.Run(name, func(t *testing.T) {
			forged := 0
			w := newTestCluster(t, setup{Clients: 4, PerClient: 20, Liars: adversaries{1: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if l, ok := m.(*Lazy); ok {
					c := *l
					c.mutateRequests(func(r *protocols.Request) { forge(env.Auth(), r) })
					forged += len(c.Batches)
					return &c
				}
				return m
			})}})
			w.finish(t, time.Minute)
			require.Positive(t, forged)
			w.Run(t, 10*time.Second) // time to fetch from another replica
			require.Len(t, w.executionOrders[2], len(w.executionOrders[0]))
			for i, r := range w.executionOrders[2] {
				// A "?" marks a request covered by a state transfer.
				require.Contains(t, []string{"?", w.executionOrders[0][i]}, r)
			}
		})
	}
}

// A passive replica catches up under load, although the others pass many checkpoints during its state transfer.
func TestCatchingUpUnderLoad(t *testing.T) {
	var log cluster.Events
	wiped := cluster.Crash(200*time.Millisecond, 100*time.Millisecond, 2)
	wiped.Wipe = true
	app := func() protocols.Application {
		return largestate.App{
			Application: micro.New(micro.Config{ReplyBytes: 8}), Size: 24 << 20, Most: new(atomic.Int64),
		}
	}
	// With a checkpoint interval of 1, so many checkpoints pass that the one being fetched is evicted from
	// stateFetch.targets before its transfer ends.
	for _, interval := range testenv.Sample([]int64{1, 4}, 1) {
		log = nil
		w := newTestCluster(t,
			setup{Clients: 4, PerClient: 1 << 20, App: app, Options: map[string]int64{"checkpoint": interval, "batch_max": 1}, Config: log.Watch},
			wiped)
		w.Run(t, 2*time.Second)
		require.Empty(t, w.violatedInvariants())
		require.Len(t, log.Of(protocols.EventTransfer).At(2), 2, "the empty state at restart, and one state transfer")
		passive, primary := w.replica(2), w.replica(0)
		require.Zero(t, primary.view)
		require.InDelta(t, primary.log.lastExecuted, passive.log.lastExecuted, 8)
		require.Zero(t, passive.lazyBuffer.bytes)
	}
}

// Buffered entries are bounded in bytes, and do not retain the memory of their messages.
func TestLazyBufferIsBounded(t *testing.T) {
	var a lazyBuffer
	message := make([]byte, 1<<20)
	for seq := range uint64(100) {
		a.addEntry(bufferedEntry{
			Entry:    Entry{Seq: seq},
			requests: []protocols.Request{{Op: message, Auth: message[:protocols.SignatureSize]}},
		})
		require.LessOrEqual(t, a.bytes, maxBufferedBytes)
	}
	require.Len(t, a.entries, 63)
	last := a.entries[62]
	require.EqualValues(t, 99, last.Seq)
	require.NotSame(t, &message[0], &last.requests[0].Op[0])
	require.NotSame(t, &message[0], &last.requests[0].Auth[0])
}
