// SPDX-License-Identifier: Apache-2.0

package node_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
)

// runNode runs a node until it is up or, if stay is set, until it fails.
func runNode(path string, stay bool) (up bool, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err = node.Serve(ctx, path, node.Catalog(), slog.New(slog.NewTextHandler(io.Discard, nil)), new(slog.LevelVar), func() {
		if up = true; !stay {
			cancel()
		}
	})
	return up, err
}

// A failed start leaks no resources, so a retry in the same process succeeds once the cause is gone. All of these
// errors are transient.
func TestRetryInTheSameProcess(t *testing.T) {
	c := newCluster(t)
	dir := c.Path(deploy.ReplicaName(1))
	path := filepath.Join(dir, node.NodeFile)
	free := func() string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer ln.Close()
		return ln.Addr().String()
	}
	listen, profiler := free(), free()
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteString("listen: " + listen + "\npprof: " + profiler + "\n")
	require.NoError(t, err)
	require.NoError(t, f.Close())
	n, err := node.LoadNode(path)
	require.NoError(t, err)

	taken := func(address string) func() func() {
		return func() func() {
			ln, err := net.Listen("tcp", address)
			require.NoError(t, err)
			return func() { require.NoError(t, ln.Close()) }
		}
	}
	gone := func(name string) func() func() {
		return func() func() {
			require.NoError(t, os.Rename(name, name+".away"))
			return func() { require.NoError(t, os.Rename(name+".away", name)) }
		}
	}
	for _, tc := range []struct {
		name string
		do   func() (undo func())
	}{
		{"nothing", func() func() { return nil }},
		{"file system of the node", gone(dir)},
		{"file of the cluster", gone(filepath.Join(c.Dir, node.ClusterFile))},
		{"certificate of the authority", gone(filepath.Join(c.Dir, node.CAFile))},
		{"seed", gone(filepath.Join(dir, node.SeedFile))},
		{"address", taken(listen)},
		{"address of the metrics", taken(n.Metrics)},
		{"address of the profiler", taken(profiler)},
		{"socket", func() func() {
			ln, err := net.Listen("unix", filepath.Join(dir, node.ControlFile))
			require.NoError(t, err)
			return func() { require.NoError(t, ln.Close()) }
		}},
		{"disk", func() func() {
			data := filepath.Join(dir, node.DataDir)
			require.NoError(t, os.Rename(data, data+".away"))
			require.NoError(t, os.WriteFile(data, nil, 0o600))
			return func() {
				require.NoError(t, os.Remove(data))
				require.NoError(t, os.Rename(data+".away", data))
			}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if undo := tc.do(); undo != nil {
				up, err := runNode(path, false)
				require.Error(t, err)
				require.Equal(t, exit.Infrastructure, exit.Code(err), "%v", err)
				require.False(t, up)
				undo()
			}
			up, err := runNode(path, false)
			require.NoError(t, err)
			require.True(t, up)
		})
	}
}

// A host that stops because of a disk failure is closed as in a normal shutdown.
func TestRetryAfterDiskFailure(t *testing.T) {
	c := newCluster(t, "protocol=raft")
	path := filepath.Join(c.Path(deploy.ReplicaName(1)), node.NodeFile)
	n, err := node.LoadNode(path)
	require.NoError(t, err)
	folder := filepath.Join(n.Storage().Dir, "native")
	// Put a file where the protocol's library needs to create a directory.
	require.NoError(t, os.WriteFile(folder, nil, 0o600))
	for range 2 {
		up, err := runNode(path, true)
		require.ErrorContains(t, err, folder)
		require.Equal(t, exit.Infrastructure, exit.Code(err))
		require.True(t, up)
	}
	require.NoError(t, os.Remove(folder))
	up, err := runNode(path, false)
	require.NoError(t, err)
	require.True(t, up)
}

// A malformed address is a permanent error, like any invalid content of the node file.
func TestWrongAddress(t *testing.T) {
	for _, key := range []string{"listen", "metrics"} {
		c := newCluster(t)
		path := filepath.Join(c.Path(deploy.ReplicaName(1)), node.NodeFile)
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		var lines []string
		for line := range strings.Lines(string(data)) {
			if !strings.HasPrefix(line, key+":") {
				lines = append(lines, line)
			}
		}
		require.NoError(t, os.WriteFile(path, []byte(strings.Join(lines, "")+key+": 127.0.0.1\n"), 0o600))
		_, err = runNode(path, false)
		require.ErrorContains(t, err, "missing port")
		require.Equal(t, exit.Usage, exit.Code(err))
	}
}
