// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// TestBackups verifies and restores the backups of earlier releases. The new cluster continues at the backup's height.
// For kv, its registers must equal the final state of the recorded cluster of the same name.
func TestBackups(t *testing.T) {
	testenv.Campaign(t)
	type summary struct {
		Anchor        string
		Height, Epoch uint64
		StateBytes    int64 `json:"state_bytes"`
	}
	forEachGoldenFile(t, "backups/*.backup", func(t *testing.T, file string) {
		t.Parallel()
		name := strings.TrimSuffix(filepath.Base(file), ".backup") + ".json"
		var want, got summary
		var source recordedStatus
		readJSON(t, filepath.Join(filepath.Dir(file), name), &want)
		readJSON(t, filepath.Join(filepath.Dir(file), "..", name), &source)
		verified := runEdgebft(t, ".", "cluster", "backup", "verify", file, "--anchor", want.Anchor, "--json")
		require.NoError(t, json.Unmarshal([]byte(verified), &got))
		require.Equal(t, want, got)

		dir := filepath.Join(t.TempDir(), "cluster")
		runEdgebft(t, ".", "cluster", "restore", file, dir, "--anchor", want.Anchor)
		reassignPorts(t, dir) // the ports that the restore command chose are no longer reserved
		c, err := deploy.Open(dir, run.Catalog())
		require.NoError(t, err)
		require.Equal(t, source.Protocol, c.Resolved().Protocol)
		requireStoredOptions(t, c)
		t.Cleanup(func() { stopReplicas(t, c) })
		startReplicas(t, c, testenv.Program(t, node.DaemonName))
		_, state := readState(t, c, want.Height)
		if source.Application == "kv" { // a restored marketplace has a new chain id, and so another root
			require.Equal(t, source.Root, state.root(source.RootAt))
		}
	})
}
