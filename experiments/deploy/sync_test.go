// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

func TestSyncIgnoresChainsWithoutValidSignatures(t *testing.T) {
	c := newCluster(t, "never")
	v, err := c.newVerifier()
	require.NoError(t, err)
	next, err := (&epoch.Plan{F: -1, Lead: protocols.Nobody}).Apply(c.Record(), c.Record().Digest(v.auth))
	require.NoError(t, err)
	unsigned, err := epoch.Save([]epoch.Link{{Record: *next, Applied: 1}})
	require.NoError(t, err)
	var asked atomic.Int32
	for id, answer := range [][]byte{unsigned, unsigned[:len(unsigned)/2], []byte("<html>"), nil} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			asked.Add(1)
			_, _ = w.Write(answer)
		}))
		defer server.Close()
		n := node.DefaultNode()
		n.Node, n.Metrics = int64(id), server.Listener.Addr().String()
		require.NoError(t, writeNodeFile(filepath.Join(c.Path(ReplicaName(id)), node.NodeFile), n))
	}
	testenv.Eventually(t, "all replicas answer in time", func() bool {
		asked.Store(0)
		require.NoError(t, c.Sync(t.Context(), time.Now()))
		return asked.Load() == 4
	})
	require.Zero(t, c.Record().Epoch)
	require.NoFileExists(t, c.Path(node.EpochsFile))
}

func TestSyncKeepsAPrivateKeyThatIsInUse(t *testing.T) {
	c := newCluster(t, "never")
	next, err := c.NewKey(0, time.Now())
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(c.Path(ReplicaName(0)), node.NodeFile)))
	require.True(t, c.hasKeyOf(c.Member(0)))
	require.True(t, c.hasKeyOf(next))
	next.TLS[0]++
	require.False(t, c.hasKeyOf(next))
}
