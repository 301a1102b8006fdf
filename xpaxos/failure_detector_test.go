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

// only lets messages of some types through.
func only(tags ...protocols.Tag) hook {
	return func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if slices.Contains(tags, m.Tag()) {
			return m
		}
		return nil
	}
}

// The first replica is in more than half of all groups, and those come first. If it is down or says nothing,
// the first group without it begins after 2Δ and a few messages for each
// group in between. If it withholds VC-FINAL only, which the active replicas of the view notice, the first group waits for
// timer_vc, and so does the one with none of their number.
func TestGroupsOfAnAbsentReplica(t *testing.T) {
	const change = 7 * delta
	for f := 1; f <= 4; f++ {
		with := int(binomial(2*f, f)) // groups that it is in
		for _, c := range []struct {
			name   string
			liars  actors
			faults []netsim.Fault
			outage time.Duration
		}{
			{"crashed", nil, []netsim.Fault{crash(50*hop, 0, 0)}, crashDetection + 2*delta},
			{"silent", actors{0: only()}, nil, crashDetection + 2*delta},
			{"answers only pings", actors{0: only(probe.TagEcho)}, nil, detection + 2*delta + 2*delta},
			{"without VC-FINAL", actors{0: only(TagViewChange, TagStatus, probe.TagEcho)}, nil, detection + time.Duration(min(f, 2))*change},
		} {
			w := play(t, setup{F: f, Clients: 1, PerClient: 100, Liars: c.liars, Options: map[string]int64{"view_change_timeout": int64(change)}}, c.faults...)
			w.finish(t, time.Minute)
			require.Equal(t, uint64(with), slices.Max(w.views[1]), "f = %d, %s", f, c.name)
			gap := w.outages(patience)
			require.Len(t, gap, 1)
			require.InDelta(t, c.outage, gap[0], float64(time.Duration(3*with+20)*hop), "f = %d, %s", f, c.name)
		}
	}
}

// Of the groups with t replicas that are down, only one has none of them, and it may be the last of all.
func TestLastGroup(t *testing.T) {
	for f := 1; f <= 4; f++ {
		last := int(binomial(2*f+1, f+1)) - 1
		w := play(t, setup{F: f, Clients: 1, PerClient: 100}, crash(50*hop, 0, protocols.Replicas(f)...))
		w.finish(t, time.Minute)
		require.Contains(t, w.begun, uint64(last))
		gap := w.outages(patience)
		require.Len(t, gap, 1)
		require.InDelta(t, crashDetection+2*delta, gap[0], float64(time.Duration(3*last+20)*hop), "f = %d", f)
	}
}

// A replica that comes back is no longer absent. s0 is away while t = 2 finds a group without it; then s1 and s2
// crash, and only a group with s0 is left, which comes before all others.
func TestAbsentReplicaThatComesBack(t *testing.T) {
	w := play(t, setup{F: 2, Plan: []shift{{Ops: 50}, {Begin: 10 * time.Second, Ops: 50}}},
		crash(50*hop, 5*time.Second, 0), crash(9*time.Second, 0, 1, 2))
	w.Run(t, 9*time.Second)
	require.Contains(t, w.begun, uint64(6))
	w.finish(t, time.Minute)
	require.Contains(t, w.begun, uint64(10+5), "the group of s0, s3 and s4")
	require.Less(t, w.begun[15], protocols.Time(13*time.Second), "eight groups before it have no time of their own")
}

// Where links are slower than Δ, replicas take each other for absent without reason. That must not keep them from
// work: each hears two others in time here, so that no group of three is without such a link.
func TestNobodyHearsAGroup(t *testing.T) {
	var faults []netsim.Fault
	for i := range protocols.NodeID(5) {
		for _, far := range (nodes{(i + 2) % 5, (i + 3) % 5}) {
			faults = append(faults, slow(3*delta/2, nodes{i}, nodes{far}))
		}
	}
	w := play(t, setup{F: 2, Clients: 1, PerClient: 20, Options: map[string]int64{"client_timeout": int64(10 * delta), "request_timeout": int64(10 * delta)}},
		append(faults, crash(20*hop, 500*hop, 0))...)
	w.finish(t, 5*time.Minute)
}

// What was believed of a replica is forgotten after a period of groups.
func TestBeliefsEnd(t *testing.T) {
	const period = 10
	l := newSilence(3)
	l.enters(100, 50)
	require.False(t, l.absent(1, 0, period))
	l.since = 4
	l.speaks(2, 4)
	l.speaks(protocols.FirstClient, 9)
	require.True(t, l.absent(1, 13, period))
	require.False(t, l.absent(1, 14, period))
	require.False(t, l.absent(2, 4, period))
	l.speaks(1, 5)
	require.False(t, l.absent(1, 5, period))
	l.idle[1] = 5
	require.True(t, l.absent(1, 14, period), "whatever it says")
	require.False(t, l.absent(1, 15, period))
	l.since = 15
	l.enters(200, 50)
	require.True(t, l.absent(2, 15, period))
	l.enters(301, 50)
	require.False(t, l.absent(2, 15, period), "the last view went well for a while")
	require.False(t, l.absent(1, 14, period))
}
