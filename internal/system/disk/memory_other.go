// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package disk

// InMemory returns false, because RAM disks are recognised only on Linux.
func InMemory(string) bool { return false }
