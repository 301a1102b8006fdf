// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestInstanceChangeNeedsAQuorumAndIsDurable(t *testing.T) {
	for _, view := range []uint64{0, maxViewsAhead, maxViewsAhead + 1} {
		l, m := startLane(t, newMonitor), &InstanceChange{CPI: view}
		for _, from := range []protocols.NodeID{0, 1, 1, 4, firstClient} {
			l.receive(from, m)
		}
		l.Deliver(l.node, 3, "other", m)
		require.Empty(t, l.Posts, "two valid votes against view %d", view)
		l.receive(3, m)
		require.Equal(t, []*changeViewPost{{view + 1}}, postedTo[*changeViewPost](l.Host, laneFirstInstance))
		l.restart()
		require.Equal(t, []*changeViewPost{{view + 1}}, postedTo[*changeViewPost](l.Host, laneFirstInstance))
	}
}

func TestVoteAndItsWithdrawalAreDurable(t *testing.T) {
	l := startLane(t, newMonitor)
	l.post(&primaryDiskLostPost{})
	l.restart()
	require.Equal(t, []*InstanceChange{{CPI: 0}}, scripted.Sent[*InstanceChange](l.Host))
	l.node.votes.withdraw()
	l.restart()
	require.Empty(t, l.Sends)
}

func TestMasterHasToOrderOnlyOneBodyPerTimestamp(t *testing.T) {
	bodies := []Ident{identOf(1), {Client: firstClient, Timestamp: 1}}
	for count, votes := range []bool{true, false} {
		l := startLane(t, newMonitor)
		l.post(&readyPost{idents: bodies})
		l.post(&orderedPost{slot: 1, idents: bodies[:count]})
		l.Advance(l.node, 2*l.node.limits.newViewTimeout)
		require.Equal(t, votes, len(l.Sends) > 0, "%d ordered", count)
	}
}

// Congestion excuses a stall only if more than f instances are stalled, because Byzantine primaries alone can stall up
// to f instances.
func TestCongestionIsAssumedOnlyIfMoreThanFInstancesStall(t *testing.T) {
	for count, votes := range map[int64]bool{1: true, 2: false} {
		l := startLane(t, func(c *protocols.Config) *monitor {
			c.Options = c.Options.With(map[string]int64{"instances": count})
			return newMonitor(c)
		})
		l.post(&readyPost{idents: []Ident{identOf(1)}})
		for range 4 {
			l.post(&propagationProgressPost{})
			l.Advance(l.node, l.node.limits.newViewTimeout/2)
		}
		require.Equal(t, votes, len(l.Sends) > 0, "%d instances", count)
	}
}

func TestMasterMustBeginAViewSoonAfterABackup(t *testing.T) {
	for name, c := range map[string]struct {
		begun []int
		after time.Duration
		votes bool
	}{
		"no instance":    {},
		"fast backup":    {begun: []int{1}, votes: true},
		"slow backup":    {begun: []int{1}, after: 500 * time.Millisecond},
		"both instances": {begun: []int{1, 0}},
	} {
		l := startLane(t, newMonitor)
		l.post(&readyPost{idents: []Ident{identOf(1)}})
		l.post(&viewStatusPost{view: 1})
		l.Advance(l.node, c.after)
		for _, instance := range c.begun {
			l.post(&viewStatusPost{instance: instance, view: 1, active: true})
		}
		l.Advance(l.node, l.node.limits.newViewTimeout*3/4-c.after)
		require.Equal(t, c.votes, l.node.votes.own.voted, name)
	}
}

func TestVoteForAnOldViewIsAnsweredWithTheViewsThatWereLeft(t *testing.T) {
	for view, want := range [][]*InstanceChange{
		{{CPI: 0, Again: true}, {CPI: 1, Again: true}},
		{{CPI: 1, Again: true}},
		nil,
	} {
		l := startLane(t, newMonitor)
		l.post(&viewStatusPost{view: 2})
		l.receive(0, &InstanceChange{CPI: uint64(view)})
		require.Equal(t, want, scripted.Sent[*InstanceChange](l.Host), "view %d", view)
	}
}

func TestWithdrawnVoteDoesNotCountTowardsAQuorum(t *testing.T) {
	for _, view := range []uint64{0, maxViewsAhead, maxViewsAhead + 1} {
		l, m := startLane(t, newMonitor), &InstanceChange{CPI: view}
		l.receive(0, m)
		l.receive(0, &InstanceChange{CPI: view, Stays: true})
		l.receive(1, m)
		l.receive(3, m)
		require.Empty(t, l.Posts, "view %d", view)
		l.receive(0, m)
		require.Equal(t, view+1, l.node.votes.view)
	}
}

func TestVotesForALaterViewSurviveAnInstanceChange(t *testing.T) {
	l, m := startLane(t, newMonitor), &InstanceChange{CPI: 1}
	l.receive(0, m)
	l.receive(1, m)
	l.post(&viewStatusPost{view: 1})
	require.EqualValues(t, 1, l.node.votes.view)
	l.receive(3, m)
	require.EqualValues(t, 2, l.node.votes.view)
}

func TestDiskLossOfABackupPrimarySkipsABoundedNumberOfViews(t *testing.T) {
	for instance, view := range map[int]uint64{1: 2, maxViewsAhead: maxViewsAhead + 1, maxViewsAhead + 1: 0} {
		l, m := startLane(t, newMonitor), &InstanceChange{CPI: uint64(instance)}
		l.receive(0, m)
		l.receive(1, m)
		l.post(&primaryDiskLostPost{instance: instance})
		require.Equal(t, view, l.node.votes.view, "instance %d", instance)
	}
}

func TestVoteIsRepeatedOnlyOnceItHasLeftTheSendQueues(t *testing.T) {
	for queued, wait := range map[time.Duration]time.Duration{0: 100 * ms, time.Second: 2 * time.Second} {
		l := startLane(t, newMonitor)
		l.node.votes.env = withQueueDelay(l.node.env, queued)
		l.post(&primaryDiskLostPost{instance: 1})
		l.Advance(l.node, wait-1)
		l.post(&primaryDiskLostPost{instance: 1})
		require.Len(t, l.Sends, 1, "queued for %v", queued)
		l.Advance(l.node, 1)
		require.Len(t, l.Sends, 2, "queued for %v", queued)
	}
}

func TestVoteIsKeptForOnePeriodPlusLambda(t *testing.T) {
	for wait, kept := range map[time.Duration]bool{2 * time.Second: true, 2*time.Second + 1: false} {
		l := startLane(t, newMonitor)
		l.Advance(l.node, time.Minute)
		l.node.suspect(reasonSlowMaster)
		l.node.clearSuspicion(l.Now.Add(wait))
		require.Equal(t, kept, l.node.votes.own.voted, "after %v", wait)
	}
}
