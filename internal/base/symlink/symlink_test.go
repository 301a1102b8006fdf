// SPDX-License-Identifier: Apache-2.0

//go:build unix

package symlink

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTargetIsTheFileThatAWriteReaches(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	require.NoError(t, os.MkdirAll("data/inner", 0o700))
	for link, target := range map[string]string{
		"absolute": filepath.Join(dir, "relative"), "relative": "data/file", "inner": "data/inner",
		"data/inner/up": "../file", "loop": "loop",
	} {
		require.NoError(t, os.Symlink(target, link))
	}
	for _, path := range []string{"data/file", "relative", "absolute", "inner/up"} {
		target, err := Target(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile("temp", nil, 0o600))
		require.NoError(t, os.Rename("temp", target))
		require.NoError(t, os.Remove("data/file"), path)
	}
	_, err := Target("loop")
	require.ErrorContains(t, err, "check them for a loop")
}
