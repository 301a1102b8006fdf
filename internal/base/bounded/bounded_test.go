// SPDX-License-Identifier: Apache-2.0

package bounded

import (
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadFileAcceptsExactlyTheLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	_, err := ReadFile(path, 5)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NoError(t, os.WriteFile(path, []byte("12345"), 0o600))
	data, err := ReadFile(path, 5)
	require.NoError(t, err)
	require.Equal(t, "12345", string(data))
	_, err = ReadFile(path, 4)
	require.ErrorContains(t, err, path+": the file is larger than 4 bytes")
}

func TestReadAllStopsAnEndlessStream(t *testing.T) {
	_, err := ReadAll("noise", rand.Reader, 1000)
	require.ErrorContains(t, err, "noise: the file is larger than 1000 bytes")
}
