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

// Direct returns a connection that reads and writes as c does, with system calls that the runtime is not told
// of. Connections that are not TCP are returned as they are.
func Direct(c net.Conn) net.Conn {
	t, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return c // it is closed; whoever uses it will learn that
	}
	d := &direct{TCPConn: t, raw: raw}
	d.in.try, d.out.try = d.in.read, d.out.write
	return d
}

type direct struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// transfer is a read or write under way. try is one of its methods, made once and not for each call.
type transfer struct {
	mu    sync.Mutex
	b     []byte
	n     int
	errno syscall.Errno
	try   func(fd uintptr) bool
}

// read takes what is there; false says that nothing is.
func (t *transfer) read(fd uintptr) bool {
	for {
		n, _, errno := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(unsafe.SliceData(t.b))), uintptr(len(t.b)))
		switch errno {
		case 0:
			t.n = int(n)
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

// write hands over what is left; false says that there is no room for all of it.
func (t *transfer) write(fd uintptr) bool {
	for t.n < len(t.b) {
		rest := t.b[t.n:]
		n, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(unsafe.SliceData(rest))), uintptr(len(rest)))
		switch errno {
		case 0:
			t.n += int(n)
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

// do runs a transfer on the socket: how is Read or Write of raw, which wait until there is something to do.
func (t *transfer) do(b []byte, name string, how func(func(uintptr) bool) error) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b, t.n, t.errno = b, 0, 0
	err := how(t.try)
	t.b = nil
	if err == nil && t.errno != 0 {
		err = os.NewSyscallError(name, t.errno)
	}
	return t.n, err
}

// Read implements net.Conn.
func (d *direct) Read(b []byte) (int, error) { return d.in.take(b, d.raw) }

// take reads what is there, or waits for something.
func (t *transfer) take(b []byte, from syscall.RawConn) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := t.do(b, "read", from.Read)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Reader returns a reader of a file that the poller watches, such as a timer of the system, with the same kind of calls.
func Reader(f *os.File) (io.Reader, error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return nil, err
	}
	r := &reader{raw: raw}
	r.in.try = r.in.read
	return r, nil
}

type reader struct {
	raw syscall.RawConn
	in  transfer
}

// Read implements io.Reader.
func (r *reader) Read(b []byte) (int, error) { return r.in.take(b, r.raw) }

// Write implements net.Conn.
func (d *direct) Write(b []byte) (int, error) { return d.out.do(b, "write", d.raw.Write) }
