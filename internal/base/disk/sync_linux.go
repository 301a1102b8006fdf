// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"os"
	"syscall"
)

// syncData syncs a file without its timestamps, which would cost a journal write each time.
func syncData(f *os.File) error {
	for {
		if err := syscall.Fdatasync(int(f.Fd())); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

// allocate reserves the space up front, so that a full disk is detected here and not in the middle of a write.
func allocate(f *os.File, size int64) error {
	for size > 0 {
		err := syscall.Fallocate(int(f.Fd()), 0, 0, size)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.ENOSYS) {
			return f.Truncate(size)
		}
		return err
	}
	return nil
}
