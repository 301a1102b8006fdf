// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/clockview"
	"github.com/edgebft/edgebft/protocols"
)

func TestClockFollowsThePortalInUse(t *testing.T) {
	withBothClocks(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 1, 1, time.Second, noSkew)
		portals, busy := []*host{c.coll, c.hosts[collectorID+1]}, 0
		for i, h := range portals {
			build, submitted := h.build, uint64(0)
			h.build = func() protocols.Node {
				n := build().(*Collector)
				n.Standby(i, func() clockview.Observation {
					if busy == i {
						submitted++
					}
					return clockview.Observation{Tick: c.bank.tick, Now: c.bank.now, Submitted: submitted}
				})
				return n
			}
		}
		var end time.Duration
		requireSoleCollector := func(portal int, after time.Duration) {
			t.Helper()
			c.play(end + after)
			own := portals[portal].node.(*Collector)
			sent, ticks, repeats := own.ownOps, c.bank.tick, c.bank.verdicts[Passed]
			end += after + 20*time.Second
			c.play(end)
			require.InDelta(t, 20, own.ownOps-sent, 1)
			require.InDelta(t, 20, c.bank.tick-ticks, 1)
			require.Equal(t, repeats, c.bank.verdicts[Passed])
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

// The last tick in its ledger is the portal's own. A gap of two periods would pause ledger time.
func TestRestartedPortalTicksInTime(t *testing.T) {
	withBothClocks(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 1, 1, time.Second, noSkew)
		build := c.coll.build
		c.coll.build = func() protocols.Node {
			n := build().(*Collector)
			n.Standby(0, func() clockview.Observation {
				return clockview.Observation{Tick: c.bank.tick, Now: c.bank.now, Age: time.Second / 2}
			})
			return n
		}
		c.startAll()
		c.play(5500 * time.Millisecond)
		c.coll.crash()
		c.coll.start(protocols.Fresh)
		ticks := c.bank.tick
		c.play(6900 * time.Millisecond)
		require.Equal(t, ticks+1, c.bank.tick)
	})
}

// The active portal's tick may be on its way, and a second tick would abort Quorum.
func TestStartingStandbyWaitsForTheActivePortal(t *testing.T) {
	withBothClocks(t, func(t *testing.T, newCluster clusterConstructor) {
		c := newCluster(t, 1, 1, time.Second, noSkew)
		build := c.coll.build
		c.coll.build = func() protocols.Node {
			n := build().(*Collector)
			n.Standby(1, func() clockview.Observation {
				return clockview.Observation{Tick: c.bank.tick, Now: c.bank.now, Age: time.Minute}
			})
			return n
		}
		c.startAll()
		c.play(2500 * time.Millisecond)
		require.Zero(t, c.bank.tick)
		c.play(5 * time.Second)
		require.Positive(t, c.bank.tick)
	})
}
