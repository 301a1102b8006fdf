// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// credentials holds the process's certificate and the CAs that it trusts. The value is replaced rather than modified,
// because a handshake may be using it.
type credentials struct {
	ownCert     *x509.Certificate
	chain       tls.Certificate
	authorities []*x509.Certificate
	caPool      *x509.CertPool
}

func newCredentials(chain tls.Certificate, authorities []*x509.Certificate) (*credentials, error) {
	own, err := x509.ParseCertificate(chain.Certificate[0])
	if err != nil {
		return nil, err
	}
	c := &credentials{ownCert: own, chain: chain, authorities: authorities, caPool: x509.NewCertPool()}
	for _, a := range authorities {
		c.caPool.AddCert(a)
	}
	return c, nil
}

// onlyAddsCAsTo reports whether c differs from old only by additional CAs.
func (c *credentials) onlyAddsCAsTo(old *credentials) bool {
	n := len(old.authorities)
	return c.ownCert.Equal(old.ownCert) && len(c.authorities) > n && slices.EqualFunc(c.authorities[:n], old.authorities, (*x509.Certificate).Equal)
}

// certValidationTime returns the time against which certificates are validated. It may be later than the wall clock, so
// that a machine that boots with an old date does not reject all its peers. Moving the time forward is safe: keys are
// pinned in the directory, so a certificate's NotBefore adds no protection.
func (h *Host) certValidationTime() time.Time {
	now := h.wallClock()
	if now.Before(h.cfg.Since) {
		now = h.cfg.Since
	}
	now = now.Add(-h.cfg.Back)
	// The real time cannot be earlier than the NotBefore date of this process's own certificate.
	if c := h.credentials.Load(); c != nil && now.Before(c.ownCert.NotBefore) {
		now = c.ownCert.NotBefore
	}
	return now
}

// Renew replaces this process's certificate and trusted CAs for all new connections. Open connections remain until they
// reach their maximum age (Limits.Life). If the cluster would not accept the certificate, Renew returns an error and
// changes nothing. A call that only adds CAs is always accepted, because that is the first step in replacing an expired
// CA.
func (h *Host) Renew(own *x509.Certificate, authorities []*x509.Certificate) error {
	if len(authorities) == 0 {
		return errors.New("nettcp: no CA certificate")
	}
	if key, _ := own.PublicKey.(ed25519.PublicKey); string(key) != string(h.self.TLS[:]) {
		return fmt.Errorf("nettcp: the certificate does not match the key of %s", h.self)
	}
	c, err := newCredentials(tls.Certificate{Certificate: [][]byte{own.Raw}, PrivateKey: h.cfg.Identity.Certificate.PrivateKey}, authorities)
	if err != nil {
		return fmt.Errorf("nettcp: %w", err)
	}
	if _, err := own.Verify(x509.VerifyOptions{Roots: c.caPool, DNSName: serverName, CurrentTime: h.certValidationTime()}); err != nil && !c.onlyAddsCAsTo(h.credentials.Load()) {
		return fmt.Errorf("nettcp: peers would reject the certificate: %w", err)
	}
	h.credentials.Store(c)
	return nil
}

// Certificates returns this process's certificate and the certificates of the CAs that it trusts.
func (h *Host) Certificates() (own *x509.Certificate, authorities []*x509.Certificate) {
	c := h.credentials.Load()
	return c.ownCert, c.authorities
}

// tlsConfig returns the TLS configuration for either side of one connection. The callback verified receives the member
// that the handshake has authenticated.
func (h *Host) tlsConfig(verified func(*Member)) *tls.Config {
	c := h.credentials.Load()
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Time:         h.certValidationTime,
		Certificates: []tls.Certificate{c.chain},
		RootCAs:      c.caPool, ClientCAs: c.caPool, ServerName: serverName, ClientAuth: tls.RequireAndVerifyClientCert,
		// A leaf has no reliable clock, so it skips standard verification, which checks dates. This is safe because a leaf
		// only dials, and VerifyConnection pins the relay's key.
		InsecureSkipVerify: h.isLeaf(),
		// Disable session tickets, because they would admit a peer based on an earlier handshake.
		SessionTicketsDisabled: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if s.NegotiatedProtocol == epochExchangeProtocol {
				return nil
			}
			key, _ := s.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
			m := h.memberByKey(key)
			if m == nil {
				m = h.guestOf(s.PeerCertificates[0])
			}
			if m == nil {
				return fmt.Errorf("the key of certificate %q is not in the directory of the cluster", s.PeerCertificates[0].Subject.CommonName)
			}
			verified(m)
			return nil
		},
	}
}
