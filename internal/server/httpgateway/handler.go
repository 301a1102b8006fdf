// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/protocols"
)

const (
	invokePath              = "/v1/invoke"
	devicePath              = "/v1/device"
	readyPath               = "/readyz"
	metricsPath             = "/metrics"
	maxIdempotencyKeyLength = 255
	// transferTimeout is the time to read a request and write its response, in addition to the wait for the result.
	transferTimeout = time.Minute
)

type handler struct {
	access            *accessPolicy
	link              *link
	identity          *clusterclient.Identity // for /metrics
	deduplicator      deduplicator
	timeout           time.Duration
	clusterID         uint64
	limits            *limits
	connectionLimiter *connectionLimiter
	verifier          verifier
}

func newHandler(a *accessPolicy, l *link, cluster uint64) *handler {
	return &handler{
		access: a, link: l, deduplicator: deduplicator{link: l}, timeout: l.options.Timeout, clusterID: cluster,
		limits: newLimits(l.options.MaxRequests), connectionLimiter: newConnectionLimiter(maxConnections),
	}
}

// ServeHTTP implements http.Handler.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.setWriteDeadline(w)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	if err := h.route(w, r); err != nil {
		writeProblem(w, err)
	}
}

func (h *handler) setWriteDeadline(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(h.timeout).Add(transferTimeout))
}

func (h *handler) route(w http.ResponseWriter, r *http.Request) error {
	switch err := h.access.check(r); {
	case err != nil:
		return err
	case r.URL.Path == readyPath:
		if err := h.link.checkReady(r.Context()); err != nil {
			return httpserver.Unavailable.With("%v", err)
		}
		return nil
	case r.URL.Path == metricsPath:
		h.serveMetrics(w)
		return nil
	case r.URL.Path != invokePath && r.URL.Path != devicePath:
		return notFound.With("%q is not a route; use POST %s, POST %s or GET %s",
			r.URL.Path, invokePath, devicePath, readyPath)
	case r.Method != http.MethodPost:
		w.Header().Set("Allow", http.MethodPost)
		return methodNotAllowed.With("%s is not allowed; send the operation as the body of a POST", r.Method)
	case r.URL.Path == devicePath:
		return h.invokeSigned(w, r)
	}
	return h.invoke(w, r)
}

func (h *handler) invoke(w http.ResponseWriter, r *http.Request) error {
	key, err := idempotencyKey(r.Header)
	if err != nil {
		return err
	}
	if err := h.limits.acquireSlot(); err != nil {
		return err
	}
	defer h.limits.releaseSlot()
	h.connectionLimiter.protectFromEviction(r)
	if r.ContentLength < 0 || r.ContentLength > maxSmallBodyBytes {
		waiting, cancel := context.WithTimeout(r.Context(), h.timeout)
		defer cancel()
		if err := h.limits.largeBodySlots.Acquire(waiting, 1); err != nil {
			return fmt.Errorf("%d other large operations are waiting for results: %w", maxLargeBodies, err)
		}
		defer h.limits.largeBodySlots.Release(1)
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(httpserver.ReadTimeout))
		h.setWriteDeadline(w)
	}
	op, err := httpserver.ReadBody(w, r, "operation", protocols.MaxOperation)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), h.timeout)
	defer cancel()
	var result []byte
	replayed := false
	if key == "" {
		result, err = h.link.invoke(ctx, &operation{op: op})
	} else {
		result, replayed, err = h.deduplicator.invoke(ctx, key, op)
	}
	if err != nil {
		return err
	}
	writeResult(w, result, replayed)
	return nil
}

func writeResult(w http.ResponseWriter, result []byte, replayed bool) {
	if replayed {
		w.Header().Set("Idempotent-Replayed", "true")
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(result) // fails only if the caller has disconnected
}

// idempotencyKey returns the key without its optional quotes, or "" if the header is absent.
func idempotencyKey(header http.Header) (string, error) {
	values := header.Values("Idempotency-Key")
	if len(values) == 0 {
		return "", nil
	}
	key := values[0]
	if n := len(key); n >= 2 && key[0] == '"' && key[n-1] == '"' {
		key = key[1 : n-1]
	}
	if len(values) > 1 || key == "" || len(key) > maxIdempotencyKeyLength || !isPrintable(key) {
		return "", httpserver.BadRequest.With("%.40q is not a valid Idempotency-Key; "+
			"send one key of 1 to %d printable ASCII characters, such as a UUID", values, maxIdempotencyKeyLength)
	}
	return key, nil
}
