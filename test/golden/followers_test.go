// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
)

// TestFollowers restarts a release's leaf and relay. Each recovers the recorded root from its own files, and then
// follows new blocks.
func TestFollowers(t *testing.T) {
	testenv.Campaign(t)
	forEachGoldenFile(t, "followers.tar.zst", func(t *testing.T, archive string) {
		var want recordedStatus
		readJSON(t, strings.TrimSuffix(archive, ".tar.zst")+".json", &want)
		program := testenv.Program(t, node.DaemonName)
		c, err := deploy.Open(filepath.Join(unpack(t, archive), "cluster"), run.Catalog())
		require.NoError(t, err)
		lockPorts(t, c)
		renewCertificates(t, c)
		t.Cleanup(func() { stopReplicas(t, c) })
		requireRecovered := func(address string) {
			s := awaitFollower(t, address, 0)
			require.Equal(t, want.Height, s.Applied)
			require.Equal(t, want.Root, s.Root)
			require.Equal(t, want.Epoch, s.Epoch)
			require.Zero(t, s.Transfers+s.Pulled)
		}

		// Start each follower before its upstream. Otherwise it could replace unreadable files with the upstream's data,
		// which would hide the failure.
		free, err := ports.Free("127.0.0.1", 1)
		require.NoError(t, err)
		leaf := fmt.Sprintf("127.0.0.1:%d", free[0])
		startProcess(t, exec.Command(program, "--join", c.Path("followers/leaf-0.leaf"), "--listen", leaf))
		requireRecovered(leaf)

		relay, err := node.LoadNode(filepath.Join(c.Path("relay-0"), node.NodeFile))
		require.NoError(t, err)
		require.NoError(t, c.SyncRelays(t.Context(), []string{"relay-0"}, program))
		requireRecovered(relay.Metrics)

		startReplicas(t, c, program)
		height, state := readStateWithInFlight(t, c, runLoad(t, c, want.Height), uint64(c.Resolved().Clients)+1)
		require.NotEqual(t, want.Root, state.root(height))
		for _, address := range []string{relay.Metrics, leaf} {
			require.Equal(t, state.root(height), awaitFollower(t, address, height).Root)
		}
	})
}

// awaitFollower returns a follower's status once it has applied at least height operations.
func awaitFollower(t *testing.T, address string, height uint64) (s follow.Status) {
	api := client.New("http://" + address)
	testenv.Eventually(t, fmt.Sprintf("the follower at %s has height %d", address, height), func() bool {
		return api.Get(t.Context(), "/status", &s) == nil && s.Applied >= height
	})
	return s
}
