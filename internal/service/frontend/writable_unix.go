// SPDX-License-Identifier: Apache-2.0

//go:build unix

package frontend

import "syscall"

// permitsWrites also detects a file system that the kernel has remounted read-only after an error.
func permitsWrites(dir string) bool {
	const writeOK = 2 // W_OK of access(2)
	return syscall.Access(dir, writeOK) == nil
}
