// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"os"

	"golang.org/x/sys/unix"
)

// cacheSinglePages disables readahead, which creates large folios, and drops those that a copy of the file has left.
// A failure only costs efficiency.
func cacheSinglePages(f *os.File) {
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM)
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}
