// SPDX-License-Identifier: Apache-2.0

package thing

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/workloads/market"
)

// OnlyStored is the Cache-Control value that stops the receiving portal from forwarding a request to its own peers.
const OnlyStored = "only-if-cached"

const (
	peerTimeout          = 5 * time.Second
	maxConcurrentFetches = 8
	maxCachedMisses      = 4096
	missTTL              = 30 * time.Second
)

// Peers fetches descriptions from the portals that the operator configured. It does not follow redirects, so neither a
// user nor a peer can make this portal contact another address.
type Peers struct {
	urls           []*url.URL
	client         http.Client
	log            *slog.Logger
	fetchSemaphore chan struct{}

	stopCtx context.Context
	stop    context.CancelFunc
	tasks   sync.WaitGroup

	mu            sync.Mutex
	lastMissAt    map[market.Hash]time.Time
	lastWarningAt map[*url.URL]time.Time
}

// NewPeers returns a client of the portals at the given base URLs. The caller must close it.
func NewPeers(urls []*url.URL, log *slog.Logger) *Peers {
	p := &Peers{
		urls: urls, log: log, fetchSemaphore: make(chan struct{}, maxConcurrentFetches),
		lastMissAt: make(map[market.Hash]time.Time), lastWarningAt: make(map[*url.URL]time.Time),
	}
	p.client.Timeout = peerTimeout
	p.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	p.stopCtx, p.stop = context.WithCancel(context.Background())
	return p
}

// Repeat runs a task in the background, with a pause after each run, until Close.
func (p *Peers) Repeat(pause time.Duration, task func(context.Context)) {
	p.tasks.Go(func() {
		for p.stopCtx.Err() == nil {
			task(p.stopCtx)
			_ = ctxtime.Sleep(p.stopCtx, pause)
		}
	})
}

// Close stops the background tasks and waits for them.
func (p *Peers) Close() {
	p.stop()
	p.tasks.Wait()
}

// Missed reports whether fetching the description with hash h failed within the last missTTL. Fetch does not retry the
// hash during that time.
func (p *Peers) Missed(h market.Hash) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.lastMissAt[h]) < missTTL
}

// Fetch downloads the description with hash h from a peer, passes it to the callback "store", and returns it. The error
// is fs.ErrNotExist if no peer delivers the description, or if the callback fails.
func (p *Peers) Fetch(ctx context.Context, h market.Hash, store func([]byte) error) ([]byte, error) {
	select {
	case p.fetchSemaphore <- struct{}{}:
		defer func() { <-p.fetchSemaphore }()
	case <-time.After(peerTimeout):
		return nil, fs.ErrNotExist
	case <-ctx.Done():
	}
	if ctx.Err() != nil || p.Missed(h) {
		return nil, fs.ErrNotExist
	}
	if b, peer := p.fetchFromAny(ctx, h); peer != nil {
		err := store(b)
		if err == nil {
			return b, nil
		}
		p.warn(peer, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.lastMissAt) >= maxCachedMisses {
		clear(p.lastMissAt)
	}
	if ctx.Err() == nil {
		p.lastMissAt[h] = time.Now()
	}
	return nil, fs.ErrNotExist
}

// fetchFromAny returns the first valid description that a peer delivers. It asks all peers concurrently, so that an
// unreachable peer does not delay a description that another peer has.
func (p *Peers) fetchFromAny(ctx context.Context, h market.Hash) (description []byte, from *url.URL) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var requests sync.WaitGroup
	var found sync.Once
	for _, peer := range p.urls {
		requests.Go(func() {
			if b, err := p.get(ctx, peer, h); err == nil {
				found.Do(func() { description, from = b, peer })
				cancel()
			} else if ctx.Err() == nil && !errors.Is(err, fs.ErrNotExist) {
				p.warn(peer, err)
			}
		})
	}
	requests.Wait()
	return description, from
}

func (p *Peers) get(ctx context.Context, peer *url.URL, h market.Hash) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, peer.JoinPath(fmt.Sprintf("v1/things/%x", h)).String(), nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Cache-Control", OnlyStored)
	response, err := httpclient.Do(&p.client, r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(io.LimitReader(response.Body, MaxSize))
	switch {
	case response.StatusCode == http.StatusNotFound:
		return nil, fs.ErrNotExist
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("HTTP status %d", response.StatusCode)
	case err == nil && sha256.Sum256(b) != h:
		return nil, fmt.Errorf("the response does not have the hash %x", h)
	}
	return b, err
}

// warn logs at most one failure per peer and minute.
func (p *Peers) warn(peer *url.URL, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.lastWarningAt[peer]) > time.Minute {
		p.lastWarningAt[peer] = time.Now()
		p.log.Warn("cannot copy a description from a peer", "peer", peer.Redacted(), "error", err)
	}
}
