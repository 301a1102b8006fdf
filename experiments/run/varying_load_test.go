// SPDX-License-Identifier: Apache-2.0

package run_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
)

func TestVaryingLoadsDeriveTimeoutsFromTheirPeakRate(t *testing.T) {
	times := []byte("t_us\n")
	for i := range 51 {
		times = fmt.Appendf(times, "%d\n", 10_000*i)
	}
	trace := filepath.Join(t.TempDir(), "times.txt")
	require.NoError(t, os.WriteFile(trace, times, 0o600))
	resolved := func(load string) *scenario.Scenario {
		s, err := scenario.Parse("test", []byte(`{protocol: chain, topology: site-2.4ghz, clients: 1024, client_hosts: 8,
  workload: {kind: open}, window: {warmup: 0s, measure: 3s}}`), load)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(run.Catalog()))
		return s
	}
	want, recorded := resolved("workload.rate=50/s").Options.Resolved, resolved("workload.trace="+trace)
	require.Equal(t, want, recorded.Options.Resolved)
	require.Equal(t, want, resolved("workload.arrivals=piecewise:0s=10/s,1s=50/s").Options.Resolved)

	out, err := run.Sim(t.Context(), run.Catalog(), recorded, run.Options{})
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(out.Result.Warnings), "the recorded load ends after 1s")
}
