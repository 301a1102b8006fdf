// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testprotocol"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/xpaxos"
)

func TestDiskLossesInTurnAreNotAnarchy(t *testing.T) {
	c := simCatalog(testprotocol.Unordered(), xpaxos.Protocol())
	run := func(protocol, faults string) Outcome {
		s, err := scenario.Parse("test.yaml", []byte("{protocol: "+protocol+", f: 1, clients: 3, window: {measure: 20s}, "+
			"workload: {app: kv, kind: closed, think: 500ms}, checks: {liveness: true, liveness_bound: 1m}, faults: ["+faults+"]}"))
		require.NoError(t, err)
		sp, err := NewSpace(c, protocol)
		require.NoError(t, err)
		out, err := sp.Run(NewSimulator(c), s)
		require.NoError(t, err)
		return out
	}
	const (
		wipe   = "{kind: crash, disk: wipe, for: 1ms, at: 1s, "
		after  = "on: {event: protocol, note: recovered from a lost disk, "
		first  = wipe + "nodes: [0]}, "
		inTurn = first + wipe + "nodes: [1], " + after + "node: 0}}, " + wipe + "nodes: [2], " + after + "node: 1}}"
	)
	out := run("xpaxos", inTurn)
	require.Equal(t, OK, out.Verdict, out.String())
	require.Equal(t, 3, out.Recoveries)
	require.False(t, out.Anarchy)
	require.True(t, run("xpaxos", first+wipe+"nodes: [1]}").Anarchy, "two losses at once")
	require.True(t, run("xpaxos", inTurn+", {kind: crash, at: 1s, for: 1s, nodes: [2]}").Anarchy, "a crash during a recovery")
	const laterCrash = "{kind: crash, at: 10s, for: 1s, nodes: [2]}"
	require.False(t, run("xpaxos", first+laterCrash).Anarchy, "a crash after the only recovery")
	require.False(t, run("xpaxos", first+"{kind: crash, disk: wipe, for: 1ms, at: 10s, nodes: [1]}").Anarchy, "losses far apart")
	require.True(t, run("xpaxos", "{kind: crash, disk: forget, for: 1ms, at: 1s, nodes: [0]}, "+laterCrash).Anarchy, "undetected loss")
	require.Equal(t, Violation, run("unordered", inTurn).Verdict, "the wiped replicas are checked")
}
