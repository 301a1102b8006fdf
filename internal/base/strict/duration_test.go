// SPDX-License-Identifier: Apache-2.0

package strict

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestDurationForms(t *testing.T) {
	for text, want := range map[string]string{
		"30d": "720h", "30 days": "720h", "1 day": "24h", "1.5d": "36h", "1d12h": "36h", "-1 hour": "-1h", "5 ms": "5ms",
		"2 h 30 min": "150m", "2\u00a0h 0\u00a0min": "2h", "1,500 milliseconds": "1.5s", "90 seconds": "90s",
		"0.5 minutes": "30s", "106,751 days": "2562024h",
	} {
		var got Duration
		require.NoError(t, got.ParseScalar(text))
		d, _ := time.ParseDuration(want)
		require.Equal(t, d, got.Std(), text)
		require.Regexp(t, durationPattern, text)
	}
}

func TestParseDurationRejectsMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"": "is needed", "30": "has no unit", "2 h 30": "has no unit", "1 30s": "has no unit",
		"days": `"days" is not a duration`, "--5s": "is not a duration", "1,5 days": "write 1.5d",
		"30 dyas": `unknown unit "dyas"`, "1 month": `unknown unit "month"`, "1M": `unknown unit "M"`,
		"1 m s": "unknown unit", "1h-5m": "unknown unit", "1,500s": "unknown unit", "0,500 seconds": "unknown unit",
		"106752 days": "too large", "106751d 24h": "too large", "99999999999999999999d": "too large",
	} {
		_, err := ParseDuration(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestPrintedDurationsParse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := Duration(rapid.Int64Min(-math.MaxInt64).Draw(t, "ns"))
		for _, text := range []string{d.String(), d.Std().String()} {
			var got Duration
			require.NoError(t, got.ParseScalar(text))
			require.Equal(t, d, got, text)
		}
	})
}
