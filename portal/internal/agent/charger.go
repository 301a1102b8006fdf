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

// Charger connects an OCPP 2.0.1 charging station to the ledger. It authorises drivers that have a reservation, and
// reports the start and stop of each session.
type Charger struct {
	// Portal is the portal's URL.
	Portal string
	// Hardware identifies the station. Without the owner's private key, the station needs its own account and must
	// already be offered in the marketplace.
	Hardware
	// Tariff, if set, is recorded in the ledger unless the ledger already has it. Its revision is ignored.
	Tariff *market.Tariff

	// Listen is the address that the station connects to (default: a free port of 127.0.0.1), and Name is the station's
	// identity (default: "station"). A non-loopback address requires Password. Certificate and CertificateKey are PEM
	// files for TLS.
	Listen, Name, Password      string
	Certificate, CertificateKey string
	// Charges is the path of the file that stores the OCPP transactions that the station has reported.
	Charges string
	// Car, if set, enables a simulated station, which charges this car for each reservation.
	Car *Car

	Logger *slog.Logger
	// Ready, if set, is called with the station's OCPP URL once drivers can reserve.
	Ready func(url string)
	// Stopped, if set, is called with the charge record whenever the ledger accepts the stop of a session. The record is
	// a line of JSON, whose SHA-256 is stored in the session.
	Stopped func(record string)
}

// Run registers and offers the station if need be, and serves it until ctx ends.
func (c *Charger) Run(ctx context.Context) (err error) {
	if c.Car != nil && c.Certificate != "" {
		return fmt.Errorf("%w: the simulated station does not support TLS", ocpp.ErrSettings)
	}
	b := &bridge{Charger: c, log: loggerOrDiscard(c.Logger), wakeReportLoop: make(chan struct{}, 1)}
	b.wakeStopUnpaidLoop, b.lookupSemaphore = make(chan struct{}, 1), make(chan struct{}, 1)
	if b.charges, err = openPersistentList[*charge](c.Charges, "the station's charging sessions", "--charges"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.charges.close()) }()
	b.charges.list = slices.DeleteFunc(b.charges.list, func(c *charge) bool { return c == nil })
	e := &ocpp.Endpoint{Name: cmp.Or(c.Name, "station"), Password: c.Password, Certificate: c.Certificate, Key: c.CertificateKey, Biller: b, Logger: b.log}
	b.endpoint, e.Drivers = e, http.HandlerFunc(b.serveStart)
	url, err := e.Listen(cmp.Or(c.Listen, "127.0.0.1:0"))
	if err != nil {
		return err
	}
	if err := b.offerStation(ctx); err != nil {
		return errors.Join(ignoreCancellation(ctx, err), e.Close())
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return e.Serve(ctx) })
	group.Go(func() error { return ignoreCancellation(ctx, b.reportLoop(ctx)) })
	if c.Car != nil {
		w := &wallbox{Car: *c.Car, bridge: b, conn: &ocpp.Station{URL: url, Password: c.Password}}
		group.Go(func() error { return ignoreCancellation(ctx, w.run(ctx)) })
	} else { // the simulated station needs no stop request: it stops on the status NoCredit
		group.Go(func() error { return b.stopUnpaidCharges(ctx) })
	}
	if c.Ready != nil {
		c.Ready(url)
	}
	return group.Wait()
}

// offerStation records the owner's settings for the station in the ledger, and selects the account that reports
// sessions.
func (b *bridge) offerStation(ctx context.Context) (err error) {
	if b.portalSession, err = awaitPortal(ctx, b.Portal, b.log); err != nil {
		return err
	}
	if err := b.lookUpID(ctx, b.client); err != nil {
		return err
	}
	station := b.ID()
	old, err := b.fetchTariff(ctx, station)
	switch {
	case isNotFound(err) && b.Tariff == nil:
		return fmt.Errorf("station %x has no tariff yet: set one, for example with --kwh-price 25", station)
	case err != nil && !isNotFound(err):
		return err
	}
	record, owner, err := b.ensureRegistered(ctx, b.client, b.log, func() ([]byte, error) {
		return describeWithoutReadings(b.Chain, station, cmp.Or(b.Title, "Charging station"))
	})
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
		if changes || !record.CheckedIn {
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
	if record.CheckedIn {
		return nil
	}
	// Any account may open an auction on a checked-in device, but no program would deliver a station's access key to the
	// winner. Set the station's minimum price to the total token supply, so that no bid can win.
	var totals struct {
		Supply uint64 `json:",string"`
	}
	if err := getWithRetry(ctx, b.client, "/v1/totals", &totals); err != nil {
		return err
	}
	_, err = owner.Send(ctx, &market.DeviceCheckIn{Device: station, MinPrice: totals.Supply})
	return err
}
