// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxImposedExtensionMS bounds how far another account's terms may extend a purchase or an auction beyond the requested
// duration.
const maxImposedExtensionMS = 24 * msPerHour

// Buyer holds the settings that all ways of buying readings share.
type Buyer struct {
	// Portal is the portal's URL, and Key is the private key of the buyer's account.
	Portal string
	Key    [32]byte
	// Save is the CSV file to which readings are appended until the access expires. If it is empty, nothing is read.
	Save   string
	Logger *slog.Logger
	// Ready, if set, is called when access to a device has been bought and its readings are available.
	Ready func(Bought)
	// AllowSilent permits paying for a device that has published nothing for 20 minutes.
	AllowSilent bool
}

// Bought describes purchased access to the live readings of a device.
type Bought struct {
	Device market.ID
	// Broker, User, Password and Topic are the connection details, which work with any MQTT client.
	Broker, User, Password, Topic string
	// Until is the end of the access, in ms of ledger time.
	Until uint64
	// Unit is the unit of the readings, as the seller describes it. It may be empty.
	Unit string
}

// buyerSession is a Buyer that is connected to a portal.
type buyerSession struct {
	*Buyer
	client       *client.Client
	account      *client.Account
	chainID      uint32
	portalStatus status       // the portal's status when the session was opened
	csv          *readingsCSV // nil if nothing is to be read
}

func (b *Buyer) openSession(ctx context.Context) (*buyerSession, error) {
	if b.Logger == nil {
		b.Logger = slog.New(slog.DiscardHandler)
	}
	s := &buyerSession{Buyer: b, client: client.New(b.Portal)}
	err := s.client.Get(ctx, "/v1/status", &s.portalStatus)
	if err != nil {
		return nil, err
	}
	s.chainID = s.portalStatus.Chain
	if s.account, err = s.client.Account(ctx, b.Key); err == nil && b.Save != "" {
		s.csv, err = openReadingsCSV(b.Save) // detect an unusable file before anything is paid
	}
	return s, err
}

func (s *buyerSession) close() error {
	if s.csv == nil {
		return nil
	}
	return s.csv.close()
}

// Access is an agent that buys access to a device's readings for a period of time.
type Access struct {
	Buyer
	Device market.ID
	// The field For is the duration of access to buy, rounded up to the units that the device sells. 0 buys nothing and
	// resumes reading with an earlier purchase.
	For time.Duration
	// Most is the maximum total price. 0 accepts the current price.
	Most uint64
}

// Run buys the access, and then receives the device's readings until the access ends.
func (a *Access) Run(ctx context.Context) error {
	s, err := a.openSession(ctx)
	if err != nil {
		return err
	}
	return errors.Join(a.run(ctx, s), s.close())
}

func (a *Access) run(ctx context.Context, s *buyerSession) error {
	d, at, err := locateDevice(ctx, s.client, a.Device)
	if err != nil {
		return err
	}
	topic := feed.ID(s.chainID, a.Device, feed.Live)
	if a.For > 0 {
		if err := a.pay(ctx, s, topic, d.Owner, s.portalStatus.locateBroker(at)); err != nil {
			return err
		}
	}
	object, b, err := s.openLongestGrant(ctx, a.Device)
	if err != nil {
		return err
	}
	return s.announceAndSave(ctx, object, b)
}

func (a *Access) pay(ctx context.Context, s *buyerSession, id market.ID, owner uint64, at brokerInfo) error {
	var t topic
	if err := getWithRetry(ctx, s.client, fmt.Sprintf("/v1/topics/%x", id), &t); err != nil {
		if isNotFound(err) {
			return fmt.Errorf("device %x does not sell its readings by time; it may sell them at auction", a.Device)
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
	units := max(uint64(t.MinUnits), arith.MulDivUp(1, uint64(a.For.Milliseconds()), t.UnitMS))
	if units > 1<<32-1 {
		return fmt.Errorf("%v exceeds the maximum duration of one purchase", a.For)
	}
	price, ms := arith.MulDivUp(t.UnitPrice, units, 1), arith.MulDivUp(t.UnitMS, units, 1)
	if a.Most == 0 && price > 0 && ms > uint64(a.For.Milliseconds())+maxImposedExtensionMS {
		return fmt.Errorf("the device's terms round %v up to %s, for %d tokens: set --max to accept that",
			a.For, formatPeriod(ms), price)
	}
	if err := s.checkPurchaseAddsAccess(ctx, id, a.Device, ms); err != nil {
		return err
	}
	sealed, err := s.credential(ctx, id, at)
	if err != nil {
		return err
	}
	rules, err := fetchParam(ctx, s.client, market.RulesVersion)
	if err != nil {
		return err
	}
	fee, err := fetchParam(ctx, s.client, market.MinimumFee)
	if err != nil {
		return err
	}
	buy := &market.AccessBuy{Topic: id, Units: uint32(units), MaxTotal: cmp.Or(a.Most, price), Cred: sealed}
	if rules >= ownerTermsRulesVersion {
		buy.UnitMS, buy.Payee = t.UnitMS, owner
	}
	if _, err = s.account.Send(ctx, buy); err != nil {
		return fmt.Errorf("cannot buy %s for %d tokens with a maximum (--max) of %d: %w", formatPeriod(ms), price, buy.MaxTotal, err)
	}
	s.Logger.Info(fmt.Sprintf("bought %s for %d tokens", formatPeriod(ms), price), "fee", fee)
	return nil
}

// locateDevice returns a device's record and broker. The device's description must match the hash in the ledger.
func locateDevice(ctx context.Context, c *client.Client, id market.ID) (d device, at brokerInfo, err error) {
	if err := getWithRetry(ctx, c, fmt.Sprintf("/v1/devices/%x", id), &d); err != nil {
		return d, at, err
	}
	td, err := fetchDescription(ctx, c, d.TDHash)
	if err != nil {
		return d, at, err
	}
	at, err = parseBroker(td, id)
	return d, at, err
}

// fetchAccessExpiry returns when the account's access to a topic or device expires, in ms of ledger time.
func (s *buyerSession) fetchAccessExpiry(ctx context.Context, object market.ID) (uint64, error) {
	var g grant
	err := getWithRetry(ctx, s.client, fmt.Sprintf("/v1/grants/%x/%d", object, s.account.Number), &g)
	return g.End, err
}
