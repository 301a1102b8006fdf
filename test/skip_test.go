// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/bullshark"
	"github.com/edgebft/edgebft/protocols/simplex"
	"github.com/edgebft/edgebft/protocols/tendermint"
	"github.com/edgebft/edgebft/test/cluster"
)

// With fast skip, a crashed leader costs a single timeout. With the leader rotation of the original papers, it costs a
// timeout in each of its turns.
func TestFastSkipWaitsOnceForADeadLeader(t *testing.T) {
	for _, e := range []protocols.Entry{tendermint.Protocol(), bullshark.Protocol(), simplex.Simplex()} {
		for dead := range protocols.NodeID(4) {
			t.Run(fmt.Sprintf("%s/dead=%d", e.Name, dead), func(t *testing.T) {
				timeouts := func(leaders int64) int {
					var log cluster.Events
					w := cluster.New(t, cluster.Setup{
						Entry: e, Clients: 1, PerClient: 16, Options: map[string]int64{"leaders": leaders},
						Config: log.With(cluster.Crash(0, 0, dead)),
					})
					w.Finish(t, time.Minute)
					return len(log.Of(protocols.EventSuspect).At((dead + 1) % 4))
				}
				require.Equal(t, 1, timeouts(0))
				require.GreaterOrEqual(t, timeouts(1), 4)
			})
		}
	}
}

// A skipped leader is no longer skipped once it recovers, so its second crash costs another timeout.
func TestFastSkipEndsWhenALeaderReturns(t *testing.T) {
	for _, e := range []protocols.Entry{tendermint.Protocol(), bullshark.Protocol(), simplex.Simplex()} {
		t.Run(e.Name, func(t *testing.T) {
			var log cluster.Events
			w := cluster.New(t, cluster.Setup{
				Entry: e, Plan: []cluster.Shift{{Ops: 8}, {Begin: 4 * time.Second, Ops: 8}, {Begin: 6 * time.Second, Ops: 8}},
				Config: log.With(cluster.Crash(0, 3*time.Second, 3), cluster.Crash(5*time.Second, 0, 3)),
			})
			w.Finish(t, time.Minute)
			require.Len(t, log.Of(protocols.EventSuspect).At(0), 2)
			require.False(t, slices.ContainsFunc(log.Of(protocols.EventNewView).At(0), func(e cluster.Event) bool {
				return e.At > protocols.Time(4*time.Second+20*cluster.Hop) && e.At < protocols.Time(5*time.Second)
			}), "no round fails while all replicas are up")
		})
	}
}
