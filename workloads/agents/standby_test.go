// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// When time stalls, exactly one running reserve collector takes over, and the others stay idle.
func TestCollectorsInReserve(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		for seed := range testenv.Size[uint64](3, 20) {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				c := newCluster(t, seed, 1, 100*time.Millisecond, noSkew)
				all := []*host{c.collector, c.hosts[collectorID+1]}
				works := make([]bool, len(all))
				for i, h := range all {
					build := h.newNode
					h.newNode = func() protocols.Node {
						n := build().(*Collector)
						n.Reserve(time.Second, i, func(now bool) {
							works[i] = now
							require.False(t, works[0] && works[1], "one at a time")
						})
						return n
					}
				}
				c.startAll()
				all[1].start(protocols.Fresh)
				end := 4 * time.Second
				c.runUntil(end)
				one := 0
				if works[1] {
					one = 1
				}
				for range 5 {
					require.True(t, works[one])
					require.False(t, works[1-one])
					at, sent := c.ledger.tick, all[1-one].node.(*Collector).ownOpCount
					end += 10 * time.Second
					c.runUntil(end)
					require.InDelta(t, 100, c.ledger.tick-at, 2)
					require.Equal(t, sent, all[1-one].node.(*Collector).ownOpCount, "the idle collector submits no operations")

					at = c.ledger.tick
					all[one].crash()
					works[one] = false
					end += 3 * time.Second
					c.runUntil(end)
					require.Greater(t, c.ledger.tick, at+10, "the other one has taken over")
					all[one].start(protocols.Fresh) // it restarts and stays idle
					one = 1 - one
				}
				require.Zero(t, c.ledger.verdicts[NotAhead])
				require.Zero(t, c.ledger.verdicts[Early])
			})
		}
	})
}

// An always-active collector, such as a portal's, keeps the reserve collectors idle, and its return after a crash is
// harmless.
func TestReserveCollectorTakesOverFromPortal(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 1, 1, 100*time.Millisecond, noSkew)
		second := c.hosts[collectorID+1]
		build, works := second.newNode, false
		second.newNode = func() protocols.Node {
			n := build().(*Collector)
			n.Reserve(time.Second, 0, func(now bool) { works = now })
			return n
		}
		c.startAll()
		second.start(protocols.Fresh)
		c.runUntil(10 * time.Second)
		require.False(t, works)
		c.collector.crash()
		c.runUntil(12 * time.Second)
		require.True(t, works)
		c.collector.start(protocols.Fresh)
		at := c.ledger.tick
		c.runUntil(22 * time.Second)
		require.InDelta(t, 100, c.ledger.tick-at, 2)
		require.Zero(t, c.ledger.verdicts[NotAhead])
		require.Zero(t, c.ledger.verdicts[Early])
	})
}
