// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// TestResults opens the results that earlier releases recorded. Regenerated figures and reports must have the same
// numbers.
func TestResults(t *testing.T) {
	testenv.Slow(t)
	forEachGoldenFile(t, "results/store.tar.zst", func(t *testing.T, archive string) {
		t.Parallel()
		dir := filepath.Join(unpack(t, archive), "store")
		before := readTables(t, dir)
		require.NotEmpty(t, before)
		for _, store := range []string{"results/tiny", "results/tiny-local"} {
			runEdgebft(t, dir, "sweep", "index", store)
			runEdgebft(t, dir, "plot", store, "--format", "png")
			runEdgebft(t, dir, "report", store)
			runEdgebft(t, dir, "report", store, "--artifact")
			require.Contains(t, runEdgebft(t, dir, "compare", store, store, "--fail-on-regression"), "holds in both")
			page, err := os.ReadFile(filepath.Join(dir, store, "ARTIFACT.md"))
			require.NoError(t, err)
			require.Contains(t, string(page), "4 of 4 cells are fine")
		}
		ran, _ := resumeSweep(t, dir, "tiny-suite.yaml", "--mode", "local")
		require.Zero(t, ran, "real processes on unshaped links do not depend on the model")
		requireSameTables(t, before, readTables(t, dir))
	})
}

// TestMarketplaceResults opens marketplace results that were recorded on a slow topology. Figures and reports must show
// the recorded numbers, although the profiles and derived timeouts have changed since.
func TestMarketplaceResults(t *testing.T) {
	forEachGoldenFile(t, "results/market.tar.zst", func(t *testing.T, archive string) {
		dir := filepath.Join(unpack(t, archive), "store")
		store := filepath.Join("results", "market")
		before := readTables(t, dir)
		index := before[filepath.Join(dir, store, "index.csv")]
		require.Len(t, index, 8)

		runEdgebft(t, dir, "sweep", "index", store)
		runEdgebft(t, dir, "plot", store, "--format", "svg")
		runEdgebft(t, dir, "report", store)
		runEdgebft(t, dir, "compare", store, store, "--fail-on-regression")
		for _, name := range []string{"report.html", "figures/tput-latency.svg", "figures/latency-cdf.svg"} {
			require.FileExists(t, filepath.Join(dir, store, name))
		}
		// Compare only the points and their latencies. The series, their order and their rates differ from the recording,
		// because the figures now have one panel per workload and show goodput.
		after := readTables(t, dir)
		for name, columns := range map[string][]string{"tput-latency.csv": {"y", "label"}, "latency-cdf.csv": {"x", "y"}} {
			path := filepath.Join(dir, store, "figures", name)
			require.NotEmpty(t, before[path], name)
			require.ElementsMatch(t, selectColumns(before[path], columns), selectColumns(after[path], columns), name)
			delete(before, path)
		}
		requireSameTables(t, before, after)

		page, err := os.ReadFile(filepath.Join(dir, store, "report.html"))
		require.NoError(t, err)
		require.NotContains(t, string(page), "not run yet")
		due := runEdgebft(t, dir, "sweep", "market-suite.yaml", "--dry-run", "--json")
		was, outdated := recordedModelVersion(index), len(index)
		if was == fmt.Sprint(scenario.ModelVersion) {
			outdated = 0
		}
		require.Equal(t, outdated, strings.Count(due, "recorded with model version "+was))
	})
}

// recordedModelVersion returns the simulator model version in the index of a result store. An index without that column
// has version 1.
func recordedModelVersion(index []map[string]string) string {
	return cmp.Or(index[0]["model_version"], "1")
}

// TestResumeWithNewModel resumes, in two steps, a sweep recorded with an earlier model version. The results of both
// versions stay usable and separate.
func TestResumeWithNewModel(t *testing.T) {
	testenv.Slow(t)
	forEachGoldenFile(t, "results/store.tar.zst", func(t *testing.T, archive string) {
		t.Parallel()
		dir := filepath.Join(unpack(t, archive), "store")
		store := filepath.Join(dir, "results", "tiny")
		was, is := recordedModelVersion(readTables(t, store)[filepath.Join(store, "index.csv")]), fmt.Sprint(scenario.ModelVersion)
		if was == is {
			t.Skip("the release has the current model version")
		}
		old := filepath.Join(store, "model-"+was)
		before := map[string][]map[string]string{}
		for path, rows := range readTables(t, store) {
			before[strings.Replace(path, store, old, 1)] = rows
		}
		for i, where := range []string{"seed=1", "seed=1,2"} {
			ran, log := resumeSweep(t, dir, "tiny-suite.yaml", "--where", where)
			require.Equal(t, 2, ran)
			require.Contains(t, log, "2 cells need a rerun for that reason, and 0 are new")
			require.Contains(t, log, "4 cells of model version "+was+" are kept")
			index := readTables(t, store)[filepath.Join(store, "index.csv")]
			require.Equal(t, slices.Repeat([]string{is + ";"}, 2*(i+1)), selectColumns(index, []string{"model_version"}))
		}
		requireSameTables(t, before, readTables(t, old))
		for path, caption := range map[string]string{old: "Model version " + was + ".", store: "Model version " + is + "."} {
			runEdgebft(t, dir, "sweep", "index", path)
			runEdgebft(t, dir, "plot", path, "--format", "svg")
			runEdgebft(t, dir, "report", path)
			page, err := os.ReadFile(filepath.Join(path, "report.html"))
			require.NoError(t, err)
			require.Contains(t, string(page), caption)
		}
		requireSameTables(t, before, readTables(t, old))
		require.Contains(t, runEdgebft(t, dir, "compare", old, store), "A has model version "+was+" and B has model version "+is)
	})
}

// resumeSweep runs a sweep, and returns the number of cells that ran and the standard error.
func resumeSweep(t *testing.T, dir string, args ...string) (ran int, log string) {
	cmd := exec.Command(testenv.Program(t, "edgebft"), append([]string{"sweep", "--json"}, args...)...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	var swept struct {
		Cells  []struct{ Ran bool }
		Report string
	}
	require.NoError(t, json.Unmarshal(out, &swept))
	require.FileExists(t, filepath.Join(dir, swept.Report))
	for _, c := range swept.Cells {
		if c.Ran {
			ran++
		}
	}
	return ran, stderr.String()
}

// selectColumns returns the values of some columns, one string for each row.
func selectColumns(rows []map[string]string, columns []string) []string {
	out := make([]string, len(rows))
	for i, row := range rows {
		for _, column := range columns {
			out[i] += row[column] + ";"
		}
	}
	return out
}

// requireSameTables checks that tables have kept their rows and values; they may have gained columns.
func requireSameTables(t *testing.T, before, after map[string][]map[string]string) {
	for name, rows := range before {
		require.Len(t, after[name], len(rows), name)
		for i, row := range rows {
			for column, value := range row {
				require.Equal(t, value, after[name][i][column], "%s, row %d, column %s", name, i+1, column)
			}
		}
	}
}

// readTables reads all CSV files below a directory. Each row maps column names to values.
func readTables(t *testing.T, dir string) map[string][]map[string]string {
	out := map[string][]map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".csv" {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		r := csv.NewReader(strings.NewReader(string(data)))
		r.Comment = '#'
		lines, err := r.ReadAll()
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		for _, line := range lines[1:] {
			row := map[string]string{}
			for i, value := range line {
				row[lines[0][i]] = value
			}
			out[path] = append(out[path], row)
		}
		return nil
	}))
	return out
}

// TestSuites expands the suites of earlier releases. Each must have the same cells as before, and omitted scenario keys
// must have the same defaults.
func TestSuites(t *testing.T) {
	forEachGoldenFile(t, "results/suites.tar.zst", func(t *testing.T, archive string) {
		t.Parallel()
		dir := filepath.Join(unpack(t, archive), "suites")
		files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range testenv.Sample(files, 3) {
			old, err := os.ReadFile(strings.TrimSuffix(file, ".yaml") + ".json")
			require.NoError(t, err)
			var was, is any
			require.NoError(t, json.Unmarshal(old, &was))
			require.NoError(t, json.Unmarshal([]byte(runEdgebft(t, dir, "sweep", "expand", file, "--json")), &is))
			derived := derivedKeys(t, file)
			require.Empty(t, slices.DeleteFunc(missingOrChanged("", was, is), func(change string) bool {
				key, _, _ := strings.Cut(change, " ")
				return derived[key]
			}), file)
		}
	})
}

// derivedKeys returns the key paths of the scenario values in a suite that are derived from the simulator model. These
// values may change with the model.
func derivedKeys(t *testing.T, file string) map[string]bool {
	s, err := suite.Load(file, "")
	require.NoError(t, err)
	cells, err := s.Expand(run.Catalog())
	require.NoError(t, err)
	keys := make(map[string]bool)
	for i, c := range cells {
		keys[fmt.Sprintf(".cells[%d].model_version", i)] = true
		prefix := fmt.Sprintf(".cells[%d].scenario.", i)
		for key := range c.Scenario.Derived() {
			keys[prefix+key] = true
		}
		if len(c.Scenario.Derived()) > 0 && c.Scenario.Workload.App != "micro" {
			// The workload's clock tick is also derived, and is omitted if it equals the default. The warm-up is computed
			// from the tick, so it can change too.
			for _, key := range []string{"workload.options", "workload.options.tick", "window.warmup"} {
				keys[prefix+key] = true
			}
		}
	}
	return keys
}

// missingOrChanged lists the parts of an old JSON value that are missing or different in the current one, which may
// have more keys. It ignores cell IDs, because they change when a topology or profile is corrected.
func missingOrChanged(at string, old, now any) (out []string) {
	switch o := old.(type) {
	case map[string]any:
		n, ok := now.(map[string]any)
		if !ok {
			return []string{fmt.Sprintf("%s is %v, not an object", at, now)}
		}
		for key, value := range o {
			if key != "id" {
				out = append(out, missingOrChanged(at+"."+key, value, n[key])...)
			}
		}
		return out
	case []any:
		n, ok := now.([]any)
		if !ok || len(n) != len(o) {
			return []string{fmt.Sprintf("%s is %v, not a list of %d", at, now, len(o))}
		}
		for i := range o {
			out = append(out, missingOrChanged(fmt.Sprintf("%s[%d]", at, i), o[i], n[i])...)
		}
		return out
	}
	if old != now {
		return []string{fmt.Sprintf("%s is %v, was %v", at, now, old)}
	}
	return nil
}
