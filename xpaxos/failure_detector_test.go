// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// sendOnly returns a hook that drops all messages except those with the given tags.
func sendOnly(tags ...protocols.Tag) hook {
	return func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if slices.Contains(tags, m.Tag()) {
			return m
		}
		return nil
	}
}

// Replica 0 is faulty. It is in more than half of all groups, and those groups come first. If it is crashed or silent,
// the first group without it starts after 2Δ plus a few message delays per skipped group.
//
// If it withholds only VC-FINAL, only the members of the current group notice. So timer_vc expires twice: in the first
// group, and in the later group whose correct members were all passive at that time.
func TestGroupsWithAnAbsentReplicaAreSkipped(t *testing.T) {
	const change = 7 * delta
	for f := 1; f <= 4; f++ {
		with := int(binomial(2*f, f)) // the number of groups that contain replica 0
		for _, c := range []struct {
			name   string
			liars  adversaries
			faults []netsim.Fault
			outage time.Duration
		}{
			{"crashed", nil, []netsim.Fault{crash(50*hop, 0, 0)}, crashDetectionTime + 2*delta},
			{"silent", adversaries{0: sendOnly()}, nil, crashDetectionTime + 2*delta},
			{"answers only pings", adversaries{0: sendOnly(probe.TagEcho)}, nil, detectionTime + 2*delta + 2*delta},
			{"without VC-FINAL", adversaries{0: sendOnly(TagViewChange, TagStatus, probe.TagEcho)}, nil, detectionTime + time.Duration(min(f, 2))*change},
		} {
			w := newTestCluster(t,
				setup{F: f, Clients: 1, PerClient: 100, Liars: c.liars, Options: map[string]int64{"view_change_timeout": int64(change)}},
				c.faults...)
			w.finish(t, time.Minute)
			require.Equal(t, uint64(with), slices.Max(w.views[1]), "f = %d, %s", f, c.name)
			gap := w.outages(testTimeout)
			require.Len(t, gap, 1)
			require.InDelta(t, c.outage, gap[0], float64(time.Duration(3*with+20)*hop), "f = %d, %s", f, c.name)
		}
	}
}

// With t crashed replicas only one group works, and here it is the last group of the cycle.
func TestViewChangeSkipsToTheLastGroup(t *testing.T) {
	for f := 1; f <= 4; f++ {
		last := int(binomial(2*f+1, f+1)) - 1
		w := newTestCluster(t, setup{F: f, Clients: 1, PerClient: 100}, crash(50*hop, 0, protocols.Replicas(f)...))
		w.finish(t, time.Minute)
		require.Contains(t, w.viewStartedAt, uint64(last))
		gap := w.outages(testTimeout)
		require.Len(t, gap, 1)
		require.InDelta(t, crashDetectionTime+2*delta, gap[0], float64(time.Duration(3*last+20)*hop), "f = %d", f)
	}
}

// With t = 2, s0 is down while the cluster finds a group without it. Then s0 restarts and s1 and s2 crash. The only
// working group includes s0 and is reached in the next cycle.
func TestRestartedReplicaIsNoLongerAbsent(t *testing.T) {
	w := newTestCluster(t, setup{F: 2, Plan: []clientPlan{{Ops: 50}, {Begin: 10 * time.Second, Ops: 50}}},
		crash(50*hop, 5*time.Second, 0), crash(9*time.Second, 0, 1, 2))
	w.Run(t, 9*time.Second)
	require.Contains(t, w.viewStartedAt, uint64(6))
	w.finish(t, time.Minute)
	require.Contains(t, w.viewStartedAt, uint64(10+5), "the group of s0, s3 and s4")
	require.Less(t, w.viewStartedAt[15], protocols.Time(13*time.Second),
		"the eight preceding groups are skipped without a timeout")
}

// Links slower than Δ make replicas wrongly consider each other absent, which must not prevent progress. Here each
// replica has timely links to only two others, so every group of three contains a slow link.
func TestProgressDespiteASlowLinkInEveryGroup(t *testing.T) {
	var faults []netsim.Fault
	for i := range protocols.NodeID(5) {
		for _, far := range (nodes{(i + 2) % 5, (i + 3) % 5}) {
			faults = append(faults, delayLinks(3*delta/2, nodes{i}, nodes{far}))
		}
	}
	w := newTestCluster(t, setup{
		F: 2, Clients: 1, PerClient: 20, Options: map[string]int64{"client_timeout": int64(10 * delta), "request_timeout": int64(10 * delta)},
	},
		append(faults, crash(20*hop, 500*hop, 0))...)
	w.finish(t, 5*time.Minute)
}

// Suspicions expire after one cycle of groups, or after a view that lasted longer than 2Δ.
func TestFailureDetectorSuspicionsExpire(t *testing.T) {
	const period = 10
	l := newFailureDetector(3)
	l.onEnterView(100, 50)
	require.False(t, l.absent(1, 0, period))
	l.absentBelowView = 4
	l.noteView(2, 4)
	l.noteView(protocols.FirstClient, 9)
	require.True(t, l.absent(1, 13, period))
	require.False(t, l.absent(1, 14, period))
	require.False(t, l.absent(2, 4, period))
	l.noteView(1, 5)
	require.False(t, l.absent(1, 5, period))
	l.missedVCFinalView[1] = 5
	require.True(t, l.absent(1, 14, period), "other messages do not excuse a missing VC-FINAL")
	require.False(t, l.absent(1, 15, period))
	l.absentBelowView = 15
	l.onEnterView(200, 50)
	require.True(t, l.absent(2, 15, period))
	l.onEnterView(301, 50)
	require.False(t, l.absent(2, 15, period), "the previous view lasted longer than 2Δ")
	require.False(t, l.absent(1, 14, period))
}
