// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestParseParamChangeOfTheBudget(t *testing.T) {
	change, err := parseParamChange("state_budget", "200MiB", 5)
	require.NoError(t, err)
	require.EqualValues(t, 200<<20, change.Value)
	for value, want := range map[string]string{"200": "counts bytes", "0": "cannot be removed", "200 mb!": "size", "-1MiB": "size"} {
		_, err = parseParamChange("state_budget", value, 5)
		require.ErrorContains(t, err, want, value)
	}
	_, err = parseParamChange("t_retain_ms", "1MiB", 5)
	require.ErrorContains(t, err, "not a whole number")
}

func TestParamConfirmationGivesTheSizeAndTheDistance(t *testing.T) {
	require.Equal(t, "state_budget is 200MiB from operation 2000 on",
		describeParamChange(market.ParamSet{Key: market.StateBudget, Value: 200 << 20, EffectiveAt: 2000}))
	require.Contains(t, describeHeight(1430, 1400), "30 operations away: about 30 seconds")
	require.Contains(t, describeHeight(2000, 1400), "600 operations away: about 10 minutes")
	require.Contains(t, describeHeight(500000, 1400), "498600 operations away: about 6 days")
}
