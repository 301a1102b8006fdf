// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/internal/ocpp"
	"github.com/edgebft/edgebft/workloads/market"
)

// Charger stands between the ledger and a charging station that speaks OCPP 2.0.1. It lets charge who has reserved, and reports start and stop.
type Charger struct {
	// Portal is its URL.
	Portal string
	// Hardware is the station. Without the secret of its owner it needs an account of its own, and has to be offered already.
	Hardware
	// Tariff is put into the ledger unless it is nil or stands there. Its revision does not count.
	Tariff *market.Tariff

	// Listen is the address for the station (a free port of 127.0.0.1), and Name its identity ("station"). Beyond this machine it needs a Password.
	// Certificate and CertificateKey are files in PEM, for TLS.
	Listen, Name, Password      string
	Certificate, CertificateKey string
	// Charges is the file that keeps what the station has reported.
	Charges string
	// Car, if not nil, comes to a simulated station whenever somebody reserves.
	Car *Car

	Logger *slog.Logger
	// Ready, if not nil, is told the URL for the station when drivers can reserve.
	Ready func(url string)
	// Stopped, if not nil, is told the charge record of each stop that the ledger has taken: a line of JSON, whose SHA-256 stands in the session.
	Stopped func(record string)
}

// Run registers and offers the station if need be, and serves it until ctx ends.
func (c *Charger) Run(ctx context.Context) (err error) {
	if c.Car != nil && c.Certificate != "" {
		return fmt.Errorf("%w: the simulated station does not support TLS", ocpp.ErrSettings)
	}
	b := &bridge{Charger: c, log: orSilent(c.Logger), news: make(chan struct{}, 1)}
	b.usage, b.lookups = make(chan struct{}, 1), make(chan struct{}, 1)
	if b.book, err = openBook[*charge](c.Charges, "the station's charging sessions", "--charges"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.book.close()) }()
	b.book.list = slices.DeleteFunc(b.book.list, func(c *charge) bool { return c == nil })
	e := &ocpp.Endpoint{Name: cmp.Or(c.Name, "station"), Password: c.Password, Certificate: c.Certificate, Key: c.CertificateKey, Biller: b, Logger: b.log}
	b.endpoint, e.Drivers = e, http.HandlerFunc(b.serveStart)
	url, err := e.Listen(cmp.Or(c.Listen, "127.0.0.1:0"))
	if err != nil {
		return err
	}
	if err := b.offer(ctx); err != nil {
		return errors.Join(quiet(ctx, err), e.Close())
	}
	all, ctx := errgroup.WithContext(ctx)
	all.Go(func() error { return e.Serve(ctx) })
	all.Go(func() error { return quiet(ctx, b.report(ctx)) })
	if c.Car != nil {
		w := &wallbox{Car: *c.Car, bridge: b, line: &ocpp.Station{URL: url, Password: c.Password}}
		all.Go(func() error { return quiet(ctx, w.run(ctx)) })
	} else { // the simulated station obeys NoCredit
		all.Go(func() error { return b.enforce(ctx) })
	}
	if c.Ready != nil {
		c.Ready(url)
	}
	return all.Wait()
}

// offer makes the ledger say of the station what its owner wants, and finds the account that reports.
func (b *bridge) offer(ctx context.Context) (err error) {
	if b.visit, err = await(ctx, b.Portal, b.log); err != nil {
		return err
	}
	if err := b.identify(ctx, b.client); err != nil {
		return err
	}
	station := b.ID()
	old, err := b.tariff(ctx, station)
	switch {
	case absent(err) && b.Tariff == nil:
		return fmt.Errorf("station %x has no tariff yet: set one, for example with --kwh-price 25", station)
	case err != nil && !absent(err):
		return err
	}
	now, owner, err := b.enter(ctx, b.client, b.log, func() ([]byte, error) { return describeSilent(b.Chain, station, cmp.Or(b.Title, "Charging station")) })
	if err != nil {
		return err
	}
	want := old
	if b.Tariff != nil {
		want = tariff(*b.Tariff)
		want.Revision = old.Revision
	}
	changes := want != old || old.Revision == 0
	if b.sender = owner; owner == nil {
		if changes || !now.CheckedIn {
			return errors.New("setting the tariff and checking the station in require the key of the owner's account")
		}
		b.sender, err = b.client.Account(ctx, b.Key)
		return err
	}
	if changes {
		put := &market.TariffPut{Station: station, KwhPrice: want.KwhPrice, StepWh: want.StepWh, MinPrice: want.MinPrice, HourPrice: want.HourPrice, Flat: want.Flat}
		if _, err := owner.Send(ctx, put); err != nil {
			return err
		}
	}
	if now.CheckedIn {
		return nil
	}
	// Anybody may open an auction on a device that is checked in. Nobody sends the key of this one, so nobody must be able to win it.
	var totals struct {
		Supply uint64 `json:",string"`
	}
	if err := ask(ctx, b.client, "/v1/totals", &totals); err != nil {
		return err
	}
	_, err = owner.Send(ctx, &market.DeviceCheckIn{Device: station, MinPrice: totals.Supply})
	return err
}
