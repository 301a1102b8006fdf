// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"math"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// canSyncDir is false because Windows flushes only handles that are open for writing, and os.Open cannot open a
// directory for writing.
const canSyncDir = false

const lockShared, lockExclusive, lockNoWait = 0, windows.LOCKFILE_EXCLUSIVE_LOCK, windows.LOCKFILE_FAIL_IMMEDIATELY

// lock locks a byte far beyond the end of the file, because Windows denies other processes access to locked bytes.
func lock(f *os.File, flags uint32) error {
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, &windows.Overlapped{OffsetHigh: math.MaxInt32})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// Rename is like os.Rename, but retries for about two seconds. Windows refuses a rename while another process, such as
// another shard of an experiment or a virus scanner, has one of the files open.
func Rename(from, to string) error {
	for delay := time.Millisecond; ; delay *= 2 {
		err := os.Rename(from, to)
		inUse := errors.Is(err, windows.ERROR_ACCESS_DENIED) || errors.Is(err, windows.ERROR_SHARING_VIOLATION)
		if !inUse || delay > 2*time.Second {
			return err
		}
		time.Sleep(delay)
	}
}

// Full reports whether an error means that the disk or the user's quota is full.
func Full(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL)
}

// Space returns the available and the total bytes of a directory's file system.
func Space(path string) (free, size uint64, err error) {
	name, err := windows.UTF16PtrFromString(path)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, &size, nil)
	}
	return free, size, err
}
