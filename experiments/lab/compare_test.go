// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const comparedSuite = `suite: compared
base: {protocol: pbft, workload: {app: micro, kind: closed}, window: {warmup: 5ms, measure: 30ms, cooldown: 5ms}}
matrix: {clients: [2, 4], seed: {count: 6}}
claims: [{id: C1, text: quick, check: {value: latency_p50, where: {clients: 4}, max: 3ms}}]
`

// copyStoreWithChange copies a store and applies change to each result. It omits the results for which change returns
// false.
func copyStoreWithChange(t *testing.T, from, name string, change func(m *store.Manifest, r *result.Result) bool) string {
	t.Helper()
	a := store.At(from)
	b, err := store.Open(filepath.Join(filepath.Dir(from), name))
	require.NoError(t, err)
	suite, err := a.ReadSuite()
	require.NoError(t, err)
	require.NoError(t, b.WriteSuite(*suite))
	records, err := a.Records()
	require.NoError(t, err)
	for _, r := range records {
		m := r.Manifest
		if !change(m, r.Result) {
			continue
		}
		p, err := b.Begin(m)
		require.NoError(t, err)
		state, reason := r.Result.Judge()
		require.NoError(t, p.Commit(&result.Outcome{Result: r.Result}, state, reason, false))
	}
	return b.Dir
}

func TestCompare(t *testing.T) {
	testenv.Slow(t)
	_, o := tempSuite(t, "compared.yaml", comparedSuite)
	o.NoFigures = true
	w, out := newCapturingIO()
	require.NoError(t, Sweep(context.Background(), w, o))
	a := filepath.Join(o.Results, "compared")
	slower := func(percent int64) func(*store.Manifest, *result.Result) bool {
		return func(_ *store.Manifest, r *result.Result) bool {
			for _, l := range []*result.Millis{&r.LatencyMS.P50, &r.LatencyMS.P99} {
				*l = *l * result.Millis(100+percent) / 100
			}
			r.Sim.TraceHash = "00"
			return true
		}
	}
	for _, c := range []struct {
		name       string
		change     func(*store.Manifest, *result.Result) bool
		tolerance  string
		code       int
		verdict    string // expected verdict for the latency with 2 clients
		wantOutput string
	}{
		{name: "same", change: func(*store.Manifest, *result.Result) bool { return true }, verdict: verdictNoDifference, wantOutput: "2 of 2 configurations ran the same traces"},
		{name: "slower", change: slower(50), code: exit.Liveness, verdict: verdictWorse, wantOutput: "latency_p50: worse in 2 of 2 configurations"},
		{name: "tolerated", change: slower(50), tolerance: "60%", verdict: verdictWorse, wantOutput: "claim C1 (quick) holds in both"},
		{name: "faster", change: slower(-50), verdict: verdictBetter, wantOutput: "latency_p50: better in 2 of 2"},
		{name: "claim", change: slower(900), tolerance: "2000%", code: exit.Liveness, verdict: verdictWorse, wantOutput: "claim C1 (quick) holds in A and fails in B"},
		{name: "few", change: func(m *store.Manifest, r *result.Result) bool { return slower(100)(m, r) && m.Seed <= 2 }, verdict: verdictTooFewRuns, wantOutput: "too few runs"},
		{name: "silent", change: func(_ *store.Manifest, r *result.Result) bool {
			if r.Clients == 4 {
				r.LatencyMS = result.Latency{}
			}
			return true
		}, verdict: verdictNoDifference, wantOutput: "omitted because no request was answered or the metric was not measured: latency_p50 of clients=4 (in B)"},
		{name: "lacking", change: func(_ *store.Manifest, r *result.Result) bool { return r.Clients == 2 }, code: exit.Incomplete, verdict: verdictNoDifference, wantOutput: "only in A: clients=4"},
		{name: "unsafe", change: func(m *store.Manifest, r *result.Result) bool {
			if m.Seed == 3 {
				r.Safety.Agreement = result.Fail
			}
			return true
		}, code: exit.Liveness, verdict: verdictNoDifference, wantOutput: "12 cells, 2 violation"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := copyStoreWithChange(t, a, c.name, c.change)
			o := CompareOptions{A: a, B: b, Fail: true, Tolerance: c.tolerance, Metrics: []string{"latency_p50", "throughput"}}
			out.Reset()
			err := Compare(w, o)
			require.Equal(t, c.code, exit.Code(err), "%v", err)
			require.Contains(t, out.String(), c.wantOutput)
			o.Fail = false
			require.NoError(t, Compare(w, o))

			out.Reset()
			j := w
			j.JSON = true
			require.NoError(t, Compare(j, o))
			var got comparison
			require.NoError(t, json.Unmarshal(out.Bytes(), &got))
			require.Equal(t, "clients=2", got.Rows[0].Configuration)
			require.Equal(t, c.verdict, got.Rows[0].Verdict)
			require.Equal(t, c.verdict == verdictNoDifference || c.verdict == verdictTooFewRuns, got.Rows[0].Change == "~")
			require.Equal(t, c.code == exit.Liveness, len(got.Regressions) > 0)
			require.Empty(t, got.Differ)
		})
	}
	require.Equal(t, exit.Usage, exit.Code(Compare(w, CompareOptions{A: a, B: a, Metrics: []string{"latency"}})))
	require.Equal(t, exit.Usage, exit.Code(Compare(w, CompareOptions{A: a, B: a, Tolerance: "much"})))
	require.Equal(t, exit.Usage, exit.Code(Compare(w, CompareOptions{A: a, B: o.Results})))
	empty, err := store.Open(filepath.Join(o.Results, "empty"))
	require.NoError(t, err)
	require.Equal(t, exit.Usage, exit.Code(Compare(w, CompareOptions{A: a, B: empty.Dir})))

	// Compare single cells, and manifests outside their cell directories.
	cells, err := filepath.Glob(filepath.Join(a, "cells", "*"))
	require.NoError(t, err)
	out.Reset()
	require.NoError(t, Compare(w, CompareOptions{A: cells[0], B: filepath.Join(cells[1], store.ManifestFile)}))
	require.Contains(t, out.String(), "too few runs")
	other := copyStoreWithChange(t, a, "other", func(m *store.Manifest, _ *result.Result) bool { m.Build.Go = "go9"; return true })
	lone := filepath.Join(o.Results, "sent.json")
	text, err := os.ReadFile(filepath.Join(other, "cells", filepath.Base(cells[0]), store.ManifestFile))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(lone, text, 0o644))
	for _, b := range []string{other, filepath.Join(other, "cells", filepath.Base(cells[0])), lone} {
		left := a
		if b != other {
			left = cells[0]
		}
		out.Reset()
		j := w
		j.JSON = true
		require.NoError(t, Compare(j, CompareOptions{A: left, B: b, Manifest: true}))
		var got []keyDifference
		require.NoError(t, json.Unmarshal(out.Bytes(), &got))
		require.Len(t, got, 1, "%v", got)
		require.Equal(t, "build.go", got[0].Key)
		require.Equal(t, []string{"go9"}, got[0].B)
	}
	out.Reset()
	require.NoError(t, Compare(w, CompareOptions{A: a, B: a, Manifest: true}))
	require.Equal(t, "no difference except in times\n", out.String())
}
