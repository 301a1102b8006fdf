// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	busyLedger = `
clients: 6
workload: {app: micro, kind: closed, think: 80ms, pauses: exponential, timeout: 1h}
window: {warmup: 0s, measure: 7s, cooldown: 0s}
gossip: {content: blocks, nodes: 1, leaves: 1, round: 500ms}
`
	quietLedger = `
clients: 1
workload: {app: micro, kind: closed, think: 2s, timeout: 1h}
window: {warmup: 0s, measure: 60s, cooldown: 0s}
gossip: {content: blocks, nodes: 5, leaves: 1, round: 500ms}
`
)

// checkService runs a PBFT scenario. The faults in the parameter hidden are injected without being listed in the
// scenario, so the checker makes no allowance for them.
func checkService(t *testing.T, text string, hidden ...netsim.Fault) (Outcome, error) {
	sp, err := NewSpace(simCatalog(), "pbft")
	require.NoError(t, err)
	s, err := scenario.Parse("service.yaml", []byte("protocol: pbft\ncosts: none\n"+text))
	require.NoError(t, err)
	r := NewSimulator(sp.catalog)
	r.Configure(func(c *netsim.Config) { c.Faults = append(c.Faults, hidden...) })
	return sp.Run(r, s)
}

func TestValidatorsDoNotDegradeFollowers(t *testing.T) {
	const apart = "faults: [{kind: slow-link, from: [0, 1, 2], to: [0, 1, 2], delay: 40ms}]\n"
	for name, text := range map[string]string{
		"distance":     busyLedger + apart,
		"slow-blocks":  busyLedger + apart + "adversaries: [{nodes: [3], attack: slow-blocks}]",
		"sparse-votes": busyLedger + apart + "adversaries: [{nodes: [3], attack: sparse-votes, options: {every: 2}}]",
		"hide-roster":  quietLedger + "adversaries: [{nodes: [3], attack: hide-roster}]",
		"by-type":      quietLedger + "adversaries: [{nodes: [3], attack: by-type, options: {rate: 1000}}]",
	} {
		t.Run(name, func(t *testing.T) {
			out, err := checkService(t, text)
			require.NoError(t, err)
			require.Equal(t, OK, out.Verdict, out.String())
		})
	}
}

func TestDegradedServiceIsAFinding(t *testing.T) {
	pause := func(id protocols.NodeID, d time.Duration) netsim.Fault {
		return netsim.Fault{Kind: netsim.FaultPause, At: protocols.Time(time.Second), For: d, Nodes: protocols.Group{id}}
	}
	skew := pause(scenario.FirstMember, 0)
	skew.Kind, skew.Clock.Offset = netsim.FaultClock, int64(time.Minute)
	for _, c := range []struct {
		invariant, detail, text string
		fault                   netsim.Fault
	}{
		{invariantLag, "behind its replica", busyLedger, pause(enrol.AgentID(1), 4*time.Second)},
		{invariantLag, "follower m5", quietLedger, pause(scenario.FirstMember+5, 40*time.Second)},
		{invariantMembership, "relay m0 (clock)", quietLedger, skew},
	} {
		out, err := checkService(t, c.text, c.fault)
		require.NoError(t, err)
		require.Equal(t, NoProgress, out.Verdict, c.detail)
		require.Equal(t, c.invariant, out.Invariant)
		require.Contains(t, out.Detail, c.detail)
	}
}

// The relays restart after all nodes have dropped the blocks that they missed, so they need a state transfer. The
// crashes are hidden from the checker, which must therefore report that transfer.
func TestUnexcusedStateTransferIsAFinding(t *testing.T) {
	x := newRunWithFollowers(t, "pbft", "100ms", `
faults:
- {kind: crash, at: 1s, for: 5s, nodes: [m0, m1]}
- {kind: crash, at: 4s, for: 100ms, nodes: [0, 1, 2, 3]}`)
	x.s.Faults, x.s.Options.Set[certificatesOption] = nil, deployedCertificateCount // affects only the checker
	x.serviceChecker = newServiceChecker(x)
	out, err := x.run()
	require.NoError(t, err)
	require.Equal(t, invariantContinuity, out.Invariant, out.String())
}

// A replica collects the certificate of block 3 in epoch 1, and then adopts the state after that block.
func TestCertificateOfASkippedBlockEndsWithItsEpoch(t *testing.T) {
	for name, c := range map[string]struct {
		executed, peerHeight uint64
		path                 string
		height, ledgerHeight uint64
	}{
		"skipped in a later epoch":  {2, 1, "e2", 2, 2},
		"certified at a peer too":   {2, 3, "e2", 2, 3},
		"skipped in the same epoch": {2, 1, "e1", 3, 3},
		"executed before":           {3, 1, "e2", 3, 3},
	} {
		h := &certifiedHeights{
			isFaulty: func(protocols.NodeID) bool { return false }, requestPositions: map[protocols.RequestKey]uint64{},
			heightByReplica: []uint64{0, c.peerHeight}, certificateEpochs: make([]uint64, 2), reachedIndexes: make([]uint64, 2),
		}
		h.Observe(1, 0, &protocols.Event{Kind: protocols.EventExecuted, Path: "e1", Index: c.executed})
		h.Observe(2, 0, &protocols.Event{Kind: protocols.EventProtocol, Path: "e1", Note: smr.Certified, Index: 3})
		h.Observe(3, 0, &protocols.Event{Kind: protocols.EventTransfer, Path: c.path, Index: 3})
		require.Equal(t, c.height, h.heightByReplica[0], name)
		require.Equal(t, heightTimeline{{2, c.ledgerHeight}}, h.ledgerHeights, name)
	}
}

func TestGrowthCountsOnlySteadilyRisingLag(t *testing.T) {
	rises := func(sample func(second int64) (height, lagSeconds int64)) (n int) {
		var g lagGrowth
		for second := range int64(40) {
			height, lag := sample(second)
			n = max(n, g.add(second/4, uint64(height), time.Duration(lag)*time.Second))
		}
		return n
	}
	require.GreaterOrEqual(t, rises(func(s int64) (_, _ int64) { return s, s / 4 }), lagGrowthTerms, "a slow source")
	require.Less(t, rises(func(s int64) (_, _ int64) { return s, 5 }), lagGrowthTerms, "a constant delay")
	require.Less(t, rises(func(s int64) (_, _ int64) { return s, s % 4 * s }), lagGrowthTerms, "peaks")
	require.Zero(t, rises(func(s int64) (_, _ int64) { return 0, s }), "a stall has its own limit")
}

func TestValidatorAttacksNeedAValidatorWithFollowers(t *testing.T) {
	_, err := checkService(t, "adversaries: [{nodes: [0], attack: by-type}]")
	require.ErrorContains(t, err, "by-type attacks relays and leaves")
	_, err = checkService(t, busyLedger+"adversaries: [{nodes: [c0], attack: by-type}]")
	require.ErrorContains(t, err, "name a replica instead of c0")
}
