// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Gossip schedules round-trip through JSON, and cover every kind of fault and attack.
func TestSchedulesOfTheGossip(t *testing.T) {
	testenv.Slow(t)
	c := simCatalog()
	sp, err := NewSpace(c, "pag")
	require.NoError(t, err)
	kinds, attacks := map[string]int{}, map[string]int{}
	for seed := range int64(400) {
		sched := sp.Draw(seed)
		s := cloneScenario(sched.Scenario)
		require.NoError(t, s.Resolve(sp.catalog), "seed %d", seed)
		text, err := s.MarshalJSON()
		require.NoError(t, err)
		back, err := scenario.Parse("drawn.yaml", text)
		require.NoError(t, err, "%s", text)
		require.NoError(t, back.Resolve(sp.catalog))
		require.Equal(t, s.ID(), back.ID(), "%s", text)
		require.Equal(t, "pag", Selection(back))
		require.Less(t, CalmAt(s)+15*s.Gossip.Round.Std(), s.Window.Total(), "members have time to rejoin")
		for _, f := range s.Faults {
			kinds[f.Kind]++
		}
		for _, a := range s.Adversaries {
			attacks[a.Attack]++
		}
		require.LessOrEqual(t, len(s.Adversaries), max(s.Gossip.Nodes/10, 1))
	}
	require.Len(t, kinds, len(memberFaultKinds)+len(memberLinkFaultKinds)+1, "%v", kinds)
	require.Len(t, attacks, len((&scenario.Gossip{Way: scenario.WayPAG}).Attacks()))
	f := Finding{Schedule: sp.Draw(3), Seed: 3}
	require.Equal(t, "edgebft check --protocol pag --first-seed 3 --seeds 1", f.ReplayLine())
	blackBox, err := NewSpace(c, "pag")
	require.NoError(t, err)
	blackBox.Harm()
	f.Schedule = blackBox.Draw(3)
	require.Equal(t, "edgebft check --protocol pag --first-seed 3 --seeds 1 --black-box", f.ReplayLine())
	_, err = NewSpace(c, "pag", "twins")
	require.ErrorContains(t, err, `unknown strategy "twins"`)
}

func TestGossipToleratesRandomSchedules(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	seeds := testenv.Size(2, 15)
	sum := runCampaign(t, simCatalog(), "pag", seeds)
	for _, f := range sum.Findings {
		t.Errorf("seed %d (%s): %s", f.Seed, f.Strategy, f.Outcome.String())
	}
	require.Equal(t, seeds, sum.Total().OK)
	require.Equal(t, "pag", sum.Protocol)
}

// Shrinking a gossip finding leaves only the necessary fault and a few members.
func TestShrinkOfTheGossip(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "pag")
	require.NoError(t, err)
	planted := fakeRunner(func(s *scenario.Scenario) (Outcome, error) {
		for _, f := range s.Faults {
			if f.Kind == "leave" && s.Gossip.Nodes > 7 {
				return Outcome{Verdict: Violation, Invariant: "membership"}, nil
			}
		}
		return Outcome{}, nil
	})
	for seed := int64(0); ; seed++ {
		sched := sp.Draw(seed)
		out, err := sp.Run(planted, sched.Scenario)
		require.NoError(t, err)
		if out.Verdict != Violation {
			continue
		}
		before := fmt.Sprintf("%+v", sched.Scenario.Gossip)
		s := Shrink(sp, planted, &Finding{Schedule: sched, Outcome: out}, 2000).Scenario
		require.Equal(t, before, fmt.Sprintf("%+v", sched.Scenario.Gossip), "the finding is not modified")
		require.Len(t, s.Faults, 1)
		require.Empty(t, s.Adversaries)
		first, _, _ := s.Faults[0].Nodes[0].Members()
		require.Equal(t, max(first+1, 8), s.Gossip.Nodes)
		return
	}
}

// Shrink must leave a run long enough for gossip members to rejoin and to convict attackers. A shorter run would always
// fail, even without a bug.
func TestShrinkKeepsGossipSettleTime(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "pag", "liars")
	require.NoError(t, err)
	planted := fakeRunner(func(*scenario.Scenario) (Outcome, error) {
		return Outcome{Verdict: Violation, Invariant: "accountability"}, nil
	})
	sched := sp.Draw(1)
	out, err := planted(sched.Scenario)
	require.NoError(t, err)
	s := Shrink(sp, planted, &Finding{Schedule: sched, Outcome: out}, 2000).Scenario
	require.Empty(t, s.Faults)
	require.GreaterOrEqual(t, s.Window.Total(), gossipSettleTime(s.Gossip))
}

// A node must still be a member at the end, unless the scenario makes it leave. (The checker cannot detect a clock
// whose error exceeds the tolerance.)
func TestGossipMembershipIsChecked(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "pag", "churn")
	require.NoError(t, err)
	s := sp.Draw(1).Scenario
	s.Faults, s.Gossip.Evict = nil, true
	s.Adversaries = []scenario.Adversary{{Nodes: []scenario.Node{"m2"}, Attack: "hoard"}}
	out, err := sp.Run(NewSimulator(sp.catalog), s)
	require.NoError(t, err)
	require.Equal(t, OK, out.Verdict, out.String())

	// With evictions disabled, the hoarding member stays although the others detect it.
	s.Gossip.Evict = false
	s.Faults = []scenario.Fault{{Kind: "crash", Nodes: []scenario.Node{"m3"}, At: strict.Duration(s.Gossip.Round), For: 3 * s.Gossip.Round}}
	out, err = sp.Run(NewSimulator(sp.catalog), s)
	require.NoError(t, err)
	require.Equal(t, Violation, out.Verdict, out.String())
	require.Equal(t, "membership", out.Invariant)
}
