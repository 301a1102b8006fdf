// SPDX-License-Identifier: Apache-2.0

package sockets

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// Direct wraps a TCP connection so that it reads and writes with raw system calls, which do not notify the Go runtime.
// Other connections are returned unchanged.
func Direct(c net.Conn) net.Conn {
	t, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return c // the connection is closed, which its next use will report
	}
	d := &directConn{TCPConn: t, raw: raw}
	d.in.trySyscall, d.out.trySyscall = d.in.read, d.out.write
	return d
}

type directConn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// transfer is a read or write in progress. The field trySyscall caches the method value t.read or t.write, which would
// otherwise be allocated for each call.
type transfer struct {
	mu         sync.Mutex
	buf        []byte
	bytesDone  int
	errno      syscall.Errno
	trySyscall func(fd uintptr) bool
}

// read reads the available bytes. It returns false if the call would block.
func (t *transfer) read(fd uintptr) bool {
	for {
		n, _, errno := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(unsafe.SliceData(t.buf))), uintptr(len(t.buf)))
		switch errno {
		case 0:
			t.bytesDone = int(n)
			return true
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		default:
			t.errno = errno
			return true
		}
	}
}

// write writes the remaining bytes. It returns false if the socket buffer fills up first.
func (t *transfer) write(fd uintptr) bool {
	for t.bytesDone < len(t.buf) {
		rest := t.buf[t.bytesDone:]
		n, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(unsafe.SliceData(rest))), uintptr(len(rest)))
		switch errno {
		case 0:
			t.bytesDone += int(n)
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		default:
			t.errno = errno
			return true
		}
	}
	return true
}

// do runs a transfer on the socket. rawOp is RawConn.Read or RawConn.Write, which waits until the socket is ready.
func (t *transfer) do(b []byte, name string, rawOp func(func(uintptr) bool) error) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf, t.bytesDone, t.errno = b, 0, 0
	err := rawOp(t.trySyscall)
	t.buf = nil
	if err == nil && t.errno != 0 {
		err = os.NewSyscallError(name, t.errno)
	}
	return t.bytesDone, err
}

// Read implements net.Conn.
func (d *directConn) Read(b []byte) (int, error) { return d.in.readFrom(b, d.raw) }

// readFrom reads into b, and blocks until data is available.
func (t *transfer) readFrom(b []byte, from syscall.RawConn) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := t.do(b, "read", from.Read)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Reader returns a reader that uses raw system calls, like Direct. The file must be managed by the runtime's poller,
// for example a kernel timer.
func Reader(f *os.File) (io.Reader, error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return nil, err
	}
	r := &reader{raw: raw}
	r.in.trySyscall = r.in.read
	return r, nil
}

type reader struct {
	raw syscall.RawConn
	in  transfer
}

// Read implements io.Reader.
func (r *reader) Read(b []byte) (int, error) { return r.in.readFrom(b, r.raw) }

// Write implements net.Conn.
func (d *directConn) Write(b []byte) (int, error) { return d.out.do(b, "write", d.raw.Write) }
