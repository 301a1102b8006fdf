// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// AccountHolder inspects an account, transfers its tokens and replaces its key.
type AccountHolder struct{ User }

// AccountSummary is the public state of an account.
type AccountSummary struct {
	Account      uint64   `json:"account,string"`
	Key          string   `json:"key"`
	Roles        []string `json:"roles"`
	Organisation uint32   `json:"organisation"`
	Balance      uint64   `json:"balance,string"`
	FreeStake    uint64   `json:"freeStake,string"`
	// RekeyAt is the time at which a registrar's replacement of the key takes effect, if one is pending.
	RekeyAt time.Time `json:"rekeyAt,omitzero"`
}

// Show returns the account with the given number, or the holder's own account if the number is 0.
func (h *AccountHolder) Show(ctx context.Context, number uint64) (s AccountSummary, err error) {
	v := portalSession{client: client.New(h.Portal)}
	if err := v.client.Get(ctx, "/v1/status", &v.status); err != nil {
		return s, err
	}
	if number == 0 {
		own, err := v.client.Account(ctx, h.Key)
		if err != nil {
			return s, err
		}
		number = own.Number
	}
	var x struct {
		account
		Keys struct {
			At uint64 `json:",string"`
		}
	}
	if err := getWithRetry(ctx, v.client, fmt.Sprintf("/v1/accounts/%d", number), &x); isNotFound(err) {
		return s, fmt.Errorf("account %d does not exist: check the number", number)
	} else if err != nil {
		return s, err
	}
	s = AccountSummary{
		Account: number, Key: fmt.Sprintf("%x", x.Key), Roles: x.Roles, Organisation: x.Org, Balance: x.Balance,
		FreeStake: x.FreeStake,
	}
	for _, r := range grantableRoles {
		if i := slices.Index(s.Roles, r.apiName); i >= 0 {
			s.Roles[i] = r.name
		}
	}
	if x.Keys.At != 0 {
		s.RekeyAt = v.wallTime(x.Keys.At)
	}
	return s, nil
}

// Transfer pays another account and returns the transaction fee.
func (h *AccountHolder) Transfer(ctx context.Context, to, amount uint64) (fee uint32, err error) {
	c := client.New(h.Portal)
	own, err := c.Account(ctx, h.Key)
	if err != nil {
		return 0, err
	}
	if to == own.Number {
		return 0, fmt.Errorf("account %d is your own: name the recipient's", to)
	}
	if _, err := h.Show(ctx, to); err != nil {
		return 0, err
	}
	if err := requireBalance(ctx, c, own, amount, 1); err != nil {
		return 0, err
	}
	if _, err = own.Send(ctx, &market.Transfer{To: to, Amount: amount}); err != nil && ctx.Err() != nil {
		err = errors.New("interrupted: the transfer may still execute within a minute; check the balance before retrying")
	}
	return own.Fee(), err
}

// requireBalance checks that an account can pay amount plus the fees for the given number of transactions.
func requireBalance(ctx context.Context, c *client.Client, a *client.Account, amount, transactions uint64) error {
	x, err := (&portalSession{client: c}).fetchAccount(ctx, a.Number)
	if fees := transactions * uint64(a.Fee()); err == nil && (x.Balance < amount || x.Balance-amount < fees) {
		return fmt.Errorf("cannot pay %d tokens and %d in fees: account %d has %d", amount, fees, a.Number, x.Balance)
	}
	return err
}

// Rekey replaces the account's key and returns the account number. The caller must have stored the new private key
// durably. Rekey is idempotent: it also succeeds if the old key has no account and the new key has one.
func (h *AccountHolder) Rekey(ctx context.Context, next [32]byte) (uint64, error) {
	c := client.New(h.Portal)
	oldKey, newKey := auth.RealApp().Public(h.Key), auth.RealApp().Public(next)
	var holders [2]struct {
		Account uint64 `json:",string"`
	}
	for i, key := range []market.Key{oldKey, newKey} {
		if err := c.Get(ctx, fmt.Sprintf("/v1/accounts?key=%x", key), &holders[i]); err != nil && !isNotFound(err) {
			return 0, err
		}
		if _, err := fetchDevice(ctx, c, market.DeviceID(key)); err == nil {
			return 0, fmt.Errorf("the key %x identifies a device, so it can neither be replaced nor replace another; "+
				"the device's owner can use \"portal key replace\"", key)
		} else if !isNotFound(err) {
			return 0, err
		}
	}
	if number := holders[1].Account; number != 0 {
		if holders[0].Account != 0 {
			return 0, fmt.Errorf("the new key already belongs to account %d: name a new file", number)
		}
		return number, nil
	}
	own, err := c.Account(ctx, h.Key)
	if err != nil {
		return 0, err
	}
	_, err = own.Send(ctx, &market.AccountRekey{Account: own.Number, Key: newKey, Scheme: market.SchemeEd25519},
		market.Signer{Role: market.RoleNewKey, Seed: next})
	switch {
	case rejectedWith(err, market.ErrEncoding):
		err = errors.New("replacing a key needs rules version 2: ask the administrators to upgrade the ledger")
	// ErrSignature may mean success: once the key is replaced, a resent copy of the transaction fails with ErrSignature.
	case rejectedWith(err, market.ErrSignature), err != nil && ctx.Err() != nil:
		err = errors.New("the outcome is unknown: keep both key files and rerun the command")
	}
	return own.Number, err
}
