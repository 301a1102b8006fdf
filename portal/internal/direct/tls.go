// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"time"
)

// selfSignedCertificate returns a certificate for the Ed25519 key with the given seed. Peers read only its public key
// and ignore the validity period, so neither side needs a correct clock.
func selfSignedCertificate(seed [32]byte) []tls.Certificate {
	key := ed25519.NewKeyFromSeed(seed[:])
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "edgebft"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err) // the template is constant
	}
	return []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}
}

// ServerTLS returns a device's TLS configuration, which accepts any client key. The HTTP handler checks the key (see
// PeerKey) instead, so that a rejected caller receives a reason.
func ServerTLS(seed [32]byte) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: selfSignedCertificate(seed), ClientAuth: tls.RequestClientCert,
		SessionTicketsDisabled: true,
	}
}

// ErrWrongKey reports that a peer does not have the device's key.
var ErrWrongKey = errors.New("the peer's key is not the device's key in the ledger " +
	"(the address is outdated, or the device still uses a replaced key)")

// ClientTLS returns the TLS configuration for calling the device that has the given public key. The seed is the
// caller's private key; if it is nil, the caller is anonymous.
func ClientTLS(seed *[32]byte, device Key) *tls.Config {
	c := &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // the ledger replaces the certificate authority
		VerifyConnection: func(s tls.ConnectionState) error {
			if key, ok := PeerKey(&s); !ok || key != device {
				return ErrWrongKey
			}
			return nil
		},
	}
	if seed != nil {
		c.Certificates = selfSignedCertificate(*seed)
	}
	return c
}

// PeerKey returns the Ed25519 key with which the peer signed the handshake.
func PeerKey(s *tls.ConnectionState) (Key, bool) {
	if s != nil && len(s.PeerCertificates) > 0 {
		if key, ok := s.PeerCertificates[0].PublicKey.(ed25519.PublicKey); ok {
			return Key(key), true
		}
	}
	return Key{}, false
}
