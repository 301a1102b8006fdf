// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/invite"
	"github.com/edgebft/edgebft/workloads/market"
)

// Registrar enrols users who have an invitation: it opens an account for their key and pays their initial balance.
type Registrar struct {
	Portal string
	// Key is the private key of the registrar's account, which funds the new accounts.
	Key [32]byte
	// Guests is the file that records the used invitations.
	Guests string
	Logger *slog.Logger
	// Ready, if set, is called when the registrar starts accepting enrolments.
	Ready func()

	// signingTimeout is how long the registrar waits for a newcomer's signature before it serves the next newcomer
	// (default: 5 s). The newcomer may still sign the draft transaction afterwards.
	signingTimeout time.Duration
}

// Invitation creates an invitation code that expires after the given duration.
func (r *Registrar) Invitation(ctx context.Context, validity time.Duration, tokens uint64) (string, error) {
	c := client.New(r.Portal)
	a, err := r.account(ctx, c)
	if err != nil {
		return "", err
	}
	s, err := c.Status(ctx)
	if err != nil {
		return "", err
	}
	if balance, err := fetchBalance(ctx, c, a.Number); err != nil || balance < tokens {
		return "", errors.Join(err, fmt.Errorf("the registrar has %d tokens, and cannot promise %d", balance, tokens))
	}
	return invite.New(r.Key, a.Number, s.Chain, time.Now().Add(validity), tokens)
}

// account returns the registrar's account, after checking its role.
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

// registrarRunner is the state of a running Registrar.
type registrarRunner struct {
	*Registrar
	client     *client.Client
	ownAccount *client.Account
	chainID    uint32
	invitees   *inviteeStore
}

// Run processes enrolments until ctx ends.
func (r *Registrar) Run(ctx context.Context) (err error) {
	if r.Logger == nil {
		r.Logger = slog.New(slog.DiscardHandler)
	}
	if r.signingTimeout == 0 {
		r.signingTimeout = 5 * time.Second
	}
	defer func() {
		if ctx.Err() != nil {
			err = nil
		}
	}()
	d := &registrarRunner{Registrar: r, client: client.New(r.Portal)}
	if d.invitees, err = openInvitees(r.Guests); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.invitees.close()) }()
	var now status
	if err := getWithRetry(ctx, d.client, "/v1/status", &now); err != nil {
		return err
	}
	d.chainID = now.Chain
	if d.ownAccount, err = r.account(ctx, d.client); err != nil {
		return err
	}
	if r.Ready != nil {
		r.Ready()
	}
	for ctx.Err() == nil {
		if err := d.serve(ctx); err != nil && ctx.Err() == nil {
			r.Logger.Warn("cannot process enrolments; retrying", "error", err)
			_ = ctxtime.Sleep(ctx, time.Second)
		}
	}
	return nil
}

// serve makes the outstanding payments, and then handles the waiting enrolment requests.
func (d *registrarRunner) serve(ctx context.Context) error {
	if err := d.payPendingInvitees(ctx); err != nil {
		return err
	}
	list, err := d.ownAccount.Newcomers(ctx)
	if err != nil {
		return err
	}
	for _, n := range list {
		var key hash
		if err := key.UnmarshalText([]byte(n.Key)); err != nil {
			return err
		}
		if err := d.handleEnrolment(ctx, market.Key(key), n.Invitation); err != nil {
			return err
		}
	}
	return nil
}

// handleEnrolment admits or rejects one newcomer.
func (d *registrarRunner) handleEnrolment(ctx context.Context, key market.Key, shown string) error {
	v, err := invite.Check(shown, d.Key, d.chainID, key, time.Now())
	if err != nil {
		return d.refuse(ctx, key, err.Error())
	}
	// Create the draft transaction, which fixes its nonce, before checking whether another key has used this invitation.
	// If another key opens an account after the check, the transaction that opens that account uses the same nonce, and
	// so invalidates this draft. An invitation therefore never opens two accounts.
	draft, err := d.ownAccount.Draft(ctx, &market.AccountOpen{Key: key, Scheme: market.SchemeEd25519})
	if err != nil {
		return err
	}
	g := d.invitees.findOrNew(&v)
	for _, other := range g.Keys {
		if n, err := d.accountOf(ctx, other); err != nil {
			return err
		} else if n != nil && market.Key(other) != key {
			return d.refuse(ctx, key, "this invitation was used already: ask for another")
		}
	}
	if len(g.Keys) >= maxKeysPerInvitation && !slices.Contains(g.Keys, hash(key)) {
		return d.refuse(ctx, key, "this invitation was presented with too many keys: ask for another")
	}
	if ok, err := d.canAfford(ctx, v.Tokens, 2); err != nil {
		return err
	} else if !ok {
		d.Logger.Error("the registrar has too few tokens for new accounts", "needs", v.Tokens)
		return d.refuse(ctx, key, "the registrar has no tokens left for newcomers: notify the registrar")
	}
	if err := d.invitees.recordKey(g, key); err != nil {
		return err
	}
	if err := d.ownAccount.Admit(ctx, key, draft); err != nil {
		if isNotFound(err) { // the newcomer has stopped waiting, and may retry
			return nil
		}
		return err
	}
	if err := d.awaitAccount(ctx, hash(key)); err != nil {
		return err
	}
	return d.payPendingInvitees(ctx)
}

// awaitAccount waits until a newcomer has an account, or until signingTimeout. It polls, because a portal allows few
// event streams per address, and devices need those streams.
func (d *registrarRunner) awaitAccount(ctx context.Context, key hash) error {
	timeout := time.After(d.signingTimeout)
	poll := time.NewTicker(50 * time.Millisecond)
	defer poll.Stop()
	for {
		if a, err := d.accountOf(ctx, key); err != nil || a != nil {
			return err
		}
		select {
		case <-poll.C:
		case <-timeout:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (d *registrarRunner) refuse(ctx context.Context, key market.Key, why string) error {
	d.Logger.Info("enrolment rejected", "key", fmt.Sprintf("%x", key), "reason", why)
	err := d.ownAccount.Refuse(ctx, key, why)
	if isNotFound(err) {
		return nil
	}
	return err
}

// accountState holds the fields of an account that the registrar uses.
type accountState struct {
	Account uint64 `json:",string"`
	Balance uint64 `json:",string"`
	Nonce   uint64 `json:",string"`
}

// isCertainlyUnpaid reports whether an invitee cannot have been paid: its balance is below the promised amount, and it
// has never sent a transaction.
func (a *accountState) isCertainlyUnpaid(g *invitee) bool {
	return a.Nonce == 0 && a.Balance < g.Tokens
}

// accountOf returns the account of a key, or nil if the key has no account.
func (d *registrarRunner) accountOf(ctx context.Context, key hash) (*accountState, error) {
	x := new(accountState)
	err := getWithRetry(ctx, d.client, fmt.Sprintf("/v1/accounts?key=%x", key), x)
	if isNotFound(err) {
		return nil, nil
	}
	return x, err
}

func fetchBalance(ctx context.Context, c *client.Client, account uint64) (uint64, error) {
	var x accountState
	err := getWithRetry(ctx, c, fmt.Sprintf("/v1/accounts/%d", account), &x)
	return x.Balance, err
}

// payPendingInvitees pays all invitees who have an account but have not received their tokens.
func (d *registrarRunner) payPendingInvitees(ctx context.Context) error {
	for _, g := range d.invitees.unpaidInvitees() {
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
	return d.invitees.prune(time.Now())
}

// pay transfers an invitee's tokens, at most once.
func (d *registrarRunner) pay(ctx context.Context, g *invitee, a *accountState) error {
	if g.Tokens > 0 {
		if arrived, err := d.transfer(ctx, g, a); err != nil || !arrived {
			return err
		}
	}
	d.Logger.Info("enrolment completed", "account", a.Account, "tokens", g.Tokens)
	return d.invitees.markPaid(g)
}

// canAfford reports whether the registrar can pay the tokens plus the fees for the given number of transactions.
// Checking first matters because a rejected transaction also costs a fee.
func (d *registrarRunner) canAfford(ctx context.Context, tokens uint64, transactions int) (bool, error) {
	balance, err := fetchBalance(ctx, d.client, d.ownAccount.Number)
	return balance >= tokens+uint64(transactions)*uint64(d.ownAccount.Fee()), err
}

// transfer stores a signed payment on disk and then sends it. After a crash, the same bytes are resent, so the payment
// executes only once and the ledger reports its outcome.
func (d *registrarRunner) transfer(ctx context.Context, g *invitee, a *accountState) (arrived bool, err error) {
	fresh := g.Payment == nil
	if fresh {
		if g.Paying != 0 {
			var now status
			if err := getWithRetry(ctx, d.client, "/v1/status", &now); err != nil || !a.isCertainlyUnpaid(g) ||
				now.Time < g.Paying {
				return !a.isCertainlyUnpaid(g), err
			}
		}
		if ok, err := d.canAfford(ctx, g.Tokens, 1); err != nil {
			return false, err
		} else if !ok {
			// Record a debt instead of waiting for funds, so that other newcomers are still served.
			return false, d.recordDebt(g, a)
		}
		payment, err := d.ownAccount.Sign(ctx, &market.Transfer{To: a.Account, Amount: g.Tokens, Memo: []byte("welcome")})
		if err != nil {
			return false, err
		}
		if err := d.invitees.recordPayment(g, payment); err != nil {
			return false, err
		}
	} else if err := d.invitees.flush(); err != nil {
		return false, err
	}
	_, err = d.client.Post(ctx, g.Payment)
	switch {
	case err == nil:
		return true, nil
	case rejectedWith(err, market.ErrFunds, market.ErrFee):
		return false, d.recordDebt(g, a)
	// the nonce is unused, so the payment did not execute and never will
	case !fresh && rejectedWith(err, market.ErrExpired):
	case !fresh && rejectedWith(err, market.ErrNonceReplay, market.ErrSignature):
		now := new(accountState)
		if err := getWithRetry(ctx, d.client, fmt.Sprintf("/v1/accounts/%d", a.Account), now); err != nil {
			return false, err
		}
		if missed, err := d.isPaymentKnownUnexecuted(ctx, g, now); err != nil {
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

// recordDebt marks an invitee's tokens as owed. They are paid when the registrar has enough tokens again.
func (d *registrarRunner) recordDebt(g *invitee, a *accountState) error {
	if g.Owed && g.Payment == nil {
		return nil
	}
	d.Logger.Error("the registrar has too few tokens to fund a new account; the payment is still owed", "account", a.Account, "tokens", g.Tokens)
	return d.invitees.markOwed(g)
}

// isPaymentKnownUnexecuted reports whether a payment certainly did not execute, given that its nonce is used and the
// portal has no receipt for it. The ledger stores the last transaction of each account. If the registrar has sent later
// transactions, the only remaining evidence is the newcomer's account; see isCertainlyUnpaid.
func (d *registrarRunner) isPaymentKnownUnexecuted(ctx context.Context, g *invitee, a *accountState) (bool, error) {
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
	if err := getWithRetry(ctx, d.client, fmt.Sprintf("/v1/accounts/%d", d.ownAccount.Number), &own); err != nil {
		return false, err
	}
	if own.Nonce <= x.Nonce && own.Last != nil {
		return own.Last.Tx != fmt.Sprintf("%x", x.ID()) || own.Last.Code != market.OK, nil
	}
	return a.isCertainlyUnpaid(g), nil
}
