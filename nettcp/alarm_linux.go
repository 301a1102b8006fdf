// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"io"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/edgebft/edgebft/internal/base/sockets"
)

// preciseTimer is a high-resolution kernel timer (timerfd) that wakes the Go runtime's poller.
type preciseTimer struct {
	fd   int
	file *os.File
	in   io.Reader
}

// newPreciseTimer returns nil if the timer cannot be created. The caller then falls back to Go's timers.
func newPreciseTimer() *preciseTimer {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil
	}
	f := &preciseTimer{fd: fd, file: os.NewFile(uintptr(fd), "timer")}
	if f.in, err = sockets.Reader(f.file); err != nil {
		f.close()
		return nil
	}
	return f
}

// set arms the timer to expire after d, which must be at least 1 ns.
func (f *preciseTimer) set(d time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}
	// The call never blocks, so it can bypass the Go scheduler; see package sockets.
	if _, _, errno := unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, uintptr(f.fd), 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0); errno != 0 {
		panic("nettcp: cannot set a timer: " + errno.Error()) // unreachable: the time and descriptor are valid
	}
}

// wait blocks until the timer expires. It returns false if the timer is closed.
func (f *preciseTimer) wait() bool {
	var b [8]byte
	_, err := f.in.Read(b[:]) // the expiry count is not needed, because the caller rechecks the time
	return err == nil
}

func (f *preciseTimer) close() { _ = f.file.Close() }
