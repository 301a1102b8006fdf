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

// A follower hands on what was committed in another shape that has the same digest: requests that only name their bodies, of
// another client or with another timestamp, or ones that claim to be unsigned. The replica that is not active does not
// execute them, and gets the real ones from somebody else.
func TestForgedLazyBatches(t *testing.T) {
	for name, forge := range map[string]func(protocols.Hasher, *protocols.Request){
		"only named": func(h protocols.Hasher, r *protocols.Request) {
			d := r.Known(h)
			*r = protocols.Request{Client: r.Client, Timestamp: r.Timestamp + 1<<20, Ident: d[:], Signed: true, Auth: r.Auth}
		},
		"unsigned": func(_ protocols.Hasher, r *protocols.Request) { r.Signed = false },
	} {
		t.Run(name, func(t *testing.T) {
			forged := 0
			w := play(t, setup{Clients: 4, PerClient: 20, Liars: actors{1: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if l, ok := m.(*Lazy); ok {
					c := *l
					c.each(func(r *protocols.Request) { forge(env.Auth(), r) })
					forged += len(c.Batches)
					return &c
				}
				return m
			})}})
			w.finish(t, time.Minute)
			require.Positive(t, forged)
			w.Run(t, 10*time.Second) // there is time to ask somebody else
			require.Len(t, w.orders[2], len(w.orders[0]))
			for i, r := range w.orders[2] {
				require.Contains(t, []string{"?", w.orders[0][i]}, r) // it may have come with a state
			}
		})
	}
}

// A replica that is not active catches up while the load goes on, though the others pass many checkpoints during one transfer of the state.
func TestCatchingUpUnderLoad(t *testing.T) {
	var log cluster.Events
	wiped := cluster.Crash(200*time.Millisecond, 100*time.Millisecond, 2)
	wiped.Wipe = true
	app := func() protocols.Application {
		return largestate.App{Application: micro.New(micro.Config{ReplyBytes: 8}), Size: 24 << 20, Most: new(atomic.Int64)}
	}
	for _, interval := range testenv.Sample([]int64{1, 4}, 1) { // with 1 the transfer also outlasts the checkpoints that it aims at
		log = nil
		w := play(t, setup{Clients: 4, PerClient: 1 << 20, App: app, Options: map[string]int64{"checkpoint": interval, "batch_max": 1}, Config: log.Watch}, wiped)
		w.Run(t, 2*time.Second)
		require.Empty(t, w.broken())
		require.Len(t, log.Of(protocols.EventTransfer).At(2), 2, "the empty state of its start, and one of the others")
		passive, primary := w.replica(2), w.replica(0)
		require.Zero(t, primary.view)
		require.InDelta(t, primary.executed, passive.executed, 8)
		require.Zero(t, passive.ahead.bytes)
	}
}

// Entries that came too early are bounded in bytes, and keep nothing of their messages alive.
func TestAheadIsBounded(t *testing.T) {
	var a ahead
	message := make([]byte, 1<<20)
	for seq := range uint64(100) {
		a.addEntry(earlyEntry{Entry: Entry{Seq: seq}, requests: []protocols.Request{{Op: message, Auth: message[:protocols.SignatureSize]}}})
		require.LessOrEqual(t, a.bytes, aheadBytes)
	}
	require.Len(t, a.entries, 63)
	last := a.entries[62]
	require.EqualValues(t, 99, last.Seq)
	require.NotSame(t, &message[0], &last.requests[0].Op[0])
	require.NotSame(t, &message[0], &last.requests[0].Auth[0])
}
