// SPDX-License-Identifier: Apache-2.0

package node_test

import (
	"context"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
)

// Log corruption appears in the metrics, so operators see it without reading the startup log.
func TestCorruptionIsCounted(t *testing.T) {
	c := newCluster(t)
	path := filepath.Join(c.Path(deploy.ReplicaName(1)), node.NodeFile)
	up, err := runNode(path, false)
	require.NoError(t, err)
	require.True(t, up)
	n, err := node.LoadNode(path)
	require.NoError(t, err)
	changed := 0
	require.NoError(t, filepath.WalkDir(filepath.Join(n.Storage().Dir, "log"), func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(name)
		if err != nil || len(data) < 16 {
			return err
		}
		data[9] ^= 1
		changed++
		return os.WriteFile(name, data, 0o600)
	}))
	require.NotZero(t, changed)

	ctx, cancel := context.WithCancel(context.Background())
	ready, done := make(chan struct{}), make(chan error)
	go func() {
		done <- node.Serve(ctx, path, node.Catalog(), slog.New(slog.NewTextHandler(io.Discard, nil)), new(slog.LevelVar), func() { close(ready) })
	}()
	<-ready
	res, err := http.Get("http://" + n.Metrics + "/metrics")
	require.NoError(t, err)
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.Contains(t, string(text), `edgebft_storage_damage_total{protocol="pbft",replica="1",kind="log"} 1`)
	cancel()
	require.NoError(t, <-done)
}
