// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
)

func TestMetricsOfUsefulWork(t *testing.T) {
	r := &result.Result{
		Committed: 200, Rejected: 50, GoodputTPS: 75e6,
		Outcomes:  []result.WorkloadOutcome{{Name: "auctions_settled", Count: 9, PerS: 4_500_000}},
		Instances: []result.Instance{{Kind: "quorum", Committed: 1}, {Kind: "backup", Committed: 4}},
	}
	for name, want := range map[string]float64{"goodput": 75, "rejected_share": 0.25, "outcome": 4.5, "backup_share": 0.8} {
		m, err := FindMetric(name)
		require.NoError(t, err)
		got, ok := m.Of(r)
		require.True(t, ok, name)
		require.Equal(t, want, got, name)
		_, ok = m.Of(&result.Result{})
		require.Equal(t, name == "goodput", ok, "%s of a run that answered nothing", name)
	}

	other := &result.Result{Committed: 5, Instances: []result.Instance{{Kind: "quorum", Committed: 3}, {Kind: "backup", Committed: 2}}}
	g := &Group{Records: []*store.Record{{Result: &result.Result{}}, {Result: r}, {Result: other}}}
	require.Equal(t, []result.InstanceShare{{Kind: "quorum", Share: 400_000}, {Kind: "backup", Share: 600_000}}, g.Shares())
	require.True(t, g.MostlyBackup())
	require.Equal(t, "auctions settled", g.OutcomeName())
}
