// SPDX-License-Identifier: Apache-2.0

package explore_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

func newHunt(t testing.TB, m *zoo.Mistake, more ...protocols.Entry) explore.Hunt {
	t.Helper()
	c := run.Catalog()
	c.Registry = protocols.NewRegistry(append([]protocols.Entry{m.Of, m.Entry()}, more...)...)
	return explore.Hunt{Catalog: c, Mistake: m, First: 1, Seeds: 300, Shrink: 100}
}

func injectedBug(t testing.TB, name string) *zoo.Mistake {
	t.Helper()
	for _, m := range catalog.Mistakes() {
		if m.Name == name {
			return &m
		}
	}
	t.Fatalf("unknown injected bug %q", name)
	return nil
}

// A hunt returns a small schedule that exposes the bug, and that the correct protocol passes.
func TestHunt(t *testing.T) {
	m := injectedBug(t, "pbft-hasty")
	h := newHunt(t, m)
	got, err := h.Run(context.Background())
	require.NoError(t, err)
	require.True(t, got.Found)
	require.EqualValues(t, got.Seed, got.Schedules)
	require.Positive(t, got.Size.Total())
	require.Contains(t, got.Replay, "--protocol pbft-hasty ")
	for name, bad := range map[string]bool{m.Name: true, m.Of.Name: false} {
		sp, err := explore.NewSpace(h.Catalog, name)
		require.NoError(t, err)
		s := *got.Scenario
		s.Protocol = name
		out, err := sp.Run(explore.NewSimulator(h.Catalog), &s)
		require.NoError(t, err)
		require.Equal(t, bad, out.Verdict == explore.Violation, "%s: %s", name, out.String())
	}
	require.Equal(t, got.Schedules, explore.Median([]explore.Catch{got, {}}))
}

// A failure that also occurs without the injected bug is not attributed to it.
func TestHuntIgnoresFailuresOfTheOriginalProtocol(t *testing.T) {
	m := *injectedBug(t, "pbft-hasty")
	wrong := m.Entry()
	h := newHunt(t, &zoo.Mistake{Name: "copy", Of: wrong, Wrong: "nothing", NewReplica: m.NewReplica}, protocols.Entry(m.Of))
	h.Seeds = testenv.Size(10, 40)
	got, err := h.Run(context.Background())
	require.NoError(t, err)
	require.False(t, got.Found, got.Detail)
	require.Equal(t, testenv.Size(10, 40), got.Schedules)

	m.Hidden = "for a reason"
	got, err = (&explore.Hunt{Catalog: new(scenario.Catalog), Mistake: &m, Seeds: 1}).Run(context.Background())
	require.NoError(t, err)
	require.Zero(t, got.Schedules)
}

// BenchmarkZoo reports the median number of schedules until a finding, over disjoint ranges of seeds:
//
//	go test ./experiments/explore -run '^$' -bench Zoo -benchtime 9x
func BenchmarkZoo(b *testing.B) {
	all := catalog.Mistakes()
	for i := range all {
		m := &all[i]
		if m.Hidden != "" {
			continue
		}
		b.Run(m.Name, func(b *testing.B) {
			h := newHunt(b, m)
			h.Seeds, h.Shrink = 20_000, 0
			var caught []explore.Catch
			for i := range b.N {
				h.First = int64(1 + i*h.Seeds)
				got, err := h.Run(context.Background())
				require.NoError(b, err)
				caught = append(caught, got)
			}
			b.ReportMetric(float64(explore.Median(caught)), "schedules/finding")
		})
	}
}

// Both bugs need two locks that are each held by a single replica, and a Byzantine replica that then falls silent.
func TestRoundsFindTendermintsLivenessBugs(t *testing.T) {
	if testenv.Campaign(t); testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	for _, name := range []string{"tendermint-no-valid-value", "tendermint-lasting-locks"} {
		h := newHunt(t, injectedBug(t, name))
		h.Strategies, h.Seeds, h.Shrink = []string{"rounds"}, 5000, 0
		got, err := h.Run(t.Context())
		require.NoError(t, err)
		require.Equal(t, "liveness", got.Shows, name)
	}
}
