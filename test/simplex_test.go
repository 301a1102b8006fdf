// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/simplex"
	"github.com/edgebft/edgebft/test/cluster"
)

// Each round of votes costs n(n-1) messages and n signatures; the proposal is the leader's first vote. Blocks follow
// each other after two delays, and are committed one delay after the last round of votes is sent.
func TestCostsOfSimplexAndMinimmit(t *testing.T) {
	const blocks = 8
	for i, e := range []protocols.Entry{simplex.Minimmit(), simplex.Simplex()} {
		for _, f := range []int{1, 3} {
			n, rounds := e.Replicas(f), i+1
			t.Run(fmt.Sprintf("%s/n=%d", e.Name, n), func(t *testing.T) {
				var log cluster.Events
				w := cluster.New(t, cluster.Setup{
					Entry: e, F: f, Clients: blocks, PerClient: 1, Options: map[string]int64{"batch_max": 1}, Config: log.Watch,
				})
				w.Run(t, time.Minute)
				w.Finish(t, 0)
				require.Len(t, log.Of(protocols.EventCommitted), blocks*n)
				for _, c := range log.Of(protocols.EventCommitted) {
					proposed := 1 + 2*(int(c.Seq)-1)
					require.Equal(t, time.Duration(proposed+1+rounds)*cluster.Hop, time.Duration(c.At).Round(cluster.Hop))
				}
				b, messages := costsOf(w), 0
				for _, count := range b.sentByType {
					messages += count
				}
				require.Equal(t, blocks*(n-1), b.sentByType["CERTIFICATE"], "forwarded to the next leader")
				require.Equal(t, blocks*rounds*n*(n-1), messages-b.sentByType["CERTIFICATE"], "%v", b.sentByType)
				require.Equal(t, blocks*rounds*n, b.signaturesCreated)
			})
		}
	}
}

// The view of a crashed leader lasts 2D+d, where 2D is round_timeout and d is the message delay. With fast skip, that
// leader's later views last only d.
func TestCostsOfSimplexAndMinimmitWithADeadLeader(t *testing.T) {
	for _, e := range []protocols.Entry{simplex.Simplex(), simplex.Minimmit()} {
		for leaders, later := range []time.Duration{cluster.Hop, time.Second + cluster.Hop} {
			var log cluster.Events
			w := cluster.New(t, cluster.Setup{
				Entry: e, Clients: 12, PerClient: 1, Config: log.With(cluster.Crash(0, 0, 1)),
				Options: map[string]int64{"batch_max": 1, "leaders": int64(leaders)},
			})
			w.Finish(t, time.Minute)
			entered := map[int]protocols.Time{}
			for _, ev := range log.At(0) {
				if ev.Note == protocols.NoteRotated {
					entered[int(ev.View)] = ev.At
				}
			}
			duration := func(view int) time.Duration { return entered[view+1].Sub(entered[view]).Round(cluster.Hop) }
			require.Equal(t, time.Second+cluster.Hop, duration(2), e.Name)
			require.Equal(t, later, duration(2+w.N), e.Name)
		}
	}
}
