// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// firstViolation returns the first safety violation of the outside protocol in some seeds, or an empty outcome.
func firstViolation(t *testing.T, bug string, seeds int, strategies ...string) Outcome {
	c := simCatalog(simplexEntry(bug))
	c.Apps = slices.DeleteFunc(c.Apps, func(a scenario.App) bool { return a.Name != "micro" })
	sp, err := NewSpace(c, "simplex", strategies...)
	require.NoError(t, err)
	runner := NewSimulator(c)
	for seed := range int64(seeds) {
		out, err := sp.Run(runner, sp.Draw(seed).Scenario)
		require.NoError(t, err)
		if out.Verdict == Violation {
			t.Logf("seed %d: %s", seed, out.String())
			return out
		}
	}
	return Outcome{}
}

func TestFindsBugsOfAnOutsideProtocol(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	for _, tc := range []struct{ bug, strategy, detail string }{
		{"requests are not verified", "forgery", "invoked"},
		{"certificates are not verified", "forgery", "without proof"},
		{"certificates may be empty", "forgery", "without proof"},
		{"certificates may be one short", "forgery", "without proof"},
		{"a signer counts many times", "forgery", "without proof"},
		{"anybody may propose", "forgery", "has not sent PROPOSE"},
		{"skipped iterations need no proof", "forgery", "must have sent SKIP"},
		{"FINALIZE after SKIP", "held", "FINALIZE after SKIP"},
		{"votes are not logged", "restarts", "if it restarts from its log here"},
	} {
		t.Run(tc.bug, func(t *testing.T) {
			require.Contains(t, firstViolation(t, tc.bug, 1000, tc.strategy).Detail, tc.detail)
		})
	}
	t.Run("no bug", func(t *testing.T) {
		require.Empty(t, firstViolation(t, "", testenv.Size(50, 500), "forgery", "held", "restarts", "rounds").Detail)
	})
}
