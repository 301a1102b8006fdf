// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/profile"
)

// shortValidateOptions returns the options for a short validation of the smallest cluster.
func shortValidateOptions() ValidateOptions {
	return ValidateOptions{N: []int{4}, Rounds: 1, Duration: 200 * time.Millisecond, Clients: 4, Costs: "server", Set: []string{"window.warmup=50ms"}}
}

// Every row runs in the simulator and on real processes, and reports the error between them.
func TestValidate(t *testing.T) {
	testenv.Long(t)
	useTestBinaryAsDaemon(t)
	t.Chdir(t.TempDir())
	w, out := newCapturingIO()
	w.JSON = true
	if err := Validate(context.Background(), w, shortValidateOptions()); err != nil {
		require.Equal(t, exit.Liveness, exit.Code(err), "only the targets may be missed: %v", err)
	}
	var got validationReport
	require.NoError(t, json.Unmarshal(out.Bytes(), &got))
	require.Len(t, got.Rows, 5)
	for _, r := range got.Rows {
		require.Positive(t, int64(r.Real.ThroughputTPS), r.Load)
		require.Positive(t, int64(r.Sim.ThroughputTPS), r.Load)
		require.Equal(t, permille(int64(r.Sim.P50)-int64(r.Real.P50), int64(r.Real.P50)), r.P50Error)
		require.Equal(t, r.Judged, r.Why == "")
		require.Positive(t, r.Real.Busy)
		require.Positive(t, r.Sim.Busy)
	}
	require.Len(t, got.Marketplace, len(marketProtocols))
	for _, r := range got.Marketplace {
		require.Positive(t, int64(r.Sim), r.Protocol)
		require.Equal(t, permille(int64(r.Sim-r.Real), int64(r.Real)), r.Error)
	}
	entries, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Empty(t, entries)

	o := shortValidateOptions()
	o.Rounds = 0
	require.Equal(t, exit.Usage, exit.Code(Validate(context.Background(), w, o)))
	o = shortValidateOptions()
	o.Costs = "epic"
	require.Equal(t, exit.Usage, exit.Code(Validate(context.Background(), w, o)))
}

// Errors are signed and computed from medians. Rows measured on a busy machine are not checked.
func TestValidationRowsAreCheckedAgainstTargets(t *testing.T) {
	at := func(tps, p50 int64, busy int) measurement {
		return measurement{ThroughputTPS: result.Fixed(tps * 1e6), P50: result.Millis(p50 * 1000), Busy: busy}
	}
	for _, tc := range []struct {
		name           string
		sim            measurement
		rounds         []measurement
		tps, p50       int64
		judged, within bool
	}{
		{"within", at(1100, 460, 500), []measurement{at(1000, 500, 400), at(900, 9000, 400), at(1200, 400, 400)}, 100, -80, true, true},
		{"slow", at(800, 500, 500), []measurement{at(1000, 500, 400)}, -200, 0, true, false},
		{"late", at(1000, 560, 500), []measurement{at(1000, 500, 400)}, 0, 120, true, false},
		{"busy", at(1000, 500, 500), []measurement{at(1000, 500, 801)}, 0, 0, false, true},
		{"busy in the model", at(1000, 500, 801), []measurement{at(1000, 500, 400)}, 0, 0, false, true},
		{"unknown", at(1000, 500, 500), []measurement{at(1000, 500, -1)}, 0, 0, false, true},
		{"not alone", at(1000, 500, 500), []measurement{at(1000, 500, 400)}, 0, 0, false, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := validationRow{Sim: tc.sim}
			others := make([]int, len(tc.rounds))
			if tc.name == "not alone" {
				others[0] = 101
			}
			r.compare(tc.rounds, others)
			require.Equal(t, tc.tps, r.ThroughputError)
			require.Equal(t, tc.p50, r.P50Error)
			require.Equal(t, tc.judged, r.Judged, r.Why)
			require.Equal(t, tc.within, r.Within)
		})
	}
}

func TestMarketplaceTargets(t *testing.T) {
	slower := marketRow{Protocol: "rbft", Real: 1000, Sim: 1150, Error: 150}
	for _, c := range []struct {
		row  marketRow
		miss string
	}{
		{marketRow{Real: 1100, Sim: 1000, Error: -90}, ""},
		{marketRow{Real: 1300, Sim: 1100, Error: -153}, "wrongly ranked below rbft"},
		{marketRow{Real: 2000, Sim: 1500, Error: -250}, "goodput is off by -25.0 %"},
		{marketRow{Real: 2000, Sim: 1500, Error: -250, Others: 300}, ""},
		{marketRow{Sim: 1500}, "real processes accepted no transaction"},
	} {
		rows := marketRows{slower, c.row}
		require.Equal(t, c.miss, rows.describeMissedTarget(&c.row))
		require.Equal(t, c.miss != "", rows.check() != nil)
	}
}

func TestEchoBaseline(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	useTestBinaryAsDaemon(t)
	t.Chdir(t.TempDir())
	w, out := newCapturingIO()
	w.JSON = true
	o := shortValidateOptions()
	o.Floor = true
	require.NoError(t, Validate(context.Background(), w, o))
	var rows []baselineRow
	require.NoError(t, json.Unmarshal(out.Bytes(), &rows))
	require.Len(t, rows, 5)
	for _, r := range rows {
		require.Positive(t, int64(r.P50), r.What)
	}
	require.Positive(t, rows[0].PerS)
	require.Positive(t, rows[1].PerS)
}

// Calibrating with real replicas gives a profile that the simulator can load.
func TestCalibrateReal(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	path := filepath.Join(t.TempDir(), "real.yaml")
	w, _ := newCapturingIO()
	require.NoError(t, Calibrate(w, CalibrateOptions{Name: "real", Out: path, Rounds: 3, Force: true, Real: true, Dir: t.TempDir()}))
	p, err := profile.Load(path)
	require.NoError(t, err)
	require.Contains(t, p.Doc, "TLS between processes")
	require.Positive(t, p.Recv.Flush)
}
