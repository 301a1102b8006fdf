// SPDX-License-Identifier: Apache-2.0

// Package nosync is a file system for logs of hashicorp/raft-wal that never calls fsync, for clusters with the sync
// policy "never". Logs that must survive the failure of a machine must not use it.
package nosync

import "github.com/hashicorp/raft-wal/types"

// FS is a file system whose files are never synced.
type FS struct{ types.VFS }

// Create implements types.VFS.
func (n FS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := n.VFS.Create(dir, name, size)
	return file{f}, err
}

// OpenWriter implements types.VFS.
func (n FS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := n.VFS.OpenWriter(dir, name)
	return file{f}, err
}

type file struct{ types.WritableFile }

func (file) Sync() error { return nil }
