// SPDX-License-Identifier: Apache-2.0

package netaddr

import (
	"context"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestListenerFollowsItsName(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs several loopback addresses")
	}
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	_, port, _ := net.SplitHostPort(socket.Addr().String())
	ctx, cancel := context.WithCancel(t.Context())
	l := &namedListener{socket: socket, cancel: cancel, logger: slog.New(slog.DiscardHandler)}
	accepted := make(chan error, 1)
	accept := func() {
		conn, err := l.Accept()
		if err == nil {
			err = conn.Close()
		}
		accepted <- err
	}
	for _, step := range []struct{ resolved, missing, want string }{
		{"127.0.0.2 127.0.0.1", "", "127.0.0.1"},
		{"::1 127.0.0.2", "", "127.0.0.2"},
		{"0.0.0.0", "", "127.0.0.2"},
		{"127.0.0.3", "127.0.0.3", "127.0.0.2"},
		{"127.0.0.2 127.0.0.3", "127.0.0.2", "127.0.0.3"},
	} {
		go accept()
		l.config.Control = func(_, address string, _ syscall.RawConn) error {
			if strings.HasPrefix(address, step.missing+":") {
				return syscall.EADDRNOTAVAIL
			}
			return nil
		}
		var addresses []net.IPAddr
		for text := range strings.FieldsSeq(step.resolved) {
			addresses = append(addresses, net.IPAddr{IP: net.ParseIP(text)})
		}
		require.Equal(t, step.resolved == step.missing, l.rebind(ctx, addresses) != nil, step)
		require.Equal(t, net.JoinHostPort(step.want, port), l.Addr().String())
		conn, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		require.NoError(t, <-accepted)
		require.NoError(t, conn.Close())
	}
	require.ErrorIs(t, socket.Close(), net.ErrClosed)
	go accept()
	require.NoError(t, l.Close())
	require.ErrorIs(t, <-accepted, net.ErrClosed)
	require.Error(t, l.rebind(ctx, []net.IPAddr{{IP: net.IPv4(127, 0, 0, 1)}}), "a closed listener must not reopen")
}
