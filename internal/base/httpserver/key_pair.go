// SPDX-License-Identifier: Apache-2.0

package httpserver

import (
	"crypto/tls"
	"net"
	"net/http"

	"github.com/edgebft/edgebft/internal/base/bounded"
)

// LoadKeyPair is like tls.LoadX509KeyPair, but limits the size of the files.
func LoadKeyPair(certificateFile, keyFile string) (tls.Certificate, error) {
	certificate, err := bounded.ReadFile(certificateFile, bounded.Small)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := bounded.ReadFile(keyFile, bounded.Small)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
}

// ServeTLS is like the method of s, but loads the files with [LoadKeyPair]. It replaces s.TLSConfig.
func ServeTLS(s *http.Server, ln net.Listener, certificateFile, keyFile string) error {
	pair, err := LoadKeyPair(certificateFile, keyFile)
	if err != nil {
		return err
	}
	s.TLSConfig = &tls.Config{Certificates: []tls.Certificate{pair}}
	return s.ServeTLS(ln, "", "")
}
