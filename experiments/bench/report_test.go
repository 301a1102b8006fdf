// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"bytes"
	"context"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/pprof/profile"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
)

func TestVerdictComparesIntervalWithTarget(t *testing.T) {
	for _, c := range []struct {
		aim    Aim
		lo, hi float64
		want   Verdict
	}{
		{Aim{Least: 1}, 1, 1.2, Reached},
		{Aim{Least: 1}, 0.9, 1.2, Open},
		{Aim{Least: 1}, 0.5, 0.99, Missed},
		{Aim{Most: 1.3}, 0.1, 1.3, Reached},
		{Aim{Most: 1.3}, 1.2, 1.4, Open},
		{Aim{Most: 1.3}, 1.4, 1.5, Missed},
		{Aim{0.85, 1.15}, 0.9, 1.1, Reached},
		{Aim{0.85, 1.15}, 0.8, 1.1, Open},
		{Aim{0.85, 1.15}, 0.8, 1.2, Open}, // the interval encloses the target
		{Aim{0.85, 1.15}, 0.2, 0.3, Missed},
		{Aim{0.85, 1.15}, 2, 3, Missed},
	} {
		require.Equal(t, c.want, c.aim.verdict(stats.Summary{N: 6, Median: (c.lo + c.hi) / 2, Lo: c.lo, Hi: c.hi, HasCI: true}), "%v, %v to %v", c.aim, c.lo, c.hi)
		require.Equal(t, TooFew, c.aim.verdict(stats.Summary{N: 5, Median: c.lo, Lo: c.lo, Hi: c.lo}))
	}
}

// The machine's speed halves for the last pairs. Every pair still has the same ratio, which a ratio of the medians
// would not reveal.
func TestRatioIsComputedPerPair(t *testing.T) {
	c := &Contest{Name: "c", Unit: unitOpsPerSecond, A: Side{Name: "a"}, B: Side{Name: "b"}, Aim: Aim{Least: 1}}
	r := newRow(c, []measurements{
		{values: []float64{200, 220, 200, 100, 110, 120}, cpuMSPerOp: []float64{1, 3, 2, math.NaN(), 2, 2}, otherCPUPermille: 20},
		{values: []float64{100, 110, 100, 50, 55, 60}, cpuMSPerOp: []float64{math.NaN()}, otherCPUPermille: 30, invalidReason: "late"},
	})
	require.Equal(t, 2.0, r.Ratio.Median)
	require.Equal(t, 2.0, *r.Ratio.Lo)
	require.Equal(t, 2.0, *r.Ratio.Hi)
	require.Equal(t, Reached, r.Verdict)
	require.Equal(t, 160.0, r.A.Median)
	require.Equal(t, 80.0, r.B.Median)
	require.Equal(t, 2.0, *r.A.CPU)
	require.Nil(t, r.B.CPU)
	require.Equal(t, 30, r.Others)
	require.Equal(t, "b: late", r.Invalid)
}

func TestPortalIsJudgedByItsCPUTime(t *testing.T) {
	benchmarks := portalBenchmarks()
	c := &benchmarks[slices.IndexFunc(benchmarks, func(c Contest) bool { return c.Name == "portal-direct-chain" })]
	for percent, want := range map[int64]Verdict{120: Reached, 190: Missed} {
		run := &result.Result{Real: &result.Real{PortalCPURatio: new(result.FixedRatio(percent, 100))}}
		row := newRow(c, []measurements{
			{values: slices.Repeat([]float64{600}, 6), results: slices.Repeat([]*result.Result{run}, 6)},
			{values: slices.Repeat([]float64{1000}, 6)},
		})
		require.Equal(t, want, row.Verdict)
		require.Equal(t, 0.6, row.Ratio.Median)

		var out bytes.Buffer
		require.NoError(t, (&Report{Contests: []Row{*row}}).Write(&out))
		require.Contains(t, out.String(), "portal's CPU at most")
		require.Contains(t, out.String(), "the portal used "+stats.Number(float64(percent)/100))
	}
}

func TestTable(t *testing.T) {
	row := func(c Contest, m ...measurements) Row { return *newRow(&c, m) }
	six := func(v float64) measurements {
		return measurements{values: []float64{v, v * 1.02, v * 0.98, v, v * 1.01, v * 0.99}, cpuMSPerOp: []float64{0.02}}
	}
	r := &Report{
		Date: "2026-01-02", Revision: store.Revision{Commit: "0123456789abcdef"}, Build: store.Build{Go: "go1.26"}, Host: store.Host{CPU: "A CPU", Cores: 4}, Pairs: 6, WindowS: 0.5,
		Contests: []Row{
			row(Contest{Name: "one", Unit: unitOpsPerSecond, A: Side{Name: "Fast"}, B: Side{Name: "Slow"}, Aim: Aim{Least: 1.5}}, six(20000), measurements{values: []float64{10000, 10000, 10000, 10000, 10000, 10000}, otherCPUPermille: 120}),
			row(Contest{Name: "two", Unit: "B/op", A: Side{Name: "Fast"}, Aim: Aim{Most: 2000}}, six(9000)),
			{Name: "three", Aim: Aim{0.85, 1.15}, Error: "no disk"},
		},
	}
	r.Contests[0].A.Profile = []Hot{{"f", 60, 61.25}}
	var out bytes.Buffer
	require.NoError(t, r.Write(&out))
	var got []string
	for line := range strings.Lines(out.String()) { // ignore the column widths
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(words[0], "─") {
			got = append(got, strings.Join(words, " "))
		}
	}
	require.Equal(t, []string{
		"benchmark A B A / B target verdict CPU us/op",
		"one Fast 20000 op/s Slow 10000 op/s 2.00 [1.96, 2.04] at least 1.5 reached 20.00, -",
		"two Fast 9000 [8820, 9180] B/op at most 2000 B/op missed 20.00",
		"three failed 0.85 to 1.15",
		"three: no disk",
		"other processes used up to 12 % of the machine: measure again when it is idle",
		"6 pairs of 0.5 s; medians, with 95 % intervals from 6 pairs on; A CPU, 4 cores, go1.26, revision 0123456789, 2026-01-02",
		"one, Fast: where the CPU time goes",
		"self cumulative function",
		"60.0 % 61.2 % f",
	}, got)
}

func TestFooterStatesTheMeasuredDurations(t *testing.T) {
	side := Side{Measure: func(context.Context, *Bench, *scenario.Scenario) (*Value, error) { return &Value{Value: 1}, nil }}
	short, long := Contest{A: side}, Contest{A: side, Window: 20 * time.Second}
	for want, contests := range map[string][]Contest{"2 s": {short}, "20 s": {long}, "2 to 20 s": {long, short}} {
		b := &Bench{Results: t.TempDir(), Pairs: 2, Duration: 2 * time.Second, Say: t.Logf}
		r, err := b.Run(t.Context(), contests)
		require.NoError(t, err)
		var out bytes.Buffer
		require.NoError(t, r.Write(&out))
		require.Contains(t, out.String(), "2 pairs of "+want+";")
	}
}

// A recursive function counts once per sample, and an inlined function counts under its own name.
func TestHottest(t *testing.T) {
	var functions []*profile.Function
	for i, name := range []string{"main", "work", "inlined"} {
		functions = append(functions, &profile.Function{ID: uint64(i + 1), Name: name})
	}
	var places []*profile.Location
	at := func(names ...int) *profile.Location {
		l := &profile.Location{ID: uint64(len(places) + 1)}
		for _, i := range names {
			l.Line = append(l.Line, profile.Line{Function: functions[i]})
		}
		places = append(places, l)
		return l
	}
	top, work, both := at(0), at(1), at(2, 1)
	p := &profile.Profile{
		SampleType: []*profile.ValueType{{Type: "samples", Unit: "count"}, {Type: "cpu", Unit: "nanoseconds"}},
		Function:   functions, Location: places,
		Sample: []*profile.Sample{
			{Location: []*profile.Location{work, work, top}, Value: []int64{9, 10}},
			{Location: []*profile.Location{both, top}, Value: []int64{1, 30}},
		},
	}
	var data bytes.Buffer
	require.NoError(t, p.Write(&data))
	got, err := hottestFunctions(data.Bytes())
	require.NoError(t, err)
	require.Equal(t, []Hot{{"inlined", 75, 75}, {"work", 25, 100}}, got)
	_, err = hottestFunctions([]byte("none"))
	require.Error(t, err)
}
