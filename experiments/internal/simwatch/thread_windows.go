// SPDX-License-Identifier: Apache-2.0

package simwatch

import (
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

var getThreadTimes = windows.NewLazySystemDLL("kernel32.dll").NewProc("GetThreadTimes")

func threadTime() time.Duration {
	var start, end, system, user int64 // in units of 100 ns
	// The call cannot fail for the calling thread.
	_, _, _ = getThreadTimes.Call(uintptr(windows.CurrentThread()), uintptr(unsafe.Pointer(&start)),
		uintptr(unsafe.Pointer(&end)), uintptr(unsafe.Pointer(&system)), uintptr(unsafe.Pointer(&user)))
	return time.Duration(system+user) * 100 * time.Nanosecond
}
