// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDemoCertificatePersistsWhileValid(t *testing.T) {
	dir, previous := t.TempDir(), ""
	for _, c := range []struct {
		host   string
		day    int
		reused bool
	}{{"127.0.0.2", 0, false}, {"127.0.0.2", 300, true}, {"127.0.0.2", 350, false}, {"127.0.0.3", 350, false}} {
		l := localNetwork{hosts: []net.IP{net.ParseIP(c.host)}}
		require.NoError(t, l.ensureCertificate(dir, time.Now().AddDate(0, 0, c.day)))
		require.Equal(t, c.reused, l.fingerprint() == previous, c)
		require.NoError(t, l.leafCert.VerifyHostname(c.host))
		require.False(t, l.leafCert.IsCA)
		previous = l.fingerprint()
	}
}
