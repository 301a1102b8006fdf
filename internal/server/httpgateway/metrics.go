// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"net/http"

	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/internal/contract/batcher"
)

// serveMetrics answers /metrics. Unlike /readyz it orders no request, so that scrapes cause no writes on the replicas.
func (h *handler) serveMetrics(w http.ResponseWriter) {
	health := frontend.Health{
		Identity: frontend.Identity(h.identity.Owner()), Writable: frontend.IsWritable(h.identity.Dir),
		TLSExpiry: h.identity.CertificateExpiry(),
	}
	if l := h.link; l.isOpen() {
		health.CommitWait = l.pipeline.longestWait()
		health.Ready = l.conn.Ready() && health.CommitWait <= batcher.MaxCommitWait
	}
	if h.access.tls != nil {
		if end := h.access.tls.Certificates[0].Leaf.NotAfter; health.TLSExpiry.IsZero() || end.Before(health.TLSExpiry) {
			health.TLSExpiry = end
		}
	}
	health.ServeMetrics(w, frontend.Gateway)
}
