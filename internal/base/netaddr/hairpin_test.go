// SPDX-License-Identifier: Apache-2.0

package netaddr

import (
	"net"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDialReachesClaimedAddressWithoutHairpinNAT(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs abstract sockets")
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	public := "not..resolvable:" + port
	_, err = Dial(t.Context(), new(net.Dialer), public)
	require.Error(t, err)
	ln = Claim(ln, public)
	conn, err := Dial(t.Context(), new(net.Dialer), public)
	require.NoError(t, err)
	require.NoError(t, conn.Close())
	require.NoError(t, ln.Close())
	require.False(t, isClaimed(public))
}
