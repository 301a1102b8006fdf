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

// certificate wraps a key. Peers ignore its other fields, so neither side needs a correct clock.
func certificate(seed [32]byte) []tls.Certificate {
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

// ServerTLS returns a device's configuration. The handler checks PeerKey, so that it can give a reason.
func ServerTLS(seed [32]byte) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: certificate(seed), ClientAuth: tls.RequestClientCert,
		SessionTicketsDisabled: true,
	}
}

// ErrWrongKey reports that a peer does not have the device's key.
var ErrWrongKey = errors.New("the peer's key is not the device's key in the ledger " +
	"(the address is outdated, or the device still uses a replaced key)")

// ClientTLS returns the configuration of a caller of the device with a public key. A nil seed calls anonymously.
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
		c.Certificates = certificate(*seed)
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
