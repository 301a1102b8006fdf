// SPDX-License-Identifier: Apache-2.0

package sockets

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// newConnPair returns both ends of a connection over loopback.
func newConnPair(t *testing.T) (near, far net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	a, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	b, err := l.Accept()
	require.NoError(t, err)
	near, far = Direct(a), Direct(b)
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

// Data that exceeds the socket buffers arrives intact, in both directions at once.
func TestLargeTransfers(t *testing.T) {
	near, far := newConnPair(t)
	data := make([]byte, 16<<20)
	for i := range data {
		data[i] = byte(i * 7 >> 3)
	}
	var all sync.WaitGroup
	for _, c := range []net.Conn{near, far} {
		all.Go(func() {
			n, err := c.Write(data)
			if n != len(data) || err != nil {
				t.Errorf("wrote %d bytes: %v", n, err)
			}
		})
		all.Go(func() {
			got := make([]byte, len(data))
			if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, data) {
				t.Errorf("read other bytes than were written: %v", err)
			}
		})
	}
	all.Wait()
}

func TestEmptyTransfersDeadlinesAndPeerClose(t *testing.T) {
	near, far := newConnPair(t)
	n, err := near.Read(nil)
	require.Zero(t, n)
	require.NoError(t, err)
	n, err = near.Write(nil)
	require.Zero(t, n)
	require.NoError(t, err)

	require.NoError(t, near.SetReadDeadline(time.Now().Add(time.Millisecond)))
	_, err = near.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	var ne net.Error
	require.ErrorAs(t, err, &ne)
	require.True(t, ne.Timeout())
	require.NoError(t, near.SetReadDeadline(time.Time{}))

	_, err = far.Write([]byte("last"))
	require.NoError(t, err)
	require.NoError(t, far.Close())
	got, err := io.ReadAll(near)
	require.NoError(t, err)
	require.Equal(t, "last", string(got))
	for err == nil { // the first write may still succeed, because it is buffered
		_, err = near.Write([]byte("nobody"))
	}
	require.True(t, errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET), "%v", err)
}

// Close interrupts a blocked read.
func TestCloseWhileReading(t *testing.T) {
	near, _ := newConnPair(t)
	read := make(chan error, 1)
	go func() {
		_, err := near.Read(make([]byte, 1))
		read <- err
	}()
	require.NoError(t, near.Close())
	require.ErrorIs(t, <-read, net.ErrClosed)
}

func TestDirectLeavesNonTCPConnectionsUnchanged(t *testing.T) {
	a, b := net.Pipe()
	defer b.Close()
	defer a.Close()
	require.Equal(t, a, Direct(a))
}
