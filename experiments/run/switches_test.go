// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
)

func TestSwitchesOfAComposition(t *testing.T) {
	byzantine, collector := protocols.NodeID(3), protocols.FirstClient+9
	x := newInstanceSwitchRecorder(&protocols.Entry{Instances: []string{"a", "b"}}, func(id protocols.NodeID) bool { return id != byzantine }, collector, 0, 5)
	accepted := func(at protocols.Time, client protocols.NodeID, instance uint64) {
		x.Observe(at, client, &protocols.Event{Kind: protocols.EventAccepted, View: instance})
	}
	ended := func(at protocols.Time, node protocols.NodeID, instance, history uint64, reason string) {
		x.Observe(at, node, &protocols.Event{Kind: protocols.EventProtocol, View: instance, Numbers: protocols.InstanceEnded{Instance: instance, Reason: reason, History: history}})
	}
	c := protocols.FirstClient
	accepted(1, c, 1)
	ended(2, byzantine, 1, 99, "bored")
	ended(3, 0, 1, 5, "panic")
	ended(4, 1, 1, 4, "overtaken") // only the first report for an instance counts
	x.Observe(5, 0, &protocols.Event{Kind: protocols.EventProtocol, View: 2, Numbers: protocols.InstanceBegun{Instance: 2}})
	accepted(6, c, 1) // a late reply from instance 1 does not complete the switch
	ended(7, 0, 2, 5, "panic")
	accepted(9, collector, 3)
	accepted(11, c, 3)
	ended(12, 1, 3, 7, "low load")
	x.Observe(13, 1, &protocols.Event{Kind: protocols.EventProtocol, Path: "inner", View: 8, Numbers: protocols.InstanceEnded{Instance: 8}})

	x.countAnswered(1, 1, 3)
	x.countAnswered(4, 2, 1)
	x.countAnswered(5, 2, 7) // after the window

	r := &result.Result{Contention: new(result.Contention)}
	x.report(r)
	require.EqualValues(t, 1, *r.Contention.Aborts, "the second abort came after the window")
	took := func(ns result.Millis) *result.Millis { return &ns }
	require.Equal(t, []result.Switch{
		{AtS: 3, From: "a", To: "b", Reason: "panic", Instance: 1, History: 5, TookMS: took(6)},
		{AtS: 7, From: "b", To: "a", Reason: "panic", Instance: 2, History: 5, TookMS: took(2)},
		{AtS: 12, From: "a", To: "b", Reason: "low load", Instance: 3, History: 7},
	}, r.Switches)
	require.Equal(t, []result.Instance{
		{Kind: "a", Ended: 2, Committed: 3, Share: new(result.FixedRatio(3, 4))},
		{Kind: "b", Ended: 1, Share: new(result.FixedRatio(1, 4))},
	}, r.Instances)
	require.EqualValues(t, 3, r.InstanceChanges)
	require.Empty(t, r.Labels)

	for i := range uint64(2 * shares.MaxSwitches) {
		ended(20, 0, 4+i, 7, "panic")
	}
	x.report(r)
	require.Len(t, r.Switches, shares.MaxSwitches)
	require.Contains(t, r.Labels[0], "the first 4096 are listed")

	require.Nil(t, newInstanceSwitchRecorder(&protocols.Entry{}, nil, 0, 0, 1), "only compositions have switches")
}

// The load has 1, 10, 50 and again 1 client. As it grows, Aliph switches from Quorum to Chain. When one client is left,
// Aliph returns to Quorum through a Backup instance that orders one request. With adaptive switching, Backup may also
// order the client's next request before its END message. Every request is answered.
func TestAliphFollowsTheLoad(t *testing.T) {
	t.Run("doubling", func(t *testing.T) { testAliphFollowsTheLoad(t, "doubling", 1) })
	t.Run("adaptive", func(t *testing.T) { testAliphFollowsTheLoad(t, "adaptive", 2) })
}

func testAliphFollowsTheLoad(t *testing.T, switching string, maxBackupRequests int64) {
	out := simulate(t, `
protocol: aliph
options: {low_load: 200ms, switching: `+switching+`}
workload: {phases: [{at: 0s, clients: 1}, {at: 100ms, clients: 10}, {at: 200ms, clients: 50}, {at: 300ms, clients: 1}]}
window: {warmup: 0s, measure: 700ms, cooldown: 0s}
`, Options{})
	r := out.Result
	var walk []string
	for _, s := range r.Switches {
		walk = append(walk, s.From+", "+s.Reason)
		require.NotNil(t, s.TookMS)
	}
	require.Equal(t, []string{"quorum, panic", "chain, low load", "backup, complete"}, walk)
	require.Equal(t, "backup", r.Instances[2].Kind)
	require.LessOrEqual(t, r.Instances[2].Committed, maxBackupRequests)
	served := int64(0)
	for _, k := range r.Instances {
		require.Positive(t, k.Committed, k.Kind)
		served += k.Committed
	}
	require.EqualValues(t, r.Counters["completed"], served)
	require.Equal(t, r.Counters["submitted"], r.Counters["completed"])
	state, reason := r.Judge()
	require.Equal(t, result.OK, state, reason)
}

// Chain must answer a request that is already part of the history that Chain inherits from Quorum (the init history).
// This can be the request that made the client abort Quorum. When the head of the chain receives that request, the head
// has already executed it, but the other replicas have not started Chain yet.
func TestChainAnswersRequestsInItsInitHistory(t *testing.T) {
	r := simulate(t, `
protocol: aliph
clients: 1
options: {delta: 5ms, low_load: 0s}
window: {warmup: 0s, measure: 60ms, cooldown: 0s}
faults: [{kind: pause, nodes: [3], on: {event: accepted, count: 9}, for: 10500us}]
`, Options{}).Result
	require.Len(t, r.Switches, 1, "%+v", r.Switches)
	require.Equal(t, "quorum", r.Switches[0].From)
	require.EqualValues(t, 10, r.Switches[0].History)
}
