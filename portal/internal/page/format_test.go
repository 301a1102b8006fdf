// SPDX-License-Identifier: Apache-2.0

package page

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/base/strict"
)

func TestValueFormatting(t *testing.T) {
	for _, x := range []struct{ want, got string }{
		{"0 tokens", formatTokens(0)},
		{"1 token", formatTokens(1)},
		{"999 tokens", formatTokens(999)},
		{"1,234,567 tokens", formatTokens(1234567)},
		{"18,446,744,073,709,551,615 tokens", formatTokens(1<<64 - 1)},
		{"−9,223,372,036,854,775,808", formatSigned(-1 << 63)},
		{"a minute", formatPerUnit(60_000)},
		{"an hour", formatPerUnit(3_600_000)},
		{"for 10 seconds", formatPerUnit(10_000)},
		{"hours", unitsLabel(3_600_000)},
		{"days", unitsLabel(86_400_000)},
		{"times 10 seconds", unitsLabel(10_000)},
		{"47.377°\u00a0N, 8.542°\u00a0W", formatPosition(47377, -8542)},
		{"0.005°\u00a0S, 0.000°\u00a0E", formatPosition(-5, 0)},
		{"2 hours", formatDuration(90 * time.Minute)},
		{"1 hour", formatDuration(59*time.Minute + 59*time.Second + time.Second)},
		{"just now", formatAgo(999 * time.Millisecond)},
		{"50.0° N", coordinateLabel(50, 0.5, "N", "S")},
		{"8.55° E", coordinateLabel(8.55, 0.05, "E", "W")},
		{"150° W", coordinateLabel(-150, 50, "E", "W")},
	} {
		require.Equal(t, x.want, x.got)
	}
	require.Greater(t, milliseconds(1<<64-1), 200*365*24*time.Hour, "a huge duration saturates instead of overflowing")
}

func TestOneLineSanitizesTitles(t *testing.T) {
	require.Equal(t, "a b c", sanitizeLine("a\n\tb\u202e  c\x00"), "line breaks and bidirectional overrides are removed")
	require.Len(t, []rune(sanitizeLine(string(make([]rune, 5))+"ü"+string([]rune{0x1F50C})+string(make([]byte, 100)))), 2)
	long := ""
	for range 100 {
		long += "ü"
	}
	require.Len(t, []rune(sanitizeLine(long)), maxTitleRunes)
}

func TestPrintedDurationsParse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		parse := func(text string) time.Duration {
			d, err := strict.ParseDuration(text)
			require.NoError(t, err)
			return d
		}
		ms := rapid.SampledFrom(periodUnits).Draw(t, "unit").MS * rapid.Uint64Max(100_000).Draw(t, "count")
		d := milliseconds(ms)
		require.Equal(t, d, parse(periodOf(ms).String()))
		if d >= time.Second { // both formats are rounded
			require.LessOrEqual(t, (parse(formatDuration(d)) - d).Abs(), min(d/3, 12*time.Hour))
			require.LessOrEqual(t, (parse(formatHoursAndMinutes(ms)) - d).Abs(), min(d/2, time.Minute))
		}
	})
}
