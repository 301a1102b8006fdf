// SPDX-License-Identifier: Apache-2.0

package node_test

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/nettcp"
)

// TestControl notifies a client process of network changes, including through a socket whose path exceeds the system's
// length limit.
func TestControl(t *testing.T) {
	for _, longer := range []int{0, 200} {
		c := newCluster(t)
		dir := c.Path(deploy.ClientsName(0))
		if longer > 0 {
			dir = filepath.Join(c.Dir, strings.Repeat("x", longer))
			require.NoError(t, os.Mkdir(dir, 0o755))
		}
		ctx := context.Background()
		_, err := node.Tell(ctx, dir)
		require.ErrorIs(t, err, node.ErrNotRunning)
		require.NoError(t, os.WriteFile(c.Path(node.NetworkFile), []byte("schema: 1\nrevision: 7\ngroups: [[0], [1]]\n"), 0o644))

		n, err := node.LoadNode(filepath.Join(c.Path(deploy.ClientsName(0)), node.NodeFile))
		require.NoError(t, err)
		id, err := n.Identity()
		require.NoError(t, err)
		x, err := node.NewSystem(c.Cluster, c.Resolved())
		require.NoError(t, err)
		quiet := slog.New(slog.NewTextHandler(io.Discard, nil))
		h, err := nettcp.New(nettcp.Config{Directory: x.Directory, Identity: id, Table: x.Table, Logger: quiet})
		require.NoError(t, err)
		control, err := node.OpenControl(c.Cluster, h, id.First, dir, quiet)
		require.NoError(t, err)
		require.Equal(t, node.Going{Revision: 7, Faults: []string{"partition 0|1"}}, control.Going(), "stored faults apply from startup")
		info, err := os.Stat(filepath.Join(dir, node.ControlFile))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
		_, err = node.OpenControl(c.Cluster, h, id.First, dir, quiet)
		require.ErrorContains(t, err, "is in use: another process of this node is running")

		require.NoError(t, os.WriteFile(c.Path(node.NetworkFile), []byte("schema: 1\nrevision: 8\npaths: [{from: c0, to: 2, delay: 3ms}]\n"), 0o644))
		got, err := node.Tell(ctx, dir)
		require.NoError(t, err)
		require.EqualValues(t, 8, got)
		require.Equal(t, []string{"c0->2 delay=3ms"}, control.Going().Faults)

		for text, want := range map[string]string{
			"schema: 1\ngropus: []\n":                                          `did you mean "groups"`,
			"schema: 1\ngroups: [[0, 9]]\n":                                    "network.yaml:2:",
			"schema: 1\ngroups: [[0], []]\n":                                   "a side of the partition is empty",
			"schema: 1\npaths: [{from: 0, to: 0, delay: 1ms}]\n":               "needs two different processes",
			"schema: 1\npaths: [{from: 0, to: 8, delay: 1ms}]\n":               "there is no replica 8; the cluster has 0 to 3",
			"schema: 1\npaths: [{from: primary, to: 1, delay: 1ms}]\n":         `"primary" is not a valid process`,
			"schema: 1\npaths: [{from: 0, to: 1, delay: 1h}]\n":                "1h",
			"schema: 1\npaths: [{from: 0, to: c99, delay: 1ms, stall: yes}]\n": "stall",
		} {
			require.NoError(t, os.WriteFile(c.Path(node.NetworkFile), []byte(text), 0o644))
			_, err = node.Tell(ctx, dir)
			require.ErrorContains(t, err, want)
		}
		require.EqualValues(t, 8, control.Going().Revision, "an invalid file changes nothing")

		operator, err := node.LoadCluster(c.Path(node.ClusterFile), node.Catalog())
		require.NoError(t, err)
		require.NoError(t, operator.SaveJoined(operator.Replicas[:1]))
		require.NoError(t, os.WriteFile(c.Path(node.NetworkFile), []byte("schema: 1\ngroups: [[c0], [4]]\n"), 0o644))
		_, err = node.Tell(ctx, dir)
		require.NoError(t, err, "a replica that joined after this process started")
		require.Equal(t, []string{"partition c0|4"}, control.Going().Faults)

		require.NoError(t, control.Close())
		require.NoFileExists(t, filepath.Join(dir, node.ControlFile))
		_, err = node.Tell(ctx, dir)
		require.ErrorIs(t, err, node.ErrNotRunning)
		require.NoError(t, h.Stop(ctx))
	}
}

// A node replaces the control socket left by a killed process.
func TestStaleControlSocketIsReplaced(t *testing.T) {
	c := newCluster(t)
	dir := c.Path(deploy.ReplicaName(0))
	require.NoError(t, os.WriteFile(filepath.Join(dir, node.ControlFile), nil, 0o600))
	_, err := node.Tell(context.Background(), dir)
	require.ErrorIs(t, err, node.ErrNotRunning)
	ctx, cancel := context.WithCancel(context.Background())
	up := make(chan struct{})
	done := make(chan error)
	go func() {
		done <- node.Serve(ctx, filepath.Join(dir, node.NodeFile), node.Catalog(), slog.New(slog.NewTextHandler(io.Discard, nil)), new(slog.LevelVar), func() { close(up) })
	}()
	<-up
	got, err := node.Tell(ctx, dir)
	require.NoError(t, err)
	require.Zero(t, got)
	cancel()
	require.NoError(t, <-done)
}
