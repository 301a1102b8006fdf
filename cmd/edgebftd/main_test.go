// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
)

func TestBadCommandLines(t *testing.T) {
	for _, args := range [][]string{nil, {"--unknown"}, {"--config"}, {"--config", "node.yaml", "more"}} {
		require.Equal(t, node.NoRestart, node.Daemon(args), "%v", args)
	}
}

// Scripts and systemd units depend on the daemon's exit codes.
func TestExitCodes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.yaml")
	require.Equal(t, exit.Infrastructure, node.Daemon([]string{"--config", path, node.EndEarly}), "its file system may not be mounted yet")
	require.NoError(t, os.WriteFile(path, []byte("schema: 1\n"), 0o600))
	require.Equal(t, node.NoRestart, node.Daemon([]string{"--config", path}), "the file has no node number")
	require.Equal(t, exit.OK, node.Daemon([]string{"--help"}))
}
