// SPDX-License-Identifier: Apache-2.0

//go:build unix

package disk

import (
	"errors"
	"os"
	"syscall"
)

const canSyncDir = true

const lockShared, lockExclusive, lockNoWait = syscall.LOCK_SH, syscall.LOCK_EX, syscall.LOCK_NB

func lock(f *os.File, flags int) error {
	err := syscall.Flock(int(f.Fd()), flags)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// Rename is os.Rename.
func Rename(from, to string) error { return os.Rename(from, to) }

// Full reports whether an error means that the disk or the user's quota is full.
func Full(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Space returns the available and the total bytes of a path's file system. As in df, both numbers exclude the file
// system's reserved blocks. Counting those blocks as used could make a half-empty disk seem almost full.
func Space(path string) (free, size uint64, err error) {
	var s syscall.Statfs_t
	err = syscall.Statfs(path, &s)
	free, size = space(&s)
	return free, size, err
}

func space(s *syscall.Statfs_t) (free, size uint64) {
	free = uint64(s.Bavail)
	return free * uint64(s.Bsize), (uint64(s.Blocks) - uint64(s.Bfree) + free) * uint64(s.Bsize)
}
