// SPDX-License-Identifier: Apache-2.0

package netsim_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/protocols"
)

// Authors start from the example protocol, so it must pass every schedule, including crashes, lost disks and permanent
// link failures.
func TestExampleProtocolToleratesCrashFaults(t *testing.T) {
	own := &catalog.Own{Protocols: []protocols.Entry{protocol()}}
	require.NoError(t, own.Check())
	c := run.CatalogOf(own)
	space, err := explore.NewSpace(c, "example")
	require.NoError(t, err)
	campaign := explore.Campaign{
		Space: space, NewRunner: func() explore.Runner { return explore.NewSimulator(c) }, First: 1, Seeds: 500,
	}
	sum, err := campaign.Run(context.Background())
	require.NoError(t, err)
	for i := range sum.Findings {
		f := &sum.Findings[i]
		t.Errorf("seed %d (%s): %s", f.Seed, f.Strategy, f.Outcome.String())
	}
	require.Equal(t, 500, sum.Total().OK)
}
