// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

func TestSweepSeparatesResultsOfOtherMachines(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	require.NoError(t, os.WriteFile("ssh", []byte("#!/bin/sh\necho \"hostname ${3#*@}\"; echo \"model $MODEL\"\n"), 0o755))
	require.NoError(t, os.WriteFile("s.yaml", []byte("suite: s\nbase: {protocol: pbft, mode: cluster}\n"), 0o644))
	w, _ := newCapturingIO()
	o := SweepOptions{Suite: "s.yaml", Results: "results"}
	for _, tc := range []struct{ machines, model, want string }{
		{"a b c d", "Pi 4", "results/s"},
		{"pi@a b c d e", "Pi 4", "results/s"},
		{"a b c d", "", "results/s"},
		{"a b c e", "Pi 4", "results/s.2"},
		{"a b c d", "Pi 5", "results/s.3"},
		{"a b c e", "Pi 4", "results/s.2"},
	} {
		t.Setenv("MODEL", tc.model)
		o.Machines.Machines = strings.Fields(tc.machines)
		x, err := openSuite(w, o)
		require.NoError(t, err)
		require.NoError(t, x.selectStore(t.Context(), w, o))
		require.Equal(t, tc.want, x.store.Dir, tc)

		// Even a failed cell records its machines.
		out := new(result.Outcome)
		for _, host := range o.Machines.Machines {
			out.Machines = append(out.Machines, result.Machine{Host: host, Model: tc.model})
		}
		require.NoError(t, os.MkdirAll(x.store.CellDir(""), 0o755))
		_, err = sweep.Sweep(t.Context(), sweep.Config{
			Catalog: x.catalog, Suite: x.suite, Cells: x.cells, Store: x.store, Env: x.env, Stderr: io.Discard,
			Run: func(context.Context, *suite.Cell) (*result.Outcome, error) { return out, io.EOF },
		})
		require.NoError(t, err)
	}

	require.ErrorContains(t, SweepMerge(w, "results/s", []string{"results/s.2"}), "other machines")

	var messages strings.Builder
	w.Err, o.DryRun = &messages, true
	require.NoError(t, Sweep(t.Context(), w, o))
	require.Contains(t, messages.String(), "(replica 3 ran on d, not e); continuing in results/s.2")
}
