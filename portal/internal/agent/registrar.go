// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/invite"
	"github.com/edgebft/edgebft/workloads/market"
)

// Registrar lets in who has an invitation: it opens an account for their key, and pays what they begin with.
type Registrar struct {
	Portal string
	// Key is that of the registrar's account, whose tokens newcomers get.
	Key [32]byte
	// Guests is the file that remembers whose invitations were used.
	Guests string
	Logger *slog.Logger
	// Ready, if not nil, is told when newcomers are let in.
	Ready func()

	// signing is how long a newcomer has to sign (5 s) before it is the next one's turn, in which the draft may still be signed.
	signing time.Duration
}

// Invitation makes the code of one that ends after a time.
func (r *Registrar) Invitation(ctx context.Context, lasts time.Duration, tokens uint64) (string, error) {
	c := client.New(r.Portal)
	a, err := r.account(ctx, c)
	if err != nil {
		return "", err
	}
	s, err := c.Status(ctx)
	if err != nil {
		return "", err
	}
	if balance, err := balanceOf(ctx, c, a.Number); err != nil || balance < tokens {
		return "", errors.Join(err, fmt.Errorf("the registrar has %d tokens, and cannot promise %d", balance, tokens))
	}
	return invite.New(r.Key, a.Number, s.Chain, time.Now().Add(lasts), tokens)
}

// account is that of the registrar.
func (r *Registrar) account(ctx context.Context, c *client.Client) (*client.Account, error) {
	a, err := c.Account(ctx, r.Key)
	if err != nil {
		return nil, err
	}
	var x struct{ Roles []string }
	if err := c.Get(ctx, fmt.Sprintf("/v1/accounts/%d", a.Number), &x); err != nil {
		return nil, err
	}
	if !slices.Contains(x.Roles, "registrar") {
		return nil, fmt.Errorf("account %d is not a registrar and cannot open accounts", a.Number)
	}
	return a, nil
}

// desk is a Registrar at work.
type desk struct {
	*Registrar
	client *client.Client
	own    *client.Account
	chain  uint32
	guests *guests
}

// Run works until ctx ends.
func (r *Registrar) Run(ctx context.Context) (err error) {
	if r.Logger == nil {
		r.Logger = slog.New(slog.DiscardHandler)
	}
	if r.signing == 0 {
		r.signing = 5 * time.Second
	}
	defer func() {
		if ctx.Err() != nil {
			err = nil
		}
	}()
	d := &desk{Registrar: r, client: client.New(r.Portal)}
	if d.guests, err = openGuests(r.Guests); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.guests.close()) }()
	var now status
	if err := ask(ctx, d.client, "/v1/status", &now); err != nil {
		return err
	}
	d.chain = now.Chain
	if d.own, err = r.account(ctx, d.client); err != nil {
		return err
	}
	if r.Ready != nil {
		r.Ready()
	}
	for ctx.Err() == nil {
		if err := d.serve(ctx); err != nil && ctx.Err() == nil {
			r.Logger.Warn("cannot process enrolments; retrying", "error", err)
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
	}
	return nil
}

// serve pays whom it owes, and answers those who wait.
func (d *desk) serve(ctx context.Context) error {
	if err := d.settle(ctx); err != nil {
		return err
	}
	list, err := d.own.Newcomers(ctx)
	if err != nil {
		return err
	}
	for _, n := range list {
		var key hash
		if err := key.UnmarshalText([]byte(n.Key)); err != nil {
			return err
		}
		if err := d.receive(ctx, market.Key(key), n.Invitation); err != nil {
			return err
		}
	}
	return nil
}

// receive answers one newcomer.
func (d *desk) receive(ctx context.Context, key market.Key, shown string) error {
	v, err := invite.Check(shown, d.Key, d.chain, key, time.Now())
	if err != nil {
		return d.refuse(ctx, key, err.Error())
	}
	// The nonce of the draft is older than the look at the other keys that came with this invitation. If one of them gets its account
	// after that look, it takes this nonce, and the draft is void: an invitation never opens two accounts.
	draft, err := d.own.Draft(ctx, &market.AccountOpen{Key: key, Scheme: market.SchemeEd25519})
	if err != nil {
		return err
	}
	g := d.guests.of(&v)
	for _, other := range g.Keys {
		if n, err := d.accountOf(ctx, other); err != nil {
			return err
		} else if n != nil && market.Key(other) != key {
			return d.refuse(ctx, key, "this invitation was used already: ask for another")
		}
	}
	if len(g.Keys) >= keysMost && !slices.Contains(g.Keys, hash(key)) {
		return d.refuse(ctx, key, "this invitation came with too many keys: ask for another")
	}
	if ok, err := d.affords(ctx, v.Tokens, 2); err != nil {
		return err
	} else if !ok {
		d.Logger.Error("the registrar has too few tokens for new accounts", "needs", v.Tokens)
		return d.refuse(ctx, key, "the registrar has no tokens left for newcomers: tell them")
	}
	if err := d.guests.expect(g, key); err != nil {
		return err
	}
	if err := d.own.Admit(ctx, key, draft); err != nil {
		if absent(err) { // who has left may come again
			return nil
		}
		return err
	}
	if err := d.await(ctx, hash(key)); err != nil {
		return err
	}
	return d.settle(ctx)
}

// await returns when a newcomer has an account, or has not signed in time. It does not follow events: an address has few streams, and
// devices need them.
func (d *desk) await(ctx context.Context, key hash) error {
	late := time.After(d.signing)
	look := time.NewTicker(50 * time.Millisecond)
	defer look.Stop()
	for {
		if a, err := d.accountOf(ctx, key); err != nil || a != nil {
			return err
		}
		select {
		case <-look.C:
		case <-late:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (d *desk) refuse(ctx context.Context, key market.Key, why string) error {
	d.Logger.Info("enrolment rejected", "key", fmt.Sprintf("%x", key), "reason", why)
	err := d.own.Refuse(ctx, key, why)
	if absent(err) {
		return nil
	}
	return err
}

// holder is the account of a key.
type holder struct {
	Account uint64 `json:",string"`
	Balance uint64 `json:",string"`
	Nonce   uint64 `json:",string"`
}

// untouched reports whether a guest has not been paid for certain: it has less than that, and never spent anything.
func (a *holder) untouched(g *guest) bool { return a.Nonce == 0 && a.Balance < g.Tokens }

// accountOf returns nil if a key has no account.
func (d *desk) accountOf(ctx context.Context, key hash) (*holder, error) {
	x := new(holder)
	err := ask(ctx, d.client, fmt.Sprintf("/v1/accounts?key=%x", key), x)
	if absent(err) {
		return nil, nil
	}
	return x, err
}

func balanceOf(ctx context.Context, c *client.Client, account uint64) (uint64, error) {
	var x holder
	err := ask(ctx, c, fmt.Sprintf("/v1/accounts/%d", account), &x)
	return x.Balance, err
}

// settle pays all guests who have their account and not yet their tokens.
func (d *desk) settle(ctx context.Context) error {
	for _, g := range d.guests.unpaid() {
		for _, key := range g.Keys {
			a, err := d.accountOf(ctx, key)
			if err != nil {
				return err
			}
			if a == nil {
				continue
			}
			if err := d.pay(ctx, g, a); err != nil {
				return err
			}
			break
		}
	}
	return d.guests.sweep(time.Now())
}

// pay gives a guest its tokens, once.
func (d *desk) pay(ctx context.Context, g *guest, a *holder) error {
	if g.Tokens > 0 {
		if arrived, err := d.transfer(ctx, g, a); err != nil || !arrived {
			return err
		}
	}
	d.Logger.Info("enrolment completed", "account", a.Account, "tokens", g.Tokens)
	return d.guests.paid(g)
}

// affords reports whether the registrar has so many tokens and the fees of so many transactions. Refused ones cost fees, too.
func (d *desk) affords(ctx context.Context, tokens uint64, transactions int) (bool, error) {
	balance, err := balanceOf(ctx, d.client, d.own.Number)
	return balance >= tokens+uint64(transactions)*uint64(d.own.Fee()), err
}

// transfer sends a payment that is on the disk. Whatever ends this program, the same bytes are sent again: they take effect once, and the ledger
// says what became of them.
func (d *desk) transfer(ctx context.Context, g *guest, a *holder) (arrived bool, err error) {
	fresh := g.Payment == nil
	if fresh {
		if g.Paying != 0 {
			var now status
			if err := ask(ctx, d.client, "/v1/status", &now); err != nil || !a.untouched(g) || now.Time < g.Paying {
				return !a.untouched(g), err
			}
		}
		if ok, err := d.affords(ctx, g.Tokens, 1); err != nil {
			return false, err
		} else if !ok {
			return false, d.owe(g, a) // others need not wait for that
		}
		payment, err := d.own.Sign(ctx, &market.Transfer{To: a.Account, Amount: g.Tokens, Memo: []byte("welcome")})
		if err != nil {
			return false, err
		}
		if err := d.guests.pay(g, payment); err != nil {
			return false, err
		}
	} else if err := d.guests.keep(); err != nil {
		return false, err
	}
	_, err = d.client.Post(ctx, g.Payment)
	switch {
	case err == nil:
		return true, nil
	case refused(err, market.ErrFunds, market.ErrFee):
		return false, d.owe(g, a)
	case !fresh && refused(err, market.ErrExpired): // its nonce is still free: it did not arrive, and never will
	case !fresh && refused(err, market.ErrNonceReplay, market.ErrSignature):
		now := new(holder)
		if err := ask(ctx, d.client, fmt.Sprintf("/v1/accounts/%d", a.Account), now); err != nil {
			return false, err
		}
		if missed, err := d.missed(ctx, g, now); err != nil {
			return false, err
		} else if !missed {
			d.Logger.Error("the portal no longer has the result of a new account's funding transfer: check the balance, and send the tokens if they are missing", "account", a.Account, "tokens", g.Tokens)
			return true, nil
		}
	default:
		return false, fmt.Errorf("account %d did not get its %d tokens yet: %w", a.Account, g.Tokens, err)
	}
	g.Payment, g.Paying = nil, 0
	return d.transfer(ctx, g, a)
}

// owe notes a debt. It is paid when the registrar has tokens again.
func (d *desk) owe(g *guest, a *holder) error {
	if g.Owed && g.Payment == nil {
		return nil
	}
	d.Logger.Error("the registrar has too few tokens to fund a new account; the payment is still owed", "account", a.Account, "tokens", g.Tokens)
	return d.guests.owe(g)
}

// missed reports whether a payment certainly did not arrive whose nonce was used, and which the portal does not know. The ledger remembers the last
// transaction of each account; if there were others after it, only a newcomer who has less than that and has spent nothing tells.
func (d *desk) missed(ctx context.Context, g *guest, a *holder) (bool, error) {
	x, _, err := market.DecodeTx(g.Payment)
	if err != nil {
		return false, err
	}
	var own struct {
		Nonce uint64 `json:",string"`
		Last  *struct {
			Tx   string
			Code market.Code
		}
	}
	if err := ask(ctx, d.client, fmt.Sprintf("/v1/accounts/%d", d.own.Number), &own); err != nil {
		return false, err
	}
	if own.Nonce <= x.Nonce && own.Last != nil {
		return own.Last.Tx != fmt.Sprintf("%x", x.ID()) || own.Last.Code != market.OK, nil
	}
	return a.untouched(g), nil
}
