// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// With Config.Since, a machine with a wrong date keeps working. With Config.Back, a cluster keeps working although all
// its certificates have expired.
func TestCertificateValidationTime(t *testing.T) {
	const day = 24 * time.Hour
	for _, tc := range []struct {
		name   string
		issued time.Duration // age of the certificates, which are valid for a day
		change func(*Config)
	}{
		{"a clock that begins in 1970", 0, func(cfg *Config) {
			cfg.Clock, cfg.Since = func() time.Time { return time.Unix(100, 0) }, time.Now()
		}},
		{"everything has expired", 100 * day, func(cfg *Config) { cfg.Back = 100 * day }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, 4, nil, 2)
			now := time.Now().Add(-tc.issued)
			var err error
			c.authority, err = NewAuthority("test", now, day)
			require.NoError(t, err)
			c.dir.Authority = c.authority.Certificate
			c.configureClients = func(cfg *Config) {
				cfg.Identity, err = c.authority.Issue(cfg.Identity.First, seedOf(cfg.Identity.First), now, day)
				require.NoError(t, err)
				tc.change(cfg)
			}
			for i := range c.n {
				c.start(i, c.configureClients)
			}
			c.requireServed(0)
		})
	}
}

func TestRenew(t *testing.T) {
	c := newCluster(t, 4, nil, 2)
	h, err := New(c.hostConfig(0))
	require.NoError(t, err)
	next, err := NewAuthority("next", time.Now(), certValidity)
	require.NoError(t, err)
	certificate := func(a *Authority, of protocols.NodeID, now time.Time) *x509.Certificate {
		id, err := a.Issue(of, seedOf(of), now, time.Hour)
		require.NoError(t, err)
		x, err := x509.ParseCertificate(id.Certificate.Certificate[0])
		require.NoError(t, err)
		return x
	}
	old, both := []*x509.Certificate{c.authority.Certificate}, []*x509.Certificate{c.authority.Certificate, next.Certificate}
	now := time.Now()
	for _, tc := range []struct {
		name  string
		own   *x509.Certificate
		trust []*x509.Certificate
		wrong string
	}{
		{"no authority", certificate(c.authority, 0, now), nil, "no CA certificate"},
		{"another key", certificate(c.authority, 1, now), old, "does not match the key of replica 0"},
		{"unknown authority", certificate(next, 0, now), old, "unknown authority"},
		{"expired", certificate(c.authority, 0, now.Add(-2*time.Hour)), old, "expired"},
		{"renewed", certificate(c.authority, 0, now), both, ""},
		{"next authority", certificate(next, 0, now), both, ""},
		{"old one retired", certificate(next, 0, now), both[1:], ""},
	} {
		before, _ := h.Certificates()
		err := h.Renew(tc.own, tc.trust)
		after, trusted := h.Certificates()
		if tc.wrong != "" {
			require.ErrorContains(t, err, tc.wrong, tc.name)
			require.True(t, before.Equal(after), tc.name)
			continue
		}
		require.NoError(t, err, tc.name)
		require.True(t, tc.own.Equal(after), tc.name)
		require.Equal(t, tc.trust, trusted, tc.name)
	}
}
