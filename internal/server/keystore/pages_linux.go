// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"os"

	"golang.org/x/sys/unix"
)

// cacheSinglePages makes Linux cache the file in single pages instead of large folios. It disables readahead, which
// creates large folios, and drops any folios left from copying the file. Errors are ignored, because they only cost
// efficiency.
func cacheSinglePages(f *os.File) {
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM)
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}
