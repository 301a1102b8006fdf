// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxImposedMS is how much longer than requested another account's terms may make a purchase or an auction.
const maxImposedMS = 24 * hour

// Buyer is what all who buy readings say.
type Buyer struct {
	// Portal is its URL, Key the secret of the buyer's account.
	Portal string
	Key    [32]byte
	// Save is the file that readings are added to, as CSV, until the access ends. Without one nothing is read.
	Save   string
	Logger *slog.Logger
	// Ready, if not nil, is told when a device is bought and readings can come.
	Ready func(Bought)
	// AllowSilent permits paying for a device that has published nothing for 20 minutes.
	AllowSilent bool
}

// Bought is access to the live readings of a device.
type Bought struct {
	Device market.ID
	// Broker is where they are, User and Password what any MQTT client logs in with, Topic what it subscribes to.
	Broker, User, Password, Topic string
	// Until is in ms of the ledger's time.
	Until uint64
	// Unit of the readings, as the seller describes it; it may be empty.
	Unit string
}

// shopper is a Buyer at work.
type shopper struct {
	*Buyer
	client  *client.Client
	account *client.Account
	chain   uint32
	portal  status // at the start
	table   *table // nil if nothing is to be read
}

func (b *Buyer) begin(ctx context.Context) (*shopper, error) {
	if b.Logger == nil {
		b.Logger = slog.New(slog.DiscardHandler)
	}
	s := &shopper{Buyer: b, client: client.New(b.Portal)}
	err := s.client.Get(ctx, "/v1/status", &s.portal)
	if err != nil {
		return nil, err
	}
	s.chain = s.portal.Chain
	if s.account, err = s.client.Account(ctx, b.Key); err == nil && b.Save != "" {
		s.table, err = openTable(b.Save) // before anything is paid
	}
	return s, err
}

func (s *shopper) close() error {
	if s.table == nil {
		return nil
	}
	return s.table.close()
}

// Access is a purchase of time.
type Access struct {
	Buyer
	Device market.ID
	// For is the time to buy, rounded up to what the device sells; 0 buys nothing, and goes on reading what was bought before.
	For time.Duration
	// Most is the most to pay; 0 takes the price as it is now.
	Most uint64
}

// Run buys, and reads until the access ends.
func (a *Access) Run(ctx context.Context) error {
	s, err := a.begin(ctx)
	if err != nil {
		return err
	}
	return errors.Join(a.run(ctx, s), s.close())
}

func (a *Access) run(ctx context.Context, s *shopper) error {
	d, at, err := find(ctx, s.client, a.Device)
	if err != nil {
		return err
	}
	topic := feed.ID(s.chain, a.Device, feed.Live)
	if a.For > 0 {
		if err := a.pay(ctx, s, topic, d.Owner, s.portal.locate(at)); err != nil {
			return err
		}
	}
	object, b, err := s.longestAccess(ctx, a.Device)
	if err != nil {
		return err
	}
	return s.read(ctx, object, b)
}

func (a *Access) pay(ctx context.Context, s *shopper, id market.ID, owner uint64, at place) error {
	var t topic
	if err := ask(ctx, s.client, fmt.Sprintf("/v1/topics/%x", id), &t); err != nil {
		if absent(err) {
			return fmt.Errorf("device %x does not sell its readings by time; it may in an auction", a.Device)
		}
		return err
	}
	if t.UnitPrice == market.NotForSale {
		return fmt.Errorf("the owner of device %x has stopped selling by time; it may sell in an auction", a.Device)
	}
	if t.Suspended != 0 {
		return fmt.Errorf("device %x was sold, and its new owner has not set a price yet", a.Device)
	}
	if t.UnitMS == 0 {
		return fmt.Errorf("device %x sells units of 0 ms: ask its owner to correct the offer", a.Device)
	}
	if err := s.checkActivity(ctx, a.Device); err != nil {
		return err
	}
	units := max(uint64(t.MinUnits), prorate(1, uint64(a.For.Milliseconds()), t.UnitMS))
	if units > 1<<32-1 {
		return fmt.Errorf("%v exceeds the maximum duration of one purchase", a.For)
	}
	price, ms := prorate(t.UnitPrice, units, 1), prorate(t.UnitMS, units, 1)
	if a.Most == 0 && price > 0 && ms > uint64(a.For.Milliseconds())+maxImposedMS {
		return fmt.Errorf("the device's terms round %v up to %s, for %d tokens: set --max to accept that",
			a.For, periodText(ms), price)
	}
	if err := s.checkOverlap(ctx, id, a.Device, ms); err != nil {
		return err
	}
	sealed, err := s.credential(ctx, id, at)
	if err != nil {
		return err
	}
	rules, err := param(ctx, s.client, market.RulesVersion)
	if err != nil {
		return err
	}
	fee, err := param(ctx, s.client, market.MinimumFee)
	if err != nil {
		return err
	}
	buy := &market.AccessBuy{Topic: id, Units: uint32(units), MaxTotal: cmp.Or(a.Most, price), Cred: sealed}
	if rules >= ownerTermsRules {
		buy.UnitMS, buy.Payee = t.UnitMS, owner
	}
	if _, err = s.account.Send(ctx, buy); err != nil {
		return fmt.Errorf("cannot buy %s for %d tokens with a maximum (--max) of %d: %w", periodText(ms), price, buy.MaxTotal, err)
	}
	s.Logger.Info(fmt.Sprintf("bought %s for %d tokens", periodText(ms), price), "fee", fee)
	return nil
}

// find returns a device, and where its readings are. The description must be the one that the ledger names.
func find(ctx context.Context, c *client.Client, id market.ID) (d device, at place, err error) {
	if err := ask(ctx, c, fmt.Sprintf("/v1/devices/%x", id), &d); err != nil {
		return d, at, err
	}
	td, err := c.Thing(ctx, market.Hash(d.TDHash))
	if err != nil {
		return d, at, err
	}
	at, err = placeIn(td, id)
	return d, at, err
}

// end is when access ends, in ms of the ledger's time.
func (s *shopper) end(ctx context.Context, object market.ID) (uint64, error) {
	var g grant
	err := ask(ctx, s.client, fmt.Sprintf("/v1/grants/%x/%d", object, s.account.Number), &g)
	return g.End, err
}
