// SPDX-License-Identifier: Apache-2.0

package platform

import "golang.org/x/sys/unix"

// ReadHardware describes this machine.
func ReadHardware() Hardware {
	cpu, _ := unix.Sysctl("machdep.cpu.brand_string")
	kernel, _ := unix.Sysctl("kern.osrelease")
	memory, _ := unix.SysctlUint64("hw.memsize")
	return Hardware{CPU: cpu, Kernel: kernel, MemoryBytes: int64(memory)}
}
