// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
)

// A run in which no request is answered fails, and reports neither latency nor cost.
func TestRunWithoutRepliesFails(t *testing.T) {
	w, out := newCapturingIO()
	o := SimOptions{File: "{protocol: pbft, options: {view_change_timeout: 2s}, duration: 1s, faults: [{kind: crash, nodes: [0]}]}"}
	err := Sim(context.Background(), w, o)
	require.Equal(t, exit.Liveness, exit.Code(err))
	require.ErrorContains(t, err, "no request was answered in the measured window of 1 s")
	text := out.String()
	require.NotContains(t, text, "nil")
	require.Regexp(t, `latency p50, p95, p99, max +-, -, -, - ms`, text)
	require.Regexp(t, `messages, bytes per request +-, -`, text)

	out.Reset()
	w.JSON = true
	require.Error(t, Sim(context.Background(), w, o))
	var r struct {
		Latency map[string]any `json:"latency_ms"`
		Cost    map[string]any
	}
	require.NoError(t, json.Unmarshal(out.Bytes(), &r))
	require.Nil(t, r.Latency["p50"])
	for _, key := range []string{"msgs_per_req", "bytes_per_req", "cpu_ms_per_req", "cpct_usd"} {
		require.Contains(t, r.Cost, key)
		require.Nil(t, r.Cost[key], key)
	}
}

// A recorded load is measured in full by default. If the scenario sets a shorter window, the result reports how many
// requests were not measured.
func TestUnmeasuredRecordedRequestsAreReported(t *testing.T) {
	dir := t.TempDir()
	var trace strings.Builder
	trace.WriteString("t_ms,class,key\n")
	for i := range 80 {
		fmt.Fprintf(&trace, "%d,put,%d\n", 100*i, i%10)
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "load.csv"), []byte(trace.String()), 0o644))
	file := filepath.Join(dir, "s.yaml")
	require.NoError(t, os.WriteFile(file, []byte("{protocol: pbft, workload: {app: kv, kind: open, trace: ./load.csv}}"), 0o644))
	for _, c := range []struct {
		set       []string
		committed int
		note      string
	}{
		{committed: 80},
		{set: []string{"duration=2s"}, committed: 20, note: "60 of 80 recorded requests are not measured: 0 come in the warm-up, 60 after the measured window"},
		{set: []string{"window.warmup=3s"}, committed: 50, note: "30 of 80 recorded requests are not measured: 30 come in the warm-up, 0 after"},
	} {
		w, out := newCapturingIO()
		w.JSON = true
		require.NoError(t, Sim(context.Background(), w, SimOptions{File: file, Set: c.set}))
		var r struct {
			Committed int
			Labels    []string
		}
		require.NoError(t, json.Unmarshal(out.Bytes(), &r))
		require.InDelta(t, c.committed, r.Committed, 1, "the last one may be answered later")
		if c.note == "" {
			require.NotContains(t, out.String(), "recorded requests")
		} else {
			require.Contains(t, out.String(), c.note)
		}
	}
}
