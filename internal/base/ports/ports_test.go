// SPDX-License-Identifier: Apache-2.0

package ports

import (
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFree(t *testing.T) {
	got, err := Free("127.0.0.1", 40)
	require.NoError(t, err)
	require.Len(t, got, 40)
	seen := map[int]bool{}
	for _, p := range got {
		require.GreaterOrEqual(t, p, minPort)
		require.LessOrEqual(t, p, maxPort)
		require.False(t, seen[p])
		seen[p] = true
	}
	// A port with a listener is skipped, even if the search starts at that port.
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(got[0])))
	require.NoError(t, err)
	defer func() { require.NoError(t, l.Close()) }()
	again, err := findFreeFrom("127.0.0.1", got[0]-minPort, 3)
	require.NoError(t, err)
	require.NotContains(t, again, got[0])
	// A reserved port is skipped too, although it has no listener yet.
	again, err = findFreeFrom("127.0.0.1", got[1]-minPort, 3)
	require.NoError(t, err)
	for _, p := range again {
		require.NotContains(t, got, p)
	}
	require.NoError(t, Release(got...))
	again, err = findFreeFrom("127.0.0.1", got[1]-minPort, 1)
	require.NoError(t, err)
	require.Equal(t, got[1:2], again)
	require.NoError(t, Release(again...))
}

func TestNoSuchAddress(t *testing.T) {
	_, err := Free("192.0.2.1", 1)
	require.ErrorContains(t, err, "0 free ports at 192.0.2.1")
}
