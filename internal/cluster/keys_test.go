// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Concurrent calls of KeysOf must create a single private seed. They must all return the same public keys, and must not
// reveal the seed.
func TestKeys(t *testing.T) {
	testenv.Unix(t, "Unix file permissions")
	dir := t.TempDir()
	file, seed := filepath.Join(dir, NodeFile), filepath.Join(dir, SeedFile)
	require.NoError(t, os.WriteFile(file, []byte("schema: 1\nnode: 2\n"), 0o644))
	keys := make([]*Keys, 8)
	var all sync.WaitGroup
	for i := range keys {
		all.Go(func() { keys[i], _ = KeysOf(file, CurrentKeys) })
	}
	all.Wait()
	for _, k := range keys {
		require.NotNil(t, k)
		require.Equal(t, keys[0], k)
	}
	text, err := os.ReadFile(seed)
	require.NoError(t, err)
	require.Len(t, strings.TrimSpace(string(text)), 64)
	require.NotContains(t, keys[0].String(), strings.TrimSpace(string(text)))
	info, err := os.Stat(seed)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	again, err := ParseKeys(keys[0].String())
	require.NoError(t, err)
	require.Equal(t, *keys[0], again)
	left, err := filepath.Glob(seed + "*")
	require.NoError(t, err)
	require.Equal(t, []string{seed}, left)

	next, err := KeysOf(file, NextKeys)
	require.NoError(t, err)
	require.NotEqual(t, keys[0], next)
	require.FileExists(t, seed+NextSuffix)
	_, err = KeysOf(file, "last")
	require.Error(t, err)

	_, err = ParseKeys("tls: 12\n")
	require.Error(t, err)
	require.NoError(t, os.WriteFile(seed, []byte("no secret\n"), 0o600))
	_, err = KeysOf(file, CurrentKeys)
	require.ErrorContains(t, err, "64 hexadecimal digits", "a corrupt seed is not replaced")
}
