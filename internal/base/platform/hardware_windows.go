// SPDX-License-Identifier: Apache-2.0

package platform

import (
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

// memoryStatus is MEMORYSTATUSEX.
type memoryStatus struct {
	length, _     uint32
	totalPhysical uint64
	_             [6]uint64
}

// ReadHardware describes this machine.
func ReadHardware() Hardware {
	memory := memoryStatus{length: uint32(unsafe.Sizeof(memoryStatus{}))}
	read := windows.NewLazySystemDLL("kernel32.dll").NewProc("GlobalMemoryStatusEx")
	_, _, _ = read.Call(uintptr(unsafe.Pointer(&memory)))
	v := windows.RtlGetVersion()
	return Hardware{
		CPU:         os.Getenv("PROCESSOR_IDENTIFIER"),
		Kernel:      fmt.Sprintf("%d.%d.%d", v.MajorVersion, v.MinorVersion, v.BuildNumber),
		MemoryBytes: int64(memory.totalPhysical),
	}
}
