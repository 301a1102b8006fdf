// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/testenv"
)

// TestResults opens the results that released revisions recorded: nothing is run again, and what is
// drawn and printed has the old numbers.
func TestResults(t *testing.T) {
	each(t, "results/store.tar.zst", func(t *testing.T, archive string) {
		t.Parallel()
		dir := filepath.Join(unpack(t, archive), "store")
		before := tables(t, dir)
		require.NotEmpty(t, before)
		for _, mode := range []string{"sim", "local"} {
			var said struct {
				Store string
				Cells []struct {
					State string
					Ran   bool
				}
				Claims []struct{ Verdict string }
				Report string
			}
			require.NoError(t, json.Unmarshal([]byte(edgebft(t, dir, "sweep", "tiny-suite.yaml", "--mode", mode, "--results", "results", "--json")), &said))
			require.Len(t, said.Cells, 4)
			for _, c := range said.Cells {
				require.Equal(t, "ok", c.State)
				require.False(t, c.Ran, "a recorded cell was run again")
			}
			require.Equal(t, "holds", said.Claims[0].Verdict)
			require.FileExists(t, filepath.Join(dir, said.Report))
			for _, name := range []string{"tput-latency.svg", "latency-cdf.pdf"} {
				require.FileExists(t, filepath.Join(dir, said.Store, "figures", name))
			}
			edgebft(t, dir, "sweep", "index", said.Store)
			edgebft(t, dir, "plot", said.Store, "--format", "png")
			edgebft(t, dir, "report", said.Store, "--artifact")
			edgebft(t, dir, "compare", said.Store, said.Store, "--fail-on-regression")
		}
		requireSameTables(t, before, tables(t, dir))
	})
}

// TestMarketplaceResults opens recorded marketplace cells on a slow topology: they are drawn and reported with the old
// numbers. A new run of their suite derives timeouts and so has other cells; with timing: fixed it finds the old ones.
func TestMarketplaceResults(t *testing.T) {
	each(t, "results/market.tar.zst", func(t *testing.T, archive string) {
		dir := filepath.Join(unpack(t, archive), "store")
		store := filepath.Join("results", "market")
		before := tables(t, dir)
		index := before[filepath.Join(dir, store, "index.csv")]
		require.Len(t, index, 8)

		edgebft(t, dir, "sweep", "index", store)
		edgebft(t, dir, "plot", store, "--format", "svg")
		edgebft(t, dir, "report", store)
		edgebft(t, dir, "compare", store, store, "--fail-on-regression")
		for _, name := range []string{"report.html", "figures/tput-latency.svg", "figures/latency-cdf.svg"} {
			require.FileExists(t, filepath.Join(dir, store, name))
		}
		// The figures now have one panel per workload and show goodput, which changes their series, their order and
		// their rates. They must keep every point with its latency.
		after := tables(t, dir)
		for name, columns := range map[string][]string{"tput-latency.csv": {"y", "label"}, "latency-cdf.csv": {"x", "y"}} {
			path := filepath.Join(dir, store, "figures", name)
			require.NotEmpty(t, before[path], name)
			require.ElementsMatch(t, project(before[path], columns), project(after[path], columns), name)
			delete(before, path)
		}
		requireSameTables(t, before, after)

		suite, err := os.ReadFile(filepath.Join(dir, "market-suite.yaml"))
		require.NoError(t, err)
		fixed := strings.Replace(string(suite), "base:\n", "base:\n  timing: fixed\n", 1)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "fixed.yaml"), []byte(fixed), 0o644))
		var swept struct{ Cells []struct{ Ran bool } }
		require.NoError(t, json.Unmarshal([]byte(edgebft(t, dir, "sweep", "fixed.yaml", "--results", "results", "--json")), &swept))
		require.Len(t, swept.Cells, len(index))
		for _, c := range swept.Cells {
			require.False(t, c.Ran, "a recorded cell was run again")
		}
	})
}

// project returns the values of some columns, one string for each row.
func project(rows []map[string]string, columns []string) []string {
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

// tables reads all tables below a directory; a row is its values by the names of their columns.
func tables(t *testing.T, dir string) map[string][]map[string]string {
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

// TestSuites reads the suites of released revisions, and the scenarios in them: each has the cells that
// it had, and what a scenario leaves out means what it meant.
func TestSuites(t *testing.T) {
	each(t, "results/suites.tar.zst", func(t *testing.T, archive string) {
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
			require.NoError(t, json.Unmarshal([]byte(edgebft(t, dir, "sweep", "expand", file, "--json")), &is))
			require.Empty(t, lost(filepath.Base(file), was, is))
		}
	})
}

// lost lists what of an old JSON value is gone or changed in a present one, which may have more keys. The id of a
// cell does not count: a corrected topology or profile is part of it.
func lost(at string, old, now any) (out []string) {
	switch o := old.(type) {
	case map[string]any:
		n, ok := now.(map[string]any)
		if !ok {
			return []string{fmt.Sprintf("%s is %v, no object", at, now)}
		}
		for key, value := range o {
			if key != "id" {
				out = append(out, lost(at+"."+key, value, n[key])...)
			}
		}
		return out
	case []any:
		n, ok := now.([]any)
		if !ok || len(n) != len(o) {
			return []string{fmt.Sprintf("%s is %v, not a list of %d", at, now, len(o))}
		}
		for i := range o {
			out = append(out, lost(fmt.Sprintf("%s[%d]", at, i), o[i], n[i])...)
		}
		return out
	}
	if old != now {
		return []string{fmt.Sprintf("%s is %v, was %v", at, now, old)}
	}
	return nil
}
