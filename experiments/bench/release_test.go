// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestBaselineIsCheckedBeforeAnyRun(t *testing.T) {
	for _, c := range []struct {
		names          []string
		baseline, want string
	}{
		{[]string{"pbft-raft", "release-portal"}, "", "release-portal needs"},
		{[]string{"release-chain"}, t.TempDir(), "not a usable edgebft binary"},
		{nil, "edgebft", "only to the release benchmarks"},
	} {
		contests, err := Find(c.names)
		require.NoError(t, err)
		b := testBench(t, 1)
		b.Baseline = c.baseline
		_, err = b.Run(t.Context(), contests)
		require.ErrorContains(t, err, c.want)
		require.Equal(t, exit.Usage, exit.Code(err))
	}
}

func TestProgramIsMeasuredThroughItsCommandLine(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	p := program{testenv.Program(t, "edgebft"), t.TempDir()}
	for _, measure := range []programMeasureFunc{measureMarketGoodput("chain"), measurePortalGoodput("chain", 33, 16)} {
		v, err := measure(t.Context(), p, 2*time.Second)
		require.NoError(t, err)
		require.Positive(t, v.Value)
	}
	_, err := measureMarketGoodput("chian")(t.Context(), p, time.Second)
	require.ErrorContains(t, err, "unknown protocol")
	left, err := os.ReadDir(p.dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

// BenchmarkPortal is the baseline for the signed requests of BenchmarkGateway in package client, with the same number
// of callers and the same duration. Run it with -benchtime 1x.
func BenchmarkPortal(b *testing.B) {
	for _, protocol := range portalProtocols {
		b.Run(protocol, func(b *testing.B) {
			v, err := measurePortalGoodput(protocol, 512, 1)(b.Context(), program{testenv.Program(b, "edgebft"), b.TempDir()}, time.Minute)
			require.NoError(b, err)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(v.Value, "transfers/s")
		})
	}
}
