// SPDX-License-Identifier: Apache-2.0

package floor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestMain runs the test binary as an echo server if it is invoked as ServerName.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == ServerName {
		if err := Serve(os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

func startServers(t *testing.T, n int) []*Server {
	self, err := os.Executable()
	require.NoError(t, err)
	var out []*Server
	for range n {
		s, err := Start(self, Anywhere)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, s.Stop()) })
		out = append(out, s)
	}
	return out
}

func TestEveryKindIsMeasured(t *testing.T) {
	servers := startServers(t, 3)
	for _, k := range []Kind{TCP, TLS, Woken} {
		took, err := Echoes(servers, k, 128, 50)
		require.NoError(t, err, k.String())
		require.Len(t, took, 50)
		require.True(t, slices.IsSorted(took))
		require.Positive(t, took[0])
	}
	cpu, err := servers[0].CPU()
	require.NoError(t, err)
	require.Positive(t, cpu)
	for _, k := range []Kind{TCP, TLS} {
		d, err := Pipelined(servers[0], k, 128, 1000)
		require.NoError(t, err, k.String())
		require.Positive(t, d)
	}
}

func TestExchangeBetweenServers(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	var pair [2]*Server
	for i := range pair {
		pair[i], err = Start(self, i)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, pair[i].Stop()) })
	}
	for _, connections := range []int{1, 5} {
		wall, cpu, err := Exchange(pair[0], pair[1], connections, 1024, 200)
		require.NoError(t, err)
		require.Positive(t, wall)
		require.Positive(t, cpu, "the servers must have used CPU time")
	}
}

// A server that exits causes an error rather than a hang.
func TestStoppedServerCausesAnError(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	s, err := Start(self, Anywhere)
	require.NoError(t, err)
	c, err := s.dial(TLS, modeHandoff, 64, 2)
	require.NoError(t, err)
	e := newEndpoint(c, 2, 64)
	require.NoError(t, runRoundTrips([]*endpoint{e}, 1))
	require.NoError(t, s.Stop())
	require.ErrorContains(t, runRoundTrips([]*endpoint{e}, 1), "a server ended")
	_, err = Echoes([]*Server{s}, TCP, 64, 1)
	require.Error(t, err)
}

// The client accepts only the server that it has started.
func TestOtherServersAreRefused(t *testing.T) {
	servers := startServers(t, 2)
	servers[0].addrs[listenerTLS] = servers[1].addrs[listenerTLS]
	_, err := Echoes(servers[:1], TLS, 64, 1)
	require.ErrorContains(t, err, "not the server that was started")
	_, err = Start("/bin/true", Anywhere)
	require.ErrorContains(t, err, "is not an echo server")
}
