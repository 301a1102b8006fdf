// SPDX-License-Identifier: Apache-2.0

package link

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/journal"
)

// fakeCluster is a marketplace whose validators answer at once.
type fakeCluster struct {
	t       *testing.T
	scheme  protocols.AppScheme
	genesis *market.Genesis
	journal *journal.Ledger
	payer   *market.Wallet
	// beforeQuery, if set, is called before each query.
	beforeQuery func()
}

func newFakeCluster(t *testing.T) *fakeCluster {
	x := &fakeCluster{t: t, scheme: auth.ModelledApp(1)}
	seed := [32]byte{1}
	x.genesis = &market.Genesis{Chain: 7, Replicas: []uint64{1}, Accounts: []market.GenesisAccount{
		{ID: 1, Key: x.scheme.Public([32]byte{3})}, {ID: 10, Key: x.scheme.Public(seed), Balance: 1 << 40}, {ID: 11, Key: x.scheme.Public([32]byte{2})},
	}}
	x.payer = &market.Wallet{Scheme: x.scheme, Chain: 7, Account: 10, Seed: seed}
	s, err := market.New(x.genesis)
	require.NoError(t, err)
	x.journal = journal.New(s)
	return x
}

func (x *fakeCluster) verify(c protocols.SigCheck) bool {
	return x.scheme.Verify(c.Key, c.Message, c.Signature)
}

// pay executes n transfers that bypass the portal.
func (x *fakeCluster) pay(n int) {
	for range n {
		op, err := x.payer.Tx(&market.Transfer{To: 11, Amount: 1})
		require.NoError(x.t, err)
		require.Equal(x.t, market.OK, market.CodeOf(x.journal.Apply(op, x.verify)))
	}
	x.journal.Release(x.journal.Version())
}

func (x *fakeCluster) newPoller() *journalPoller {
	l, err := ledger.New(x.genesis, x.scheme)
	require.NoError(x.t, err)
	return &journalPoller{ledger: l, genesis: x.genesis, logger: slog.New(slog.DiscardHandler), startTimer: fireImmediately, wake: make(chan struct{}, 1), submit: func(_ context.Context, op []byte) ([]byte, error) {
		if x.beforeQuery != nil {
			x.beforeQuery()
		}
		return bytes.Clone(x.journal.Apply(op, x.verify)), nil
	}}
}

// fireImmediately replaces time.After with a timer that fires at once.
func fireImmediately(time.Duration) <-chan time.Time {
	c := make(chan time.Time, 1)
	c <- time.Time{}
	return c
}

func (x *fakeCluster) requireInSync(t *journalPoller) {
	x.t.Helper()
	var root protocols.Digest
	t.ledger.View(func(v *ledger.View) { root = v.Certificate.Root })
	require.Equal(x.t, x.journal.State.Version(), t.ledger.Applied())
	require.Equal(x.t, x.journal.State.Root(), root)
}

func TestTail(t *testing.T) {
	x := newFakeCluster(t)
	f := x.newPoller()
	require.NoError(t, f.poll(t.Context()))
	require.Zero(t, f.ledger.Applied())
	x.pay(7)
	require.NoError(t, f.poll(t.Context()))
	x.requireInSync(f)

	// The portal lags by more than the journal retains, and transfers continue during its state transfer.
	x.pay(journal.Kept + 1)
	x.beforeQuery = func() { x.pay(3) }
	require.NoError(t, f.poll(t.Context()))
	x.beforeQuery = nil
	require.NoError(t, f.poll(t.Context()))
	x.requireInSync(f)

	// A second portal joins. Its state transfer restarts repeatedly until the load stops.
	g, queries := x.newPoller(), 0
	x.beforeQuery = func() {
		if queries++; queries < 20 {
			x.pay(journal.Kept + 1)
		}
	}
	require.NoError(t, g.poll(t.Context()))
	x.requireInSync(g)
	require.Greater(t, queries, 20)
}

// The faster the journal advances, the sooner the next query is sent.
func TestPollDelayShrinksUnderLoad(t *testing.T) {
	f := new(journalPoller)
	require.Equal(t, idlePollInterval, f.pollDelay())
	last := idlePollInterval + 1
	for _, f.lastJournalFraction = range []float64{1. / 64, 1. / 32, 0.25, 1} {
		require.Less(t, f.pollDelay(), last)
		last = f.pollDelay()
	}
	require.Positive(t, last)
}

// A ledger copy that is ahead of the validators, or has a different root, belongs to a different history.
func TestTailDetectsADivergedHistory(t *testing.T) {
	x := newFakeCluster(t)
	f := x.newPoller()
	x.pay(2)
	require.NoError(t, f.poll(t.Context()))
	other := newFakeCluster(t)
	other.pay(1)
	f.submit = other.newPoller().submit
	require.ErrorContains(t, f.poll(t.Context()), "executed 1 transactions, and this copy has 2")

	other = newFakeCluster(t)
	op, err := other.payer.Tx(&market.Transfer{To: 11, Amount: 9})
	require.NoError(t, err)
	other.journal.Apply(op, other.verify)
	other.pay(2)
	f.submit = other.newPoller().submit
	var diverged *ledger.Diverged
	require.ErrorAs(t, f.poll(t.Context()), &diverged)
}
