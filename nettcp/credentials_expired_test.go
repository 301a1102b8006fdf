// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHostWithAnExpiredCertificateAcceptsAnotherCA(t *testing.T) {
	later := time.Now().AddDate(100, 0, 0)
	h := newCluster(t, 4, nil, 1).start(0, func(cfg *Config) { cfg.Since = later })
	next, err := NewAuthorityBetween("next", time.Now(), later.Add(time.Hour))
	require.NoError(t, err)
	own, trusted := h.Certificates()
	require.ErrorContains(t, h.Renew(own, []*x509.Certificate{next.Certificate}), "peers would reject")
	require.NoError(t, h.Renew(own, append(trusted, next.Certificate)))
	_, trusted = h.Certificates()
	require.Len(t, trusted, 2)
}
