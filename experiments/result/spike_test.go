// SPDX-License-Identifier: Apache-2.0

package result

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/arrival"
)

func TestFindSpike(t *testing.T) {
	const ms = int64(time.Millisecond)
	steps := []arrival.Step{{At: 0, Rate: 10e6}, {At: 5 * time.Second, Rate: 1000e6}, {At: 7 * time.Second, Rate: 10e6}}
	// serve models 60 s of a queue that serves 110 requests per second: 1,780 are left after the spike, and 100 fewer
	// after each further second.
	serve := func(p50 func(second int, backlog int64) int64) (rows []LoadRow) {
		backlog := int64(0)
		for second := range 60 {
			row := LoadRow{Second: second, Offered: 10}
			if second == 5 || second == 6 {
				row.Offered = 1000
			}
			row.P50, row.Committed = p50(second, backlog), min(backlog+row.Offered, 110)
			backlog += row.Offered - row.Committed
			rows = append(rows, row)
		}
		return append(rows, LoadRow{Class: "read", Offered: 1000})
	}
	fifo := func(_ int, backlog int64) int64 { return 5*ms + backlog*10*ms }
	slowIn := func(slow func(second int) bool) func(int, int64) int64 {
		return func(second int, backlog int64) int64 {
			if slow(second) {
				return 11 * ms
			}
			return fifo(second, backlog)
		}
	}
	for _, c := range []struct {
		name     string
		p50      func(int, int64) int64
		recovery int64 // seconds; 0 is never
	}{
		{"oldest requests first", fifo, 18},
		{"newest requests first", func(int, int64) int64 { return 5 * ms }, 17},
		{"a relapse", slowIn(func(second int) bool { return second == 27 }), 21},
		{"slow for ever", slowIn(func(second int) bool { return second > 6 }), 0},
	} {
		s := findSpike(steps, time.Second, time.Minute, serve(c.p50))
		require.EqualValues(t, 1780, s.Backlog, c.name)
		require.EqualValues(t, 5*ms, s.NormalMS, c.name)
		require.Equal(t, 1000.0, s.OfferedTPS.Float(), c.name)
		if c.recovery == 0 {
			require.Nil(t, s.RecoveryS, c.name)
			require.Zero(t, s.DrainTPS(), c.name)
			continue
		}
		require.EqualValues(t, c.recovery*Second, *s.RecoveryS, c.name)
		require.InDelta(t, 1780/float64(c.recovery), s.DrainTPS().Float(), 0.001, c.name)
	}
	rows := serve(fifo)
	require.Nil(t, findSpike(nil, 0, time.Minute, rows), "not piecewise")
	require.Nil(t, findSpike(steps[:2], 0, time.Minute, rows), "the load never falls")
	require.Nil(t, findSpike(steps, 5*time.Second, time.Minute, rows), "nothing is measured before it")
	require.Nil(t, findSpike(steps, 0, 7*time.Second, rows), "nothing is measured after it")
}
