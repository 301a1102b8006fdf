// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	maxWaitingReads = 256
	// The minimum interval between two queries that requestBlocks sends, and the timeout of each query.
	blockRequestPeriod, blockRequestTimeout = time.Second, 5 * time.Second
)

// freshness holds the local follower's latest report on how current the state is. Code outside the follower's event
// loop reads the report from here.
type freshness struct {
	// origin is the wall-clock time that corresponds to time 0 on the host's clock. origin is recorded before that clock
	// starts, so the age of the state is never underestimated.
	origin time.Time

	mu           sync.Mutex
	latestReport follow.Freshness
}

func (f *freshness) store(latest follow.Freshness) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.latestReport = latest
}

func (f *freshness) load() follow.Freshness {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.latestReport
}

// beforeStateChange is called before the ledger applies the state that c certifies. If the keys of retired validators
// could have forged that state, beforeStateChange stops the portal from reading or acting on the state until the state
// is confirmed.
func (l *Link) beforeStateChange(c *smr.Certificate) {
	if l.follower == nil { // the log is being replayed, and nothing is served yet
		return
	}
	if err := l.follower.Trail().Current(c); err != nil {
		l.ledger.Distrust()
		l.onFreshness(follow.Freshness{Unconfirmed: err})
	}
}

// onFreshness stores the follower's report on how current the state is. If the state is confirmed, onFreshness marks
// the ledger as trusted. Otherwise it wakes requestBlocks.
//
// onFreshness never withdraws trust, even when the validators that signed a confirmed state retire. The portal has
// already acted on that state. Distrusting it would also stall the broker whenever a validator is replaced.
func (l *Link) onFreshness(f follow.Freshness) {
	l.freshness.store(f)
	if f.Unconfirmed == nil {
		l.ledger.Trust()
		return
	}
	select {
	case l.confirmationWake <- struct{}{}:
	default:
	}
}

// requestBlocks makes the validators produce blocks while the state is unconfirmed, by submitting ordered queries. Only
// a new block can confirm the state. Without the queries, an idle ledger might get no block, because the portal holds
// back transactions until the state is trusted.
func (l *Link) requestBlocks() {
	for {
		select {
		case <-l.confirmationWake:
		case <-l.stopCtx.Done():
			return
		}
		for l.Confirmed() != nil {
			ctx, cancel := context.WithTimeout(l.stopCtx, blockRequestTimeout)
			_, _ = l.invoke(ctx, market.NewRead(market.NewQuery(market.QueryRoot))) // the loop retries
			cancel()
			if ctxtime.Sleep(l.stopCtx, blockRequestPeriod) != nil {
				return
			}
		}
	}
}

// ProvedAge returns the time since a quorum of validators confirmed that the portal's state was current. ok is false if
// the portal has no such proof.
func (l *Link) ProvedAge() (age time.Duration, ok bool) {
	f := l.freshness.load()
	return time.Since(l.freshness.origin) - time.Duration(f.Vouched), f.Proved
}

// Confirmed returns an error while the state must not be read; see follow.Follower.Confirmed.
func (l *Link) Confirmed() error { return l.freshness.load().Unconfirmed }

// CheckAge returns an error if the state is unconfirmed, or too old for the portal to report that it is ready.
func (l *Link) CheckAge() error {
	if err := l.Confirmed(); err != nil {
		return err
	}
	s := follow.Status{ProofExpected: l.freshness.load().Expected}
	if age, ok := l.ProvedAge(); ok {
		s.ProvedAgeMS = new(age.Milliseconds())
	}
	var gossip enrol.Set // none, if the portal reads from the validators
	if record, links := l.Epochs(); l.uplink != nil {
		if len(links) > 0 {
			record = &links[len(links)-1].Record
		}
		gossip = l.cluster.Followers(record)
	}
	return s.CheckAge(gossip.MaxAge())
}

// Await waits until the state has reached the minimum height that a read request specifies, and is no older than the
// request's maximum age.
func (l *Link) Await(ctx context.Context, d followhost.Demand) error {
	check := func() error { return errors.Join(l.Confirmed(), d.CheckHeight(l.ledger.Applied())) }
	if d.MaxAge != nil {
		if l.follower == nil {
			return errors.New("the age of the state cannot be proved, because this cluster certifies no blocks")
		}
		onLane := d.Checker(l.follower)
		check = func() error {
			var err error
			if !l.host.Do(l.readerID, func(protocols.LoadEnv) { err = onLane() }) {
				return followhost.ErrStopped
			}
			return err
		}
	}
	return l.waiters.Await(ctx, maxWaitingReads, d.Wait, check)
}
