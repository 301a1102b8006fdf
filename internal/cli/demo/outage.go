// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/cli/fedclient"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// user is a genesis account on one ledger.
type user struct {
	*client.Account
	portal  *client.Client
	chainID uint32
	key     market.Key
}

func (l *ledger) loadUser(ctx context.Context, name string) (*user, error) {
	seed, err := portalcmd.ReadSeed(filepath.Join(l.keysDir(), name+founders.KeySuffix))
	if err != nil {
		return nil, err
	}
	c := client.New(l.url())
	status, err := fedclient.Status(ctx, c)
	if err != nil {
		return nil, err
	}
	account, err := c.Account(ctx, seed)
	return &user{account, c, status.Chain, market.Key(founders.Seed(seed).Public())}, err
}

// paymentsURL returns the URL of the user's payments.
func (u *user) paymentsURL() string {
	return fmt.Sprintf("%s/federation?account=%d", u.portal.URL(), u.Number)
}

// showOutage sends a payment from the first site to the second while the first site's uplink is cut.
func (f *federation) showOutage(ctx context.Context) error {
	alice, errAlice := f.sites[0].loadUser(ctx, "alice")
	bob, errBob := f.sites[1].loadUser(ctx, "bob")
	if err := errors.Join(errAlice, errBob); err != nil {
		return err
	}
	earlier, err := fedclient.Payments(ctx, alice.portal, alice.Number)
	if err != nil {
		return err
	}
	if err := f.payDuringOutage(ctx, alice, bob); err != nil {
		return err
	}
	f.printProgress("The uplink of site 1 is restored.")
	isNew := func(p fedapi.RemotePayment) bool { // an interrupted run may have left a payment pending
		return p.State == "received" && p.Chain == alice.chainID && p.Sender == alice.Number &&
			!slices.ContainsFunc(earlier, func(e fedapi.RemotePayment) bool { return e.Key == p.Key && e.Nonce >= p.Nonce })
	}
	if await(ctx, func() bool {
		payments, _ := fedclient.Payments(ctx, bob.portal, bob.Number) // after an error, the next poll retries
		return slices.ContainsFunc(payments, isNew)
	}) {
		f.printProgress("Bob has received the payment: %s", bob.paymentsURL())
	}
	return nil
}

// payDuringOutage disconnects the first site's uplink and sends the payment. It restores the uplink after a minute,
// unless a visitor restores it first.
func (f *federation) payDuringOutage(ctx context.Context, alice, bob *user) error {
	const amount = 100
	cut := f.sites[0].portalOptions.UplinkCut
	cut.Store(true)
	defer cut.Store(false)
	if _, err := alice.Send(ctx, &market.RemoteTransfer{Chain: bob.chainID, Key: bob.key, Amount: amount}); err != nil {
		return err
	}
	f.printProgress("The uplink of site 1 is cut for a minute. Alice's payment of %d tokens to bob at site 2 is pending: %s",
		amount, alice.paymentsURL())
	f.printProgress("Both sites keep trading: %s/operator and %s/operator", alice.portal.URL(), bob.portal.URL())
	outage, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	await(outage, func() bool { return !cut.Load() })
	return ctx.Err()
}

// await polls a condition. It returns false if ctx ends first.
func await(ctx context.Context, holds func() bool) bool {
	for !holds() {
		if ctxtime.Sleep(ctx, 500*time.Millisecond) != nil {
			return false
		}
	}
	return true
}
