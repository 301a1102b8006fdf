// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

var env = &Environment{Revision: Revision{Commit: "abc", Source: "git"}}

func newScenario(t *testing.T, text string) *scenario.Scenario {
	t.Helper()
	s, err := scenario.Parse("s.yaml", []byte("{window: {measure: 2s}, "+text+"}"))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(testrun.Catalog()))
	return s
}

func openStore(t *testing.T) *Store {
	t.Helper()
	s, err := Open(filepath.Join(t.TempDir(), "suite"))
	require.NoError(t, err)
	return s
}

func recordCell(t *testing.T, st *Store, s *scenario.Scenario, replace bool) error {
	t.Helper()
	p, err := st.Begin(NewManifest(s, "suite", []Axis{{Path: "protocol", Value: s.Protocol}}, env))
	require.NoError(t, err)
	out, err := testrun.Run(context.Background(), s)
	require.NoError(t, err)
	out.Attachments = []result.Attachment{{Name: "logs/run.log", Data: []byte("x")}}
	return p.Commit(out, result.OK, "", replace)
}

func TestCommitAndRead(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	require.NoError(t, recordCell(t, st, s, false))
	r, err := st.Read(s.ID())
	require.NoError(t, err)
	require.Equal(t, "ok", r.Manifest.State)
	require.Equal(t, s.Hash(), r.Manifest.ConfigHash)
	require.NotEmpty(t, r.Manifest.EndUTC)
	require.Equal(t, r.Result.Sim.TraceHash, r.Manifest.TraceHash)
	out, err := testrun.Run(context.Background(), s)
	require.NoError(t, err)
	rows, err := r.Load()
	require.NoError(t, err)
	require.Equal(t, out.Load.Rows, rows)
	tl, err := r.Timeline()
	require.NoError(t, err)
	require.Equal(t, out.Timeline, tl)
	h, err := r.Latency()
	require.NoError(t, err)
	require.Equal(t, out.Load.Window.TotalCount(), result.WindowHistogram(h).TotalCount())
	back, err := r.Scenario(testrun.Catalog())
	require.NoError(t, err)
	require.Equal(t, s.Hash(), back.Hash())
	left, err := st.Leftovers()
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestNothingIsOverwritten(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	st.Now = func() time.Time { return time.Unix(1e9, 0) }
	require.NoError(t, recordCell(t, st, s, false))
	before, err := os.ReadFile(filepath.Join(st.CellDir(s.ID()), SumsFile))
	require.NoError(t, err)
	require.ErrorIs(t, recordCell(t, st, s, false), ErrExists)
	after, err := os.ReadFile(filepath.Join(st.CellDir(s.ID()), SumsFile))
	require.NoError(t, err)
	require.Equal(t, string(before), string(after))
	for i := 0; i < 3; i++ {
		require.NoError(t, recordCell(t, st, s, true))
	}
	old, err := os.ReadDir(filepath.Join(st.Dir, "superseded"))
	require.NoError(t, err)
	require.Len(t, old, 3)
	_, err = ReadCell(filepath.Join(st.Dir, "superseded", old[0].Name()))
	require.NoError(t, err, "a superseded cell is still readable")
	left, err := st.Leftovers()
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestCorruptionErrorNamesFileAndFix(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	require.NoError(t, recordCell(t, st, s, false))
	dir := st.CellDir(s.ID())
	for _, c := range []struct {
		file   string
		damage func(path string, data []byte)
		want   string
	}{
		{SummaryFile, func(p string, d []byte) { require.NoError(t, os.WriteFile(p, d[:len(d)/2], 0o644)) }, "summary.json: is corrupt or was changed"},
		{LoadFile, func(p string, d []byte) { d[10] ^= 1; require.NoError(t, os.WriteFile(p, d, 0o644)) }, "load.csv.zst: is corrupt"},
		{HLogFile, func(p string, _ []byte) { require.NoError(t, os.Remove(p)) }, "latency.hlog: is missing, but listed"},
		{ManifestFile, func(p string, d []byte) { require.NoError(t, os.WriteFile(p, nil, 0o644)) }, "manifest.json: is corrupt"},
		{SumsFile, func(p string, d []byte) { require.NoError(t, os.Remove(p)) }, "SHA256SUMS: is missing, so the cell is not complete"},
		{SumsFile, func(p string, d []byte) { require.NoError(t, os.WriteFile(p, d[:len(d)-5], 0o644)) }, "SHA256SUMS: is truncated"},
		{SumsFile, func(p string, d []byte) { require.NoError(t, os.WriteFile(p, []byte("x\n"), 0o644)) }, "line 1 is not a hash and a name"},
		{SumsFile, func(p string, d []byte) {
			require.NoError(t, os.WriteFile(p, []byte(strings.Replace(string(d), "summary.json", "../evil.json", 1)), 0o644))
		}, "is not a hash and a name"},
		{SumsFile, func(p string, d []byte) { require.NoError(t, os.WriteFile(p, nil, 0o644)) }, "does not list manifest.json"},
	} {
		path := filepath.Join(dir, c.file)
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		keep := append([]byte(nil), data...)
		c.damage(path, data)
		_, err = st.Read(s.ID())
		var damaged *CorruptError
		require.ErrorAs(t, err, &damaged, "%s", c.want)
		require.ErrorContains(t, err, c.want)
		require.ErrorContains(t, err, dir)
		require.NotEmpty(t, damaged.Fix)
		require.Equal(t, 2, damaged.ExitCode())
		_, err = st.WriteIndex()
		require.Error(t, err, "a corrupt cell is never skipped")
		status, err := st.Status(s.ID(), s.Hash(), env.Revision)
		require.NoError(t, err)
		require.Equal(t, Corrupt, status.Status)
		require.NoError(t, os.WriteFile(path, keep, 0o644))
	}
	_, err := st.Read(s.ID())
	require.NoError(t, err)
}

func TestStatus(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	c, err := st.Status(s.ID(), s.Hash(), env.Revision)
	require.NoError(t, err)
	require.Equal(t, Missing, c.Status)
	require.NoError(t, recordCell(t, st, s, false))
	c, err = st.Status(s.ID(), s.Hash(), env.Revision)
	require.NoError(t, err)
	require.EqualValues(t, result.OK, c.Status)
	c, err = st.Status(s.ID(), s.Hash(), Revision{Commit: "def"})
	require.NoError(t, err)
	require.Equal(t, Stale, c.Status)
	require.Equal(t, "recorded with revision abc, now def", c.Reason)
	_, err = st.Status(s.ID(), strings.Repeat("0", 64), env.Revision)
	require.ErrorContains(t, err, "its configuration hash is")
}

func TestFailedRunsAreKept(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	p, err := st.Begin(NewManifest(s, "suite", nil, env))
	require.NoError(t, err)
	require.NoError(t, p.Commit(nil, result.Failed, "panic: boom", false))
	c, err := st.Status(s.ID(), s.Hash(), env.Revision)
	require.NoError(t, err)
	require.EqualValues(t, result.Failed, c.Status)
	require.Equal(t, "panic: boom", c.Reason)
	require.Nil(t, c.Record.Result)
	records, err := st.WriteIndex()
	require.NoError(t, err)
	require.Len(t, records, 1)
}

func TestLeftovers(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	p, err := st.Begin(NewManifest(s, "suite", nil, env))
	require.NoError(t, err)
	left, err := st.Leftovers()
	require.NoError(t, err)
	host, err := os.Hostname()
	require.NoError(t, err)
	require.Equal(t, []Leftover{{Dir: p.Dir(), Cell: s.ID(), Host: host, PID: os.Getpid(), Alive: true}}, left)
	// A process counts as alive even before it has written its manifest.
	require.NoError(t, os.Remove(filepath.Join(p.Dir(), ManifestFile)))
	n, err := st.RemoveDead()
	require.NoError(t, err)
	require.Zero(t, n)
	// A leftover from another host is always reported, but never removed.
	away := filepath.Join(st.Dir, cellsDir, tmpPrefix+"1073741824-00-else-where")
	require.NoError(t, os.Rename(p.Dir(), away))
	left, err = st.Leftovers()
	require.NoError(t, err)
	require.Equal(t, []Leftover{{Dir: away, Host: "else-where", PID: 1 << 30, Foreign: true, Alive: true}}, left)
	n, err = st.RemoveDead()
	require.NoError(t, err)
	require.Zero(t, n)
	require.NoError(t, os.Rename(away, filepath.Join(st.Dir, cellsDir, tmpPrefix+"1073741824-00-"+host))) // no such process
	n, err = st.RemoveDead()
	require.NoError(t, err)
	require.Equal(t, 1, n)
	records, err := st.Records()
	require.NoError(t, err)
	require.Empty(t, records)
}

func TestNamesStayInsideTheCell(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	p, err := st.Begin(NewManifest(s, "suite", nil, env))
	require.NoError(t, err)
	err = p.Commit(&result.Outcome{Attachments: []result.Attachment{{Name: "../x"}}}, result.OK, "", false)
	require.ErrorContains(t, err, "is not a name inside the cell")
	_, err = st.Begin(&Manifest{Cell: "../../x"})
	require.ErrorContains(t, err, "is not a cell id")
}

func TestIndexDoesNotDependOnTheOrder(t *testing.T) {
	texts := []string{"protocol: alpha", "protocol: beta", "protocol: alpha, f: 2", "protocol: alpha, f: 3", "protocol: alpha, seed: 10", "protocol: alpha, seed: 9"}
	index := func(order []int) (string, string) {
		st := openStore(t)
		for _, i := range order {
			require.NoError(t, recordCell(t, st, newScenario(t, texts[i]), false))
		}
		_, err := st.WriteIndex()
		require.NoError(t, err)
		csv, err := os.ReadFile(filepath.Join(st.Dir, "index.csv"))
		require.NoError(t, err)
		bench, err := os.ReadFile(filepath.Join(st.Dir, "index.bench"))
		require.NoError(t, err)
		return string(csv), string(bench)
	}
	c1, b1 := index([]int{0, 1, 2, 3, 4, 5})
	c2, b2 := index([]int{5, 3, 1, 4, 2, 0})
	require.Equal(t, c1, c2)
	require.Equal(t, b1, b2)
	require.Len(t, strings.Split(strings.TrimSpace(c1), "\n"), 7)
	require.NotContains(t, c1, "wall")
	require.Less(t, sortKey("9"), sortKey("10"))
	require.Less(t, sortKey("10"), sortKey("1k/s"))
}

func TestMergeIsUnionCommutativeAndIdempotent(t *testing.T) {
	fill := func(texts ...string) *Store {
		st := openStore(t)
		for _, text := range texts {
			require.NoError(t, recordCell(t, st, newScenario(t, text), false))
		}
		return st
	}
	index := func(st *Store) string {
		_, err := st.WriteIndex()
		require.NoError(t, err)
		b, err := os.ReadFile(filepath.Join(st.Dir, "index.csv"))
		require.NoError(t, err)
		return string(b)
	}
	a := []string{"protocol: alpha", "protocol: beta"}
	b := []string{"protocol: beta", "protocol: alpha, f: 2"}
	ab, ba := fill(a...), fill(b...)
	rep, err := ab.Merge(fill(b...))
	require.NoError(t, err)
	require.Len(t, rep.Added, 1)
	require.Len(t, rep.Same, 1)
	_, err = ba.Merge(fill(a...))
	require.NoError(t, err)
	require.Equal(t, index(ab), index(ba))
	rep, err = ab.Merge(fill(b...))
	require.NoError(t, err)
	require.Empty(t, rep.Added)
	require.Equal(t, index(ab), index(ba))

	other := openStore(t)
	s := newScenario(t, "protocol: beta")
	p, err := other.Begin(NewManifest(s, "suite", nil, env))
	require.NoError(t, err)
	require.NoError(t, p.Commit(nil, result.Failed, "boom", false))
	before := index(ab)
	rep, err = ab.Merge(other)
	require.NoError(t, err)
	require.Len(t, rep.Conflicts, 1)
	require.Equal(t, "states ok and failed", rep.Conflicts[0].Reason)
	require.Equal(t, before, index(ab))
}

func TestSuiteFileAndLatest(t *testing.T) {
	testenv.Unix(t, "symbolic links")
	st := openStore(t)
	x, err := st.ReadSuite()
	require.NoError(t, err)
	require.Nil(t, x)
	files := map[string]*scenario.File{"pi.yaml": scenario.NewFile("pi.yaml", "pi.yaml", []byte("x"))}
	require.NoError(t, st.WriteSuite(Suite{Text: []byte("a"), Files: files, Cells: []string{"1"}}))
	require.NoError(t, st.WriteSuite(Suite{Text: []byte("a"), Files: files, Cells: []string{"1"}}))
	require.NoFileExists(t, filepath.Join(st.Dir, "superseded"))
	x, err = st.ReadSuite()
	require.NoError(t, err)
	require.Equal(t, "a", string(x.Text))
	require.Equal(t, "x", string(x.Files["pi.yaml"].Data))
	require.Equal(t, []string{"1"}, x.Cells)
	require.NoError(t, st.WriteSuite(Suite{Text: []byte("b"), Files: files, Cells: []string{"1"}}))
	old, err := os.ReadDir(filepath.Join(st.Dir, "superseded"))
	require.NoError(t, err)
	require.Len(t, old, 1)
	require.NoError(t, os.WriteFile(filepath.Join(st.Dir, inputsFile), []byte("{"), 0o644))
	var damaged *CorruptError
	_, err = st.ReadSuite()
	require.ErrorAs(t, err, &damaged)
	require.NoError(t, st.MarkLatest())
	require.NoError(t, st.MarkLatest())
	l, err := OpenExisting(filepath.Join(filepath.Dir(st.Dir), "latest"))
	require.NoError(t, err)
	require.Equal(t, "suite", l.Name())
	link := filepath.Join(filepath.Dir(st.Dir), "latest")
	require.NoError(t, os.Remove(link))
	require.NoError(t, os.Mkdir(link, 0o755))
	require.ErrorContains(t, st.MarkLatest(), "is not a symbolic link")
	_, err = OpenExisting(t.TempDir())
	require.ErrorContains(t, err, "is not a result directory")
}

func TestForeignFilesAreNotIgnored(t *testing.T) {
	st := openStore(t)
	require.NoError(t, os.WriteFile(filepath.Join(st.Dir, "cells", "x"), nil, 0o644))
	_, err := st.Records()
	require.ErrorContains(t, err, "does not belong here")
}

func TestDiscover(t *testing.T) {
	e := Discover("")
	require.NotEmpty(t, e.Build.Go)
	require.NotZero(t, e.Host.Cores)
	require.Contains(t, []string{"build-info", "ldflags", "git", "none"}, e.Revision.Source)
	require.Equal(t, "none", gitRevision(t.TempDir()).Source, "a directory outside the repository has no revision")
	LinkedRevision = "0123456789abcdef-dirty"
	defer func() { LinkedRevision = "" }()
	r := discoverRevision("")
	if r.Source == "ldflags" {
		require.Equal(t, "0123456789+changes."+programHash()[:6], r.String(), "the executable's hash distinguishes dirty builds")
	}
	LinkedRevision = ""
	if r = discoverRevision(t.TempDir()); r.Source == "none" {
		require.Equal(t, "unknown."+programHash()[:6], r.String())
	}
}

// Every source change gives a different revision, in any directory and also in untracked files.
func TestGitRevisionSeesEveryChange(t *testing.T) {
	testenv.Needs(t, "git")
	top := t.TempDir()
	write := func(name, text string) {
		p := filepath.Join(top, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(p), 0o755))
		require.NoError(t, os.WriteFile(p, []byte(text), 0o644))
	}
	git := func(args ...string) {
		c := exec.Command("git", append([]string{"-c", "user.name=x", "-c", "user.email=x@example.org"}, args...)...)
		c.Dir = top
		out, err := c.CombinedOutput()
		require.NoError(t, err, string(out))
	}
	write("go.mod", "module "+modulePath+"\n")
	write("a/a.go", "package a\n")
	write("b/b.go", "package b\n")
	git("init", "-q")
	git("add", "-A")
	git("commit", "-q", "-m", "x")
	sub := filepath.Join(top, "a")
	clean := gitRevision(sub)
	require.False(t, clean.Dirty)
	require.NotEmpty(t, clean.Commit)
	write("README.md", "text")
	write("results/x.json", "{}")
	require.Equal(t, clean, gitRevision(sub), "neither documentation nor results are code")

	seen := []Revision{clean}
	for _, change := range [][2]string{
		{"b/b.go", "package b // elsewhere\n"},
		{"b/b.go", "package b // elsewhere, again\n"},
		{"c/new.go", "package c\n"},
		{"c/new.go", "package c // changed\n"},
	} {
		write(change[0], change[1])
		r := gitRevision(sub)
		require.True(t, r.Dirty)
		for _, old := range seen {
			require.False(t, r.Same(old), "%v", change)
		}
		require.Equal(t, r, gitRevision(top), "the revision does not depend on the directory")
		seen = append(seen, r)
	}
}

// A recorded scenario uses its stored input files, even if the originals have been changed or deleted.
func TestFilesAreKeptWithTheCell(t *testing.T) {
	st := openStore(t)
	file := filepath.Join(t.TempDir(), "costs.yaml")
	require.NoError(t, os.WriteFile(file, []byte("a"), 0o644))
	s := newScenario(t, "protocol: alpha, costs: "+file)
	require.NoError(t, recordCell(t, st, s, false))
	r, err := st.Read(s.ID())
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte("b"), 0o644))
	back, err := r.Scenario(testrun.Catalog())
	require.NoError(t, err)
	require.Equal(t, "a", string(back.CostsFile.Data))
	require.Equal(t, filepath.Join(r.Dir, "inputs", "costs.yaml"), back.CostsFile.From)
	require.NoError(t, os.Remove(file))
	_, err = r.Scenario(testrun.Catalog())
	require.NoError(t, err)

	// A record without stored inputs uses the original files, and is rejected if they have changed.
	require.NoError(t, os.WriteFile(file, []byte("a"), 0o644))
	old := openStore(t)
	m := NewManifest(s, "suite", nil, env)
	m.inputFiles = nil
	p, err := old.Begin(m)
	require.NoError(t, err)
	require.NoError(t, p.Commit(nil, result.Failed, "", false))
	r, err = old.Read(s.ID())
	require.NoError(t, err)
	_, err = r.Scenario(testrun.Catalog())
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte("b"), 0o644))
	_, err = r.Scenario(testrun.Catalog())
	var damaged *CorruptError
	require.True(t, errors.As(err, &damaged))
	require.ErrorContains(t, err, "a file it names, a default or an option has changed")
}

// In a container, a process can have the same PID and host name as a killed predecessor. It must not mistake the
// predecessor's leftovers for its own files.
func TestLeftoversWithReusedPIDAreRemoved(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	mine, err := st.Begin(NewManifest(s, "suite", nil, env))
	require.NoError(t, err)
	host, err := os.Hostname()
	require.NoError(t, err)
	name := fmt.Sprintf("%s%d-00-%s", tmpPrefix, os.Getpid(), host)
	require.NoError(t, os.Mkdir(filepath.Join(st.Dir, cellsDir, name), 0o755))
	for _, dir := range []string{st.Dir, filepath.Dir(st.Dir)} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("half an index"), 0o644))
	}
	n, err := st.RemoveDead()
	require.NoError(t, err)
	require.Equal(t, 1, n)
	require.DirExists(t, mine.Dir())
	for _, dir := range []string{st.Dir, filepath.Dir(st.Dir)} {
		require.NoFileExists(t, filepath.Join(dir, name))
	}
}

// Another process adds a cell and writes a complete index just before this process writes an outdated index. The final
// index must still be complete.
func TestIndexIsCompleteWithConcurrentWriters(t *testing.T) {
	st := openStore(t)
	require.NoError(t, recordCell(t, st, newScenario(t, "protocol: alpha"), false))
	st.onBeforeIndexWrite = func() {
		st.onBeforeIndexWrite = nil
		other := At(st.Dir)
		require.NoError(t, recordCell(t, other, newScenario(t, "protocol: beta"), false))
		_, err := other.WriteIndex()
		require.NoError(t, err)
	}
	records, err := st.WriteIndex()
	require.NoError(t, err)
	require.Len(t, records, 2)
	text, err := os.ReadFile(filepath.Join(st.Dir, "index.csv"))
	require.NoError(t, err)
	require.Equal(t, 3, strings.Count(string(text), "\n"))
}

// While another process replaces a cell, readers see the old or the new version, never a mixture.
func TestReadWhileCellsAreReplaced(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	require.NoError(t, recordCell(t, st, s, false))
	var g errgroup.Group
	g.Go(func() error {
		other := At(st.Dir)
		for range 20 {
			if err := recordCell(t, other, s, true); err != nil {
				return err
			}
		}
		return nil
	})
	for range 200 {
		_, err := At(st.Dir).Records()
		require.NoError(t, err)
	}
	require.NoError(t, g.Wait())
	records, err := st.Records()
	require.NoError(t, err)
	require.Len(t, records, 1)
	old, err := os.ReadDir(filepath.Join(st.Dir, supersededDir))
	require.NoError(t, err)
	require.Len(t, old, 20, "nothing is lost")
}

func TestIndexAddsColumnsAfterTheAxes(t *testing.T) {
	record := func(cell string, r *result.Result) *Record {
		return &Record{Manifest: &Manifest{Cell: cell, Axes: []Axis{{Path: "variant", Value: cell}}}, Result: r}
	}
	table, err := IndexCSV([]*Record{
		record("a", &result.Result{
			Committed: 8, Rejected: 2, GoodputTPS: 3e6, Outcomes: []result.WorkloadOutcome{{Name: "verdicts", PerS: 1_500_000}},
			Instances: []result.Instance{{Kind: "quorum", Committed: 1}, {Kind: "backup", Committed: 9}},
		}),
		record("b", &result.Result{Committed: 8, GoodputTPS: 4e6}),
		record("c", nil),
	})
	require.NoError(t, err)
	for _, end := range []string{
		",trace_hash,variant,goodput_tps,rejected_share,outcome,outcome_per_s,generator_limited,shared_with,backup_share,quorum_share\n",
		",a,3,0.25,verdicts,1.5,false,,0.9,0.1\n", ",b,4,0,,,false,,,\n", ",c,,,,,,,,\n",
	} {
		require.Contains(t, string(table), end)
	}
}

func TestHiddenFilesAreIgnored(t *testing.T) {
	st, s := openStore(t), newScenario(t, "protocol: alpha")
	p, err := st.Begin(NewManifest(s, "suite", nil, env))
	require.NoError(t, err)
	unfinished, err := st.Leftovers()
	require.NoError(t, err)
	for _, name := range []string{".DS_Store", "._" + s.ID(), ".nfs0001", "Thumbs.db", "desktop.ini"} {
		for _, dir := range []string{st.Dir, st.CellDir(""), unfinished[0].Dir} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o644))
		}
	}
	require.NoError(t, p.Commit(nil, result.Failed, "", false))
	require.NoError(t, os.Remove(filepath.Join(st.CellDir(s.ID()), ".nfs0001")))
	merged := openStore(t)
	_, err = merged.Merge(st)
	require.NoError(t, err)
	_, err = merged.Read(s.ID())
	require.NoError(t, err)
}
