// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// In the quick profile of the suite city-day, every transaction class occurs, the ledger rejects nothing, and money is
// conserved.
func TestCityDay(t *testing.T) {
	testenv.Slow(t)
	if testing.Short() {
		t.Skip("long, and starts no goroutine")
	}
	st, err := suite.Load("city-day", "quick")
	require.NoError(t, err)
	cells, err := st.Expand(Catalog())
	require.NoError(t, err)
	out, err := Sim(t.Context(), Catalog(), cells[0].Scenario, Options{})
	require.NoError(t, err)
	r := out.Result
	require.True(t, r.Validity.Valid, r.Validity.Reasons)
	require.Equal(t, result.Pass, r.Safety.Application)
	require.Empty(t, r.Safety.Violations)
	require.Zero(t, r.Rejected)
	for _, c := range r.Classes {
		require.Equal(t, c.Name != "unsent", c.Committed > 0, c.Name)
	}
}
