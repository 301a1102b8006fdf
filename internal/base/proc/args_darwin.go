// SPDX-License-Identifier: Apache-2.0

package proc

import "golang.org/x/sys/unix"

// sysctlArgs returns a block that contains the NUL-terminated arguments of a process, or nil.
func sysctlArgs(pid int) []byte {
	args, _ := unix.SysctlRaw("kern.procargs2", pid)
	return args
}
