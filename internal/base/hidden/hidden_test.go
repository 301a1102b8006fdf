// SPDX-License-Identifier: Apache-2.0

package hidden

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestGlobTakesTheDirectoryLiterally(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "keys [old]")
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{"a.key": {}, "._a.key": {}, "a.txt": {}}))
	paths, err := Glob(dir, "*.key")
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(dir, "a.key")}, paths)
}
