// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/usage"
)

func TestBudgetFindings(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		report usage.Report
		isGood bool
		want   []string
	}{
		"no budget": {usage.Report{}, true, []string{"none", "portal param state_budget"}},
		"mostly history": {
			usage.Report{Budget: 200 * mib, Used: 180 * mib, History: 150 * mib, Reach: 2 * time.Hour},
			true,
			[]string{"90 % used", "200 MiB", "15 %", "History " + formatDuration(2*time.Hour)},
		},
		"mostly current objects": {
			usage.Report{Budget: 200 * mib, Used: 170 * mib}, false, []string{"85 % used", "200 MiB", "portal param state_budget"},
		},
		"above a lowered budget": {
			usage.Report{Budget: 100 * mib, Used: 148 * mib},
			false,
			[]string{"148 % used", "100 MiB", "It is full: the ledger rejects new objects.", "portal param state_budget"},
		},
		"full, with history": {
			usage.Report{Budget: 100 * mib, Used: 148 * mib, History: 90 * mib}, false, []string{"It is full", "unless"},
		},
	} {
		findings := budgetFindings(c.report)
		require.Equal(t, c.isGood, findings[0].Good, name)
		for _, want := range c.want {
			require.Contains(t, fmt.Sprint(findings), want, name)
		}
	}
}
