// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"io"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/edgebft/edgebft/internal/system/sockets"
)

// fine is a timer of the kernel that wakes the poller of the runtime on time.
type fine struct {
	fd   int
	file *os.File
	in   io.Reader
}

// newFine returns nil if there is none to be had; its owner then makes do with less.
func newFine() *fine {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil
	}
	f := &fine{fd: fd, file: os.NewFile(uintptr(fd), "timer")}
	if f.in, err = sockets.Reader(f.file); err != nil {
		f.close()
		return nil
	}
	return f
}

// set lets wait return after d, which is at least 1 ns.
func (f *fine) set(d time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}
	// The runtime need not know of a call that never blocks: see package sockets.
	if _, _, errno := unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, uintptr(f.fd), 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0); errno != 0 {
		panic("nettcp: a timer cannot be set: " + errno.Error()) // a bad time or file, neither of which there is
	}
}

// wait returns when the timer has run out, and false when it is closed.
func (f *fine) wait() bool {
	var b [8]byte
	_, err := f.in.Read(b[:]) // the caller looks at the time again
	return err == nil
}

func (f *fine) close() { _ = f.file.Close() }
