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

var seeds = flag.Int("seeds", 3000, "number of schedules within which exploration must find each injected bug")

// The priority-based strategy (pctcp) alone finds each of these bugs within the given number of schedules.
func TestPrioritySchedulingFindsInjectedBugs(t *testing.T) {
	within := map[string]int{
		"pbft-few-commits": 10, "pbft-credulous": 400, "pbft-hasty": 10, "pbft-forgetful": 20, "pbft-two-votes": 200,
		"pbft-few-checkpoints": 10, "pbft-hoarder": 600, // about one schedule in 100 reveals pbft-hoarder
	}
	for name, seeds := range within {
		t.Run(name, func(t *testing.T) {
			if seeds > 20 {
				testenv.Campaign(t)
			}
			requireBugFound(t, name, 1, seeds, "pctcp")
		})
	}
}

// Exploration finds every injected bug.
func TestExplorationFindsInjectedBugs(t *testing.T) {
	testenv.Campaign(t)
	first := map[string]int64{"pbft-many-replies": 5000} // only one in several thousand schedules reveals this bug
	for _, m := range pbft.Mistakes() {
		t.Run(m.Name, func(t *testing.T) { requireBugFound(t, m.Name, max(first[m.Name], 1), *seeds) })
	}
}

// requireBugFound requires that the strategies reveal an injected bug within the given number of schedules.
func requireBugFound(t *testing.T, mistake string, first int64, seeds int, strategies ...string) {
	c := run.Catalog()
	c.Registry = catalog.WithMistakes()
	for _, m := range pbft.Mistakes() {
		if m.Name != mistake {
			continue
		}
		h := explore.Hunt{Catalog: c, Mistake: &m, Strategies: strategies, First: first, Seeds: seeds}
		got, err := h.Run(context.Background())
		require.NoError(t, err)
		require.True(t, got.Found, "the bug was not found in %d schedules", got.Schedules)
		t.Logf("%s: %s", got.Replay, got.Detail)
		return
	}
	t.Fatalf("unknown injected bug %q", mistake)
}
