// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/internal/base/warn"
)

const (
	// probeInterval is the time between two health checks of the portal in use, while the client is sending requests.
	probeInterval = time.Second
	probeTimeout  = 2 * time.Second
	// maxLagMS is the tolerated lag of a portal's ledger time. A portal that lags more may have lost its connection to
	// the validators.
	maxLagMS = 3000
)

// portalSelector tracks which of a marketplace's portals the client uses. It switches away from a portal only if
// another portal responds.
type portalSelector struct {
	urls []string
	// provedLedger is set once a portal has returned a certificate from the validators. Until then, identificationErr is
	// set while the portals serve different ledgers or a portal rate-limits the client, and requests fail with that
	// error.
	provedLedger      atomic.Pointer[provedLedger]
	identificationErr atomic.Pointer[Problem]

	// healthCheckLock is held during a health check, and guards the next three fields.
	healthCheckLock   chan struct{}
	checkedAt         time.Time
	nextLedgerCheckAt time.Time
	lastHealth        health // the last report of the portal in use

	mu         sync.Mutex
	currentURL string
	maxHeight  uint64 // the highest ledger height seen; a portal at a lower height lacks confirmed transactions
}

// health is the part of a portal's status that failover needs.
type health struct {
	Status
	Behind, Cluster uint64 `json:",string"`
}

func newPortalSelector(list string) *portalSelector {
	p := &portalSelector{healthCheckLock: make(chan struct{}, 1)}
	for url := range strings.SplitSeq(list, ",") {
		p.urls = append(p.urls, strings.TrimSuffix(strings.TrimSpace(url), "/"))
	}
	p.currentURL = p.urls[0]
	return p
}

// URL returns the address of the portal in use.
func (c *Client) URL() string {
	c.selector.mu.Lock()
	defer c.selector.mu.Unlock()
	return c.selector.currentURL
}

// observeHeight raises maxHeight to a ledger height that a portal has reported.
func (p *portalSelector) observeHeight(applied uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.maxHeight = max(p.maxHeight, applied)
}

// switchUnlessBehind switches to the portal at url, unless that portal's height is below maxHeight. It reports whether
// it switched.
func (p *portalSelector) switchUnlessBehind(url string, h health) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if h.Applied < p.maxHeight {
		return false
	}
	p.currentURL, p.maxHeight, p.lastHealth = url, h.Applied, h
	return true
}

// errThrottled is the result of probing a portal that is up but limits this client's rate.
var errThrottled = errors.New("too many requests")

func (c *Client) probe(ctx context.Context, url string) (h health, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	a, err := c.requestURL(ctx, http.MethodGet, url+"/v1/status", nil, nil)
	if err != nil {
		return h, err
	}
	defer a.Body.Close()
	if a.StatusCode == http.StatusTooManyRequests {
		return h, errThrottled
	}
	if json.NewDecoder(io.LimitReader(a.Body, maxLineSize)).Decode(&h) != nil || h.Chain == 0 {
		return h, fmt.Errorf("it answered %s without a portal's status", a.Status)
	}
	return h, nil
}

// checkPortal switches portals if the portal in use is down, hangs or lags. It does nothing if the previous check ended
// less than maxAge ago. The check continues in the background after ctx ends, because the timeout of ctx may be too
// short to detect a hang.
func (c *Client) checkPortal(ctx context.Context, maxAge time.Duration) {
	p := c.selector
	select {
	case p.healthCheckLock <- struct{}{}:
	case <-ctx.Done():
		return
	}
	if time.Since(p.checkedAt) < maxAge {
		<-p.healthCheckLock
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.checkHealth(context.WithoutCancel(ctx))
		p.checkedAt = time.Now()
		<-p.healthCheckLock
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func (c *Client) checkHealth(ctx context.Context) {
	p := c.selector
	if l := p.provedLedger.Load(); l != nil && l.sawUndecodableRecord.Load() {
		warn.Printf(ctx, "this release cannot verify the ledger's records, and trusts the portal in use; upgrade it")
		p.provedLedger.Store(nil)
		p.nextLedgerCheckAt = time.Now().Add(math.MaxInt64)
	} else if l != nil {
		if _, err := c.fetchCheckedStatus(ctx, l); err != nil {
			c.identifyLedger(ctx)
		}
		return
	}
	var identifying sync.WaitGroup
	defer identifying.Wait()
	if time.Now().After(p.nextLedgerCheckAt) {
		identifying.Go(func() { c.identifyLedger(ctx) })
	}
	own, err := c.probe(ctx, c.URL())
	switch {
	case err == nil:
		p.lastHealth = own
		if p.observeHeight(own.Applied); own.Behind > maxLagMS {
			c.failOver(ctx, p.urls, own.Time+maxLagMS/2, errPortalBehind)
		}
	case !errors.Is(err, errThrottled):
		c.failOver(ctx, p.urls, 0, err)
	}
}

// failOver switches to the first other portal in urls that serves the same ledger and whose ledger time is at least
// minTime. The caller holds healthCheckLock.
func (c *Client) failOver(ctx context.Context, urls []string, minTime uint64, reason error) {
	p, failed := c.selector, c.URL()
	for _, url := range urls {
		if url == failed {
			continue
		}
		switch h, err := c.probe(ctx, url); {
		case err != nil:
		case p.lastHealth.Chain != 0 && (h.Chain != p.lastHealth.Chain || h.Genesis != p.lastHealth.Genesis):
			warn.Printf(ctx, "%s serves another marketplace than %s; remove it from the list of portals", url, failed)
		case h.Time >= minTime && p.switchUnlessBehind(url, h):
			warn.Printf(ctx, "switching from portal %s to %s: %v", failed, url, reason)
			return
		}
	}
}

// roundTrip sends a request to the portal in use, and resends it after a failover. The caller must close the body.
func (c *Client) roundTrip(ctx context.Context, method, path string, h http.Header, body []byte) (*http.Response, error) {
	if len(c.selector.urls) == 1 {
		return c.requestURL(ctx, method, c.URL()+path, h, body)
	}
	c.checkPortal(ctx, probeInterval)
	for attempt := 1; ; attempt++ {
		url := c.URL()
		watched, stop := c.Watch(ctx, url)
		a, err := c.requestURL(watched, method, url+path, h, body)
		if err != nil {
			stop()
		} else if a.Body = (watchedBody{a.Body, stop}); a.StatusCode < http.StatusBadGateway {
			return a, nil
		}
		if c.checkPortal(ctx, 0); c.URL() == url || attempt == len(c.selector.urls) {
			return a, err
		}
		if err == nil {
			a.Body.Close()
		}
	}
}

// Watch returns a context for a connection to the portal at url, which must come from [Client.URL]. The context ends
// when the client switches to another portal. The client checks its portal's health until stop is called.
func (c *Client) Watch(ctx context.Context, url string) (watched context.Context, stop func()) {
	watched, cancel := context.WithCancelCause(ctx)
	if len(c.selector.urls) > 1 {
		go func() {
			for c.URL() == url && ctxtime.Sleep(watched, probeInterval/4) == nil {
				c.checkPortal(watched, probeInterval)
			}
			cancel(errors.New("switched to another portal"))
		}()
	}
	return watched, func() { cancel(nil) }
}

type watchedBody struct {
	io.ReadCloser
	stop func()
}

func (b watchedBody) Close() error {
	defer b.stop()
	return b.ReadCloser.Close()
}

func (c *Client) requestURL(ctx context.Context, method, url string, h http.Header, body []byte) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if h != nil {
		r.Header = h
	}
	return httpclient.Do(c.http, r)
}
