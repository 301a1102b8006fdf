// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
)

func newCapturingIO() (IO, *bytes.Buffer) {
	var out bytes.Buffer
	return IO{Out: &out, Err: new(bytes.Buffer), Quiet: true}, &out
}

func TestListPrintsEveryCategory(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	for _, what := range Listable {
		w, out := newCapturingIO()
		require.NoError(t, List(w, what, ""))
		require.NotEmpty(t, out.String(), what)
		w.JSON = true
		out.Reset()
		require.NoError(t, List(w, what, ""))
		var all []listEntry
		require.NoError(t, json.Unmarshal(out.Bytes(), &all))
		for _, l := range testenv.Sample(all, 3) {
			require.NotEmpty(t, l.Name)
			require.NotEmpty(t, l.Doc, "%s %s", what, l.Name)
			require.NoError(t, List(w, what, l.Name))
		}
	}
	w, _ := newCapturingIO()
	require.Equal(t, exit.Usage, exit.Code(List(w, "protocols", "pbtf")))
}

func TestSchemasAreJSON(t *testing.T) {
	for _, what := range []string{"scenario", "suite", "result", "choose", "cluster", "node", "genesis", "founders", "entry"} {
		w, out := newCapturingIO()
		require.NoError(t, Schema(w, what))
		require.True(t, json.Valid(out.Bytes()))
	}
}

func TestDryRunIsAScenario(t *testing.T) {
	w, out := newCapturingIO()
	require.NoError(t, Sim(context.Background(), w, SimOptions{Set: []string{"protocol=pbft", "seed=9", "duration=20ms"}, DryRun: true}))
	// The printed scenario resolves to itself, and runs.
	text := out.String()
	out.Reset()
	require.NoError(t, Sim(context.Background(), w, SimOptions{File: text, DryRun: true}))
	require.Equal(t, text, out.String())
	out.Reset()
	w.JSON = true
	require.NoError(t, Sim(context.Background(), w, SimOptions{File: text}))
	require.Contains(t, out.String(), `"trace_hash"`)
}

func TestTraceFilesAndTranscript(t *testing.T) {
	set := []string{"protocol=pbft", "clients=1", "duration=5ms", "window.warmup=0s"}
	w, out := newCapturingIO()
	require.NoError(t, Trace(context.Background(), w, TraceOptions{Set: set, Limit: 30}))
	require.Contains(t, out.String(), "PRE-PREPARE")
	require.Contains(t, out.String(), "... truncated")

	dir := t.TempDir()
	var files []string
	for _, name := range []string{"a.jsonl", "b.json", "c.shiviz", "d.jsonl.zst"} {
		files = append(files, filepath.Join(dir, name))
	}
	require.NoError(t, Trace(context.Background(), w, TraceOptions{Set: set, Files: files, Bytes: 1 << 20, To: 3 * time.Millisecond}))
	for _, f := range files {
		info, err := os.Stat(f)
		require.NoError(t, err)
		require.NotZero(t, info.Size())
	}
	err := Trace(context.Background(), w, TraceOptions{Set: set, Files: files[:1]})
	require.Equal(t, exit.Usage, exit.Code(err), "nothing is overwritten")

	// A failed trace leaves no file that would block a retry.
	a, b := filepath.Join(dir, "e.json"), filepath.Join(dir, "e.txt")
	err = Trace(context.Background(), w, TraceOptions{Set: set, Files: []string{a, b}})
	require.Equal(t, exit.Usage, exit.Code(err))
	require.NoFileExists(t, a)
	stopped, stop := context.WithCancel(context.Background())
	stop()
	require.Error(t, Trace(stopped, w, TraceOptions{Set: set, Files: []string{a}}))
	require.NoFileExists(t, a)
}

func TestTranscriptPrintsBufferedRecords(t *testing.T) {
	var out bytes.Buffer
	text := &transcript{maxLines: 10}
	text.Record(&netsim.Record{Kind: netsim.RecordSend})
	text.print(&out, "")
	require.NotEmpty(t, out.String())
}

// countdownContext is a context that reports cancellation after a fixed number of calls to Err.
type countdownContext struct {
	context.Context
	callsLeft int
}

func (c *countdownContext) Err() error {
	if c.callsLeft--; c.callsLeft < 0 {
		return context.Canceled
	}
	return nil
}

// An interrupted search prints its results so far and the flags that resume it.
func TestCheckIsInterrupted(t *testing.T) {
	w, out := newCapturingIO()
	errs := new(bytes.Buffer)
	w.Err = errs
	err := Check(&countdownContext{t.Context(), 5}, w, CheckOptions{Protocol: "pbft", First: 11, Seeds: 40, Jobs: 1})
	require.ErrorIs(t, err, context.Canceled)
	require.Contains(t, out.String(), "pbft: seeds 11 to 15, ")
	require.Contains(t, errs.String(), "to resume: --first-seed 16 --seeds 35\n")
}

func TestCheckExploresAndShows(t *testing.T) {
	w, out := newCapturingIO()
	require.NoError(t, Check(context.Background(), w, CheckOptions{Protocol: "pbft", First: 1, Seeds: 40, Jobs: 1}))
	require.Contains(t, out.String(), "not exhaustive")
	out.Reset()
	require.NoError(t, Check(context.Background(), w, CheckOptions{Protocol: "pbft", First: 5, Seeds: 1, Show: true}))
	require.Contains(t, out.String(), `"protocol": "pbft"`)
	shown := out.String()
	out.Reset()
	require.NoError(t, Check(context.Background(), w, CheckOptions{Scenario: shown}))
	require.Contains(t, out.String(), "trace hash")
	for _, o := range []CheckOptions{
		{Protocol: "pbtf", Seeds: 1},
		{Protocol: "pbft", Seeds: 0},
		{Protocol: "pbft", Seeds: 1, Jobs: -1},
		{Protocol: "pbft", Seeds: 1, First: -1},
		{Protocol: "pbft", Seeds: 10, First: math.MaxInt64 - 3},
		{Protocol: "pbft", Seeds: 10, First: math.MaxInt64 - 3, Show: true},
	} {
		require.Equal(t, exit.Usage, exit.Code(Check(context.Background(), w, o)), "%+v", o)
	}
}

// The worst finding determines the exit code, every finding is printed, and undecided schedules do not count as passed.
func TestAllFindingsOfACampaignCount(t *testing.T) {
	c := run.Catalog()
	sp, err := explore.NewSpace(c, "pbft")
	require.NoError(t, err)
	sum := func(undecided int, verdicts ...explore.Verdict) *explore.Summary {
		s := &explore.Summary{Ran: 9, Strategies: []explore.Counts{{Undecided: undecided}}}
		for i, v := range verdicts {
			sch := sp.Draw(int64(i))
			s.Findings = append(s.Findings, explore.Finding{Schedule: sch, Seed: sch.Seed, Outcome: explore.Outcome{Verdict: v}})
		}
		return s
	}
	err = findingsToError(explore.NewSimulator(c), sp, sum(1, explore.NoProgress, explore.Violation), 0)
	require.Equal(t, exit.Safety, exit.Code(err))
	require.ErrorContains(t, err, "--first-seed 0 --seeds 1")
	require.ErrorContains(t, err, "--first-seed 1 --seeds 1")
	require.Equal(t, exit.Liveness, exit.Code(findingsToError(explore.NewSimulator(c), sp, sum(1, explore.NoProgress), 0)))
	require.Equal(t, exit.Undecided, exit.Code(findingsToError(explore.NewSimulator(c), sp, sum(9), 0)))
	require.NoError(t, findingsToError(explore.NewSimulator(c), sp, sum(0), 0))
}

// Usage errors, including an existing output file, are reported before the measurement starts.
func TestCalibrateValidatesOptionsFirst(t *testing.T) {
	w, _ := newCapturingIO()
	taken := filepath.Join(t.TempDir(), "pi.yaml")
	require.NoError(t, os.WriteFile(taken, []byte("a"), 0o644))
	for _, o := range []CalibrateOptions{{Rounds: 1}, {Name: "Pi 4"}, {Out: taken}} {
		require.Equal(t, exit.Usage, exit.Code(Calibrate(w, o)), "%+v", o)
	}
}

func TestReproduceLinesSurviveAShell(t *testing.T) {
	testenv.Unix(t, "sh")
	s, err := loadScenario(run.Catalog(), "", []string{"protocol=pbft", "name=it's; rm -rf x"})
	require.NoError(t, err)
	line, _, _ := strings.Cut(Reproduce(s, nil), "   #")
	out, err := exec.Command("sh", "-c", "edgebft() { printf '%s' \"$2\"; }; "+line).Output()
	require.NoError(t, err)
	back, err := loadScenario(run.Catalog(), string(out), nil)
	require.NoError(t, err)
	require.Equal(t, s.Name, back.Name)
	require.Equal(t, s.ID(), back.ID())
	require.Equal(t, `'it'\''s'`, shellQuote("it's"))
}

func TestWriteNewRefusesExistingFile(t *testing.T) {
	p := filepath.Join(t.TempDir(), "profile.yaml")
	require.NoError(t, writeNewFile(p, []byte("a")))
	require.ErrorContains(t, writeNewFile(p, []byte("b")), "exists")
	b, err := os.ReadFile(p)
	require.NoError(t, err)
	require.Equal(t, "a", string(b))
}

// Runs in anarchy are not findings, but the summary must distinguish them from passes.
func TestSummaryNamesAnarchy(t *testing.T) {
	var out bytes.Buffer
	s := explore.Summary{Protocol: "xft", Ran: 9, Wall: time.Second, Strategies: []explore.Counts{{Ran: 9, OK: 5, Anarchy: 6, Excused: map[string]int{explore.ExcuseAnarchy: 3, explore.ExcuseAnarchyStalled: 1}}}}
	require.NoError(t, printSummary(IO{Out: &out}, s, ""))
	require.Contains(t, out.String(), "anarchy 3, anarchy-stalled 1")
	require.Contains(t, out.String(), "anarchy: 6 of 9 schedules, in which the protocol gives no guarantees; 3 lost consistency, 1 made no progress\n")
	out.Reset()
	s.Strategies[0].Anarchy = 0
	require.NoError(t, printSummary(IO{Out: &out}, s, ""))
	require.NotContains(t, out.String(), "anarchy:")
}

// A trace covers the window around the requested event, and two runs can share one HTML page.
func TestTraceLooksForEventsAndComparesRuns(t *testing.T) {
	dir := t.TempDir()
	set := []string{"protocol=pbft", "clients=1", "window={warmup: 0s, measure: 20ms}", "faults=[{kind: crash, nodes: [3], at: 10ms}]"}
	trace := func(name string, o TraceOptions) (string, error) {
		w, _ := newCapturingIO()
		o.Set, o.Files, o.Bytes = set, []string{filepath.Join(dir, name)}, 1<<20
		err := Trace(context.Background(), w, o)
		text, _ := os.ReadFile(o.Files[0])
		return string(text), err
	}
	text, err := trace("slot.jsonl", TraceOptions{Around: "committed:12"})
	require.NoError(t, err)
	require.Contains(t, text, `"event":"committed","seq":12,`)
	require.NotContains(t, text, `"event":"committed","seq":1,`)
	text, err = trace("fault.html", TraceOptions{Around: "fault"})
	require.NoError(t, err)
	require.Contains(t, text, `data-look="10000000"`)
	text, err = trace("both.html", TraceOptions{Beside: []string{"seed=2"}})
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(text, `"format":"edgebft-trace"`))
	for name, o := range map[string]TraceOptions{
		"one run has no violation": {Around: "violation"},
		"no such event":            {Around: "comitted"},
		"no such slot":             {Around: "committed:99999"},
		"not a page":               {Beside: []string{"seed=2"}},
		"three runs":               {Cells: []string{"{}", "{}"}, Beside: []string{"seed=2"}},
	} {
		_, err := trace("refused.jsonl", o)
		require.Equal(t, exit.Usage, exit.Code(err), name)
		require.NoFileExists(t, filepath.Join(dir, "refused.jsonl"))
	}
}
