// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
)

func TestClockFollowsThePortalInUse(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 1, 1, time.Second, noSkew)
		portals, busy := []*host{c.collector, c.hosts[collectorID+1]}, 0
		for i, h := range portals {
			build, submitted := h.newNode, uint64(0)
			h.newNode = func() protocols.Node {
				n := build().(*Collector)
				n.Standby(i, func() clockview.Observation {
					if busy == i {
						submitted++
					}
					return clockview.Observation{Tick: c.ledger.tick, Now: c.ledger.now, Submitted: submitted}
				})
				return n
			}
		}
		var end time.Duration
		requireSoleCollector := func(portal int, after time.Duration) {
			t.Helper()
			c.runUntil(end + after)
			own := portals[portal].node.(*Collector)
			sent, ticks, repeats := own.ownOpCount, c.ledger.tick, c.ledger.verdicts[Passed]
			end += after + 20*time.Second
			c.runUntil(end)
			require.InDelta(t, 20, own.ownOpCount-sent, 1)
			require.InDelta(t, 20, c.ledger.tick-ticks, 1)
			require.Equal(t, repeats, c.ledger.verdicts[Passed])
		}
		c.startAll()
		portals[1].start(protocols.Fresh)
		requireSoleCollector(0, 0)
		portals[0].crash()
		busy = -1
		requireSoleCollector(1, 4*time.Second)
		portals[0].start(protocols.Fresh)
		requireSoleCollector(1, 0)
		busy = 0
		requireSoleCollector(0, 6*time.Second)
		portals[0].crash()
		busy = 1
		requireSoleCollector(1, time.Second)
	})
}

// The last tick in the ledger is the restarted portal's own. The portal must send the next tick within two periods, or
// ledger time would pause.
func TestRestartedPortalTicksInTime(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 1, 1, time.Second, noSkew)
		build := c.collector.newNode
		c.collector.newNode = func() protocols.Node {
			n := build().(*Collector)
			n.Standby(0, func() clockview.Observation {
				return clockview.Observation{Tick: c.ledger.tick, Now: c.ledger.now, Age: time.Second / 2}
			})
			return n
		}
		c.startAll()
		c.runUntil(5500 * time.Millisecond)
		c.collector.crash()
		c.collector.start(protocols.Fresh)
		ticks := c.ledger.tick
		c.runUntil(6900 * time.Millisecond)
		require.Equal(t, ticks+1, c.ledger.tick)
	})
}

// A standby portal must not send a tick right after it starts. The active portal's tick may be in flight, and a
// concurrent tick would make the Quorum protocol abort.
func TestStartingStandbyWaitsForTheActivePortal(t *testing.T) {
	forEachClockKind(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 1, 1, time.Second, noSkew)
		build := c.collector.newNode
		c.collector.newNode = func() protocols.Node {
			n := build().(*Collector)
			n.Standby(1, func() clockview.Observation {
				return clockview.Observation{Tick: c.ledger.tick, Now: c.ledger.now, Age: time.Minute}
			})
			return n
		}
		c.startAll()
		c.runUntil(2500 * time.Millisecond)
		require.Zero(t, c.ledger.tick)
		c.runUntil(5 * time.Second)
		require.Positive(t, c.ledger.tick)
	})
}
