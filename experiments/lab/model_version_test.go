// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestModelVersionIdentifiesSimulatedAndShapedCells(t *testing.T) {
	w, _ := newCapturingIO()
	for _, mode := range []string{scenario.Sim, scenario.Local} {
		for _, topology := range []string{"wan", "lan"} {
			s, err := scenario.Parse("x.yaml", []byte("protocol: pbft"), "mode="+mode, "topology="+topology)
			require.NoError(t, err)
			require.NoError(t, s.Resolve(w.catalog()))
			modelled := mode == scenario.Sim || topology == "wan"
			require.Equal(t, modelled, s.Hash() != s.HashAt(1), "%s on %s", mode, topology)
			require.Equal(t, modelled, result.New(s).ModelVersion == scenario.ModelVersion)
		}
	}
}

// copyAsModelVersion1 copies a result directory as if model version 1 had recorded it, with other ids and another
// client timeout.
func copyAsModelVersion1(t *testing.T, from string) *store.Store {
	hash := func(id string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(id))) }
	to, err := store.Open(filepath.Join(t.TempDir(), filepath.Base(from)))
	require.NoError(t, err)
	x, err := store.At(from).ReadSuite()
	require.NoError(t, err)
	x.ModelVersion = 1
	for i, id := range x.Cells {
		x.Cells[i] = hash(id)[:12]
	}
	require.NoError(t, to.WriteSuite(*x))
	for _, r := range store.At(from).Readable() {
		m, state, reason := r.Manifest, r.State(), r.Manifest.Reason
		m.Cell, m.ConfigHash, m.ModelVersion = hash(m.Cell)[:12], hash(m.Cell), 0
		m.Scenario = bytes.ReplaceAll(m.Scenario, []byte(`"timeout": "`), []byte(`"timeout": "1`))
		p, err := to.Begin(m)
		require.NoError(t, err)
		require.NoError(t, p.Commit(&result.Outcome{Result: r.Result}, state, reason, false))
	}
	return to
}

func TestOlderModelKeepsSharedCellsAndSearches(t *testing.T) {
	testenv.Slow(t)
	w, _ := newCapturingIO()
	_, o := tempSuite(t, "tiny.yaml", tinySuite+`auto: {from: 1k/s, to: 2k/s}
runs:
  - {name: first}
  - {name: shared}
  - {name: search, set: {workload.kind: open}, matrix: {workload.rate: [auto]}}
profiles: {other: {base.window.measure: 40ms}}
`)
	o.NoFigures = true
	for _, o.Profile = range []string{"other", ""} {
		require.NoError(t, Sweep(t.Context(), w, o))
	}
	table := func(dir string) (rows []string) {
		x, err := openResultsDir(w, dir)
		require.NoError(t, err)
		in, err := x.reportInput(nil)
		require.NoError(t, err)
		for _, g := range in.Groups {
			rows = append(rows, fmt.Sprint(g.Label(), len(g.Records), g.Records[0].Manifest.TraceHash))
		}
		for _, st := range in.Statuses {
			rows = append(rows, fmt.Sprint(st.Status, st.Reason))
		}
		return rows
	}
	dir := filepath.Join(o.Results, "tiny")
	want, old := table(dir), copyAsModelVersion1(t, dir)
	require.Equal(t, want, table(old.Dir))

	require.NoError(t, SweepMerge(w, dir, []string{old.Dir}))
	require.Contains(t, fmt.Sprint(w.Err), "cells of model version 1 are kept")
	require.Equal(t, want, table(dir))
	require.Equal(t, want, table(store.At(dir).ModelDir(1)))

	copied := t.TempDir()
	require.NoError(t, SweepMerge(w, copied, []string{dir}))
	require.Equal(t, want, table(store.At(copied).ModelDir(1)))

	require.NoError(t, os.Remove(filepath.Join(dir, "suite.resolved.yaml")))
	side, err := readComparedSide(w, dir)
	require.NoError(t, err)
	require.Len(t, side.records, len(old.Readable()), "a directory without a suite shows the newest version")
	require.Equal(t, scenario.ModelVersion, newestModelVersion(side.records))
}

func TestModelsAreMatchedButNeverPooled(t *testing.T) {
	record := func(model, clients int, resend string) *store.Record {
		text := fmt.Sprintf(`{"protocol": "pbft", "clients": %d, "options": {"resend": %q, "client_timeout": %[2]q}}`, clients, resend)
		return &store.Record{
			Manifest: &store.Manifest{Cell: fmt.Sprint(model, clients), ModelVersion: model, Scenario: []byte(text)},
			Result:   &result.Result{Derived: map[string]string{"options.resend": resend, "options.client_timeout": resend}},
		}
	}
	groups := func(records ...*store.Record) []*stats.Group {
		list, err := stats.Groups(records)
		require.NoError(t, err)
		return list
	}
	require.Len(t, groups(record(1, 1, "1s"), record(2, 1, "1s")), 2)
	a, b := groups(record(1, 1, "1s"), record(1, 2, "2s")), groups(record(2, 1, "1s"), record(2, 2, "3s"))
	require.Len(t, stats.Match(a, b).Pairs, 2)
	require.Len(t, stats.Distinct(slices.Concat(a, b)), 4)
}

func TestExpandedCellsCarryTheirModelVersion(t *testing.T) {
	w, out := newCapturingIO()
	_, o := tempSuite(t, "tiny.yaml", tinySuite)
	require.NoError(t, SweepExpand(w, o))
	list, version := out.String(), fmt.Sprintf(`"model_version": %d`, scenario.ModelVersion)
	expand := func(replace ...string) error {
		_, o := tempSuite(t, "list.json", strings.NewReplacer(replace...).Replace(list))
		return SweepExpand(w, o)
	}
	require.ErrorContains(t, expand(version, `"model_version": 99`), "run the program that expanded the suite")
	require.ErrorContains(t, expand(`"50ms"`, `"60ms"`), "leave id out")
	require.NoError(t, expand(`"50ms"`, `"60ms"`, version, `"model_version": 1`))
}

func TestConcurrentShardsKeepTheOlderSuite(t *testing.T) {
	w, _ := newCapturingIO()
	_, o := tempSuite(t, "tiny.yaml", tinySuite)
	o.NoFigures = true
	require.NoError(t, Sweep(t.Context(), w, o))
	st := copyAsModelVersion1(t, filepath.Join(o.Results, "tiny"))
	want, err := st.ReadSuite()
	require.NoError(t, err)
	var shards errgroup.Group
	for range 8 {
		shards.Go(func() error { return store.At(st.Dir).WriteSuite(store.Suite{Text: []byte(tinySuite)}) })
	}
	require.NoError(t, shards.Wait())
	kept, err := store.At(st.ModelDir(1)).ReadSuite()
	require.NoError(t, err)
	require.Equal(t, want, kept)
}
