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

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/workloads/market"
)

// identity identifies a ledger. An identity includes the hash of the genesis file, and so also determines the initial
// validators.
type identity struct {
	chain   uint32
	genesis string
	cluster uint64
}

func (h *health) identity() identity { return identity{h.Chain, h.Genesis, h.Cluster} }

// provedLedger accesses a ledger through several portals, of which only one has to be correct. A correct portal
// responds within probeTimeout and lags by at most maxLagMS.
//
// At the first contact, the portals must agree on the genesis, so the client learns the true validators. False records
// are then detected with the validators' certificates. Stale records are detected by polling all portals for their
// newest certificate.
type provedLedger struct {
	identity
	checker *Checker
	portals []*Client // one per portal
	// sawUndecodableRecord is set once a portal has returned a certified record that this release cannot decode.
	sawUndecodableRecord atomic.Bool
	mute                 muteDetector

	mu             sync.Mutex
	newestProgress progress
	polledAt       time.Time
	pollDone       chan struct{} // closed when the running poll ends; nil if no poll is running
	params         agreedParams
}

// progress describes how far the ledger is proven to have advanced. It holds the highest verified height, the latest
// verified ledger time, and the height at which that time was read.
type progress struct{ height, time, heightOfTime uint64 }

func (l *provedLedger) progress() progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newestProgress
}

// provedLedger returns the state for verifying the portals' responses. It returns nil if the client has only one
// portal, or if the ledger has no certificates.
func (c *Client) provedLedger(ctx context.Context) (*provedLedger, error) {
	p := c.selector
	if len(p.urls) > 1 && p.provedLedger.Load() == nil {
		if c.checkPortal(ctx, probeInterval); ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if conflict := p.identificationErr.Load(); conflict != nil {
			return nil, conflict
		}
	}
	return p.provedLedger.Load(), nil
}

// identifyLedger determines which ledger the responding portals serve. The ledger can change, for example after a
// restore from a backup, but the client accepts a change only if all portals agree. The caller holds healthCheckLock.
func (c *Client) identifyLedger(ctx context.Context) {
	p, l := c.selector, new(provedLedger)
	for _, url := range p.urls {
		l.portals = append(l.portals, &Client{selector: &portalSelector{urls: []string{url}, currentURL: url}, http: c.http})
	}
	reports := askAll(ctx, l.portals, func(ctx context.Context, peer *Client) (health, error) {
		return peer.probe(ctx, peer.URL())
	})
	var up []*Client
	for i, r := range reports {
		if isThrottled(r.err) {
			p.identificationErr.Store(rateLimitProblem(l.portals[i]))
			return
		}
		if r.err != nil || r.value.Genesis == "" {
			continue
		}
		if len(up) > 0 && r.value.identity() != l.identity {
			p.identificationErr.Store(disagreementProblem(up[0], l.portals[i], "the marketplace that they serve (/v1/status)"))
			return
		}
		l.identity, up = r.value.identity(), append(up, l.portals[i])
	}
	old := p.provedLedger.Load()
	if len(up) == 0 || old != nil && (len(up) < len(l.portals) || old.identity == l.identity) {
		p.identificationErr.Store(nil)
		return
	}
	if limiting := l.start(ctx, up); l.progress().height == 0 {
		if limiting != nil {
			p.identificationErr.Store(rateLimitProblem(limiting))
			return
		}
		if p.nextLedgerCheckAt.IsZero() {
			warn.Printf(ctx, "no portal has shown a certificate; trusting the portal in use until one does")
		}
		p.nextLedgerCheckAt, l = time.Now().Add(maxCatchUpDelay), nil
	}
	p.provedLedger.Store(l)
	p.identificationErr.Store(nil)
}

// start fetches the validators and the first certificates. If a portal rate-limited one of these requests, start
// returns that portal, and otherwise nil.
func (l *provedLedger) start(ctx context.Context, up []*Client) *Client {
	var limiting atomic.Pointer[Client]
	checker, err := firstSuccess(ctx, up, func(ctx context.Context, peer *Client) (*Checker, error) {
		k, err := l.fetchValidators(ctx, peer)
		if isThrottled(err) {
			limiting.Store(peer)
		}
		return k, err
	})
	if l.checker = checker; err == nil {
		for i, r := range l.pollProgress(ctx, up) {
			if isThrottled(r.err) {
				return up[i]
			}
		}
	}
	return limiting.Load()
}

// rateLimitProblem returns the temporary error for a portal that rate-limits the client while the ledger is being
// identified. That portal cannot be skipped, because it is up and may be the only correct portal.
func rateLimitProblem(peer *Client) *Problem {
	return &Problem{Status: http.StatusServiceUnavailable, Detail: peer.URL() +
		" limits this client's rate; retry, or remove it from the list of portals"}
}

var errLedgerReplaced = errors.New("the ledger was replaced")

// watchLedger checks the portal's health until stop is called. The returned context ends with errLedgerReplaced if the
// client stops using the ledger l.
func (c *Client) watchLedger(ctx context.Context, l *provedLedger) (using context.Context, stop func()) {
	using, cancel := context.WithCancelCause(ctx)
	go func() {
		for c.selector.provedLedger.Load() == l && ctxtime.Sleep(using, probeInterval) == nil {
			c.checkPortal(using, probeInterval)
		}
		cancel(errLedgerReplaced)
	}()
	return using, func() { cancel(nil) }
}

func disagreementProblem(a, b *Client, subject string) *Problem {
	return &Problem{Status: http.StatusConflict, Detail: fmt.Sprintf(
		"%s and %s disagree about %s; remove the wrong one from the list of portals", a.URL(), b.URL(), subject)}
}

func (l *provedLedger) fetchValidators(ctx context.Context, peer *Client) (*Checker, error) {
	a, err := peer.requestURL(ctx, http.MethodGet, peer.URL()+"/v1/genesis", nil, nil)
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

// readWithProof reads a record from one portal and verifies its proof. It does not check that the record is recent.
func (l *provedLedger) readWithProof(ctx context.Context, peer *Client, path string, into market.Record,
	kind market.QueryKind, key ...any,
) (height uint64, err error) {
	height, err = l.checker.read(ctx, peer, path+"?proof=1", market.NewQuery(kind|market.QueryProof, key...), into)
	if height > 0 && err != nil && !errors.Is(err, ErrAbsent) {
		l.sawUndecodableRecord.Store(true)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.newestProgress.height = max(l.newestProgress.height, height)
	return height, err
}

// fetchProgress returns the verified height and ledger time of one portal.
func (l *provedLedger) fetchProgress(ctx context.Context, peer *Client) (progress, error) {
	var clock market.Clock
	height, err := l.readWithProof(ctx, peer, "/v1/clock", &clock, market.QueryClock)
	if err != nil {
		return progress{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if height > l.newestProgress.heightOfTime {
		l.newestProgress.time, l.newestProgress.heightOfTime = clock.Now, height
	}
	return progress{height, clock.Now, height}, nil
}

// hasReachedHeight reports whether a certificate confirms that the ledger has reached the given height. It asks the
// given portal for a newer certificate if necessary. After it returns true, all reads reflect at least that height.
func (l *provedLedger) hasReachedHeight(ctx context.Context, peer *Client, height uint64) bool {
	if height > l.progress().heightOfTime {
		_, _ = l.fetchProgress(ctx, peer)
	}
	return height <= l.progress().heightOfTime
}

// isLagging reports whether a portal's certified ledger time is more than maxLagMS behind the latest verified time.
func (l *provedLedger) isLagging(ctx context.Context, peer *Client) bool {
	now := l.progress().time
	own, err := l.fetchProgress(ctx, peer)
	return err == nil && own.time+maxLagMS < now
}

func (l *provedLedger) pollProgress(ctx context.Context, peers []*Client) []response[progress] {
	responses := askAll(ctx, peers, l.fetchProgress)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.polledAt, l.pollDone = time.Now(), nil
	return responses
}

// minProgress returns the minimum height and ledger time that a response must reflect to count as current. It refreshes
// these values by polling the portals in the background. It waits for that poll only after an idle period, so that a
// slow portal cannot delay every read.
func (l *provedLedger) minProgress(ctx context.Context) progress {
	l.mu.Lock()
	age, done := time.Since(l.polledAt), l.pollDone
	if age >= probeInterval && done == nil {
		done = make(chan struct{})
		l.pollDone = done
		go func() {
			defer close(done)
			l.pollProgress(context.WithoutCancel(ctx), l.portals)
		}()
	}
	l.mu.Unlock()
	if age > maxCatchUpDelay {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	return l.progress()
}

// portalsStartingWith returns the portals in their order, except that the one at url is first.
func (l *provedLedger) portalsStartingWith(url string) []*Client {
	i := slices.IndexFunc(l.portals, func(peer *Client) bool { return peer.URL() == url })
	return slices.Concat(l.portals[i:i+1], l.portals[:i], l.portals[i+1:])
}
