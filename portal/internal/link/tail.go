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

// idlePollInterval is the time between two queries while this portal submits nothing. Each query is an operation that
// all validators execute.
const idlePollInterval = 500 * time.Millisecond

// journalPoller keeps the local ledger copy up to date if the consensus protocol produces no certificates. It polls the
// validators' journal of recent operations, with queries that go through consensus. The portal trusts the responses
// like any other consensus result, but cannot prove them to third parties.
type journalPoller struct {
	submit              func(ctx context.Context, op []byte) (result []byte, err error)
	ledger              *ledger.Ledger
	genesis             *market.Genesis
	logger              *slog.Logger
	startTimer          func(time.Duration) <-chan time.Time
	wake                chan struct{} // signals that an operation of this portal was ordered
	lastJournalFraction float64       // the fraction of the journal that the last response contained
}

// notifyOrdered triggers a poll, because an operation was ordered.
func (t *journalPoller) notifyOrdered() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// pollLoop polls until ctx ends. It returns an error if the local ledger copy cannot continue.
func (t *journalPoller) pollLoop(ctx context.Context) error {
	timer := time.NewTimer(idlePollInterval)
	defer timer.Stop()
	for {
		t.lastJournalFraction = 0
		err := t.poll(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		timer.Reset(t.pollDelay())
		select {
		case <-t.wake:
		case <-timer.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// pollDelay returns the time until the next query. The delay is chosen so that new operations overwrite at most a
// quarter of the validators' journal meanwhile. The write rate is estimated from the size of the last response. The
// operations in that response may have accumulated over a whole idlePollInterval. To be safe, the estimate assumes that
// they arrived within 1/64 of that interval.
func (t *journalPoller) pollDelay() time.Duration {
	if t.lastJournalFraction <= 1./64 {
		return idlePollInterval
	}
	return time.Duration(float64(idlePollInterval) / 256 / t.lastJournalFraction)
}

func (t *journalPoller) query(ctx context.Context, op []byte) (a journal.Answer, err error) {
	result, err := t.submit(ctx, op)
	if err != nil {
		return a, err
	}
	return journal.Decode(result)
}

// poll brings the local ledger copy up to date.
func (t *journalPoller) poll(ctx context.Context) error {
	applied := t.ledger.Applied()
	a, err := t.query(ctx, journal.After(applied))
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

func (t *journalPoller) apply(a *journal.Answer) error {
	t.lastJournalFraction = a.Share()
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

// catchUp transfers the validators' state, and applies the operations that they execute during the transfer.
func (t *journalPoller) catchUp(ctx context.Context) error {
	for wait := idlePollInterval; ; wait = min(2*wait, time.Minute) {
		state, later, err := t.fetchState(ctx)
		if errors.Is(err, errSnapshotGone) {
			t.logger.Warn("state transfer cannot keep up with the validators; serving stale state and retrying", "transactions", t.ledger.Applied(), "wait", wait)
			select {
			case <-t.startTimer(wait):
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

var errSnapshotGone = errors.New("the state snapshot is no longer available")

func (t *journalPoller) fetchState(ctx context.Context) (*market.State, *journal.Answer, error) {
	var data []byte
	var at, size uint64
	var root protocols.Digest
	later := new(journal.Answer)
	for data == nil || uint64(len(data)) < size {
		p, err := t.query(ctx, journal.Piece(at, uint64(len(data))))
		if err != nil {
			return nil, nil, err
		}
		if p.Gone || data != nil && p.Version != at {
			return nil, nil, errSnapshotGone
		}
		if data == nil {
			at, size, root, later.Version = p.Version, p.Size, p.Root, p.Version
		}
		data = append(data, p.Data...)
		a, err := t.query(ctx, journal.After(later.Version))
		if err != nil {
			return nil, nil, err
		}
		if a.Gone {
			return nil, nil, errSnapshotGone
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
