// SPDX-License-Identifier: Apache-2.0

package pbft_test

import (
	"context"
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/pbft"
)

var seeds = flag.Int("seeds", 3000, "schedules in which exploration has to find each mistake")

// Priorities alone find these within so many schedules.
func TestPrioritiesFindMistakes(t *testing.T) {
	within := map[string]int{
		"pbft-few-commits": 10, "pbft-credulous": 400, "pbft-hasty": 10, "pbft-forgetful": 20, "pbft-two-votes": 200,
		"pbft-few-checkpoints": 10, "pbft-hoarder": 600, // about one schedule in 100 shows the hoarder
	}
	for name, seeds := range within {
		t.Run(name, func(t *testing.T) {
			if seeds > 20 {
				testenv.Campaign(t)
			}
			find(t, name, 1, seeds, "pctcp")
		})
	}
}

// Exploration finds every rule of PBFT that is broken on purpose.
func TestExplorationFindsMistakes(t *testing.T) {
	testenv.Campaign(t)
	first := map[string]int64{"pbft-many-replies": 5000} // only one of several thousand schedules shows it
	for _, m := range pbft.Mistakes() {
		t.Run(m.Name, func(t *testing.T) { find(t, m.Name, max(first[m.Name], 1), *seeds) })
	}
}

// find requires that one of so many schedules of some strategies shows a mistake.
func find(t *testing.T, mistake string, first int64, seeds int, strategies ...string) {
	c := run.Catalog()
	c.Registry = catalog.WithMistakes()
	for _, m := range pbft.Mistakes() {
		if m.Name != mistake {
			continue
		}
		h := explore.Hunt{Catalog: c, Mistake: &m, Strategies: strategies, First: first, Seeds: seeds}
		got, err := h.Run(context.Background())
		require.NoError(t, err)
		require.True(t, got.Found, "nothing shows it in %d schedules", got.Schedules)
		t.Logf("%s: %s", got.Replay, got.Detail)
		return
	}
	t.Fatalf("no mistake %q", mistake)
}
