// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/portal/internal/feelimit"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Account signs and sends the transactions of one account. Concurrent sends are serialised.
type Account struct {
	Number uint64

	client *Client
	mu     sync.Mutex
	wallet market.Wallet
	// ledgerTimeMS is the ledger time in ms that was fetched at the local time refreshedAt.
	ledgerTimeMS uint64
	refreshedAt  time.Time
}

// Account returns the account whose key is derived from seed.
func (c *Client) Account(ctx context.Context, seed [32]byte) (*Account, error) {
	scheme := auth.RealApp()
	a := &Account{client: c, wallet: market.Wallet{Scheme: scheme, Seed: seed}}
	if err := a.refresh(ctx); err != nil {
		return nil, err
	}
	key := scheme.Public(seed)
	var found struct {
		Account, Nonce uint64 `json:",string"`
	}
	if err := c.Get(ctx, "/v1/accounts?key="+hex.EncodeToString(key[:]), &found); err != nil {
		if p := asProblem(err); p != nil && p.Status == http.StatusNotFound {
			return nil, fmt.Errorf("no account has the key %x: ask a registrar to open one, "+
				"or use the new key if this key was replaced", key)
		}
		return nil, err
	}
	a.Number, a.wallet.Account, a.wallet.Nonce = found.Account, found.Account, found.Nonce
	return a, nil
}

// Receipt is the outcome of a transaction.
type Receipt struct {
	Txid    string
	Applied uint64 `json:",string"`
	// Result identifies the created object, keyed by kind: account, device, auction, topic, service or channel.
	Result map[string]any
	// Certified is false while the transaction is pending.
	Certified bool
}

const (
	// maxTxValidity is the longest period, in ledger time, for which a transaction is valid, so that a withheld
	// transaction expires.
	maxTxValidity = time.Minute
	// validityJitter bounds the random amount by which each transaction's validity is shortened.
	validityJitter = 30 * time.Second
	retryInterval  = 250 * time.Millisecond
)

// MostFee is the default maximum fee per transaction. SetMostFee overrides it.
const MostFee = 100

func init() { feelimit.Max.Store(MostFee) }

// SetMostFee sets the maximum fee per transaction for all accounts in this process.
func SetMostFee(fee uint32) { feelimit.Max.Store(fee) }

// errFeeTooHigh reports that the ledger's minimum fee exceeds the limit of this process.
var errFeeTooHigh = errors.New("the fee is too high")

// feeCacheTTL is how long Send reuses the minimum fee before fetching it again.
const feeCacheTTL = 10 * time.Minute

// Fee returns the expected fee of the account's next transaction.
func (a *Account) Fee() uint32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.wallet.Fee
}

// nextExpiry returns the expiry, in ledger time, of a transaction signed now. The expiry includes random jitter.
// Without it, two programs that send the same payload from one account at the same time would produce identical bytes,
// which count as one transaction.
func (a *Account) nextExpiry() uint64 {
	return a.ledgerTimeMS + uint64((time.Since(a.refreshedAt) + maxTxValidity).Milliseconds()) - rand.Uint64N(uint64(validityJitter.Milliseconds()))
}

// refresh fetches the minimum fee and the ledger time. The time is refetched because the local estimate of it falls
// behind while the machine is suspended.
func (a *Account) refresh(ctx context.Context) error {
	s, err := a.client.Status(ctx)
	if err != nil {
		return err
	}
	a.ledgerTimeMS, a.refreshedAt, a.wallet.Chain = s.Time, time.Now(), s.Chain
	var rules struct {
		Params struct {
			Fee uint32 `json:"minimum_fee,string"`
		}
	}
	if err := a.client.Get(ctx, "/v1/params", &rules); err != nil {
		return err
	}
	a.wallet.Fee = rules.Params.Fee
	return nil
}

// checkFee returns an error if the fee exceeds the limit of this process.
func (a *Account) checkFee() error {
	if limit := feelimit.Max.Load(); a.wallet.Fee > limit {
		return fmt.Errorf("%w: the portal reports a fee of %d per transaction, and the limit is %d; if other portals confirm the fee (/v1/params), raise --max-fee", errFeeTooHigh, a.wallet.Fee, limit)
	}
	return nil
}

// Sign builds and signs the account's next transaction for Client.Post. The transaction is valid for at most a minute.
// To learn the outcome after a crash, persist the bytes before sending them: when resent, they execute only once and
// return the same result.
func (a *Account) Sign(ctx context.Context, p market.Payload) (op []byte, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	nonce, err := a.fetchLastNonce(ctx)
	if err != nil {
		return nil, err
	}
	if err := a.refresh(ctx); err != nil {
		return nil, err
	}
	if err := a.checkFee(); err != nil {
		return nil, err
	}
	w := a.wallet
	w.Nonce, w.ValidUntil = nonce, a.nextExpiry()
	return w.Tx(p)
}

func (a *Account) fetchLastNonce(ctx context.Context) (uint64, error) {
	var now struct {
		Nonce uint64 `json:",string"`
	}
	err := a.client.Get(ctx, fmt.Sprintf("/v1/accounts/%d", a.Number), &now)
	return now.Nonce, err
}

// Send signs a transaction, with co-signers if it needs any, and retries until the portal reports the outcome. A
// rejection is returned as a *Problem. If ctx ends first, the transaction may still be ordered up to a minute later.
func (a *Account) Send(ctx context.Context, p market.Payload, co ...market.Signer) (*Receipt, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	refreshed := false
	if time.Since(a.refreshedAt) > feeCacheTTL {
		refreshed = a.refresh(ctx) == nil // on failure, use the cached fee; the ledger rejects it if it is too low
	}
	for {
		if err := a.checkFee(); err != nil {
			return nil, err
		}
		proved := a.client.selector.provedLedger.Load() != nil
		// Fetch the current nonce before sending. If a portal rejected an outdated nonce, the client could not verify that
		// rejection.
		if proved {
			if nonce, err := a.fetchLastNonce(ctx); err == nil {
				a.wallet.Nonce = nonce
			}
		}
		before, fee := a.wallet.Nonce, a.wallet.Fee
		a.wallet.ValidUntil = a.nextExpiry()
		op, err := a.wallet.Tx(p, co...)
		if err != nil {
			return nil, err
		}
		r, err := a.client.Post(ctx, op)
		refusal := asProblem(err)
		if refusal == nil {
			return r, err
		}
		if refusal.NextNonce > 0 {
			a.wallet.Nonce = refusal.NextNonce - 1
		}
		if c := market.Code(refusal.Code); (c == market.ErrExpired || c == market.ErrFee) && !refreshed {
			// Retry with the current fee and ledger time. A client that verifies responses does not retry after ErrFee unless
			// the fee has risen, because the error otherwise means only that the sender could not afford the fee. The
			// rejected transaction can then still execute later, so signing a second transaction could pay twice.
			if refreshed = a.refresh(ctx) == nil; refreshed && (!proved || c == market.ErrExpired || a.wallet.Fee > fee) {
				continue
			}
		}
		// Another program uses the same account, and this transaction did not consume the nonce. Retry with the corrected
		// nonce.
		if c := market.Code(refusal.Code); (c == market.ErrNonceReplay || c == market.ErrNonceGap) && a.wallet.Nonce != before {
			continue
		}
		return nil, refusal
	}
}

// Post submits a signed transaction and retries until the portal reports the outcome. It is idempotent.
func (c *Client) Post(ctx context.Context, op []byte) (*Receipt, error) {
	url, since := c.URL(), time.Now() // the portal in use has had the transaction since then
	for {
		if l, err := c.provedLedger(ctx); err != nil {
			return nil, err
		} else if l != nil {
			if x, _, err := market.DecodeTx(op); err == nil && x.Sender != 0 {
				if r, err := c.postVerified(ctx, l, x, op); !errors.Is(err, errLedgerReplaced) {
					return r, err
				}
				continue
			}
		}
		r, err := c.postOnce(ctx, op)
		wait := retryInterval
		p := asProblem(err)
		switch {
		case err == nil && r.Certified:
			c.selector.observeHeight(r.Applied)
			return r, nil
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case p != nil && p.Status != http.StatusTooManyRequests && p.Status != http.StatusServiceUnavailable:
			return nil, p
		case p != nil:
			wait = max(wait, p.Retry)
		}
		if err != nil && (p == nil || p.Status == http.StatusServiceUnavailable) {
			warn.Printf(ctx, "the transaction is unconfirmed; retrying until interrupted: %.500q", err)
		}
		if time.Since(since) >= muteTimeout && !isThrottled(err) {
			c.leaveMutePortal(ctx, url)
		}
		if c.URL() != url || isThrottled(err) {
			url, since = c.URL(), time.Now()
		}
		// The transaction is pending or the portal is down. Resending the same bytes is safe and gives the same result.
		if err := ctxtime.Sleep(ctx, wait); err != nil {
			return nil, err
		}
	}
}

// postOnce sends a transaction to the portal in use. It limits the wait if another portal could take over.
func (c *Client) postOnce(ctx context.Context, op []byte) (*Receipt, error) {
	if len(c.selector.urls) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, requestTimeout)
		defer cancel()
	}
	r := new(Receipt)
	_, err := c.do(ctx, http.MethodPost, "/v1/transactions", op, r)
	return r, err
}
