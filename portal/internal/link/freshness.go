// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/service/followhost"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	maxWaitingReads = 256
	// Minimum interval and timeout of the queries of requestBlocks.
	blockRequestPeriod, blockRequestTimeout = time.Second, 5 * time.Second
)

// freshness holds the latest report of the portal's own follower, for use outside the follower's event loop.
type freshness struct {
	// origin precedes time 0 of the host, so ages that are computed from it are never too low.
	origin time.Time

	mu     sync.Mutex
	latest follow.Freshness
}

func (f *freshness) store(latest follow.Freshness) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.latest = latest
}

func (f *freshness) load() follow.Freshness {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.latest
}

// beforeState blocks reads and actions before the ledger shows a state that retired keys could have forged.
func (l *Link) beforeState(c *smr.Certificate) {
	if l.follower == nil { // the log is being replayed, and nothing is served yet
		return
	}
	if err := l.follower.Trail().Current(c); err != nil {
		l.ledger.Distrust()
		l.onFreshness(follow.Freshness{Unconfirmed: err})
	}
}

// onFreshness handles a report of the follower. A state that was confirmed when it was applied stays trusted when its
// signers retire: the portal has already acted on it, and every replacement of a validator would stall the broker.
func (l *Link) onFreshness(f follow.Freshness) {
	l.freshness.store(f)
	if f.Unconfirmed == nil {
		l.ledger.Trust()
		return
	}
	select {
	case l.unconfirmed <- struct{}{}:
	default:
	}
}

// requestBlocks submits ordered queries while the state is unconfirmed. Only a new block can confirm it, and an idle
// ledger may get none, because transactions wait for a trusted state.
func (l *Link) requestBlocks() {
	for {
		select {
		case <-l.unconfirmed:
		case <-l.stop.Done():
			return
		}
		for l.Confirmed() != nil {
			ctx, cancel := context.WithTimeout(l.stop, blockRequestTimeout)
			_, _ = l.invoke(ctx, market.NewRead(market.NewQuery(market.QueryRoot))) // the loop retries
			cancel()
			select {
			case <-time.After(blockRequestPeriod):
			case <-l.stop.Done():
				return
			}
		}
	}
}

// ProvedAge returns the time since a quorum of validators vouched for the portal's state. ok is false without a proof.
func (l *Link) ProvedAge() (age time.Duration, ok bool) {
	f := l.freshness.load()
	return time.Since(l.freshness.origin) - time.Duration(f.Vouched), f.Proved
}

// Confirmed returns an error while the state must not be read; see follow.Follower.Confirmed.
func (l *Link) Confirmed() error { return l.freshness.load().Unconfirmed }

// CheckAge returns an error if the state is too old for a ready portal.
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

// Await waits until the state meets a read's height and age requirements.
func (l *Link) Await(ctx context.Context, d followhost.Demand) error {
	check := func() error { return errors.Join(l.Confirmed(), d.CheckHeight(l.ledger.Applied())) }
	if d.MaxAge != nil {
		if l.follower == nil {
			return errors.New("the age of the state cannot be proved, because this cluster certifies no blocks")
		}
		onLane := d.Checker(l.follower)
		check = func() error {
			var err error
			if !l.host.Do(l.reader, func(protocols.LoadEnv) { err = onLane() }) {
				return followhost.ErrStopped
			}
			return err
		}
	}
	return l.waiters.Await(ctx, maxWaitingReads, d.Wait, check)
}
