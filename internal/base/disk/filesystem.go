// SPDX-License-Identifier: Apache-2.0

package disk

// fileSystemNames maps the magic numbers of statfs to names.
var fileSystemNames = map[uint32]string{
	0xef53: "ext4", 0x58465342: "xfs", 0x9123683e: "btrfs", 0x01021994: "tmpfs", 0x858458f6: "ramfs",
	0x794c7630: "overlayfs", 0x6969: "nfs", 0x2fc12fc1: "zfs", 0xf2f52010: "f2fs", 0x65735546: "fuse",
}

// FileSystemName returns the name of a Linux file system type, or "" if it is unknown.
func FileSystemName(magic int64) string { return fileSystemNames[uint32(magic)] }

// InMemory reports whether a path is on a tmpfs or ramfs, where a sync costs nothing.
func InMemory(path string) bool {
	kind := FileSystem(path)
	return kind == "tmpfs" || kind == "ramfs"
}
