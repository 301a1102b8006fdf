// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
)

// Replicas whose machines generated their own keys get matching certificates, and their local private keys are removed.
// A replica that uses the locally generated key is unchanged. A second call changes nothing.
func TestSetKeys(t *testing.T) {
	c := newCluster(t, "never", "protocol=hotstuff", "options.votes=bls")
	fresh, err := c.NeverRan()
	require.NoError(t, err)
	require.True(t, fresh)
	var keys []node.Keys
	for i, r := range c.Replicas {
		k := node.Keys{TLS: r.TLS, Verify: r.Verify, Agree: r.Agree, BLS: r.BLS}
		if i > 0 {
			p, err := newProcessIdentity(int64(i), 1)
			require.NoError(t, err)
			k = node.Keys{TLS: p.TLS, Verify: p.Public.Verify, Agree: p.Public.Agree, BLS: node.BLSKey(*p.seed)}
		}
		keys = append(keys, k)
	}
	cloned := append([]node.Keys{keys[1]}, keys[1:]...)
	require.ErrorContains(t, c.SetKeys(t.Context(), cloned, time.Now()), "replicas 0 and 1 have the same private key")

	files := func() map[string]string {
		out := make(map[string]string)
		for i := range c.Replicas {
			for _, name := range []string{"../" + node.ClusterFile, node.SeedFile, node.TLSFile} {
				path := filepath.Join(c.Path(ReplicaName(i)), name)
				if text, err := os.ReadFile(path); err == nil {
					out[path] = string(text)
				}
			}
		}
		return out
	}
	before := files()
	require.NoError(t, c.SetKeys(t.Context(), keys, time.Now()))
	after := files()
	for i := range c.Replicas {
		for _, name := range []string{node.SeedFile, node.TLSFile} {
			path := filepath.Join(c.Path(ReplicaName(i)), name)
			require.Equal(t, i == 0, before[path] == after[path], path)
		}
		require.Equal(t, i == 0, after[filepath.Join(c.Path(ReplicaName(i)), node.SeedFile)] != "")
	}
	c, err = Open(c.Dir, run.Catalog())
	require.NoError(t, err)
	for i, r := range c.Replicas {
		require.Equal(t, keys[i], node.Keys{TLS: r.TLS, Verify: r.Verify, Agree: r.Agree, BLS: r.BLS})
	}
	for _, x := range c.readCertificates(t, Lifetimes{}).All() {
		require.Empty(t, x.Due, x.Name)
	}
	require.NoError(t, c.SetKeys(t.Context(), keys, time.Now()))
	require.Equal(t, after, files())

	require.NoError(t, os.Remove(c.Path(node.CAKeyFile)))
	require.ErrorContains(t, c.SetKeys(t.Context(), keys, time.Now()), "certificates")
}
