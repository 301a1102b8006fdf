// SPDX-License-Identifier: Apache-2.0

//go:build unix

package frontend

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// permitsWrites also detects a file system that has turned read-only after an error. Recent Linux kernels then refuse to
// open a file for writing, although access(2) still succeeds.
func permitsWrites(dir string) bool {
	f, err := os.OpenFile(filepath.Join(dir, URLFile), os.O_WRONLY, 0)
	if err == nil {
		err = f.Close()
	}
	const writeOK = 2 // W_OK
	return !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.EIO) && syscall.Access(dir, writeOK) == nil
}
