// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func createOldFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte("old"), 0o600))
	return path
}

func readContent(t *testing.T, path string) string {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

func TestWriteAtomicSyncsFileThenRenamesThenSyncsDirectory(t *testing.T) {
	path := createOldFile(t)
	var syncs []string
	record := func(f *os.File) error {
		syncs = append(syncs, filepath.Clean(f.Name())+" "+readContent(t, path))
		return nil
	}
	require.NoError(t, writeAtomic(path, AtomicOptions{TempName: "file.part"}, Bytes([]byte("new")), record))
	require.Equal(t, []string{path + ".part old", filepath.Dir(path) + " new"}, syncs)

	require.NoError(t, writeAtomic(path, AtomicOptions{NoSync: true}, Bytes([]byte("newer")), record))
	require.Len(t, syncs, 2)
	require.Equal(t, "newer", readContent(t, path))
}

func TestWriteAtomicLeavesNoPartialFile(t *testing.T) {
	for name, c := range map[string]struct {
		write, syncFile, syncDir, want error
		content                        string
	}{
		"full disk":                  {write: syscall.ENOSPC, want: syscall.ENOSPC, content: "old"},
		"failed file sync":           {syncFile: syscall.EIO, want: syscall.EIO, content: "old"},
		"failed directory sync":      {syncDir: syscall.EIO, want: syscall.EIO, content: "new"},
		"unsupported directory sync": {syncDir: syscall.EINVAL, content: "new"},
	} {
		path := createOldFile(t)
		require.NoError(t, os.WriteFile(path+".tmp", []byte("left by a crash"), 0o600))
		err := writeAtomic(path, AtomicOptions{}, func(w io.Writer) error {
			require.NoError(t, Bytes([]byte("new"))(w))
			return c.write
		}, func(f *os.File) error {
			if f.Name() == path+".tmp" {
				return c.syncFile
			}
			return c.syncDir
		})
		require.ErrorIs(t, err, c.want, name)
		require.Equal(t, c.content, readContent(t, path), name)
		require.NoFileExists(t, path+".tmp", name)
	}
}
