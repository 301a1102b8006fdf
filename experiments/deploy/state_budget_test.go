// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/protocols/epoch"
)

func TestInitialStateBudget(t *testing.T) {
	s := newCluster(t, "never", "workload.app=store-puts").Resolved()
	for name, c := range map[string]struct {
		options InitOptions
		version int
		want    int64
	}{
		"new":                          {InitOptions{Scenario: s}, 7, 512 << 20},
		"for an older release":         {InitOptions{Scenario: s}, 6, 0},
		"measured run":                 {InitOptions{Scenario: s, temporary: true}, 7, 0},
		"restored":                     {InitOptions{Scenario: s, Restored: &Restored{stateBudget: 5}}, 7, 5},
		"restored without a budget":    {InitOptions{Scenario: s, Restored: &Restored{}}, 7, 0},
		"restored for a lower version": {InitOptions{Scenario: s, Restored: &Restored{stateBudget: 5}}, 6, 0},
	} {
		got, err := c.options.stateBudget(c.version)
		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
	}
}

func TestProposalDescribesTheStateBudget(t *testing.T) {
	for bytes, want := range map[int64]string{0: "the state has no budget", 9: "the state has a budget of 9 bytes"} {
		present := &epoch.Record{Members: make([]epoch.Member, 1)}
		next := *present
		next.Settings = []epoch.Setting{{Name: epoch.AppSetting(cluster.StoreBudgetSetting), Value: bytes}}
		require.Equal(t, []string{want}, (&Proposal{Present: present, Next: &next}).Changes())
	}
}

func TestProposalGivesTheBundleIntervalWithAUnit(t *testing.T) {
	present := &epoch.Record{Members: make([]epoch.Member, 1)}
	next := *present
	next.Settings = []epoch.Setting{{Name: "bundle_interval", Value: 350e6}}
	require.Equal(t, []string{`option "bundle_interval" is 350ms`}, (&Proposal{Present: present, Next: &next}).Changes())
}
