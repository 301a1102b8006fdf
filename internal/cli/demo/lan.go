// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cli/command"
)

// localNetwork is the TLS identity of a demo that other machines can reach.
type localNetwork struct {
	hosts             []net.IP // the first address is the one that is advertised
	certFile, keyFile string   // file paths
	leafCert          *x509.Certificate
}

// certSubject is the common name of the demo's own certificates. The demo refuses to replace a certificate with
// another name.
const certSubject = "edgebft demo"

// lanHosts returns the addresses at which a listener on host is reachable. The addresses of the interface with the
// default route come first.
func lanHosts(host string) (hosts []net.IP, err error) {
	if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() {
		return []net.IP{ip}, nil
	} else if ip == nil && host != "" {
		return nil, fmt.Errorf("%q is not an IP address; use --listen :PORT or --listen IP:PORT", host)
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	routes, _ := os.ReadFile("/proc/net/route") // optional: it only affects the order of the addresses
	var others []net.IP
	for _, in := range interfaces {
		addresses, err := in.Addrs()
		if err != nil || in.Flags&net.FlagRunning == 0 {
			continue
		}
		for _, a := range addresses {
			switch n, ok := a.(*net.IPNet); {
			case !ok || n.IP.To4() == nil || !n.IP.IsGlobalUnicast():
			case strings.Contains(string(routes), "\n"+in.Name+"\t00000000\t"):
				hosts = append(hosts, n.IP)
			default:
				others = append(others, n.IP)
			}
		}
	}
	if hosts = append(hosts, others...); len(hosts) == 0 {
		return nil, errors.New("this machine has no IPv4 network address; connect it to a network, or use --listen IP:PORT")
	}
	return hosts, nil
}

// ensureCertificate loads the demo's certificate. It issues a new certificate if the old one is missing, expires within
// a month, or does not cover every address in l.hosts.
func (l *localNetwork) ensureCertificate(dir string, now time.Time) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	l.certFile, l.keyFile = filepath.Join(dir, "lan.crt"), filepath.Join(dir, "lan.key")
	pair, err := httpserver.LoadKeyPair(l.certFile, l.keyFile)
	if err != nil {
		return l.issueCertificate(now)
	}
	l.leafCert = pair.Leaf
	lacks := func(ip net.IP) bool { return l.leafCert.VerifyHostname(ip.String()) != nil }
	switch {
	case l.leafCert.Subject.CommonName != certSubject:
		return command.UsageError{Err: fmt.Errorf("%s was not issued by the demo; move it and its key elsewhere, "+
			"and use them with edgebft portal serve --tls-certificate", l.certFile)}
	case now.Before(l.leafCert.NotBefore), now.AddDate(0, 1, 0).After(l.leafCert.NotAfter),
		slices.ContainsFunc(l.hosts, lacks):
		return l.issueCertificate(now)
	}
	return nil
}

// issueCertificate writes a self-signed certificate. The certificate is not a CA, so even if a user trusts it, it
// cannot be used to impersonate other web sites. The key is ECDSA, because browsers reject Ed25519.
func (l *localNetwork) issueCertificate(now time.Time) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: certSubject}, NotBefore: now.AddDate(0, 0, -1), NotAfter: now.AddDate(1, 0, 0),
		DNSNames: []string{"localhost"}, IPAddresses: append([]net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}, l.hosts...),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if l.leafCert, err = x509.ParseCertificate(der); err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(l.keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600),
		os.WriteFile(l.certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644))
}

// trustCertificate sets SSL_CERT_FILE and NO_PROXY, so that the simulated participants can verify the portal and reach
// it directly. It must run before the process's first HTTP request, because the standard library reads these
// environment variables only once.
func (l *localNetwork) trustCertificate() error {
	return errors.Join(os.Setenv("SSL_CERT_FILE", l.certFile), os.Setenv("NO_PROXY", "*"))
}

// listenHost returns the address on which the broker and devices listen.
func (l *localNetwork) listenHost() string {
	if l.leafCert == nil {
		return "127.0.0.1"
	}
	return l.hosts[0].String()
}

// urls returns the URLs of the demo's web page, given the portal's listen address.
func (l *localNetwork) urls(address string) (urls []string) {
	_, port, _ := net.SplitHostPort(address)
	for _, ip := range l.hosts {
		urls = append(urls, "https://"+net.JoinHostPort(ip.String(), port))
	}
	return urls
}

func (l *localNetwork) fingerprint() string { return fmt.Sprintf("% X", sha256.Sum256(l.leafCert.Raw)) }

func (l *localNetwork) printInstructions(w io.Writer, urls []string) {
	if l.hosts[0].IsLoopback() {
		fmt.Fprintln(w, "Only this machine can reach a loopback address; for phones, use --listen :PORT.")
	} else {
		fmt.Fprintf(w, "On a phone, open %s. Anyone on the network can stop a validator there.\n", strings.Join(urls, " or "))
	}
	fmt.Fprintf(w, "Browsers warn of the self-signed certificate. Accept it if its SHA-256 fingerprint is\n  %s\n", l.fingerprint())
	fmt.Fprintf(w, "For commands, export SSL_CERT_FILE=%q and add --portal %s\n", l.certFile, urls[0])
}
