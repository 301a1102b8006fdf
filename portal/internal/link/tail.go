// SPDX-License-Identifier: Apache-2.0

package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/journal"
)

// rest is the time between two questions while this portal has nothing ordered. Each question is an operation that all
// validators execute.
const rest = 500 * time.Millisecond

// tail follows a marketplace whose protocol makes no certificates. It has questions ordered, and believes the answers as it believes
// any result. Nobody else can check them.
type tail struct {
	submit  func(ctx context.Context, op []byte) (result []byte, err error)
	ledger  *ledger.Ledger
	genesis *market.Genesis
	logger  *slog.Logger
	after   func(time.Duration) <-chan time.Time
	news    chan struct{} // something of this portal was ordered
	share   float64       // of the journal that the last answer had
}

// tell says that something was ordered.
func (t *tail) tell() {
	select {
	case t.news <- struct{}{}:
	default:
	}
}

// follow returns when the portal ends, or with the reason why the copy cannot go on.
func (t *tail) follow(ctx context.Context) error {
	timer := time.NewTimer(rest)
	defer timer.Stop()
	for {
		t.share = 0
		err := t.next(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		timer.Reset(t.pause())
		select {
		case <-t.news:
		case <-timer.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// pause is how long the next question may wait: until then the journal must not have gone on by more than a quarter, at the pace that the last
// answer showed. That one may stand for a moment or for a whole rest; the shorter is assumed.
func (t *tail) pause() time.Duration {
	if t.share <= 1./64 {
		return rest
	}
	return time.Duration(float64(rest) / 256 / t.share)
}

func (t *tail) ask(ctx context.Context, question []byte) (a journal.Answer, err error) {
	result, err := t.submit(ctx, question)
	if err != nil {
		return a, err
	}
	return journal.Decode(result)
}

// next brings the copy up to date.
func (t *tail) next(ctx context.Context) error {
	applied := t.ledger.Applied()
	a, err := t.ask(ctx, journal.After(applied))
	switch {
	case err != nil:
		return err
	case a.Gone && a.Version < applied:
		return fmt.Errorf("the validators executed %d transactions, and this copy has %d: it belongs to another history", a.Version, applied)
	case a.Gone:
		return t.catchUp(ctx)
	}
	return t.apply(&a)
}

func (t *tail) apply(a *journal.Answer) error {
	t.share = a.Share()
	if len(a.Operations) == 0 {
		return nil
	}
	requests := make([]protocols.Request, len(a.Operations))
	first, committees := a.Version-uint64(len(requests)), make(map[uint64]*market.Committee)
	for i, entry := range a.Operations {
		c, op, err := journal.Split(entry)
		if err != nil {
			return err
		}
		if requests[i].Op = op; c != nil {
			committees[first+uint64(i)] = c
		}
	}
	t.ledger.Committee = func(applied uint64) *market.Committee { return committees[applied] }
	return t.ledger.Apply(&smr.Certificate{Applied: a.Version, Root: a.Root}, requests)
}

// catchUp takes the state of the validators, and what they execute meanwhile.
func (t *tail) catchUp(ctx context.Context) error {
	for wait := rest; ; wait = min(2*wait, time.Minute) {
		state, later, err := t.copy(ctx)
		if errors.Is(err, errGone) {
			t.logger.Warn("state transfer cannot keep up with the validators; serving stale state and retrying", "transactions", t.ledger.Applied(), "wait", wait)
			select {
			case <-t.after(wait):
			case <-ctx.Done():
				return nil
			}
			continue
		}
		if err != nil {
			return err
		}
		t.logger.Info("this portal fell behind the validators' retained transactions and caught up by state transfer", "transactions", state.Version())
		if err := t.ledger.Adopt(&smr.Certificate{Applied: state.Version(), Root: state.Root()}, state); err != nil {
			return err
		}
		return t.apply(later)
	}
}

var errGone = errors.New("the state snapshot is no longer available")

func (t *tail) copy(ctx context.Context) (*market.State, *journal.Answer, error) {
	var data []byte
	var at, size uint64
	var root protocols.Digest
	later := new(journal.Answer)
	for data == nil || uint64(len(data)) < size {
		p, err := t.ask(ctx, journal.Piece(at, uint64(len(data))))
		if err != nil {
			return nil, nil, err
		}
		if p.Gone || data != nil && p.Version != at {
			return nil, nil, errGone
		}
		if data == nil {
			at, size, root, later.Version = p.Version, p.Size, p.Root, p.Version
		}
		data = append(data, p.Data...)
		a, err := t.ask(ctx, journal.After(later.Version))
		if err != nil {
			return nil, nil, err
		}
		if a.Gone {
			return nil, nil, errGone
		}
		a.Operations = append(later.Operations, a.Operations...)
		later = &a
	}
	s, err := market.New(t.genesis)
	if err != nil {
		return nil, nil, err
	}
	if err := s.Restore(bytes.NewReader(data)); err != nil {
		return nil, nil, err
	}
	if s.Root() != root {
		return nil, nil, &ledger.Diverged{Applied: at, Own: s.Root(), Root: root}
	}
	return s, later, nil
}
