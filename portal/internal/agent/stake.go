// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Staker manages the stake of a provider or voter.
type Staker struct{ User }

// StakeStatus lists an account's stake, except for the stake of votes that await their tally.
type StakeStatus struct {
	Balance, Free uint64
	// Offered is the stake that is locked in offers, which becomes free stake when it unlocks. Unbonding is the stake
	// that is being withdrawn to the balance.
	Offered, Unbonding []LockedStake
}

// LockedStake is an amount that is locked until a time. Until is zero while the offer that locks the amount has not
// ended.
type LockedStake struct {
	Service market.ID
	Amount  uint64
	Until   time.Time
}

// Status returns the current stake.
func (s *Staker) Status(ctx context.Context) (x StakeStatus, err error) {
	v := &portalSession{client: client.New(s.Portal)}
	if err := v.client.Get(ctx, "/v1/status", &v.status); err != nil {
		return x, err
	}
	a, err := v.client.Account(ctx, s.Key)
	if err != nil {
		return x, err
	}
	var self struct {
		account
		Unbonding []struct {
			Amount, Until uint64 `json:",string"`
		}
	}
	if err := getWithRetry(ctx, v.client, fmt.Sprintf("/v1/accounts/%d", a.Number), &self); err != nil {
		return x, err
	}
	x.Balance, x.Free = self.Balance, self.FreeStake
	for _, u := range self.Unbonding {
		x.Unbonding = append(x.Unbonding, LockedStake{Amount: u.Amount, Until: v.wallTime(u.Until)})
	}
	var services []market.ID
	collect := func(s service) { services = append(services, market.ID(s.Service)) }
	if _, err := forEachItem(ctx, v.client, "/v1/services?limit=500", collect); err != nil {
		return x, err
	}
	for _, service := range services {
		if l, err := v.fetchOfferedStake(ctx, service, a.Number); err == nil {
			x.Offered = append(x.Offered, l)
		} else if !isNotFound(err) {
			return x, err
		}
	}
	return x, nil
}

func (v *portalSession) fetchOfferedStake(ctx context.Context, service market.ID, provider uint64) (LockedStake, error) {
	var o offer
	err := getWithRetry(ctx, v.client, fmt.Sprintf("/v1/services/%x/offers/%d", service, provider), &o)
	l := LockedStake{Service: service, Amount: o.Stake}
	if o.State == "leaving" {
		l.Until = v.wallTime(o.UnlockAt)
	}
	return l, err
}

// Deposit moves tokens from the balance to the free stake.
func (s *Staker) Deposit(ctx context.Context, amount uint64) error {
	a, err := client.New(s.Portal).Account(ctx, s.Key)
	if err == nil {
		_, err = a.Send(ctx, &market.StakeDeposit{Amount: amount})
	}
	return err
}

// Withdraw starts unbonding an amount of free stake; 0 means all of it.
func (s *Staker) Withdraw(ctx context.Context, amount uint64) error {
	v := &portalSession{client: client.New(s.Portal)}
	a, err := v.client.Account(ctx, s.Key)
	if err != nil {
		return err
	}
	self, err := v.fetchAccount(ctx, a.Number)
	if err != nil {
		return err
	}
	if amount = cmp.Or(amount, self.FreeStake); amount == 0 || amount > self.FreeStake {
		return fmt.Errorf(`cannot withdraw: %d tokens of stake are free; "portal stake show" lists when more unlocks`,
			self.FreeStake)
	}
	if _, err = a.Send(ctx, &market.StakeWithdraw{Amount: amount}); rejectedWith(err, market.ErrLimit) {
		return errors.New("too many withdrawals are unbonding; retry when the first has returned to the balance")
	}
	return err
}

// logUnlockTime logs the time at which the stake of an ended offer will unlock.
func (w *provider) logUnlockTime(ctx context.Context, object string) {
	v := &portalSession{client: w.client}
	var l LockedStake
	service, err := ParseID(object)
	if err == nil {
		v.status, err = w.fetchStatus(ctx)
	}
	if err == nil {
		l, err = v.fetchOfferedStake(ctx, service, w.account.Number)
	}
	if err == nil && !l.Until.IsZero() {
		w.log.Info(`the offer has ended; once its stake unlocks, reuse it or run "portal stake withdraw"; `+
			`after a loss, "portal stake show" lists the part that stays locked for longer`,
			"service", object, "stake", l.Amount, "unlocks", l.Until.Format(time.RFC3339))
	}
}
