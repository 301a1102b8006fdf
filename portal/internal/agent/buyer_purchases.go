// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Purchases retrieves all unexpired access grants of an account, regardless of which program bought them or won them at
// auction. It pays nothing.
type Purchases struct{ Buyer }

// Run calls Ready for each device that the account can access. If Save is set, Run then saves the readings until the
// last access ends.
func (p *Purchases) Run(ctx context.Context) (err error) {
	s, err := p.openSession(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	devices, err := s.accessibleDevices(ctx)
	if err != nil {
		return err
	}
	if len(devices) == 0 {
		p.Logger.Info(fmt.Sprintf("account %d has no running access", s.account.Number))
	}
	readers, ctx := errgroup.WithContext(ctx)
	var failures []error
	for _, device := range devices {
		object, b, err := s.openLongestGrant(ctx, device)
		if err != nil {
			p.Logger.Warn("skipping a purchase", "device", fmt.Sprintf("%x", device), "error", err)
			failures = append(failures, fmt.Errorf("device %x: %w", device, err))
			continue
		}
		s.announce(b)
		readers.Go(func() error { return s.saveReadings(ctx, object, b) })
	}
	return errors.Join(append(failures, readers.Wait())...)
}

// accessibleDevices returns the devices whose live readings the account may read now.
func (s *buyerSession) accessibleDevices(ctx context.Context) (devices []market.ID, err error) {
	var running []grant
	_, err = forEachItem(ctx, s.client, fmt.Sprintf("/v1/accounts/%d/grants?limit=500", s.account.Number), func(g grant) {
		if g.End > s.portalStatus.currentTime() {
			running = append(running, g)
		}
	})
	if err != nil {
		return nil, err
	}
	for _, g := range running {
		device := market.ID(g.Object)
		if g.Purchase {
			var t struct{ Device id }
			if err := getWithRetry(ctx, s.client, fmt.Sprintf("/v1/topics/%x", market.ID(g.Object)), &t); err != nil {
				return nil, err
			}
			if device = market.ID(t.Device); market.ID(g.Object) != feed.ID(s.chainID, device, feed.Live) {
				s.Logger.Warn("skipping a topic other than "+feed.Live, "device", fmt.Sprintf("%x", device))
				continue
			}
		}
		if !slices.Contains(devices, device) {
			devices = append(devices, device)
		}
	}
	return devices, nil
}

// openLongestGrant returns the connection details of the account's grant for a device. If the account has both bought
// the live topic and won an auction, it uses the grant that ends last.
func (s *buyerSession) openLongestGrant(ctx context.Context, device market.ID) (object market.ID, b Bought, err error) {
	var last grant
	for _, o := range []market.ID{feed.ID(s.chainID, device, feed.Live), device} {
		var g grant
		if err := getWithRetry(ctx, s.client, fmt.Sprintf("/v1/grants/%x/%d", o, s.account.Number), &g); err != nil && !isNotFound(err) {
			return object, b, err
		}
		if g.End > last.End {
			object, last = o, g
		}
	}
	if last.End == 0 {
		return object, b, fmt.Errorf("account %d has no access to the readings of %x yet", s.account.Number, device)
	}
	if last.End <= s.portalStatus.currentTime() {
		s.Logger.Warn("your access has expired: buy more with --for", "device", fmt.Sprintf("%x", device))
	}
	b, err = s.openGrant(ctx, device, last)
	return object, b, err
}

// openGrant returns the connection details of a grant. The web page implements the same logic in credentials.js.
func (s *buyerSession) openGrant(ctx context.Context, device market.ID, g grant) (Bought, error) {
	d, at, err := locateDevice(ctx, s.client, device)
	if err != nil {
		return Bought{}, err
	}
	description, err := fetchDescription(ctx, s.client, d.TDHash)
	if err != nil {
		return Bought{}, err
	}
	at = s.portalStatus.locateBroker(at)
	secret, err := s.secretOf(ctx, g, at)
	return Bought{
		Device: device, Broker: at.address, User: fmt.Sprint(s.account.Number), Password: secret.Password(),
		Topic: feed.Topic(device, feed.Live), Until: g.End, Unit: parseLabel(description).unit,
	}, err
}
