// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package disk

// FileSystem returns "", because file system types are recognised only on Linux.
func FileSystem(string) string { return "" }
