// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/base/strict"
)

func TestPrintedDurationsParse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		unit := rapid.SampledFrom([]uint64{1, 1000, msPerHour, 24 * msPerHour}).Draw(t, "unit")
		ms := unit * rapid.Uint64Max(24_000).Draw(t, "count")
		d, err := strict.ParseDuration(formatPeriod(ms))
		require.NoError(t, err)
		require.EqualValues(t, ms, d.Milliseconds())
	})
}
