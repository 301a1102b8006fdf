// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/hotstuff"
	"github.com/edgebft/edgebft/protocols/pbft"
)

func TestEverySimulatedProtocolDeclaresItsThroughput(t *testing.T) {
	r := catalog.Protocols()
	for _, name := range r.Names() {
		e, err := r.Lookup(name)
		require.NoError(t, err)
		if e.Hosts&protocols.OnSimulator == 0 {
			continue
		}
		share, byzantine := e.Throughput, e.FaultModel != protocols.Crash
		require.Positive(t, share.AfterGST, name)
		require.Equal(t, byzantine, share.Byzantine > 0, name)
		if share.AfterGST < 50 || byzantine && share.Byzantine < 20 {
			require.NotEmpty(t, share.Reason, name)
		}
	}
}

func TestThroughputTakesPeriodicSeedsOnlyIfDeclared(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "pbft")
	require.NoError(t, err)
	for seed := range int64(2*throughputSeedPeriod + 1) {
		require.Equal(t, seed == throughputSeedPeriod || seed == 2*throughputSeedPeriod, sp.Draw(seed).Scenario.Checks.Throughput, seed)
	}
	require.Error(t, cloneScenario(sp.Draw(throughputSeedPeriod).Scenario).Resolve(simCatalog()), "sim and sweep do not check it")
	require.NoError(t, sp.Fix("resend=1ms"))
	require.False(t, sp.Draw(throughputSeedPeriod).Scenario.Checks.Throughput, "shares are declared for the default options")

	undeclared := pbft.Protocol()
	undeclared.Throughput = protocols.ThroughputShare{}
	c := simCatalog(undeclared)
	require.Equal(t, []string{Throughput}, runCampaign(t, c, "pbft", 1).Unchecked)
	_, err = NewSpace(c, "pbft", Throughput)
	require.ErrorContains(t, err, "declares no share")
	sp, err = NewSpace(c, "pbft")
	require.NoError(t, err)
	require.False(t, sp.Draw(throughputSeedPeriod).Scenario.Checks.Throughput)
}

// With one silent replica, Jolteon answers every request under both leader policies, but round-robin waits for a
// timeout in every rotation.
func TestLastingLossOfThroughputIsFoundAndShrunk(t *testing.T) {
	e := hotstuff.Jolteon()
	e.Throughput.Byzantine = 50
	c := simCatalog(e)
	sp, err := NewSpace(c, e.Name)
	require.NoError(t, err)
	run := func(leaders string) (*scenario.Scenario, Outcome) {
		s, err := scenario.Parse("test.yaml", []byte(`{protocol: jolteon, n: 4, f: 1, options: {leaders: `+leaders+`}, clients: 2, topology: lan-1ms,
workload: {app: micro, kind: closed, think: 50ms}, window: {warmup: 1s, measure: 1s}, checks: {throughput: true},
adversaries: [{nodes: [3], attack: silent}], faults: [{kind: isolate, at: 100ms, for: 100ms, nodes: [1]}]}`))
		require.NoError(t, err)
		out, err := sp.Run(NewSimulator(c), s)
		require.NoError(t, err)
		return s, out
	}
	_, out := run("reputation")
	require.Equal(t, OK, out.Verdict, out.String())
	require.GreaterOrEqual(t, out.Share, 50)

	s, out := run("round-robin")
	require.Equal(t, NoProgress, out.Verdict, out.String())
	require.Equal(t, Throughput, out.Invariant)
	_, again := run("round-robin")
	require.Equal(t, out, again)
	small := Shrink(sp, NewSimulator(c), &Finding{Schedule: Schedule{Scenario: s}, Outcome: out}, 2)
	require.Empty(t, small.Scenario.Faults)
	require.Len(t, small.Scenario.Adversaries, 1)
}
