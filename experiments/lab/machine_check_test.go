// SPDX-License-Identifier: Apache-2.0

//go:build unix

package lab

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/remote"
)

func TestDryRunsWarnOfMachinesAndKeepTheirOutput(t *testing.T) {
	c := unreachableCluster(t, deploy.InitOptions{Hosts: []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"}})
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("s.yaml", []byte("suite: s\nbase: {protocol: pbft, mode: cluster}\n"), 0o644))
	machines := MachineOptions{Options: remote.Options{Machines: []string{"a", "b", "c", "d"}}}
	var out, messages strings.Builder
	w := IO{Out: &out, Err: &messages, JSON: true}
	check := func(err error) {
		require.NoError(t, err)
		require.True(t, json.Valid([]byte(out.String())))
		require.Equal(t, 4, strings.Count(messages.String(), "No route to host. Check the address"))
		out.Reset()
		messages.Reset()
	}
	check(Sim(t.Context(), w, SimOptions{Set: []string{"protocol=pbft", "mode=cluster"}, Machines: machines, DryRun: true}))
	check(Sweep(t.Context(), w, SweepOptions{Suite: "s.yaml", Results: "results", Machines: machines, DryRun: true}))

	require.NoError(t, w.checkNewHostsForDryRun(t.Context(), c, remote.Options{User: "pi"}, []string{"new:7000"}))
	require.Contains(t, messages.String(), "replica 3, pi@new: ssh")
}

func TestRefusedSweepLeavesNoResultsDirectory(t *testing.T) {
	unreachableCluster(t, deploy.InitOptions{Host: "127.0.0.1"})
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("s.yaml", []byte("suite: s\nbase: {protocol: pbft, mode: cluster}\n"), 0o644))
	w, _ := newCapturingIO()
	for _, name := range []string{"s.yaml", "marketplace"} {
		o := SweepOptions{Suite: name, Results: "results"}
		o.Machines.Machines = []string{"a", "b", "c", "d"}
		require.ErrorContains(t, Sweep(t.Context(), w, o), "No route to host")
		require.NoDirExists(t, "results")
	}
}
