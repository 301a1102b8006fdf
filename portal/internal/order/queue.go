// SPDX-License-Identifier: Apache-2.0

package order

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// Default timeouts for Options.
const (
	// DefaultHold is how long a transaction waits for the transactions with lower nonces from the same account.
	DefaultHold = 5 * time.Second
	// DefaultPatience is how long the cluster may take to order a transaction. After that, the client must retry.
	DefaultPatience = 30 * time.Second
)

// Options of a Queue; zero values are the defaults.
type Options struct {
	Hold, Patience time.Duration
	// Quorum returns how many replicas must be connected before a transaction is sent. nil means 0.
	Quorum func() int
	// After replaces time.After in tests.
	After func(time.Duration) <-chan time.Time
}

// Queue implements Sender.
type Queue struct {
	ledger  *ledger.Ledger
	cluster Cluster
	options Options

	mu sync.Mutex
	// inFlight is keyed by the hash of the whole transaction, because a transaction ID does not cover the signatures.
	inFlight        map[[sha256.Size]byte]*submission
	busyAccounts    map[uint64]chan struct{} // by account, closed when its transaction is done
	stopCtx         context.Context
	cancel          context.CancelFunc
	submissionTasks sync.WaitGroup
}

// submission is a transaction in flight. All callers that send the same bytes share it.
type submission struct {
	done    chan struct{}
	receipt ledger.Receipt
	err     error
}

// NewQueue returns a queue, which works until Close.
func NewQueue(l *ledger.Ledger, c Cluster, o Options) *Queue {
	if o.Quorum == nil {
		o.Quorum = func() int { return 0 }
	}
	if o.Hold == 0 {
		o.Hold = DefaultHold
	}
	if o.Patience == 0 {
		o.Patience = DefaultPatience
	}
	if o.After == nil {
		o.After = time.After
	}
	q := &Queue{ledger: l, cluster: c, options: o, inFlight: make(map[[sha256.Size]byte]*submission), busyAccounts: make(map[uint64]chan struct{})}
	q.stopCtx, q.cancel = context.WithCancel(context.Background())
	return q
}

// Close cancels the submissions in flight and waits for them to return.
func (q *Queue) Close() {
	q.cancel()
	q.submissionTasks.Wait()
}

// Send implements Sender. If the ledger would certainly reject a transaction and leave its state unchanged, Send
// rejects the transaction locally, at no cost to the cluster. The receipt then has no ledger position.
func (q *Queue) Send(ctx context.Context, op []byte) (ledger.Receipt, error) {
	x, _, err := market.DecodeTx(op)
	if err != nil {
		return ledger.Receipt{}, err
	}
	digest, id := sha256.Sum256(op), x.ID()
	q.mu.Lock()
	f := q.inFlight[digest]
	joins := f != nil
	if !joins {
		if r, ok := q.ledger.Receipt(id); ok && !r.Code.Refused() {
			q.mu.Unlock()
			return r, nil
		}
		f = &submission{done: make(chan struct{})}
		q.inFlight[digest] = f
		q.submissionTasks.Add(1)
	}
	q.mu.Unlock()
	switch {
	case joins:
		Leave(ctx)
	case ctx.Done() == nil: // the caller cannot stop waiting, so the submission needs no goroutine of its own
		q.runSubmission(withMember(q.stopCtx, ctx), f, digest, x, op)
	default:
		go q.runSubmission(withMember(q.stopCtx, ctx), f, digest, x, op)
	}
	select {
	case <-f.done:
		return f.receipt, f.err
	case <-ctx.Done():
		return ledger.Receipt{}, fmt.Errorf("%w (%w)", ErrPending, context.Cause(ctx))
	}
}

func (q *Queue) runSubmission(ctx context.Context, f *submission, digest [sha256.Size]byte, x *market.Tx, op []byte) {
	defer q.submissionTasks.Done()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	timeout := time.AfterFunc(q.options.Patience, func() { giveUp(context.DeadlineExceeded) })
	defer timeout.Stop()
	f.receipt, f.err = q.send(ctx, giveUp, x, op)
	q.mu.Lock()
	delete(q.inFlight, digest)
	q.mu.Unlock()
	close(f.done)
}

// send checks a transaction, submits it and waits for its receipt. giveUp ends ctx.
func (q *Queue) send(ctx context.Context, giveUp context.CancelCauseFunc, x *market.Tx, op []byte) (ledger.Receipt, error) {
	if code := q.ledger.Try(op); code.Refused() && code != market.ErrNonceGap {
		return q.refusalReceipt(x, code), nil
	}
	if x.Sender != 0 {
		release, ok, err := q.awaitTurn(ctx, x)
		if err != nil {
			return ledger.Receipt{}, err
		}
		if !ok {
			return q.refusalReceipt(x, market.ErrNonceGap), nil
		}
		defer release()
	}
	// Read the height before the nonce. Otherwise the same transaction, submitted through another portal, could execute
	// between the two reads, and Await would miss its receipt.
	before := q.ledger.Applied()
	// Another client of this account may already have used the nonce.
	if used, ok := q.ledger.Nonce(x.Sender); ok && x.Nonce <= used {
		return q.refusalReceipt(x, market.ErrNonceReplay), nil
	}
	if up, need := q.cluster.Up(), q.options.Quorum(); up < need {
		return ledger.Receipt{}, fmt.Errorf("%w: %d of the %d needed", ErrNoQuorum, up, need)
	}
	var submitErr atomic.Pointer[error]
	q.cluster.SubmitAsync(ctx, op, func(err error) {
		submitErr.Store(&err)
		if errors.Is(err, ErrNotSent) {
			giveUp(err)
		}
	})
	id := x.ID()
	r, err := q.ledger.Await(ctx, id, before)
	for errors.Is(err, ledger.ErrSkipped) {
		if known, ok := q.ledger.Remembered(x); ok {
			return known, nil
		}
		r, err = q.ledger.Await(ctx, id, r.Applied)
	}
	switch {
	case err == nil, errors.Is(err, ErrNotSent):
		return r, err
	case q.stopCtx.Err() != nil:
		return r, fmt.Errorf("%w: the portal is shutting down", ErrPending)
	}
	if cause := submitErr.Load(); cause != nil {
		err = *cause
	}
	return r, fmt.Errorf("%w (%w)", ErrPending, err)
}

// refusalReceipt returns the receipt of a transaction that is not submitted.
func (q *Queue) refusalReceipt(x *market.Tx, code market.Code) ledger.Receipt {
	if code == market.ErrNonceReplay { // the same transaction may have been ordered a moment ago
		r, ok := q.ledger.Receipt(x.ID())
		if !ok {
			r, ok = q.ledger.Remembered(x)
		}
		if ok && !r.Code.Refused() {
			return r
		}
	}
	return ledger.Receipt{ID: x.ID(), Type: x.Type, Sender: x.Sender, Nonce: x.Nonce, Code: code}
}

// awaitTurn waits until a transaction has its account's next nonce and no other transaction of the account is in
// flight. ok is false if the transactions with lower nonces do not arrive in time.
func (q *Queue) awaitTurn(ctx context.Context, x *market.Tx) (release func(), ok bool, err error) {
	var held <-chan time.Time
	for {
		changed := q.ledger.Changed()
		nonce, _ := q.ledger.Nonce(x.Sender)
		q.mu.Lock()
		other := q.busyAccounts[x.Sender]
		if other == nil && x.Nonce <= nonce+1 { // the caller rejects a nonce that is already used
			mine := make(chan struct{})
			q.busyAccounts[x.Sender] = mine
			q.mu.Unlock()
			return func() {
				q.mu.Lock()
				delete(q.busyAccounts, x.Sender)
				q.mu.Unlock()
				close(mine)
			}, true, nil
		}
		q.mu.Unlock()
		Leave(ctx)
		if other != nil {
			changed = nil // ignore ledger changes until the other transaction finishes
			held = nil    // do not time out: the transaction in flight may have the preceding nonce
		} else if held == nil {
			held = q.options.After(q.options.Hold)
		}
		select {
		case <-other:
		case <-changed:
		case <-held:
			return nil, false, nil
		case <-ctx.Done():
			return nil, false, errors.Join(ErrPending, context.Cause(ctx))
		}
	}
}
