// SPDX-License-Identifier: Apache-2.0

package exchange

import (
	"crypto/x509"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatusBoundsAndCleansTheNamesInAHubsCertificate(t *testing.T) {
	certificate := &x509.Certificate{DNSNames: []string{"\x1b[2J\nfingerprint  0", strings.Repeat("a", 10_000)}}
	u := &Uplink{hubPortals: make([]*hubPortal, 1), lastErrors: []error{x509.HostnameError{Certificate: certificate, Host: "hub"}}}
	require.Regexp(t, `^x509: \PC{1,500}$`, u.Status().Problem)
}
