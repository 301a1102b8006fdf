// SPDX-License-Identifier: Apache-2.0

package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/version"
	"github.com/edgebft/edgebft/nettcp"
)

// LastDays is how long before its end a certificate is warned of.
const LastDays = 30 * 24 * time.Hour

// readEvery is the time between two looks at the files of certificates, and remindEvery between two warnings.
const (
	readEvery   = time.Minute
	remindEvery = 24 * time.Hour
)

// ReadCertificates reads a file that holds one certificate in PEM or more, and nothing else.
func ReadCertificates(path string) ([]*x509.Certificate, error) {
	data, err := os.ReadFile(path)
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

// AuthorityFile is the path of the certificates of the authorities that the cluster trusts.
func (c *Cluster) AuthorityFile() string { return filepath.Join(c.Dir, c.Authority) }

// CertificateFile is the path of the certificate of the node.
func (n *Node) CertificateFile() string { return n.file(n.Certificate) }

// Issuer returns which of some authorities signed a certificate, nil if none did.
func Issuer(x *x509.Certificate, authorities []*x509.Certificate) *x509.Certificate {
	for _, a := range authorities {
		if x.CheckSignatureFrom(a) == nil {
			return a
		}
	}
	return nil
}

// Ends returns when a certificate is of no use any more: at its own end, or at that of its authority, which may be nil.
func Ends(x, authority *x509.Certificate) time.Time {
	if authority != nil && authority.NotAfter.Before(x.NotAfter) {
		return authority.NotAfter
	}
	return x.NotAfter
}

// Name returns the name of a certificate in [Certificates].
func Name(x *x509.Certificate) string {
	sum := sha256.Sum256(x.Raw)
	return hex.EncodeToString(sum[:8])
}

// Certificates says at /certificates what a process uses.
type Certificates struct {
	// Own names the certificate that the process shows others, and Ends is when it is of no use any more.
	Own  string    `json:"own"`
	Ends time.Time `json:"ends"`
	// Authority names the authority behind it, Trusts all whose certificates the process accepts.
	Authority string   `json:"authority"`
	Trusts    []string `json:"trusts"`
}

func serveCertificates(mux *http.ServeMux, h *nettcp.Host) {
	mux.HandleFunc("GET /certificates", func(w http.ResponseWriter, _ *http.Request) {
		own, authorities := h.Certificates()
		x := Certificates{Own: Name(own), Ends: own.NotAfter}
		if a := Issuer(own, authorities); a != nil {
			x.Authority, x.Ends = Name(a), Ends(own, a)
		}
		for _, a := range authorities {
			x.Trusts = append(x.Trusts, Name(a))
		}
		answer(w, x)
	})
}

// Judge says as of when a process checks certificates. A board without a battery starts with an old date; the program and the cluster
// are older than now for certain. It also has the process follow AddressesFile.
func (c *Cluster) Judge(cfg *nettcp.Config, n *Node) {
	cfg.Address = c.movedTo
	cfg.Since, cfg.Back = time.Unix(0, c.Origin), n.CertTimeShift.Std()
	if built := version.Built(); built.After(cfg.Since) {
		cfg.Since = built
	}
	if cfg.Back > 0 && cfg.Logger != nil {
		cfg.Logger.Warn("certificates are validated at an earlier time, so expired ones are accepted; renew them and remove cert_time_shift from the node file", "earlier", cfg.Back.String())
	}
}

// keeper has a process use the certificates that its files hold.
type keeper struct {
	own, authorities string // files
	host             *nettcp.Host
	logger           *slog.Logger
	refused          string    // why the files were not taken last
	reminded         time.Time // of the end
}

// KeepCertificates looks once a minute, and at each value of now, whether the files of certificates have changed, and takes them into
// use, until ctx is done. Files that are of no use are refused and logged. It also warns when a certificate ends soon.
func KeepCertificates(ctx context.Context, c *Cluster, n *Node, h *nettcp.Host, logger *slog.Logger, now <-chan os.Signal) {
	if logger == nil {
		logger = slog.Default()
	}
	k := &keeper{own: n.CertificateFile(), authorities: c.AuthorityFile(), host: h, logger: logger}
	t := time.NewTicker(readEvery)
	defer t.Stop()
	for {
		k.look()
		k.remind(time.Now())
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		case <-now:
			k.refused = "" // who asks wants to read it again
		}
	}
}

func (k *keeper) look() {
	own, err := readCertificate(k.own)
	var authorities []*x509.Certificate
	if err == nil {
		authorities, err = ReadCertificates(k.authorities)
	}
	if err == nil {
		used, trusted := k.host.Certificates()
		if own.Equal(used) && slices.EqualFunc(authorities, trusted, (*x509.Certificate).Equal) {
			k.refused = ""
			return
		}
		err = k.host.Renew(own, authorities)
	}
	if err != nil {
		if k.refused != err.Error() {
			k.refused = err.Error()
			k.logger.Error("the changed certificates are invalid; keeping the old ones", "error", err)
		}
		return
	}
	k.refused, k.reminded = "", time.Time{}
	k.logger.Info("new certificates are in use", "ends", Ends(own, Issuer(own, authorities)).UTC().Format(time.DateOnly), "authorities", len(authorities))
}

// remind warns once a day of an end that is near.
func (k *keeper) remind(now time.Time) {
	own, authorities := k.host.Certificates()
	ends := Ends(own, Issuer(own, authorities))
	if ends.Sub(now) > LastDays || now.Sub(k.reminded) < remindEvery {
		return
	}
	k.reminded = now
	text := "the certificate of this node or of its CA expires soon; renew it with edgebft cluster cert renew"
	if !now.Before(ends) {
		text = "the certificate of this node or of its CA has expired; renew it with edgebft cluster cert renew"
	}
	k.logger.Warn(text, "ends", ends.UTC().Format(time.RFC3339))
}
