// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/pbft"
)

func simCatalog(more ...protocols.Entry) *scenario.Catalog {
	registry := catalog.Protocols()
	if len(more) > 0 {
		registry = protocols.NewRegistry(more...)
	}
	return &scenario.Catalog{
		Registry:   registry,
		Attacks:    adversary.All(nil),
		Apps:       run.Catalog().Apps,
		Topologies: topology.Names(),
		Profiles:   profile.Names(),
	}
}

// runCampaign explores a protocol of a catalog.
func runCampaign(t testing.TB, c *scenario.Catalog, protocol string, seeds int, strategies ...string) Summary {
	sp, err := NewSpace(c, protocol, strategies...)
	require.NoError(t, err)
	camp := Campaign{Space: sp, NewRunner: func() Runner { return NewSimulator(c) }, Seeds: seeds}
	sum, err := camp.Run(context.Background())
	require.NoError(t, err)
	return sum
}

func TestPBFTToleratesRandomSchedules(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	seeds := testenv.Size(20, 400)
	sum := runCampaign(t, simCatalog(), "pbft", seeds)
	for _, f := range sum.Findings {
		t.Errorf("seed %d (%s): %s", f.Seed, f.Strategy, f.Outcome.String())
	}
	require.Equal(t, seeds, sum.Ran)
	require.Equal(t, seeds, sum.Total().OK)
	require.Greater(t, sum.Requests, testenv.Size(50, 1000))
}

// These regression schedules were found by random search and shrunk. Their bugs are fixed.
func TestFoundSchedules(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	files, err := filepath.Glob("testdata/found/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	c := simCatalog()
	for _, f := range testenv.Sample(files, 7) {
		t.Run(strings.TrimSuffix(filepath.Base(f), ".json"), func(t *testing.T) {
			s, err := scenario.Load(f)
			require.NoError(t, err)
			sp, err := NewSpace(c, Selection(s))
			require.NoError(t, err)
			out, err := sp.Run(NewSimulator(c), s)
			require.NoError(t, err)
			require.Equal(t, OK, out.Verdict, out.String())
		})
	}
}

// smallQuorumPBFT is PBFT whose replicas and clients assume f=0, so that quorums need not intersect in a correct
// replica.
func smallQuorumPBFT() protocols.Entry {
	e := pbft.Protocol()
	e.Name = "careless"
	withZeroF := func(c *protocols.Config) *protocols.Config {
		d := *c
		d.F = 0
		return &d
	}
	newReplica, newClient := e.NewReplica, e.NewClient
	e.NewReplica = func(c *protocols.Config) []protocols.Node { return newReplica(withZeroF(c)) }
	e.NewClient = func(c *protocols.Config) protocols.Client { return newClient(withZeroF(c)) }
	return e
}

func TestSmallQuorumsAreFoundReplayedAndShrunk(t *testing.T) {
	c := simCatalog(smallQuorumPBFT())
	sum := runCampaign(t, c, "careless", 2000)
	require.Len(t, sum.Findings, 1, "%+v", sum.Total())
	f := sum.Findings[0]
	t.Logf("seed %d after %d schedules: %s", f.Seed, sum.Ran, f.Outcome.String())
	require.Equal(t, Violation, f.Outcome.Verdict)

	sp, err := NewSpace(c, "careless")
	require.NoError(t, err)
	r := NewSimulator(c)
	again, err := sp.Run(r, sp.Draw(f.Seed).Scenario)
	require.NoError(t, err)
	require.Equal(t, f.Outcome, again, "the seed replays it")

	small := Shrink(sp, r, &f, 200)
	t.Logf("%d runs: %s", small.Runs, small.Outcome.String())
	require.Equal(t, f.Outcome.Invariant, small.Outcome.Invariant)
	require.LessOrEqual(t, len(small.Scenario.Faults), len(f.Schedule.Scenario.Faults))
	require.LessOrEqual(t, small.Scenario.Window.Measure, f.Schedule.Scenario.Window.Measure)
	require.LessOrEqual(t, small.Scenario.Clients, f.Schedule.Scenario.Clients)
	text, err := small.Scenario.MarshalJSON()
	require.NoError(t, err)
	back, err := scenario.Parse("shrunk.yaml", text)
	require.NoError(t, err)
	out, err := sp.Run(r, back)
	require.NoError(t, err)
	require.Equal(t, small.Outcome, out, "its file replays it")
}

// A correct protocol passes priority schedules. The priorities affect the trace, and the scenario file replays it.
func TestPrioritiesOfPBFT(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	c := simCatalog()
	sp, err := NewSpace(c, "pbft", "pctcp")
	require.NoError(t, err)
	r := NewSimulator(c)
	decided := 0
	for seed := range testenv.Size[int64](8, 60) {
		s := sp.Draw(seed).Scenario
		out, err := sp.Run(r, s)
		require.NoError(t, err)
		require.Equal(t, OK, out.Verdict, "seed %d: %s", seed, out.String())
		text, err := s.MarshalJSON()
		require.NoError(t, err)
		back, err := scenario.Parse("drawn.yaml", text)
		require.NoError(t, err)
		again, err := sp.Run(r, back)
		require.NoError(t, err)
		require.Equal(t, out, again, "%s", text)
		s.Schedule.Depth = s.Schedule.Depth%3 + 1
		other, err := sp.Run(r, s)
		require.NoError(t, err)
		if other.TraceHash != out.TraceHash {
			decided++
		}
	}
	require.Greater(t, decided, testenv.Size(0, 30), "a different depth changes the delivery order")
}

// BenchmarkSchedules reports schedules per second and core, for a campaign's default mix and for its schedules with
// four replicas.
func BenchmarkSchedules(b *testing.B) {
	defer heap.Floor()() // as in a campaign
	c := simCatalog()
	sp, err := NewSpace(c, "pbft")
	require.NoError(b, err)
	for name, maxReplicas := range map[string]int{"all": protocols.MaxReplicas, "n=4": 4} {
		b.Run(name, func(b *testing.B) {
			r := NewSimulator(c)
			var events uint64
			seed := int64(0)
			for b.Loop() {
				s := sp.Draw(seed)
				for s.Scenario.N > maxReplicas {
					seed++
					s = sp.Draw(seed)
				}
				seed++
				out, err := sp.Run(r, s.Scenario)
				require.NoError(b, err)
				require.Equal(b, OK, out.Verdict, "seed %d: %s", s.Seed, out.String())
				events += out.Events
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "schedules/s")
			b.ReportMetric(float64(events)/float64(b.N), "events/schedule")
		})
	}
}
