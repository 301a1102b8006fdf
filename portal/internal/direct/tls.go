// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"sync"
	"time"
)

// selfSignedCertificate returns a certificate for the Ed25519 key with the given seed.
func selfSignedCertificate(seed [32]byte) []tls.Certificate {
	return certificateFor(ed25519.NewKeyFromSeed(seed[:]))
}

// certificateFor returns a self-signed certificate. Peers read only its public key and ignore the validity period, so
// neither side needs a correct clock. A key always has the same certificate, so a browser's exception stays valid.
func certificateFor(key crypto.Signer) []tls.Certificate {
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		panic(err) // both key types are supported
	}
	serial := sha256.Sum256(public)
	template := &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial[:16]), Subject: pkix.Name{CommonName: "edgebft"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC),
	}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key) // nil selects RFC 6979 for ECDSA
	if err != nil {
		panic(err) // the template is constant
	}
	return []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}
}

// ServerTLS returns a device's TLS configuration, which accepts any client key. The HTTP handler checks the key (see
// PeerKey) instead, so that a rejected caller receives a reason.
//
// A client that lacks Ed25519 or TLS 1.3 gets an anonymous connection with an ECDSA certificate. Payers reject that
// certificate, because it does not have the device's key.
func ServerTLS(seed [32]byte) *tls.Config {
	anonymous := sync.OnceValue(func() *tls.Config { return anonymousServerTLS(seed) })
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: selfSignedCertificate(seed), ClientAuth: tls.RequestClientCert,
		SessionTicketsDisabled: true,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if slices.Contains(hello.SignatureSchemes, tls.Ed25519) &&
				slices.Contains(hello.SupportedVersions, tls.VersionTLS13) {
				return nil, nil
			}
			return anonymous(), nil
		},
	}
}

// anonymousServerTLS returns the configuration for browsers and for the TLS libraries of microcontrollers. It requests
// no client certificate.
func anonymousServerTLS(seed [32]byte) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: certificateFor(deriveECDSAKey(seed)), SessionTicketsDisabled: true,
		CipherSuites: []uint16{
			tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
			tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
		},
	}
}

// deriveECDSAKey returns a P-256 key that reveals nothing about the seed.
func deriveECDSAKey(seed [32]byte) *ecdsa.PrivateKey {
	for attempt := 0; ; attempt++ { // one in 2^32 values is out of range
		scalar, err := hkdf.Key(sha256.New, seed[:], nil, fmt.Sprint("edgebft anonymous TLS ", attempt), 32)
		if err != nil {
			panic(err) // the length is constant
		}
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar); err == nil {
			return key
		}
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
