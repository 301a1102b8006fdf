// SPDX-License-Identifier: Apache-2.0

package display

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNamesKeepUnknownWords(t *testing.T) {
	require.Equal(t, "XPaxos (gateway) n = 7", Series("xpaxos-gateway n = 7"))
	require.Equal(t, "Quorum (gateway) (edge)", Series(WithEdge(WithEdge("quorum-gateway", true), true)))
	require.Equal(t, "energy", Series("energy"), "also a factor of the scorecard")
	require.Equal(t, "SAVS verdicts on LAN, mine", Title("savs on lan, mine"))
}

func TestNumber(t *testing.T) {
	for want, v := range map[string]float64{
		"0": 0, "0.00580": 0.0058, "10.0": 9.996, "100": 99.96, "-123": -123, "1,234,568": 1234567.8, "-": math.NaN(),
	} {
		require.Equal(t, want, Number(v))
	}
}
