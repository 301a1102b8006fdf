// SPDX-License-Identifier: Apache-2.0

package order

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// fakeCluster implements Cluster. It orders each operation at once, or holds the operation if holdsOps is set.
type fakeCluster struct {
	t                 *testing.T
	mu                sync.Mutex
	state             *market.State
	ledger            *ledger.Ledger
	connectedReplicas int
	holdsOps          bool
	heldOps           [][]byte
	submitCount       int
	submitErr         error // if set, every submission fails with it
	scheme            protocols.AppScheme
}

func (c *fakeCluster) Up() int { return c.connectedReplicas }

func (c *fakeCluster) SubmitAsync(_ context.Context, op []byte, onError func(error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.submitCount++
	if c.submitErr != nil {
		onError(c.submitErr)
		return
	}
	if c.holdsOps {
		c.heldOps = append(c.heldOps, op)
		return
	}
	c.order(op)
}

func (c *fakeCluster) order(op []byte) []byte {
	result := c.state.Apply(op, func(x protocols.SigCheck) bool { return c.scheme.Verify(x.Key, x.Message, x.Signature) })
	cert := &smr.Certificate{Applied: c.state.Version(), Root: c.state.Root()}
	if err := c.ledger.Apply(cert, []protocols.Request{{Op: op}}); err != nil {
		c.t.Error(err)
	}
	return result
}

func newTestQueue(t *testing.T, o Options) (*Queue, *fakeCluster, *market.Wallet) {
	scheme := auth.ModelledApp(1)
	g := &market.Genesis{Chain: 9, Rules: market.MaxRules(), F: 0, Replicas: []uint64{1}}
	for i := range uint64(3) {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: i + 1, Key: scheme.Public([32]byte{byte(i + 1)}), Balance: 1000})
	}
	l, err := ledger.New(g, scheme)
	require.NoError(t, err)
	s, err := market.New(g)
	require.NoError(t, err)
	c := &fakeCluster{t: t, state: s, ledger: l, connectedReplicas: 4, scheme: scheme}
	if o.Quorum == nil {
		o.Quorum = func() int { return 3 }
	}
	q := NewQueue(l, c, o)
	t.Cleanup(q.Close)
	return q, c, &market.Wallet{Scheme: scheme, Chain: 9, Account: 2, Seed: [32]byte{2}}
}

func transfer(t *testing.T, w *market.Wallet, amount uint64) []byte {
	op, err := w.Tx(&market.Transfer{To: 3, Amount: amount})
	require.NoError(t, err)
	return op
}

func TestParallelTransactionsOfOneAccountAllArrive(t *testing.T) {
	q, c, w := newTestQueue(t, Options{})
	const n = 50
	ops := make([][]byte, n)
	for i := range ops {
		ops[i] = transfer(t, w, 1)
	}
	var all sync.WaitGroup
	for i := range ops {
		all.Go(func() { // submit in reverse order, and each transaction twice
			for range 2 {
				r, err := q.Send(context.Background(), ops[n-1-i])
				if err != nil || r.Code != market.OK || r.Nonce != uint64(n-i) {
					t.Errorf("transaction %d: %v, %v", n-1-i, r.Code, err)
				}
			}
		})
	}
	all.Wait()
	require.Equal(t, n, c.submitCount, "each was ordered once")
	q.ledger.View(func(v *ledger.View) {
		a, _ := v.Account(3)
		require.Equal(t, uint64(1000+n), a.Balance)
	})
}

// A transaction that is resent during its execution gets its receipt, not a nonce replay error.
func TestQueueReturnsTheReceiptOfAJustOrderedTransaction(t *testing.T) {
	q, c, w := newTestQueue(t, Options{})
	op := transfer(t, w, 1)
	x, _, err := market.DecodeTx(op)
	require.NoError(t, err)
	c.order(op)
	r, err := q.send(context.Background(), nil, x, op) // as if Send had looked for a receipt just before the execution
	require.NoError(t, err)
	require.Equal(t, market.OK, r.Code)
	require.Zero(t, c.submitCount)
}

func TestStateTransferEndsTheWaitForASkippedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, c, w := newTestQueue(t, Options{})
		op, result := transfer(t, w, 5000), make(chan market.Code, 1)
		c.holdsOps = true
		go func() {
			r, _ := q.Send(t.Context(), op)
			result <- r.Code
		}()
		synctest.Wait()
		c.state.Apply(op, func(protocols.SigCheck) bool { return true })
		require.NoError(t, c.ledger.Adopt(&smr.Certificate{Applied: 1, Root: c.state.Root()}, c.state))
		require.Equal(t, market.ErrFunds, <-result)
	})
}

func TestQueueRejectsInvalidTransactions(t *testing.T) {
	never := make(chan time.Time)
	late := make(chan time.Time, 1)
	late <- time.Time{}
	wait := never
	q, c, w := newTestQueue(t, Options{After: func(time.Duration) <-chan time.Time { return wait }})
	ctx := context.Background()
	send := func(op []byte) market.Code {
		r, err := q.Send(ctx, op)
		require.NoError(t, err)
		require.Zero(t, r.Applied)
		return r.Code
	}
	bad := transfer(t, w, 1)
	bad[len(bad)-1] ^= 1
	require.Equal(t, market.ErrSignature, send(bad))
	foreign := *w
	foreign.Chain = 8
	require.Equal(t, market.ErrChain, send(transfer(t, &foreign, 1)))
	stranger := *w
	stranger.Account = 77
	require.Equal(t, market.ErrUnknownSigner, send(transfer(t, &stranger, 1)))
	_, err := q.Send(ctx, []byte("rubbish"))
	require.ErrorContains(t, err, "malformed")
	// The transaction with the preceding nonce never arrives.
	wait = late
	gap := *w
	gap.Nonce = 5
	require.Equal(t, market.ErrNonceGap, send(transfer(t, &gap, 1)))
	require.Zero(t, c.submitCount)
	// A rejection that consumes the nonce must come from the ledger.
	w.Nonce = 0
	r, err := q.Send(ctx, transfer(t, w, 5000))
	require.NoError(t, err)
	require.Equal(t, market.ErrFunds, r.Code)
	require.Equal(t, uint64(1), r.Applied)
	q.ledger.View(func(v *ledger.View) {
		require.Equal(t, uint64(1), v.Version(), "the local check must not change the state")
	})
}

func TestCancelledSendLeavesTheTransactionPending(t *testing.T) {
	q, c, w := newTestQueue(t, Options{})
	c.holdsOps = true
	op := transfer(t, w, 7)
	ctx, cancel := context.WithCancelCause(context.Background())
	gone := errors.New("the client has gone")
	cancel(gone)
	_, err := q.Send(ctx, op)
	require.ErrorIs(t, err, ErrPending)
	require.ErrorIs(t, err, gone)
	got := make(chan ledger.Receipt)
	go func() {
		r, err := q.Send(context.Background(), op)
		if err != nil {
			t.Error(err)
		}
		got <- r
	}()
	for { // wait until the cluster has received the transaction
		c.mu.Lock()
		if len(c.heldOps) == 1 {
			c.order(op)
			c.mu.Unlock()
			break
		}
		c.mu.Unlock()
	}
	require.Equal(t, market.OK, (<-got).Code)
	require.Equal(t, 1, c.submitCount)
}

// Send returns even if its context never ends. Only a transaction that was certainly not sent ends the wait early.
func TestSendWithoutADeadlineEndsWithItsSubmission(t *testing.T) {
	lost := errors.New("the connection was lost")
	for name, tc := range map[string]struct {
		submitErr error
		want      []error
		wait      time.Duration
	}{
		"no answer":       {nil, []error{ErrPending, context.DeadlineExceeded}, DefaultPatience},
		"unknown outcome": {lost, []error{ErrPending, lost}, DefaultPatience},
		"not sent":        {ErrNotSent, []error{ErrNotSent}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			q, c, w := newTestQueue(t, Options{})
			c.holdsOps, c.submitErr = true, tc.submitErr
			op, began := transfer(t, w, 7), time.Now()
			_, err := q.Send(context.Background(), op)
			for _, want := range tc.want {
				require.ErrorIs(t, err, want, name)
			}
			require.Equal(t, tc.wait, time.Since(began), name)
			require.Equal(t, tc.wait > 0, errors.Is(err, ErrPending), name)

			c.holdsOps, c.submitErr = false, nil
			r, err := q.Send(context.Background(), op)
			require.NoError(t, err, name)
			require.Equal(t, market.OK, r.Code, name)
		})
	}
}

func TestWithoutQuorumNothingIsSent(t *testing.T) {
	q, c, w := newTestQueue(t, Options{})
	c.connectedReplicas = 2
	op := transfer(t, w, 7)
	_, err := q.Send(context.Background(), op)
	require.ErrorIs(t, err, ErrNoQuorum)
	require.Zero(t, c.submitCount)
	c.connectedReplicas = 3
	r, err := q.Send(context.Background(), op)
	require.NoError(t, err)
	require.Equal(t, market.OK, r.Code)
}

// An attacker who can predict a transaction submits it first, with an invalid signature. The honest sender must not
// receive that rejection.
func TestCopyWithABadSignatureDoesNotAffectTheOriginal(t *testing.T) {
	synctest.Test(t, testCopyWithABadSignature)
}

func testCopyWithABadSignature(t *testing.T) {
	q, _, w := newTestQueue(t, Options{})
	first, second := transfer(t, w, 1), transfer(t, w, 1)
	bad := append([]byte(nil), second...)
	bad[len(bad)-1] ^= 1
	held := make(chan market.Code)
	go func() { // the invalid copy waits for its turn, unless it is rejected at once
		r, err := q.Send(context.Background(), bad)
		if err != nil {
			t.Error(err)
		}
		held <- r.Code
	}()
	synctest.Wait()
	honest := make(chan market.Code)
	go func() {
		r, err := q.Send(context.Background(), second)
		if err != nil {
			t.Error(err)
		}
		honest <- r.Code
	}()
	synctest.Wait()
	r, err := q.Send(context.Background(), first)
	require.NoError(t, err)
	require.Equal(t, market.OK, r.Code)
	require.Equal(t, market.OK, <-honest)
	require.Equal(t, market.ErrSignature, <-held)
}

func TestQueueOrdersOnlyOneTransactionPerNonce(t *testing.T) {
	waiting := make(chan struct{}, 8)
	q, c, w := newTestQueue(t, Options{After: func(time.Duration) <-chan time.Time {
		waiting <- struct{}{}
		return nil
	}})
	first := transfer(t, w, 1)
	other := *w
	codes := make(chan market.Code)
	for _, op := range [][]byte{transfer(t, w, 2), transfer(t, &other, 3)} {
		go func() {
			r, _ := q.Send(t.Context(), op)
			codes <- r.Code
		}()
		<-waiting
	}
	_, err := q.Send(t.Context(), first)
	require.NoError(t, err)
	require.ElementsMatch(t, []market.Code{market.OK, market.ErrNonceReplay}, []market.Code{<-codes, <-codes})
	require.Empty(t, c.ledger.Refusals())
}
