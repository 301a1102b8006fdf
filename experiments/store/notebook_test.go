// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// populatedStore returns a store with runs of two protocols at two rates. One run is invalid.
func populatedStore(t *testing.T) *Store {
	t.Helper()
	st := openStore(t)
	for _, protocol := range []string{"alpha", "beta"} {
		for i, rate := range []string{"500/s", "2k/s"} {
			s := newScenario(t, "workload: {kind: open, rate: "+rate+"}, protocol: "+protocol)
			variant := []string{"none", "5ms"}[i]
			p, err := st.Begin(NewManifest(s, "suite", []Axis{
				{Path: "protocol", Value: protocol}, {Path: "variant", Value: variant}, {Path: "workload.rate", Value: rate}, {Path: "options.delay", Value: []string{"1s", "500us"}[i]},
			}, env))
			require.NoError(t, err)
			out, err := testrun.Run(context.Background(), s)
			require.NoError(t, err)
			state := result.OK
			if protocol == "beta" && i == 1 {
				state = result.Invalid
			}
			require.NoError(t, p.Commit(out, state, "", false))
		}
	}
	_, err := st.WriteIndex()
	require.NoError(t, err)
	return st
}

func TestAxisColumnsFollowStandardColumns(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(populatedStore(t).Dir, "index.csv"))
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	require.True(t, strings.HasPrefix(lines[0], "cell,config_hash,state,reason,run,axes,mode,seed,protocol,"), lines[0])
	require.Contains(t, lines[0], ",events,trace_hash,variant,workload.rate,options.delay,")
	require.Contains(t, lines[1], "protocol=alpha variant=5ms workload.rate=2k/s options.delay=500us", "the old column stays as it is")
	require.Contains(t, lines[1], ",5ms,2000,0.5,", "a variant name stays text, a rate is in requests per second, a time in milliseconds")
	require.Contains(t, lines[2], ",none,500,1000,")
}

// Column names end in one of the unit suffixes that the documentation explains.
func TestColumnsNameTheirUnits(t *testing.T) {
	text, err := os.ReadFile("../../docs/research/figures.md")
	require.NoError(t, err)
	plain := []string{
		"cell", "config_hash", "state", "reason", "run", "axes", "mode", "seed", "protocol", "n", "f", "clients", "workload", "load", "topology", "costs", "trace_hash",
		"committed", "rejected", "failed", "timed_out", "view_changes", "instance_changes", "switches", "events", // counts
		"steady", "saturated", "agreement", "integrity", "validity", "linearizable", "liveness", "root", // true, false or undecided
	}
	for _, c := range indexColumns {
		if slices.Contains(plain, c.name) {
			continue
		}
		named := false
		for _, unit := range []string{"_tps", "_ms", "_s", "_usd", "_per_req"} {
			named = named || strings.HasSuffix(c.name, unit) && strings.Contains(string(text), "`"+unit+"`")
		}
		require.True(t, named, "%s has no unit that docs/research/figures.md explains", c.name)
	}
}

func TestNotebooksReadResults(t *testing.T) {
	testenv.Needs(t, "Python with pandas")
	st := populatedStore(t)
	require.NoError(t, os.Symlink(filepath.Base(st.Dir), filepath.Join(filepath.Dir(st.Dir), "latest")))
	out := python.Run(t, []string{"pandas"}, `
import sys
sys.path.insert(0, "../../python")
import edgebft
df = edgebft.results(sys.argv[1])
print(len(df), len(edgebft.results(sys.argv[1], usable=False)), len(edgebft.results(sys.argv[1] + "/..")))
print(df.groupby("protocol")["workload.rate"].max().to_dict(), sorted(df["variant"]), list(df["suite"].unique()), list(df["run"].unique()))
print(df["throughput_tps"].dtype, df["latency_p50_ms"].gt(0).all(), df["n"].dtype)
try:
    edgebft.results(sys.argv[1] + "/cells")
except FileNotFoundError as e:
    print("edgebft sweep" in str(e))
`, st.Dir)
	require.Equal(t, "3 4 3\n{'alpha': 2000, 'beta': 500} ['5ms', 'none', 'none'] ['suite'] ['']\nfloat64 True int64\nTrue\n", out)
}

func TestNotebooksWarnOfMixedModels(t *testing.T) {
	testenv.Needs(t, "Python with pandas")
	root := filepath.Dir(populatedStore(t).Dir)
	require.NoError(t, os.Mkdir(filepath.Join(root, "old"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(root, "old", "index.csv"), []byte("state,run,mode,topology\nok,,sim,lan\n"), 0o644))
	out := python.Run(t, []string{"pandas"}, `
import sys, warnings
sys.path.insert(0, "../../python")
import edgebft
with warnings.catch_warnings(record=True) as caught:
    edgebft.results(sys.argv[1])
print([str(w.message) for w in caught])
`, root)
	require.Contains(t, out, "several model versions")
}
