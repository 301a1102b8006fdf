// SPDX-License-Identifier: Apache-2.0

package page

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/format/strict"
)

func TestWords(t *testing.T) {
	for _, x := range []struct{ want, got string }{
		{"0 tokens", tokens(0)},
		{"1 token", tokens(1)},
		{"999 tokens", tokens(999)},
		{"1,234,567 tokens", tokens(1234567)},
		{"18,446,744,073,709,551,615 tokens", tokens(1<<64 - 1)},
		{"−9,223,372,036,854,775,808", signed(-1 << 63)},
		{"a minute", per(60_000)},
		{"an hour", per(3_600_000)},
		{"for 10 seconds", per(10_000)},
		{"hours", units(3_600_000)},
		{"days", units(86_400_000)},
		{"times 10 seconds", units(10_000)},
		{"47.377°\u00a0N, 8.542°\u00a0W", degrees(47377, -8542)},
		{"0.005°\u00a0S, 0.000°\u00a0E", degrees(-5, 0)},
		{"2 hours", span(90 * time.Minute)},
		{"1 hour", span(59*time.Minute + 59*time.Second + time.Second)},
		{"just now", ago(999 * time.Millisecond)},
		{"50.0° N", label(50, 0.5, "N", "S")},
		{"8.55° E", label(8.55, 0.05, "E", "W")},
		{"150° W", label(-150, 50, "E", "W")},
	} {
		require.Equal(t, x.want, x.got)
	}
	require.Greater(t, milliseconds(1<<64-1), 200*365*24*time.Hour, "a time beyond all time is far away, not in the past")
}

func TestStrangeTitles(t *testing.T) {
	require.Equal(t, "a b c", oneLine("a\n\tb\u202e  c\x00"), "no line breaks, nothing that turns the text around")
	require.Len(t, []rune(oneLine(string(make([]rune, 5))+"ü"+string([]rune{0x1F50C})+string(make([]byte, 100)))), 2)
	long := ""
	for range 100 {
		long += "ü"
	}
	require.Len(t, []rune(oneLine(long)), titleMost)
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
		if d >= time.Second { // these two round
			require.LessOrEqual(t, (parse(span(d)) - d).Abs(), min(d/3, 12*time.Hour))
			require.LessOrEqual(t, (parse(hoursAndMinutes(ms)) - d).Abs(), min(d/2, time.Minute))
		}
	})
}
