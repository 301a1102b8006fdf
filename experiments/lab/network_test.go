// SPDX-License-Identifier: Apache-2.0

package lab_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
)

// TestClusterNetwork injects network faults into a stopped cluster, using command-line arguments with and without the
// cluster directory.
func TestClusterNetwork(t *testing.T) {
	t.Chdir(t.TempDir())
	dir := "edgebft-cluster"
	var out bytes.Buffer
	w := lab.IO{Out: &out, Err: &out}
	require.NoError(t, lab.ClusterInit(w, lab.ClusterOptions{Dir: dir, Set: []string{"protocol=pbft", "f=1", "workload.app=kv", "topology=ec2"}, Fsync: "never", Log: "info"}))
	for _, x := range []struct{ words, want string }{
		{"partition 0,1|2,3", "partition 0,1|2,3"},
		{"shape 0->2 delay=5ms rate=1Mbit/s " + dir, "0->2 delay=5ms rate=1Mbit/s"},
		{"stall c0 ./" + dir, "c0->3 stalled"},
		{"clear 0->2", "3->c0 stalled"},
		{"heal " + dir, "and\n    0->c0 stalled"},
		{"clear " + dir, "network: links shaped like topology ec2, no faults"},
	} {
		out.Reset()
		require.NoError(t, lab.ClusterFault(context.Background(), w, dir, strings.Fields(x.words)), x.words)
		require.Contains(t, strings.Replace(out.String(), "c0->0 stalled\n", "", 1), x.want, x.words)
	}
	for _, x := range []struct{ words, want string }{
		{"kil 0", `did you mean "kill"`},
		{"kill", "kill needs the number of a replica"},
		{"kill relay-0", "restart relays with edgebft cluster up"},
		{"kill one", `"one" is not a valid replica number`},
		{"kill 0 " + dir + " more", `fault kill takes no argument "more"`},
		{"heal a b", `fault heal takes no argument "b"`},
		{"shape 0->2 " + dir, "shape takes a path"},
		{"heal elsewhere", "elsewhere holds no cluster"},
	} {
		err := lab.ClusterFault(context.Background(), w, dir, strings.Fields(x.words))
		require.ErrorContains(t, err, x.want, x.words)
		require.Equal(t, exit.Usage, exit.Code(err), x.words)
	}
	require.NoError(t, lab.ClusterFault(context.Background(), w, dir, []string{"stall", "1->0"}))
	out.Reset()
	require.NoError(t, lab.ClusterStatus(context.Background(), w, lab.ClusterOptions{Dir: dir}))
	require.Contains(t, out.String(), "network: links shaped like topology ec2, and\n  1->0 stalled\n")
	require.NoError(t, lab.ClusterDown(context.Background(), w, lab.ClusterOptions{Dir: dir, Wait: time.Second, Purge: true}))
	require.NoDirExists(t, filepath.Join(".", dir))
}

// Links between real machines are shaped only if the command line requests a topology.
func TestRealMachinesHaveRealLinks(t *testing.T) {
	file := filepath.Join(t.TempDir(), "scenario.yaml")
	require.NoError(t, os.WriteFile(file, []byte("{protocol: pbft, f: 1, mode: local, topology: ec2, workload: {app: kv}}"), 0o644))
	hosts := []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"}
	for _, tc := range []struct {
		name   string
		hosts  []string
		set    []string
		shaped bool
	}{
		{"here", nil, nil, true},
		{"elsewhere", hosts, nil, false},
		{"asked", hosts, []string{"topology=ec2"}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var stderr bytes.Buffer
			dir := filepath.Join(t.TempDir(), "edge")
			w := lab.IO{Out: io.Discard, Err: &stderr}
			require.NoError(t, lab.ClusterInit(w, lab.ClusterOptions{Dir: dir, File: file, Set: tc.set, Hosts: tc.hosts, Fsync: "never", Log: "info"}))
			_, err := os.Stat(filepath.Join(dir, "topology.yaml"))
			require.Equal(t, tc.shaped, err == nil)
			require.Equal(t, tc.shaped, stderr.Len() == 0, stderr.String())
			stored, err := os.ReadFile(filepath.Join(dir, "scenario.yaml"))
			require.NoError(t, err)
			require.Contains(t, string(stored), "view_change_timeout", "timeouts suit the links that the file describes")
			require.NotContains(t, string(stored), "timing", "released daemons do not know the key")
		})
	}
}
