// SPDX-License-Identifier: Apache-2.0

package exchange

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/workloads/market"
)

var errSiteNotRegistered = errors.New("the hub has not opened chain")

// hubPortal is the HTTP client for one of the hub's portals. That portal is trusted only for availability.
type hubPortal struct {
	baseURL   *url.URL
	client    http.Client
	transport *http.Transport
	// confirmedHubChainID is the hub's chain ID, stored after each successful request to this portal. A successful
	// request shows that the hub has registered this site. Even a lookup of another site shows this, because the lookup
	// first asks the hub about this site.
	confirmedHubChainID atomic.Uint32
}

// newHubPortal returns a client for the portal at the URL base. The client uses HTTP/1.1, in which a timeout closes the
// connection. The next exchange thus gets a new connection, and neither waits for TCP retransmissions nor uses an
// expired NAT mapping.
func newHubPortal(base *url.URL, roots *x509.CertPool) *hubPortal {
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: relayer.Timeout}).DialContext,
		TLSClientConfig:     &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout: relayer.Timeout, DisableCompression: true, MaxResponseHeaderBytes: 16 << 10,
	}
	return &hubPortal{baseURL: base, transport: transport, client: http.Client{
		Timeout: relayer.Timeout, Transport: transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// call sends a request to the portal. If the request fails on its way through a proxy, the error names the proxy.
func (h *hubPortal) call(ctx context.Context, r *relayer.Request) (*relayer.Response, error) {
	response, err := h.post(ctx, r)
	if err == nil || errors.Is(err, errSiteNotRegistered) {
		return response, err
	}
	if proxy, _ := h.transport.Proxy(&http.Request{URL: h.baseURL}); proxy != nil { // err reports an invalid proxy
		err = fmt.Errorf("through the proxy %s: %w", proxy.Host, err)
	}
	return nil, err
}

func (h *hubPortal) post(ctx context.Context, r *relayer.Request) (*relayer.Response, error) {
	target := h.baseURL.JoinPath(fedapi.ExchangePath).String()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(r.Encode()))
	if err != nil {
		return nil, err
	}
	// Headers with a nil value are not sent. The Idempotency-Key entry still lets net/http resend the request if the
	// server has closed an idle connection.
	request.Header = http.Header{"User-Agent": nil, "Idempotency-Key": nil}
	response, err := httpclient.Do(&h.client, request)
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		err = fmt.Errorf("%w; pass the certificate of the hub's CA with --hub-ca", err)
	}
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, relayer.MaxMessage+1))
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		decoded, ok := decodeHubResponse(response.Header.Get("Content-Type"), body)
		if !ok {
			return nil, fmt.Errorf("%s returned %.60q, which is not the response of a hub; "+
				"check --hub, and whether a login page or proxy intercepts the connection", h.baseURL, body)
		}
		h.confirmedHubChainID.Store(r.Chain)
		return decoded, nil
	}
	problem := struct {
		Code   market.Code
		Detail string
	}{Detail: string(body)}
	if json.Unmarshal(body, &problem) == nil && problem.Code == market.ErrPeerUnknown {
		return nil, fmt.Errorf("%w %d", errSiteNotRegistered, r.Peer)
	}
	return nil, fmt.Errorf("%s returned status %d: %.300q", h.baseURL, response.StatusCode, problem.Detail)
}

// decodeHubResponse decodes the body of a successful exchange. It returns false if another server has sent the body.
// The message has no magic number, and some servers label any text as binary. Therefore the function also requires that
// the message's Boolean fields are encoded as 0 or 1, which excludes text.
func decodeHubResponse(contentType string, body []byte) (*relayer.Response, bool) {
	response, err := relayer.DecodeResponse(body)
	if err != nil || contentType != "" && !strings.HasPrefix(contentType, "application/octet-stream") {
		return nil, false
	}
	return response, bytes.HasPrefix(body, (&relayer.Response{Report: response.Report}).Encode())
}
