// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLongSocketPathNeedsNoProcFS(t *testing.T) {
	defer func(dir string) { descriptorDir = dir }(descriptorDir)
	descriptorDir = filepath.Join(t.TempDir(), "missing")
	dir := filepath.Join(t.TempDir(), strings.Repeat("x", maxSocketPathBytes))
	require.NoError(t, os.Mkdir(dir, 0o700))
	ln, err := new(Control).listen(dir)
	require.NoError(t, err)
	defer ln.Close()
	_, err = new(Control).listen(dir)
	require.ErrorIs(t, err, ErrRunning)
}
