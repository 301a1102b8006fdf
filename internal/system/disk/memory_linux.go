// SPDX-License-Identifier: Apache-2.0

package disk

import "syscall"

// InMemory reports whether a path is on a tmpfs or ramfs, where a sync costs nothing.
func InMemory(path string) bool {
	const tmpfs, ramfs = 0x01021994, 0x858458f6
	var st syscall.Statfs_t
	return syscall.Statfs(path, &st) == nil && (uint32(st.Type) == tmpfs || uint32(st.Type) == ramfs)
}
