// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/system/warn"
	"github.com/edgebft/edgebft/workloads/market"
)

// identity names a ledger and, through the genesis file's hash, its first validators.
type identity struct {
	chain   uint32
	genesis string
	cluster uint64
}

func (h *health) identity() identity { return identity{h.Chain, h.Genesis, h.Cluster} }

// provedLedger accesses a ledger through several portals, of which only one has to be correct. A correct portal
// responds within probeTimeout and lags by at most maxLagMS.
//
// The portals agree on the genesis at the first contact, so its validators are the real ones. Their certificates rule
// out false records. Stale records are ruled out because all portals are polled for their newest certificate.
type provedLedger struct {
	identity
	checker *Checker
	peers   []*Client // one per portal
	// tooNew is set by a certified record that this release cannot decode.
	tooNew atomic.Bool

	mu      sync.Mutex
	newest  progress
	polled  time.Time
	polling chan struct{} // closed by the running poll; nil if there is none
	params  agreedParams
}

// progress has the newest proved height, and the newest proved ledger time with its height.
type progress struct{ height, time, timeHeight uint64 }

func (l *provedLedger) progress() progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newest
}

// proved returns nil for a single portal, and for a ledger without certificates.
func (c *Client) proved(ctx context.Context) (*provedLedger, error) {
	p := c.portals
	if len(p.urls) > 1 && p.proved.Load() == nil {
		if c.checkPortal(ctx, probeInterval); ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if conflict := p.conflict.Load(); conflict != nil {
			return nil, conflict
		}
	}
	return p.proved.Load(), nil
}

// identify selects the ledger that the responding portals serve. It replaces an earlier selection, as after a restore
// from a backup, only if all portals agree. The caller holds checkLock.
func (c *Client) identify(ctx context.Context) {
	p, l := c.portals, new(provedLedger)
	for _, url := range p.urls {
		l.peers = append(l.peers, &Client{portals: &portals{urls: []string{url}, current: url}, http: c.http})
	}
	reports := gather(ctx, l.peers, func(ctx context.Context, peer *Client) (health, error) {
		return peer.probe(ctx, peer.URL())
	})
	var up []*Client
	for i, r := range reports {
		if throttled(r.err) {
			p.conflict.Store(rateLimited(l.peers[i]))
			return
		}
		if r.err != nil || r.value.Genesis == "" {
			continue
		}
		if len(up) > 0 && r.value.identity() != l.identity {
			p.conflict.Store(disagreement(up[0], l.peers[i], "the marketplace that they serve (/v1/status)"))
			return
		}
		l.identity, up = r.value.identity(), append(up, l.peers[i])
	}
	old := p.proved.Load()
	if len(up) == 0 || old != nil && (len(up) < len(l.peers) || old.identity == l.identity) {
		p.conflict.Store(nil)
		return
	}
	if limiting := l.start(ctx, up); l.progress().height == 0 {
		if limiting != nil {
			p.conflict.Store(rateLimited(limiting))
			return
		}
		if p.identifyAt.IsZero() {
			warn.Printf(ctx, "no portal has shown a certificate; trusting the portal in use until one does")
		}
		p.identifyAt, l = time.Now().Add(catchUpTime), nil
	}
	p.proved.Store(l)
	p.conflict.Store(nil)
}

// start fetches the validators and the first certificates. It returns a portal that limited the rate, or nil.
func (l *provedLedger) start(ctx context.Context, up []*Client) *Client {
	var limiting atomic.Pointer[Client]
	checker, err := race(ctx, up, func(ctx context.Context, peer *Client) (*Checker, error) {
		k, err := l.fetchValidators(ctx, peer)
		if throttled(err) {
			limiting.Store(peer)
		}
		return k, err
	})
	if l.checker = checker; err == nil {
		for i, r := range l.poll(ctx, up) {
			if throttled(r.err) {
				return up[i]
			}
		}
	}
	return limiting.Load()
}

// rateLimited returns the error that postpones the first contact. A rate-limiting portal cannot be skipped, because it
// is up and may be the only correct one.
func rateLimited(peer *Client) *Problem {
	return &Problem{Status: http.StatusServiceUnavailable, Detail: peer.URL() +
		" limits this client's rate; retry, or remove it from the list of portals"}
}

var errReplaced = errors.New("the ledger was replaced")

// whileUsing checks the portal's health until stop is called. The context ends with errReplaced if the client drops l.
func (c *Client) whileUsing(ctx context.Context, l *provedLedger) (using context.Context, stop func()) {
	using, cancel := context.WithCancelCause(ctx)
	go func() {
		for c.portals.proved.Load() == l && pause(using, probeInterval) == nil {
			c.checkPortal(using, probeInterval)
		}
		cancel(errReplaced)
	}()
	return using, func() { cancel(nil) }
}

func disagreement(a, b *Client, subject string) *Problem {
	return &Problem{Status: http.StatusConflict, Detail: fmt.Sprintf(
		"%s and %s disagree about %s; remove the wrong one from the list of portals", a.URL(), b.URL(), subject)}
}

func (l *provedLedger) fetchValidators(ctx context.Context, peer *Client) (*Checker, error) {
	a, err := peer.request(ctx, http.MethodGet, peer.URL()+"/v1/genesis", nil, nil)
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	if a.StatusCode == http.StatusTooManyRequests {
		return nil, errThrottled
	}
	data, err := io.ReadAll(io.LimitReader(a.Body, maxResponseSize))
	if err != nil || fmt.Sprintf("%x", sha256.Sum256(data)) != l.genesis {
		return nil, errors.New("the genesis file does not match its fingerprint")
	}
	var genesis struct {
		F          int
		Validators []struct{ Verify string }
	}
	if err := yaml.Unmarshal(data, &genesis); err != nil {
		return nil, err
	}
	k := &Checker{Cluster: l.cluster, Faults: genesis.F}
	if k.Faults == 0 {
		k.Faults = -1
	}
	for _, v := range genesis.Validators {
		key, err := parseHash(v.Verify)
		if err != nil {
			return nil, err
		}
		k.Validators = append(k.Validators, key)
	}
	return k, nil
}

// prove reads a record of any age from one portal.
func (l *provedLedger) prove(ctx context.Context, peer *Client, path string, into market.Record,
	kind market.QueryKind, key ...any,
) (height uint64, err error) {
	height, err = l.checker.read(ctx, peer, path+"?proof=1", market.NewQuery(kind|market.QueryProof, key...), into)
	if height > 0 && err != nil && !errors.Is(err, ErrAbsent) {
		l.tooNew.Store(true)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.newest.height = max(l.newest.height, height)
	return height, err
}

// clockAt returns the verified height and ledger time of one portal.
func (l *provedLedger) clockAt(ctx context.Context, peer *Client) (progress, error) {
	var clock market.Clock
	height, err := l.prove(ctx, peer, "/v1/clock", &clock, market.QueryClock)
	if err != nil {
		return progress{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if height > l.newest.timeHeight {
		l.newest.time, l.newest.timeHeight = clock.Now, height
	}
	return progress{height, clock.Now, height}, nil
}

// reached reports whether the ledger has a height that a portal claims. All later reads then reflect that height.
func (l *provedLedger) reached(ctx context.Context, peer *Client, height uint64) bool {
	if height > l.progress().timeHeight {
		_, _ = l.clockAt(ctx, peer)
	}
	return height <= l.progress().timeHeight
}

// lags reports whether a portal's own proof shows that it is out of date.
func (l *provedLedger) lags(ctx context.Context, peer *Client) bool {
	now := l.progress().time
	own, err := l.clockAt(ctx, peer)
	return err == nil && own.time+maxLagMS < now
}

func (l *provedLedger) poll(ctx context.Context, peers []*Client) []response[progress] {
	responses := gather(ctx, peers, l.clockAt)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.polled, l.polling = time.Now(), nil
	return responses
}

// minProgress returns the progress that a read must reflect. It waits for a poll only after an idle period, so that a
// slow portal cannot delay every read.
func (l *provedLedger) minProgress(ctx context.Context) progress {
	l.mu.Lock()
	age, done := time.Since(l.polled), l.polling
	if age >= probeInterval && done == nil {
		done = make(chan struct{})
		l.polling = done
		go func() {
			defer close(done)
			l.poll(context.WithoutCancel(ctx), l.peers)
		}()
	}
	l.mu.Unlock()
	if age > catchUpTime {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	return l.progress()
}

// startingWith returns the portals in their order, except that the one at url is first.
func (l *provedLedger) startingWith(url string) []*Client {
	i := slices.IndexFunc(l.peers, func(peer *Client) bool { return peer.URL() == url })
	return slices.Concat(l.peers[i:i+1], l.peers[:i], l.peers[i+1:])
}
