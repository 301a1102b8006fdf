// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/version"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/nettcp"
)

// LastDays is the period before a certificate's expiry in which warnings are logged.
const LastDays = 30 * 24 * time.Hour

// Intervals between reloads of the certificate files, and between expiry warnings.
const (
	certReloadInterval    = time.Minute
	expiryWarningInterval = 24 * time.Hour
)

// ReadCertificates reads a file that contains one or more PEM certificates and nothing else.
func ReadCertificates(path string) ([]*x509.Certificate, error) {
	data, err := bounded.ReadFile(path, bounded.Small)
	if err != nil {
		return nil, err
	}
	var list []*x509.Certificate
	for len(list) == 0 || len(bytes.TrimSpace(data)) > 0 {
		block, rest := pem.Decode(data)
		if block == nil || block.Type != "CERTIFICATE" {
			what := "no certificate"
			if len(list) > 0 {
				what = "other data after a certificate"
			}
			return nil, fmt.Errorf("%s contains %s; expected only PEM blocks of type CERTIFICATE", path, what)
		}
		x, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		list, data = append(list, x), rest
	}
	return list, nil
}

func readCertificate(path string) (*x509.Certificate, error) {
	list, err := ReadCertificates(path)
	if err != nil {
		return nil, err
	}
	if len(list) > 1 {
		return nil, fmt.Errorf("%s contains %d certificates; expected one", path, len(list))
	}
	return list[0], nil
}

// AuthorityFile returns the path of the file with the CA certificates that the cluster trusts.
func (c *Cluster) AuthorityFile() string { return filepath.Join(c.Dir, c.Authority) }

// CertificateFile returns the path of the node's certificate.
func (n *Node) CertificateFile() string { return n.resolvePath(n.Certificate) }

// Issuer returns the CA that signed a certificate, or nil if none of the given CAs signed it.
func Issuer(x *x509.Certificate, authorities []*x509.Certificate) *x509.Certificate {
	for _, a := range authorities {
		if x.CheckSignatureFrom(a) == nil {
			return a
		}
	}
	return nil
}

// Ends returns the time at which a certificate or its CA expires, whichever is earlier. The CA may be nil.
func Ends(x, authority *x509.Certificate) time.Time {
	if authority != nil && authority.NotAfter.Before(x.NotAfter) {
		return authority.NotAfter
	}
	return x.NotAfter
}

// Judge configures the time against which a host checks the validity of certificates, and makes the host look up moved
// replicas in AddressesFile. A board without a clock battery boots with an old date, so the program's build time and
// the cluster's creation time serve as lower bounds for the current time.
func (c *Cluster) Judge(cfg *nettcp.Config, n *Node) {
	cfg.Address = c.movedAddressOf
	cfg.Since, cfg.Back = time.Unix(0, c.Origin), n.CertTimeShift.Std()
	if built := version.Built(); built.After(cfg.Since) {
		cfg.Since = built
	}
	if cfg.Back > 0 && cfg.Logger != nil {
		cfg.Logger.Warn("certificates are validated at an earlier time, so expired ones are accepted; renew them and remove cert_time_shift from the node file", "earlier", cfg.Back.String())
	}
}

// certReloader installs changed certificate files in a running host.
type certReloader struct {
	certFile, caFile string
	host             *nettcp.Host
	logger           *slog.Logger
	lastError        string    // last reload error, which is logged only once
	warnedAt         time.Time // time of the last expiry warning
}

// KeepCertificates reloads the certificate files once a minute until ctx is done. A signal on the channel argument
// triggers an immediate reload. KeepCertificates logs and ignores invalid files, and warns when a certificate is about
// to expire.
func KeepCertificates(ctx context.Context, c *Cluster, n *Node, h *nettcp.Host, logger *slog.Logger, now <-chan os.Signal) {
	if logger == nil {
		logger = slog.Default()
	}
	k := &certReloader{certFile: n.CertificateFile(), caFile: c.AuthorityFile(), host: h, logger: logger}
	for {
		k.reload()
		k.warnOfExpiry(time.Now())
		interval := certReloadInterval
		if own, authorities := h.Certificates(); Ends(own, Issuer(own, authorities)).Before(time.Now()) {
			interval = 5 * time.Second // the process is cut off until it finds the renewed certificate
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		case <-now:
			k.lastError = "" // an explicit reload logs its error again
		}
	}
}

func (k *certReloader) reload() {
	own, err := readCertificate(k.certFile)
	var authorities []*x509.Certificate
	if err == nil {
		authorities, err = ReadCertificates(k.caFile)
	}
	if err == nil {
		used, trusted := k.host.Certificates()
		if own.Equal(used) && slices.EqualFunc(authorities, trusted, (*x509.Certificate).Equal) {
			k.lastError = ""
			return
		}
		err = k.host.Renew(own, authorities)
	}
	if err != nil {
		if k.lastError != err.Error() {
			k.lastError = err.Error()
			k.logger.Error("the changed certificates are invalid; keeping the old ones", "error", err)
		}
		return
	}
	k.lastError, k.warnedAt = "", time.Time{}
	k.logger.Info("new certificates are in use", "ends", Ends(own, Issuer(own, authorities)).UTC().Format(time.DateOnly), "authorities", len(authorities))
}

// warnOfExpiry logs a warning once a day, beginning LastDays before the certificate expires.
func (k *certReloader) warnOfExpiry(now time.Time) {
	own, authorities := k.host.Certificates()
	ends := Ends(own, Issuer(own, authorities))
	if ends.Sub(now) > LastDays || now.Sub(k.warnedAt) < expiryWarningInterval {
		return
	}
	k.warnedAt = now
	text := "the certificate of this node or of its CA expires soon; renew it with edgebft cluster cert renew"
	if !now.Before(ends) {
		text = "the certificate of this node or of its CA has expired; renew it with edgebft cluster cert renew"
	}
	k.logger.Warn(text, "ends", ends.UTC().Format(time.RFC3339))
}
