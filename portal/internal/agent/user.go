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
	"github.com/edgebft/edgebft/workloads/market"
)

// ErrTier says that a ledger takes no transactions of tier 2.
var ErrTier = errors.New("charging, energy, parcels and insurance are not enabled on this ledger: they need rules version 4 and the parameter tier set to 2")

// User is somebody with an account, who does one thing in the markets of tier 2.
type User struct {
	// Portal is its URL, Key the secret of the account.
	Portal string
	Key    [32]byte
}

// visit is a connection to a portal whose ledger has tier 2, and how that was at first.
type visit struct {
	client *client.Client
	status
}

func (v *visit) begin(ctx context.Context) error {
	tier, err := param(ctx, v.client, market.Tier)
	if err == nil && tier < 2 {
		return ErrTier
	}
	return err
}

// call is for somebody who waits for the result: a portal that does not answer is an error.
func call(ctx context.Context, portal string) (*visit, error) {
	v := &visit{client: client.New(portal)}
	if err := v.client.Get(ctx, "/v1/status", &v.status); err != nil {
		return nil, err
	}
	return v, v.begin(ctx)
}

// await is for a program that keeps running: it waits for the portal.
func await(ctx context.Context, portal string, log *slog.Logger) (v *visit, err error) {
	v = &visit{client: client.New(portal)}
	if v.status, err = (&station{client: v.client, log: log}).status(ctx); err != nil {
		return nil, err
	}
	return v, v.begin(ctx)
}

// Tier2 returns ErrTier unless the ledger of a portal has those markets.
func Tier2(ctx context.Context, portal string) error {
	_, err := call(ctx, portal)
	return err
}

func (u *User) login(ctx context.Context) (*visit, *client.Account, error) {
	v, err := call(ctx, u.Portal)
	if err != nil {
		return nil, nil, err
	}
	a, err := v.client.Account(ctx, u.Key)
	return v, a, err
}

// as returns the account of a secret, which must have a role.
func (v *visit) as(ctx context.Context, key [32]byte, role string) (*client.Account, error) {
	a, err := v.client.Account(ctx, key)
	if err != nil {
		return nil, err
	}
	x, err := v.account(ctx, a.Number)
	if err == nil && !slices.Contains(x.Roles, roleNamed(role).apiName) {
		err = fmt.Errorf("account %d lacks the role %s, which a registrar gives when it opens an account", a.Number, role)
	}
	return a, err
}

func (v *visit) account(ctx context.Context, number uint64) (x account, err error) {
	err = ask(ctx, v.client, fmt.Sprintf("/v1/accounts/%d", number), &x)
	return x, err
}

// now is the ledger's time in ms. It also updates Origin, which outages move.
func (v *visit) now(ctx context.Context) (uint64, error) {
	var s status
	err := ask(ctx, v.client, "/v1/status", &s)
	if err == nil {
		v.Origin = s.Origin
	}
	return s.Time, err
}

// moment is a time of the ledger on the clocks of people.
func (v *visit) moment(ms uint64) time.Time {
	return time.UnixMilli(v.Origin.UnixMilli() + int64(min(ms, 1<<60)))
}

// rest waits, unless ctx ends.
func rest(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// again does something until it fails or ctx ends, with a pause in between (1 s).
func again(ctx context.Context, pause time.Duration, step func() error) error {
	if pause == 0 {
		pause = time.Second
	}
	for {
		if err := step(); err != nil {
			return quiet(ctx, err)
		}
		if rest(ctx, pause) != nil {
			return nil
		}
	}
}

func orSilent(log *slog.Logger) *slog.Logger {
	if log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return log
}
