// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
)

func resultWithSwitches(switches ...result.Switch) *result.Result {
	return &result.Result{
		Instances: []result.Instance{{Kind: "quorum"}, {Kind: "chain"}}, Switches: switches, InstanceChanges: int64(len(switches)),
	}
}

// The bars cover the whole run without gaps. Each is in the row of its instance, and is labelled with the reason for
// its end.
func TestInstancesAreBars(t *testing.T) {
	bars := func(r *result.Result) map[string][][2]float64 {
		var p Panel
		addInstanceBars(&p, r, 9)
		require.Equal(t, []string{"chain", "quorum"}, p.Rows, "from the lowest up")
		out := make(map[string][][2]float64)
		for i, s := range p.Series {
			require.Equal(t, p.Rows[i], s.Name)
			for _, pt := range s.Points {
				require.EqualValues(t, i, pt.Y)
				out[s.Name+" "+pt.Label] = append(out[s.Name+" "+pt.Label], [2]float64{pt.XLo, pt.XHi})
			}
		}
		return out
	}
	require.Equal(t, map[string][][2]float64{"quorum ": {{0, 9}}}, bars(resultWithSwitches()))
	r := resultWithSwitches(result.Switch{AtS: 2e9, From: "quorum", To: "chain", Reason: "panic"}, result.Switch{AtS: 5e9, From: "chain", To: "quorum", Reason: "low load"})
	require.Equal(t, map[string][][2]float64{"quorum panic": {{0, 2}}, "chain low load": {{2, 5}}, "quorum ": {{5, 9}}}, bars(r))
	r.InstanceChanges = 7 // only two switches are listed, so the later instances are unknown
	require.NotContains(t, bars(r), "quorum ")

	f := &Figure{Name: "x", Panels: []Panel{{X: Axis{Label: "Time (s)"}}}}
	addInstanceBars(&f.Panels[0], r, 9)
	style, err := FindStyle("")
	require.NoError(t, err)
	drawn, err := Render(f, style, nil, "svg")
	require.NoError(t, err)
	for _, text := range []string{"quorum", "chain", "panic", "low load"} {
		require.Contains(t, string(drawn.Files["svg"]), ">"+text+"<")
	}
}

// Switches with the same history length form one point. A switch without a measured duration is ignored.
func TestSwitchingTimeByHistory(t *testing.T) {
	took := func(ms int64) *result.Millis {
		v := result.Millis(ms * 1e6)
		return &v
	}
	record := func(history int64, took *result.Millis) *store.Record {
		return &store.Record{Result: resultWithSwitches(result.Switch{From: "quorum", To: "chain", History: history, TookMS: took})}
	}
	b := &builder{groups: []*stats.Group{
		{Scenario: scenario.Default(), Records: []*store.Record{record(50, took(4)), record(50, took(6)), record(50, nil)}},
		{Scenario: scenario.Default(), Records: []*store.Record{record(1, took(2))}},
	}}
	panels, err := b.plotSwitchingTime()
	require.NoError(t, err)
	require.Len(t, panels[0].Series, 1)
	s := panels[0].Series[0]
	require.Equal(t, "quorum to chain", s.Name)
	require.Equal(t, [][2]float64{{1, 2}, {50, 5}}, [][2]float64{{s.Points[0].X, s.Points[0].Y}, {s.Points[1].X, s.Points[1].Y}})
	require.Len(t, s.Points, 2)
}

// Each run with monitoring data has a line, and all runs share one threshold line.
func TestRatiosHaveALimit(t *testing.T) {
	s := scenario.Default()
	r := resultWithSwitches()
	r.Ratios = []result.Ratio{{AtS: 1e9, Master: 90, Backup: 100, Limit: 950}, {AtS: 2e9, Master: 50, Backup: 50, Limit: 900}}
	b := &builder{groups: []*stats.Group{
		{Scenario: s, Records: []*store.Record{{Result: r}}},
		{Scenario: s, Records: []*store.Record{{Result: resultWithSwitches()}}}, // monitors nothing
	}}
	b.data = NewData(nil, nil)
	b.splitIntoFacets()
	panels, err := b.plotMasterRatio()
	require.NoError(t, err)
	require.Len(t, panels[0].Series, 2)
	require.Equal(t, []Point{At(1, 0.9), At(2, 1)}, panels[0].Series[0].Points)
	require.Equal(t, []Point{At(1, 0.95), At(2, 0.9)}, panels[0].Series[1].Points)
}
