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
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/system/warn"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Account signs and sends the transactions of one account. Concurrent sends are serialised.
type Account struct {
	Number uint64

	client *Client
	mu     sync.Mutex
	wallet market.Wallet
	// Ledger time is time when the clock says at.
	time uint64
	at   time.Time
}

// Account returns the account whose key is derived from seed.
func (c *Client) Account(ctx context.Context, seed [32]byte) (*Account, error) {
	scheme := auth.RealApp()
	a := &Account{client: c, wallet: market.Wallet{Scheme: scheme, Seed: seed}}
	if err := a.look(ctx); err != nil {
		return nil, err
	}
	key := scheme.Public(seed)
	var found struct {
		Account, Nonce uint64 `json:",string"`
	}
	if err := c.Get(ctx, "/v1/accounts?key="+hex.EncodeToString(key[:]), &found); err != nil {
		if p := problem(err); p != nil && p.Status == http.StatusNotFound {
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
	// validity is how long a transaction may take at most, by ledger time: one that somebody holds back dies.
	validity = time.Minute
	// odd is how much shorter than that it may be, drawn for each.
	odd   = 30 * time.Second
	again = 250 * time.Millisecond
)

// mostFee is what a program pays for a transaction at most: a portal can name any fee, and nothing proves the right one.
var mostFee atomic.Uint32

// MostFee is the default maximum fee per transaction. SetMostFee overrides it.
const MostFee = 100

func init() { mostFee.Store(MostFee) }

// SetMostFee sets the maximum fee per transaction for all accounts in this process.
func SetMostFee(fee uint32) { mostFee.Store(fee) }

// errFee says that the least fee is above the bound.
var errFee = errors.New("the fee is too high")

// recent is how long the least fee is taken for what it was.
const recent = 10 * time.Minute

// Fee returns the expected fee of the account's next transaction.
func (a *Account) Fee() uint32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.wallet.Fee
}

// soon is until when a transaction that is made now is valid, by ledger time. Equal bytes are one transaction: the odd time makes those
// of two programs with one account, who want the same at once, two.
func (a *Account) soon() uint64 {
	return a.time + uint64((time.Since(a.at) + validity).Milliseconds()) - rand.Uint64N(uint64(odd.Milliseconds()))
}

// look asks for the ledger's time, which goes on faster than this clock while the machine sleeps, and for the least fee.
func (a *Account) look(ctx context.Context) error {
	s, err := a.client.Status(ctx)
	if err != nil {
		return err
	}
	a.time, a.at, a.wallet.Chain = s.Time, time.Now(), s.Chain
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

// affordable refuses a fee above the bound.
func (a *Account) affordable() error {
	if most := mostFee.Load(); a.wallet.Fee > most {
		return fmt.Errorf("%w: the portal reports a fee of %d per transaction, and the limit is %d; if other portals confirm the fee (/v1/params), raise --max-fee", errFee, a.wallet.Fee, most)
	}
	return nil
}

// Sign builds and signs the account's next transaction for Client.Post. It is valid for at most a minute. To learn the
// outcome after a crash, persist the bytes before sending them: when resent, they execute only once and return the same
// result.
func (a *Account) Sign(ctx context.Context, p market.Payload) (op []byte, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	nonce, err := a.lastNonce(ctx)
	if err != nil {
		return nil, err
	}
	if err := a.look(ctx); err != nil {
		return nil, err
	}
	if err := a.affordable(); err != nil {
		return nil, err
	}
	w := a.wallet
	w.Nonce, w.ValidUntil = nonce, a.soon()
	return w.Tx(p)
}

func (a *Account) lastNonce(ctx context.Context) (uint64, error) {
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
	looked := false
	if time.Since(a.at) > recent {
		looked = a.look(ctx) == nil // otherwise the last fee will do, or the ledger says that it does not
	}
	for {
		if err := a.affordable(); err != nil {
			return nil, err
		}
		proved := a.client.portals.proved.Load() != nil
		if proved { // the rejection of an outdated nonce would have no proof
			if nonce, err := a.lastNonce(ctx); err == nil {
				a.wallet.Nonce = nonce
			}
		}
		before, fee := a.wallet.Nonce, a.wallet.Fee
		a.wallet.ValidUntil = a.soon()
		op, err := a.wallet.Tx(p, co...)
		if err != nil {
			return nil, err
		}
		r, err := a.client.Post(ctx, op)
		refusal := problem(err)
		if refusal == nil {
			return r, err
		}
		if refusal.NextNonce > 0 {
			a.wallet.Nonce = refusal.NextNonce - 1
		}
		if c := market.Code(refusal.Code); (c == market.ErrExpired || c == market.ErrFee) && !looked {
			// A transaction whose sender only lacked the fee can still execute, so it must not get a twin.
			if looked = a.look(ctx) == nil; looked && (!proved || c == market.ErrExpired || a.wallet.Fee > fee) {
				continue
			}
		}
		// Somebody else uses the account, too, and this transaction was not the one that used the nonce up.
		if c := market.Code(refusal.Code); (c == market.ErrNonceReplay || c == market.ErrNonceGap) && a.wallet.Nonce != before {
			continue
		}
		return nil, refusal
	}
}

// Post submits a signed transaction and retries until the portal reports the outcome. It is idempotent.
func (c *Client) Post(ctx context.Context, op []byte) (*Receipt, error) {
	for {
		if l, err := c.proved(ctx); err != nil {
			return nil, err
		} else if l != nil {
			if x, _, err := market.DecodeTx(op); err == nil && x.Sender != 0 {
				if r, err := c.postProved(ctx, l, x, op); !errors.Is(err, errReplaced) {
					return r, err
				}
				continue
			}
		}
		r := new(Receipt)
		_, err := c.do(ctx, http.MethodPost, "/v1/transactions", op, r)
		wait := again
		p := problem(err)
		switch {
		case err == nil && r.Certified:
			c.portals.observe(r.Applied)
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
		if err := pause(ctx, wait); err != nil { // on its way, or the portal is down: the same bytes get the same answer
			return nil, err
		}
	}
}
