// SPDX-License-Identifier: Apache-2.0

//go:build unix

package disk

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSpaceExcludesReservedBlocks(t *testing.T) {
	free, size := space(&syscall.Statfs_t{Bsize: 4096, Blocks: 1000, Bfree: 700, Bavail: 100})
	require.EqualValues(t, 100*4096, free)
	require.EqualValues(t, 400*4096, size)
}

func TestFileModes(t *testing.T) {
	t.Chdir(t.TempDir())
	defer syscall.Umask(syscall.Umask(0o027))
	require.NoError(t, Replace("private", nil))
	require.NoError(t, ReplacePublic("private", nil))
	require.NoError(t, ReplacePublic("public", nil))
	require.NoError(t, Replace("public", nil))
	require.NoError(t, WriteAtomic("default", AtomicOptions{}, Bytes(nil)))
	require.NoError(t, WriteAtomic("masked", AtomicOptions{Perm: 0o666}, Bytes(nil)))
	for name, want := range map[string]os.FileMode{"private": 0o600, "public": 0o644, "default": 0o600, "masked": 0o640} {
		info, err := os.Stat(name)
		require.NoError(t, err)
		require.Equal(t, want, info.Mode(), name)
	}
}
