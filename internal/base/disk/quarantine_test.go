// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestSetAsideNumbersDirectoriesUnderAnyPath(t *testing.T) {
	testenv.Unix(t, "real replicas")
	dir := filepath.Join(t.TempDir(), "site [1]", "data")
	for _, suffix := range []string{".damaged-1", ".damaged-2"} {
		require.NoError(t, os.MkdirAll(dir, 0o700))
		to, err := SetAside(dir)
		require.NoError(t, err)
		require.Equal(t, dir+suffix, to)
	}
}
