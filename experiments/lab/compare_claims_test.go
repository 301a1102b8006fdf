// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestCompareMatchesRewordedClaims(t *testing.T) {
	claim := func(text, metric string, v stats.Verdict) []stats.ClaimVerdict {
		return []stats.ClaimVerdict{{Claim: suite.Claim{ID: "gap", Text: text, Check: suite.Check{Value: metric}}, Verdict: v}}
	}
	for name, test := range map[string]struct {
		text, metric       string
		sameSuite, matched bool
	}{
		"reworded":                  {"new", "outage[3]", true, true},
		"id reused for a new check": {"new", "throughput", true, false},
		"id used by another suite":  {"new", "outage[3]", false, false},
		"copied to another suite":   {"old", "outage[3]", false, true},
	} {
		before, after := claim("old", "outage[3]", stats.Holds), claim(test.text, test.metric, stats.Fails)
		sentences, failed := compareClaims(before, after, test.sameSuite)
		require.Equal(t, test.matched, len(sentences) == 1, name)
		require.Equal(t, test.matched, len(failed) == 1, name)
	}
}
