// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }

func binary(t *testing.T) string { return testenv.Program(t, "edgebft") }

// On invalid input, the program exits with the documented code, prints the mistake and the valid values, and writes no
// results.
func TestExitCodesAndMessages(t *testing.T) {
	testenv.Unix(t, "the cluster and portal commands")
	edgebft := binary(t)
	dir := t.TempDir()
	write := func(name, text string) string {
		p := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(p, []byte(text), 0o644))
		return p
	}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"sim", "--protocol", "pbtf"}, exit.Usage, `did you mean "pbft"?`},
		{[]string{"sim", "--protocl", "pbft"}, exit.Usage, `did you mean "protocol"?`},
		{[]string{"sim", "--protocol", "pbft", "--n", "3", "--f", "1"}, exit.Usage, "needs at least 4 replicas, not 3"},
		{[]string{"sim", "--protocol", "pbft", "--f", "-1"}, exit.Usage, "minimum is 0"},
		{[]string{"sim", "--protocol", "pbft", "--rate=-5/s"}, exit.Usage, "too small"},
		{[]string{"sim", "--protocol", "pbft", "--duration", "5"}, exit.Usage, "has no unit"},
		{[]string{"sim", write("a.yaml", "protocol: pbft\nduraton: 5s\n")}, exit.Usage, `a.yaml:2:1: duraton: unknown key "duraton"; did you mean "duration"?`},
		{[]string{"sim", write("b.yaml", "protocol: pbft\nclients: 010\n")}, exit.Usage, "leading zero"},
		{[]string{"sim", filepath.Join(dir, "absent.yaml")}, exit.Usage, "no such file"},
		{[]string{"sweep", "quickstrt"}, exit.Usage, `did you mean "quickstart"?`},
		{[]string{"sweep"}, exit.Usage, "accepts 1 arg"},
		{[]string{"portal", "call", "a", "/b"}, exit.Usage, "usage: edgebft portal call DEVICE/PATH"},
		{[]string{"portal", "call", "a/b"}, exit.Usage, "cannot read the private key file"},
		{[]string{"list", "protocls"}, exit.Usage, `did you mean "protocols"?`},
		{[]string{"schema", "resutl"}, exit.Usage, `did you mean "result"?`},
		{[]string{"plot", dir}, exit.Usage, "not a result directory"},
		{[]string{"replay", filepath.Join(dir, "cells", "x")}, exit.Usage, "no such file"},
		{[]string{"trace", "--protocol", "pbft", "--duration", "1ms", "--out", filepath.Join(dir, "x.txt")}, exit.Usage, "must end in"},
		{[]string{"check", "--seeds", "0"}, exit.Usage, "at least 1"},
		{[]string{"bench", "pbft-rft"}, exit.Usage, `did you mean "pbft-raft"?`},
		{[]string{"bench", "--pairs", "0"}, exit.Usage, "use 1 to"},
		{[]string{"check", "pbft"}, exit.Usage, "select the protocol with --protocol"},
		{[]string{"check", "--zoo", "pbft-hastly"}, exit.Usage, `did you mean "pbft-hasty"?`},
		{[]string{"check", "--zoo", "--protocol", "pbft"}, exit.Usage, "none of the others can be"},
		{[]string{"reproduce", "--quick", "--full"}, exit.Usage, "none of the others can be"},
		{[]string{"sim", "--protocol", "pbft-hasty"}, exit.Usage, "unknown protocol"},
		{[]string{"nines", "--benign", "4", "--correct", "5", "--sync", "3"}, exit.Usage, "lower correct to 4"},
		{[]string{"nonsense"}, exit.Usage, "unknown command"},
		{[]string{"portal", "buy", "acess", "--key", "k"}, exit.Usage, `did you mean "access"?`},
		{[]string{"cluster", "donw"}, exit.Usage, `unknown command "donw" for "edgebft cluster"; did you mean "down"?`},
	} {
		cmd := testenv.Command(t, edgebft, c.args...)
		var stdout, stderr strings.Builder
		cmd.Stdout, cmd.Stderr, cmd.Dir = &stdout, &stderr, dir
		_ = cmd.Run() // the exit code is checked below
		require.Equal(t, c.code, cmd.ProcessState.ExitCode(), "%v: %s", c.args, stderr.String())
		require.Contains(t, stderr.String(), c.want, c.args)
		require.Empty(t, stdout.String(), "stdout is for results")
	}
	_, err := os.Stat(filepath.Join(dir, "results"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

// A seed produces the same trace in every process and with any number of threads. Another seed produces another trace.
func TestSimIsReproducible(t *testing.T) {
	edgebft := binary(t)
	hash := func(seed, procs string) string {
		cmd := testenv.Command(t, edgebft, "sim", "--protocol", "pbft", "--f", "1", "--workload", "market", "--clients", "16", "--duration", testenv.Size("50ms", "200ms"), "--set", "window.warmup=20ms", "--seed", seed, "--json")
		cmd.Env = append(os.Environ(), "GOMAXPROCS="+procs, "GOGC=20")
		out, err := cmd.Output()
		require.NoError(t, err)
		var r struct {
			Committed int
			Safety    map[string]any
			Sim       struct {
				Hash string `json:"trace_hash"`
			}
		}
		require.NoError(t, json.Unmarshal(out, &r))
		require.NotZero(t, r.Committed)
		require.Equal(t, true, r.Safety["agreement"])
		return r.Sim.Hash
	}
	want := hash("7", "1")
	require.Equal(t, want, hash("7", "2"))
	require.NotEqual(t, want, hash("8", "2"))
}

// A sweep records its results and writes the figures and the report. A second sweep runs nothing, and a recorded cell
// replays to the same trace.
func TestSweepAndReplay(t *testing.T) {
	testenv.Slow(t)
	edgebft := binary(t)
	dir := t.TempDir()
	suite := filepath.Join(dir, "tiny.yaml")
	require.NoError(t, os.WriteFile(suite, []byte(`suite: tiny
base: {protocol: pbft, clients: 4, workload: {app: micro, kind: closed}, window: {warmup: 50ms, measure: 200ms, cooldown: 10ms}}
matrix: {f: [1, 2], seed: {count: 2}}
`), 0o644))
	run := func(args ...string) string {
		cmd := testenv.Command(t, edgebft, args...)
		cmd.Dir = dir
		out, err := cmd.Output()
		require.NoError(t, err, args)
		return string(out)
	}
	first := run("sweep", suite, "-q")
	require.Contains(t, first, "report.html")
	index, err := os.ReadFile(filepath.Join(dir, "results", "tiny", "index.csv"))
	require.NoError(t, err)
	page, err := os.ReadFile(filepath.Join(dir, "results", "tiny", "report.html"))
	require.NoError(t, err)
	require.Contains(t, string(page), "<svg")
	run("sweep", suite, "-q")
	again, err := os.ReadFile(filepath.Join(dir, "results", "tiny", "index.csv"))
	require.NoError(t, err)
	require.Equal(t, string(index), string(again))
	cells, err := filepath.Glob(filepath.Join(dir, "results", "tiny", "cells", "*"))
	require.NoError(t, err)
	require.Len(t, cells, 4)
	require.Contains(t, run("replay", cells[0]), "same trace")
	require.NotEmpty(t, run("trace", cells[0], "--limit", "5"))
	require.Contains(t, run("sweep", "status", suite), "4 ok")
}

// The test checks the binary's exit code for each outcome of a run, and that a safety violation prints a command that
// reproduces it. TestExitCodesAndMessages covers code 2, and TestInterruptedSweep covers 130. Code 6 needs a run that
// itself fails, as in the tests of package sweep.
func TestExitCodesOfRuns(t *testing.T) {
	testenv.Slow(t)
	edgebft, dir := binary(t), t.TempDir()
	run := func(args ...string) (code int, stdout, stderr string) {
		cmd := testenv.Command(t, edgebft, args...)
		var out, errs strings.Builder
		cmd.Stdout, cmd.Stderr, cmd.Dir = &out, &errs, dir
		_ = cmd.Run() // the caller checks the exit code
		return cmd.ProcessState.ExitCode(), out.String(), errs.String()
	}
	suite := func(name, base string) string {
		p := filepath.Join(dir, name+".yaml")
		require.NoError(t, os.WriteFile(p, []byte("suite: "+name+"\nbase: {"+base+", clients: 8, window: {warmup: 10ms, measure: 100ms, cooldown: 10ms}}\n"), 0o644))
		return p
	}
	const broken = "protocol: pbft, workload: {app: kv, kind: closed}, beyond_f: true, adversaries: [{nodes: [0, 1], attack: equivocate}]"

	// Code 3: a safety violation, in a quiet sweep and in the sim command that the sweep prints.
	code, _, stderr := run("sweep", suite("broken", broken), "-q")
	require.Equal(t, exit.Safety, code, stderr)
	_, line, found := strings.Cut(stderr, "reproduce: edgebft sim '")
	require.True(t, found, stderr)
	line, _, _ = strings.Cut(line, "'")
	code, first, stderr := run("sim", line, "--json")
	require.Equal(t, exit.Safety, code, stderr)
	require.Contains(t, stderr, "reproduce: edgebft sim '"+line+"'")
	_, again, _ := run("sim", line, "--json")
	hash := regexp.MustCompile(`"trace_hash": *"[0-9a-f]+"`)
	require.NotEmpty(t, hash.FindString(first))
	require.Equal(t, hash.FindString(first), hash.FindString(again))

	// Code 4: two of four replicas crash permanently.
	code, _, stderr = run("sim", "--protocol", "pbft", "--clients", "4", "--duration", "100ms", "--set", "faults=[{kind: crash, at: 20ms, nodes: [2, 3]}]", "--set", "checks.liveness_bound=1s")
	require.Equal(t, exit.Liveness, code, stderr)

	// Code 5: the replay differs from the recorded trace hash.
	code, _, stderr = run("sweep", suite("good", "protocol: pbft, workload: {app: micro, kind: closed}"), "-q", "--no-figures")
	require.Equal(t, exit.OK, code, stderr)
	cells, err := filepath.Glob(filepath.Join(dir, "results", "good", "cells", "*"))
	require.NoError(t, err)
	summary := filepath.Join(cells[0], "summary.json")
	text, err := os.ReadFile(summary)
	require.NoError(t, err)
	changed := hash.ReplaceAll(text, []byte(`"trace_hash": "00"`))
	require.NotEqual(t, string(text), string(changed))
	sums := filepath.Join(cells[0], "SHA256SUMS")
	list, err := os.ReadFile(sums)
	require.NoError(t, err)
	list = []byte(strings.Replace(string(list), fmt.Sprintf("%x", sha256.Sum256(text)), fmt.Sprintf("%x", sha256.Sum256(changed)), 1))
	require.NoError(t, os.WriteFile(summary, changed, 0o644))
	require.NoError(t, os.WriteFile(sums, list, 0o644))
	code, stdout, stderr := run("replay", cells[0])
	require.Equal(t, exit.Invalid, code, stderr)
	require.Contains(t, stdout, "recorded  00")
	// Code 5 again: the request rate is higher than the clients can generate.
	code, _, stderr = run("sim", "--protocol", "pbft", "--clients", "1", "--rate", "20k/s", "--duration", "300ms", "--set", "workload.timeout=200ms")
	require.Equal(t, exit.Invalid, code, stderr)

	// Code 7: a history whose operations always overlap is too long to check.
	code, _, stderr = run("sim", "--protocol", "pbft", "--workload", "kv", "--duration", "300ms", "--clients", "64", "--set", "workload.keys=1")
	require.Equal(t, exit.Undecided, code, stderr)

	// Code 1: the results directory cannot be created.
	require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o644))
	code, _, stderr = run("sweep", filepath.Join(dir, "good.yaml"), "--results", filepath.Join(dir, "file"))
	require.Equal(t, exit.Infrastructure, code, stderr)
}

// An interrupted sweep exits with code 130 and keeps its results. The test sends the signal when the short, failing
// cell is reported, while the long cell is still running.
func TestInterruptedSweep(t *testing.T) {
	testenv.Unix(t, "signals")
	edgebft, dir := binary(t), t.TempDir()
	suite := filepath.Join(dir, "long.yaml")
	require.NoError(t, os.WriteFile(suite, []byte(`suite: long
base: {protocol: pbft, clients: 8, workload: {app: micro, kind: closed}, window: {warmup: 0s, measure: 1000h, cooldown: 0s}}
runs:
  - name: fails
    set: {window.measure: 100ms, checks.liveness_bound: 1s, faults: [{kind: crash, at: 20ms, nodes: [2, 3]}]}
`), 0o644))
	cmd := testenv.Command(t, edgebft, "sweep", suite, "--jobs", "2", "-q")
	cmd.Dir = dir
	stderr, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	lines := bufio.NewScanner(stderr)
	var all []string
	for lines.Scan() {
		if all = append(all, lines.Text()); len(all) == 1 {
			require.NoError(t, cmd.Process.Signal(os.Interrupt))
		}
	}
	_ = cmd.Wait() // the exit code is checked below
	require.Equal(t, exit.Interrupted, cmd.ProcessState.ExitCode(), "%v", all)
	require.Contains(t, all[0], "no-progress")
	require.Contains(t, strings.Join(all, "\n"), "interrupted; run the same command again to resume")
}

// Every flag starts with its declared default. This catches flags that share a variable, because they would all get the
// default of the flag that was defined last.
func TestFlagsHaveTheirDefaults(t *testing.T) {
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			require.Equal(t, f.DefValue, f.Value.String(), "%s --%s", c.CommandPath(), f.Name)
		})
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(rootCommand(command.NewEnv(nil)))
}
