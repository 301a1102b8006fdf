// SPDX-License-Identifier: Apache-2.0

package node

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/nettcp"
)

// Name returns the name by which [Certificates] refers to a certificate.
func Name(x *x509.Certificate) string {
	sum := sha256.Sum256(x.Raw)
	return hex.EncodeToString(sum[:8])
}

// Certificates is the response at /certificates, which describes the certificates that a process uses.
type Certificates struct {
	// The field Own names the certificate that the process presents to peers. The field Ends is the time at which that
	// certificate or its CA expires.
	Own  string    `json:"own"`
	Ends time.Time `json:"ends"`
	// Authority names the CA that issued the process's certificate. The field Trusts names all CAs that the process
	// trusts.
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
		writeJSON(w, x)
	})
}
