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
	"github.com/edgebft/edgebft/workloads/market"
)

// ErrTier is returned if a ledger does not enable the tier 2 markets: charging, energy, parcels and insurance.
var ErrTier = errors.New("charging, energy, parcels and insurance are not enabled on this ledger: they need rules version 4 and the parameter tier set to 2")

// User identifies the account that performs a single operation, such as a token transfer or a reservation at a charging
// station.
type User struct {
	// Portal is the portal's URL, and Key is the account's private key.
	Portal string
	Key    [32]byte
}

// portalSession is a portal client together with the portal's status at the time of connecting.
type portalSession struct {
	client *client.Client
	status
}

func (v *portalSession) checkTier(ctx context.Context) error {
	tier, err := fetchParam(ctx, v.client, market.Tier)
	if err == nil && tier < 2 {
		return ErrTier
	}
	return err
}

// connectPortal connects for an interactive command: it fails if the portal does not respond. The ledger must enable
// the tier 2 markets; see ErrTier.
func connectPortal(ctx context.Context, portal string) (*portalSession, error) {
	v := &portalSession{client: client.New(portal)}
	if err := v.client.Get(ctx, "/v1/status", &v.status); err != nil {
		return nil, err
	}
	return v, v.checkTier(ctx)
}

// awaitPortal is like connectPortal, but waits until the portal responds. Long-running programs use it.
func awaitPortal(ctx context.Context, portal string, log *slog.Logger) (v *portalSession, err error) {
	v = &portalSession{client: client.New(portal)}
	if v.status, err = (&brokerClient{client: v.client, log: log}).awaitStatus(ctx); err != nil {
		return nil, err
	}
	return v, v.checkTier(ctx)
}

// Tier2 returns ErrTier unless a portal's ledger enables the tier 2 markets: charging, energy, parcels and insurance.
func Tier2(ctx context.Context, portal string) error {
	_, err := connectPortal(ctx, portal)
	return err
}

func (u *User) login(ctx context.Context) (*portalSession, *client.Account, error) {
	v, err := connectPortal(ctx, u.Portal)
	if err != nil {
		return nil, nil, err
	}
	a, err := v.client.Account(ctx, u.Key)
	return v, a, err
}

// loginWithRole returns the account of a private key, or an error if the account lacks the given role.
func (v *portalSession) loginWithRole(ctx context.Context, key [32]byte, role string) (*client.Account, error) {
	a, err := v.client.Account(ctx, key)
	if err != nil {
		return nil, err
	}
	x, err := v.fetchAccount(ctx, a.Number)
	if err == nil && !slices.Contains(x.Roles, roleNamed(role).apiName) {
		err = fmt.Errorf("account %d lacks the role %s, which a registrar gives when it opens an account", a.Number, role)
	}
	return a, err
}

func (v *portalSession) fetchAccount(ctx context.Context, number uint64) (x account, err error) {
	err = getWithRetry(ctx, v.client, fmt.Sprintf("/v1/accounts/%d", number), &x)
	return x, err
}

// fetchLedgerTime returns ledger time in ms. It also updates Origin, which shifts with each outage.
func (v *portalSession) fetchLedgerTime(ctx context.Context) (uint64, error) {
	var s status
	err := getWithRetry(ctx, v.client, "/v1/status", &s)
	if err == nil {
		v.Origin = s.Origin
	}
	return s.Time, err
}

// wallTime converts ledger time to wall-clock time.
func (v *portalSession) wallTime(ms uint64) time.Time {
	return time.UnixMilli(v.Origin.UnixMilli() + int64(min(ms, 1<<60)))
}

// repeatEvery calls step until it fails or ctx ends, with a pause between the calls (default: 1 s).
func repeatEvery(ctx context.Context, pause time.Duration, step func() error) error {
	if pause == 0 {
		pause = time.Second
	}
	for {
		if err := step(); err != nil {
			return ignoreCancellation(ctx, err)
		}
		if ctxtime.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}

func loggerOrDiscard(log *slog.Logger) *slog.Logger {
	if log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return log
}
