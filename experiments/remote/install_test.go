// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// A restored cluster's initial state is streamed from disk to every machine.
func TestARestoredStateGoesToMachines(t *testing.T) {
	catalog := run.Catalog()
	s, err := scenario.Parse("test", []byte("{}"), "mode=local", "protocol=pbft", "f=1", "workload.app=kv")
	require.NoError(t, err)
	require.NoError(t, s.Resolve(catalog))
	dir := filepath.Join(t.TempDir(), "edge")
	from := &deploy.Restored{Restored: node.Restored{File: node.StateFile, Cluster: 3, Applied: 1, Chains: []int64{5}}, Origin: 1}
	require.NoError(t, deploy.Init(dir, deploy.InitOptions{Scenario: s, Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now(), Restored: from}))
	state := []byte("the state")
	require.NoError(t, os.WriteFile(filepath.Join(dir, node.StateFile), state, 0o644))
	c, err := node.LoadCluster(filepath.Join(dir, node.ClusterFile), catalog)
	require.NoError(t, err)
	self, err := os.Executable()
	require.NoError(t, err)
	list, err := (&machine{localProgramPath: self}).replicaFiles(c)
	require.NoError(t, err)
	f := &list[slices.IndexFunc(list, func(f file) bool { return f.path == stateDir+"/"+node.StateFile })]
	sum := sha256.Sum256(state)
	require.Equal(t, hex.EncodeToString(sum[:]), f.checksum())
	require.Empty(t, f.data)
	r, err := f.open()
	require.NoError(t, err)
	got, err := io.ReadAll(r)
	require.NoError(t, err)
	require.NoError(t, r.Close())
	require.Equal(t, state, got)
}
