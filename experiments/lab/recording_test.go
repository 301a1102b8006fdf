// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
)

func TestSparseRecording(t *testing.T) {
	path := writeInputFile(t, "log.csv", "time\n2016-01-01 00:00\n2025-01-01 00:00\n")
	o := SimOptions{
		File: "{protocol: chain, workload: {app: registrations, kind: open}}", Set: []string{"workload.trace=" + path},
		DryRun: true,
	}
	var out, log bytes.Buffer
	require.NoError(t, Sim(t.Context(), IO{Out: &out, Err: &log}, o))
	require.Contains(t, log.String(), "check the times in lines 2 and 3")

	s, err := loadScenario(run.Catalog(), o.File, append(o.Set, "workload.trace_speed=10000000"))
	require.NoError(t, err)
	require.Empty(t, s.TraceTooLong())
	outcome, err := run.Sim(t.Context(), run.Catalog(), s, run.Options{})
	require.NoError(t, err)
	r := outcome.Result
	require.Equal(t, []int64{2, 0}, []int64{r.Committed, r.Rejected})
	require.Equal(t, "14s", r.Derived["workload.options.tick"])
	require.Less(t, r.Cost.MsgsPerReq.Float(), 100.0)
	require.Contains(t, r.Labels, "recording replayed at 10000000 times its speed")
	require.Contains(t, fmt.Sprint(r.Labels), "include idle time")
}

// A recorded workload with few requests must not change the ledger's tick interval on real processes. The id of such a
// run contains no model version, so a newly derived setting would change the id and orphan the stored result.
func TestSparseRecordingKeepsTheTickOfRealRuns(t *testing.T) {
	const text = "{mode: local, protocol: pbft, workload: {app: market, kind: open, options: {start: steady}}}"
	set := []string{"workload.trace=" + writeInputFile(t, "log.csv", "t_s\n0\n30\n")}
	s, err := loadScenario(run.Catalog(), text, set)
	require.NoError(t, err)
	require.NotContains(t, s.Derived(), "workload.options.tick")
}
