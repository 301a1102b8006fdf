// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// slowUplinkTopology returns a topology on which XPaxos commits at most 100 requests of 10 kB per second: its primary
// sends each to its one follower over 8 Mbit/s.
func slowUplinkTopology(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "thin.yaml")
	require.NoError(t, os.WriteFile(path, []byte(`{schema: 1, name: thin, doc: thin uplinks,
  links: {access: {up: 8Mbit/s, down: 1Gbit/s, queue: 268435456}},
  places: [{name: site, link: access}], within: {rtt: {median: 1ms, p99: 2ms}}, replicas: [site], clients: [site]}`), 0o600))
	return path
}

func TestSearchOverClientsFindsLinkLimitAndResumes(t *testing.T) {
	testenv.Campaign(t)
	o := SweepOptions{Suite: filepath.Join(t.TempDir(), "suite.yaml"), Results: t.TempDir(), Jobs: 1}
	require.NoError(t, os.WriteFile(o.Suite, []byte(`suite: knee
base: {protocol: xpaxos, topology: `+slowUplinkTopology(t)+`, workload: {kind: closed, request_bytes: 10kB}, window: {precision: 5%}}
matrix: {clients: [auto], seed: [1, 2]}
`), 0o600))
	w, out := newCapturingIO()
	require.NoError(t, Sweep(t.Context(), w, o))
	runs, err := filepath.Glob(filepath.Join(o.Results, "knee", "cells", "*", "summary.json"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(runs), 12, "six loads for each seed")
	peak := 0.0
	for _, path := range runs {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		var r result.Result
		require.NoError(t, json.Unmarshal(text, &r))
		peak = max(peak, r.GoodputTPS.Float())
	}
	require.InEpsilon(t, 100, peak, 0.1)

	o.DryRun = true
	require.NoError(t, Sweep(t.Context(), w, o))
	require.Contains(t, out.String(), "nothing to run")
}
