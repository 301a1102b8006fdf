// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/portal/internal/ocpp"
	"github.com/edgebft/edgebft/workloads/market"
)

// A remote start is a POST request to the charger with the session's token. A reservation alone never starts a charge:
// another car might be plugged in before the driver arrives.
const (
	remoteStartPath     = "/start"
	remoteStartMaxBytes = 1024
	remoteStartTimeout  = time.Minute
	// invalidTokenDelay is the pause after the lookup of an invalid token. It keeps anonymous requests from using up the
	// charger's rate limit at the portal.
	invalidTokenDelay = 250 * time.Millisecond
)

// Start asks the station to start a reserved session, so that the driver need not enter the token. charger is the HTTP
// or websocket URL of the station's Charger. Start returns when the station has accepted the request.
func (d *Driver) Start(ctx context.Context, x market.ID, charger string) (Charging, error) {
	schemes := map[string]string{"http": "http", "ws": "http", "https": "https", "wss": "https"}
	u, err := url.Parse(charger)
	if err != nil || schemes[u.Scheme] == "" || u.Host == "" {
		return Charging{}, fmt.Errorf("%w: %q is not a valid charger URL; use the form https://HOST:PORT",
			ocpp.ErrSettings, charger)
	}
	c, err := d.Show(ctx, x)
	if err != nil || c.State == sessionActive {
		return c, err
	}
	if c.State != sessionReserved {
		return c, fmt.Errorf("session %x is %s: reserve the connector again", x, c.State)
	}
	target := url.URL{Scheme: schemes[u.Scheme], Host: u.Host, Path: remoteStartPath}
	return c, postStartToken(ctx, target.String(), c.Token)
}

func postStartToken(ctx context.Context, target, token string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, strings.NewReader("token="+token))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Close = true
	response, err := httpclient.Do(&http.Client{Timeout: remoteStartTimeout}, request)
	if err != nil {
		return fmt.Errorf("cannot reach the charger; ask the station's operator for its URL: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNoContent {
		return nil
	}
	reason, _ := io.ReadAll(io.LimitReader(response.Body, remoteStartMaxBytes))
	return fmt.Errorf("remote start failed: %s returned %d %q", target, response.StatusCode, bytes.TrimSpace(reason))
}

// serveStart handles a driver's request for a remote start.
func (b *bridge) serveStart(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, remoteStartMaxBytes)
	shown := strings.ToLower(r.PostFormValue("token"))
	if r.URL.Path != remoteStartPath || len(shown) != 2*tokenBytes {
		http.Error(w, "post the form field token (20 hexadecimal digits) to "+remoteStartPath, http.StatusBadRequest)
		return
	}
	s, status := b.findReservationThrottled(r.Context(), shown)
	b.mu.Lock()
	// a simulated car starts by itself
	started := b.isReservationUsed(s.Session) || s.State == sessionActive || b.Car != nil
	b.mu.Unlock()
	switch {
	case status == ocpp.Invalid:
		http.Error(w, "the token has no reservation at this station: check the charger's URL", http.StatusForbidden)
		return
	case status != ocpp.Accepted:
		http.Error(w, "the charger cannot bill now: retry, or contact its operator", http.StatusServiceUnavailable)
		return
	case !started:
		if err := b.endpoint.RequestStart(r.Context(), int(s.Connector), shown); err != nil {
			http.Error(w, fmt.Sprintf("%v; check connector %d and retry", err, s.Connector), http.StatusBadGateway)
			return
		}
	}
	w.WriteHeader(http.StatusNoContent)
}

// findReservationThrottled is like findReservation, but allows only one lookup at a time.
func (b *bridge) findReservationThrottled(ctx context.Context, shown string) (session, ocpp.Status) {
	select {
	case b.lookupSemaphore <- struct{}{}:
	case <-time.After(tokenLookupTimeout):
		return session{}, ocpp.Unknown
	}
	s, status := b.findReservation(ctx, shown)
	if status == ocpp.Accepted {
		<-b.lookupSemaphore
	} else {
		time.AfterFunc(invalidTokenDelay, func() { <-b.lookupSemaphore })
	}
	return s, status
}
