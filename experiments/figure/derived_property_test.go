// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/protocols"
)

// sampledRun is a usable run of one second, with numbers counted directly from its requests.
type sampledRun struct {
	cell                                          *suite.Cell
	answered, accepted, servedByBackup, slowestMS float64
}

// sampleRun generates a run with random requests and random instance switches. It returns the recorded result, and
// reference values counted directly from the requests.
func sampleRun(t *testing.T, rng *rand.Rand, c *suite.Cell) (*result.Result, sampledRun) {
	recorder, err := result.NewRecorder(result.RecorderConfig{End: time.Second, Timeout: 100 * time.Millisecond})
	require.NoError(t, err)
	raw, served, instance := sampledRun{cell: c}, make(shares.Counts, 2), uint64(1)
	slowest := 1 + rng.IntN(60)
	for i := range 5 + rng.IntN(10) + min(c.Scenario.Clients, 40) {
		ms := 1 + rng.IntN(slowest)
		s := protocols.Sample{Outcome: protocols.Rejected, Finished: protocols.Time(100+i) * 1e6}
		s.Intended = s.Finished - protocols.Time(ms)*1e6
		if rng.IntN(8) > 0 {
			s.Outcome, raw.accepted = protocols.Done, raw.accepted+1
		}
		if rng.IntN(10) == 0 {
			instance++
		}
		raw.answered, raw.servedByBackup = raw.answered+1, raw.servedByBackup+float64(1-instance%2)
		raw.slowestMS = max(raw.slowestMS, float64(ms))
		recorder.Add(s)
		served.Add(instance, 1)
	}
	r := result.New(c.Scenario)
	r.SetLoad(recorder.Finish())
	r.Instances = shares.Instances([]string{"quorum", result.BackupKind}, served, served, served)
	r.Channels = []result.Channel{{LimitTPS: 100e6}}
	return r, raw
}

// eachIncompleteSweep calls check with results of a suite in which random cells are missing or unusable.
func eachIncompleteSweep(t *testing.T, text string, check func(d *Data, records []*store.Record, usable []sampledRun)) {
	s, err := suite.Parse("s.yaml", []byte(text), "")
	require.NoError(t, err)
	cells, err := s.Expand(run.Catalog())
	require.NoError(t, err)
	for seed := range uint64(20) {
		t.Log("seed", seed)
		rng := rand.New(rand.NewPCG(seed, 1))
		var records []*store.Record
		var usable []sampledRun
		for _, c := range cells {
			r, raw := sampleRun(t, rng, c)
			state := result.OK
			switch rng.IntN(7 + int(seed)) {
			case 0:
				continue
			case 1:
				state, r = result.Failed, nil
			case 2:
				state, r.Steady.Undecided = result.UndecidedState, true
			case 3:
				state, r.Validity = result.Invalid, result.Validity{Reasons: []string{"late"}}
			case 4:
				state, r.Validity = result.Violated, result.Validity{Reasons: []string{"late"}}
			default:
				usable = append(usable, raw)
			}
			m := store.NewManifest(c.Scenario, "s", c.Axes, &store.Environment{})
			m.Run, m.State = c.Run, string(state)
			records = append(records, &store.Record{Manifest: m, Result: r})
		}
		groups, err := stats.Groups(records)
		require.NoError(t, err)
		d := NewData(s, groups)
		d.Absent = stats.Absences(cells, records, groups)
		check(d, records, usable)
	}
}

func referenceMedian(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// referencePeaks computes the peak by its documented definition. It returns one value for each run that ties for the
// highest rate.
func referencePeaks(runs []sampledRun, rate func(sampledRun) float64) (peaks []float64) {
	for _, top := range runs {
		if rate(top) == 0 || slices.ContainsFunc(runs, func(r sampledRun) bool { return rate(r) > rate(top) }) {
			continue
		}
		var values []float64
		for seed := range int64(5) {
			best, covered := 0.0, false
			for _, r := range runs {
				if s := r.cell.Scenario; s.Seed == seed {
					best, covered = max(best, rate(r)), covered || s.Clients == top.cell.Scenario.Clients
				}
			}
			if best > 0 && (covered || 1.05*best >= rate(top)) {
				values = append(values, best)
			}
		}
		peaks = append(peaks, referenceMedian(values))
	}
	return peaks
}

func TestDerivedNumbersMatchRecalculation(t *testing.T) {
	const text = `
suite: s
base: {protocol: quorum, seed: 1, workload: {app: savs, kind: closed}, window: {measure: 1s}}
matrix: {clients: [1], seed: {count: 4}}
runs:
  - {name: knee, matrix: {clients: [32, 40], seed: {count: 3}}}
  - {name: heavy, matrix: {clients: [64]}}
auto: {cap: 40500us, metric: latency_p99}
claims: [{id: capacity, text: enough, check: {value: peak_tput, where: {protocol: quorum}, min: 1/s}}]
`
	eachIncompleteSweep(t, text, func(d *Data, _ []*store.Record, usable []sampledRun) {
		build := func(f suite.Figure) ([]Point, string) {
			fig, err := Build(d, f)
			require.NoError(t, err)
			return fig.Panels[0].Series[0].Points, fig.Caption
		}
		scores, _ := stats.Scorecard("", d.Groups)
		peak := scores[0].Throughput
		require.Contains(t, referencePeaks(usable, func(r sampledRun) float64 { return r.accepted }), peak)
		points, _ := build(suite.Figure{Kind: "peak-n"})
		require.InDelta(t, peak, points[0].Y, 1e-9)
		require.Equal(t, scores[0].LowerBound, points[0].LowerBound)
		_, caption := build(suite.Figure{Kind: "tput-latency"})
		require.Regexp(t, fmt.Sprintf("100 ops/s: Quorum (%.0f|%.0f) %%", peak-0.1, peak+0.1), caption)

		capacities := referencePeaks(usable, func(r sampledRun) float64 {
			if r.slowestMS > 40 { // with fewer than 100 requests, the p99 is the maximum
				return 0
			}
			return r.answered
		})
		points, _ = build(suite.Figure{Kind: "peak-n", Y: "throughput", Cap: d.Suite.Auto.Cap})
		require.Len(t, points, min(len(capacities), 1))
		claims, _, err := stats.Evaluate(d.Suite, d.Groups)
		require.NoError(t, err)
		for _, pt := range points {
			require.Contains(t, capacities, math.Round(2*pt.Y)/2)
			require.Contains(t, claims[0].Sentence, fmt.Sprintf("is %.4g ops/s", pt.Y))
		}

		points, _ = build(suite.Figure{Kind: "metric-clients", Y: "backup_share"})
		for _, pt := range points {
			var backup, rejected []float64
			for _, r := range usable {
				if r.cell.Scenario.Clients == int(pt.X) {
					backup, rejected = append(backup, r.servedByBackup/r.answered), append(rejected, 1-r.accepted/r.answered)
				}
			}
			require.InDelta(t, referenceMedian(backup), pt.Y, 2e-6)
			require.InDelta(t, referenceMedian(backup), pt.Shares.Instances[1].Share, 2e-6)
			require.InDelta(t, referenceMedian(rejected), *pt.Shares.Rejected, 2e-6)
		}
	})
}

func TestNoSeriesVanishesWithoutNotice(t *testing.T) {
	const text = `
suite: s
base: {workload: {kind: closed}, window: {measure: 1s}}
matrix:
  variant: {chain: {protocol: chain}, pbft: {protocol: pbft}, quorum: {protocol: quorum, gateways: {count: 1}}}
  clients: [8, 16]
runs:
  - {name: alone, set: {topology: metro}, matrix: {variant: {rbft: {protocol: rbft}}}}
  - name: rising
    set: {topology: t1-site}
    matrix: {variant: {xpaxos: {protocol: xpaxos, clients: 2}, aliph: {protocol: aliph, clients: 3}}}
  - {name: crash, set: {faults: [{kind: crash, nodes: [0], at: 1s}]}, matrix: {variant: {prime: {protocol: prime}}}}
`
	eachIncompleteSweep(t, text, func(d *Data, records []*store.Record, _ []sampledRun) {
		table, sentences := stats.Overview(nil, d.Suite, d.Groups)
		cards, omitted := stats.SuiteScorecards(nil, d.Suite, d.Groups), stats.Omitted(records, d.Groups)
		for _, r := range records {
			name := (&stats.Group{Axes: r.Manifest.Axes}).Value(suite.Variant)
			require.Contains(t, strings.ToLower(fmt.Sprint(table, sentences, omitted)), name)
			require.Contains(t, strings.ToLower(fmt.Sprint(stats.ScoreSections(cards), stats.ScoreNote(cards), omitted)), name)
		}
		for _, g := range d.Groups {
			// Clear the fields from which a caption would name every series, including series that the figure omits.
			for _, r := range g.Records {
				r.Result.Instances, r.Result.Channels, r.Result.Labels = nil, nil, nil
			}
		}
		for kind := range strings.FieldsSeq(`tput-latency peak-n latency-n messages-n bytes-n latency-cdf latency-tail
			latency-breakdown fault-timeline load-classes bars robustness instances metric-clients ratio switching
			metric-axis gossip-upload gossip-causes gossip-reached gossip-timeline scorecard`) {
			f := suite.Figure{Kind: kind, X: "clients", PanelBy: suite.OnePanel}
			if kind == "bars" {
				f.By = "clients"
			}
			fig, err := Build(d, f)
			require.NoError(t, err)
			fig = fig.drawableCopy()
			shown := fmt.Sprint(fig.Caption, fig.Notes)
			for _, p := range fig.Panels {
				for _, s := range p.Series {
					if len(s.Points) > 0 {
						shown += s.Name
					}
				}
			}
			for name := range strings.FieldsSeq("chain pbft quorum rbft xpaxos aliph prime") {
				require.Contains(t, strings.ToLower(shown), name, kind)
			}
		}
	})
}
