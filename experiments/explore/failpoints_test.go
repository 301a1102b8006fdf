// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// spaceWithFailpoints returns a space with the failpoints bft/a and bft/b, plus the given ones.
func spaceWithFailpoints(t *testing.T, more ...string) *Space {
	c := testCatalog()
	for _, name := range append([]string{"bft/b", "bft/a"}, more...) {
		c.Points = append(c.Points, protocols.Point{Name: name})
	}
	sp, err := NewSpace(c, "bft")
	require.NoError(t, err)
	require.False(t, c.Explores, "the caller's catalog is not modified")
	return sp
}

// Each failpoint is enabled in a quarter of the schedules, independently of the others. The rest of a seed's schedule
// is the same without failpoints.
func TestPointsAreDrawn(t *testing.T) {
	const seeds = 2000
	two, three, none := spaceWithFailpoints(t), spaceWithFailpoints(t, "bft/aa"), spaceWithFailpoints(t).WithoutPoints()
	on, together := make(map[string]int), 0
	for seed := range int64(seeds) {
		a, b, c := two.Draw(seed), three.Draw(seed), none.Draw(seed)
		for _, name := range b.Scenario.Points {
			on[name]++
		}
		require.True(t, slices.IsSorted(b.Scenario.Points))
		require.ElementsMatch(t, a.Scenario.Points, slices.DeleteFunc(b.Scenario.Points, func(name string) bool { return name == "bft/aa" }))
		require.Empty(t, c.Scenario.Points)
		if len(a.Scenario.Points) == 2 {
			together++
		}
		a.Scenario.Points = nil
		require.Equal(t, a.Scenario, c.Scenario)
		f := Finding{Schedule: c, Seed: seed}
		require.Equal(t, fmt.Sprintf("edgebft check --protocol bft --first-seed %d --seeds 1 --no-failpoints", seed), f.ReplayLine())
	}
	require.InDelta(t, seeds/16, together, seeds/40, "failpoints are drawn independently")
	require.Len(t, on, 3)
	for name, n := range on {
		require.InDelta(t, seeds/4, n, seeds/20, "%s", name)
	}
}

// Shrinking disables all failpoints but the necessary one. The resulting scenario can be parsed and explored again, but
// is rejected for measurements.
func TestShrinkSwitchesPointsOff(t *testing.T) {
	sp := spaceWithFailpoints(t, "bft/c", "bft/d")
	planted := fakeRunner(func(s *scenario.Scenario) (Outcome, error) {
		if slices.Contains(s.Points, "bft/c") {
			return Outcome{Verdict: Violation, Invariant: "agreement"}, nil
		}
		return Outcome{}, nil
	})
	for seed := int64(0); ; seed++ {
		sched := sp.Draw(seed)
		if len(sched.Scenario.Points) < 3 || !slices.Contains(sched.Scenario.Points, "bft/c") {
			continue
		}
		before := slices.Clone(sched.Scenario.Points)
		got := Shrink(sp, planted, &Finding{Schedule: sched, Outcome: Outcome{Verdict: Violation, Invariant: "agreement"}}, 500)
		require.Equal(t, []string{"bft/c"}, got.Scenario.Points)
		require.Equal(t, before, sched.Scenario.Points, "the finding is not modified")

		text, err := got.Scenario.MarshalJSON()
		require.NoError(t, err)
		again, err := scenario.Parse("shrunk.json", text)
		require.NoError(t, err)
		out, err := sp.Run(planted, again)
		require.NoError(t, err)
		require.Equal(t, Violation, out.Verdict)
		measured := testCatalog()
		measured.Points = []protocols.Point{{Name: "bft/c"}}
		require.ErrorContains(t, again.Resolve(measured), "leave points out, or run the scenario with edgebft check --scenario")
		return
	}
}

// A campaign on a real protocol counts how often each failpoint was enabled and fired.
func TestCampaignCountsPoints(t *testing.T) {
	sum := runCampaign(t, simCatalog(), "pbft", 60)
	require.NotEmpty(t, sum.Points)
	fired := 0
	for _, p := range sum.Points {
		require.LessOrEqual(t, p.Fired, p.Passes)
		require.LessOrEqual(t, p.Reached, p.On)
		require.Equal(t, p.Fired > 0, p.Reached > 0, "%s", p.Name)
		fired += p.Reached
	}
	require.Greater(t, fired, 30)
}
