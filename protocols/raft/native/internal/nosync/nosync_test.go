// SPDX-License-Identifier: Apache-2.0

package nosync

import (
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft-wal/types"
	"github.com/stretchr/testify/require"
)

// failingSyncFS is a file system in memory whose disk cannot sync.
type failingSyncFS struct {
	types.VFS
	written []byte
}

func (b *failingSyncFS) Create(string, string, uint64) (types.WritableFile, error) {
	return &brokenFile{fileSystem: b}, nil
}

func (b *failingSyncFS) OpenWriter(_, name string) (types.WritableFile, error) {
	if name != "there" {
		return nil, io.ErrUnexpectedEOF
	}
	return &brokenFile{fileSystem: b}, nil
}

type brokenFile struct {
	types.WritableFile
	fileSystem *failingSyncFS
}

func (f *brokenFile) WriteAt(p []byte, _ int64) (int, error) {
	f.fileSystem.written = append(f.fileSystem.written, p...)
	return len(p), nil
}

func (*brokenFile) Sync() error { return errors.New("a sync") }

// Writes and errors pass through the wrapper, and the underlying files are never synced.
func TestNothingIsSynced(t *testing.T) {
	below := new(failingSyncFS)
	fs := FS{VFS: below}
	made, err := fs.Create("dir", "new", 10)
	require.NoError(t, err)
	opened, err := fs.OpenWriter("dir", "there")
	require.NoError(t, err)
	for _, f := range []types.WritableFile{made, opened} {
		_, err := f.WriteAt([]byte("x"), 0)
		require.NoError(t, err)
		require.NoError(t, f.Sync())
	}
	require.Equal(t, "xx", string(below.written))
	_, err = fs.OpenWriter("dir", "missing")
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}
