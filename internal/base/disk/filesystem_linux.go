// SPDX-License-Identifier: Apache-2.0

package disk

import "syscall"

// FileSystem returns the file system type of a path, or "" if it is unknown.
func FileSystem(path string) string {
	var st syscall.Statfs_t
	if syscall.Statfs(path, &st) != nil {
		return ""
	}
	return FileSystemName(int64(st.Type))
}
