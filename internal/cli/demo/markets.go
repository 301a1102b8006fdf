// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// houses are the households that trade energy in each time slot. A negative amount of energy means consumption.
var houses = []struct {
	expectedWh, meteredWh int32 // Wh
	price                 uint32
}{{-1200, -1200, 30}, {-800, -800, 24}, {900, 900, 10}, {1500, 1000, 20}}

const (
	// initialTokens is the initial balance of the paying participants. It is enough for several hours.
	initialTokens = 25_000
	// sellerTokens covers a seller's fees and collateral.
	sellerTokens = 1000
	// activityInterval is the interval between simulated charging sessions, parcels and insurance policies.
	activityInterval = 10 * time.Minute
)

// town holds the simulated participants that charge cars, trade energy, ship parcels and buy insurance. The
// registrar opens new accounts for these participants, which leaves the genesis accounts untouched for the demo's
// users.
type town struct {
	c                 *command.Env
	lan               *localNetwork
	dir, keysDir, url string
	log               *slog.Logger
	usersByName       map[string]portal.User
	accountsByName    map[string]uint64
}

// runMarkets runs the simulated participants until ctx ends, if the ledger supports the sector markets (tier 2).
func runMarkets(ctx context.Context, c *command.Env, lan *localNetwork, dir, keys, url string, log *slog.Logger) error {
	t := &town{c, lan, dir, keys, url, log, make(map[string]portal.User), make(map[string]uint64)}
	err := portal.Tier2(ctx, url)
	if errors.Is(err, portal.ErrTier) {
		if !c.Quiet {
			fmt.Fprintln(c.Err, "This marketplace uses older rules, without charging, energy, parcels and insurance. Start the demo in a new directory to get them.")
		}
		return nil
	}
	if err == nil {
		err = t.run(ctx)
	}
	if err != nil && ctx.Err() == nil { // not fatal: users may have changed the ledger, and the rest still works
		log.Warn("simulation of charging, energy, parcels and insurance stopped", "error", err)
	}
	return nil
}

func (t *town) run(ctx context.Context) error {
	if err := t.openAccounts(ctx); err != nil {
		return err
	}
	station, err := loadHardware(t.keysDir, "station", "garage")
	if err != nil {
		return err
	}
	station.Title, station.Lat, station.Lon = "Charging station", 52522, 13407
	record, err := resolveOwner(ctx, t.url, t.keysDir, &station)
	if err != nil {
		return err
	}
	tariff := &market.Tariff{KwhPrice: 25, StepWh: 1, HourPrice: 60}
	if record.sold {
		tariff = nil
	}
	all, ctx := errgroup.WithContext(ctx)
	start := func(name string, run func(context.Context) error) { all.Go(nonFatalTask(ctx, t.log, name, run)) }
	street := portal.Schedule{Market: 1, Length: time.Minute}
	start("the energy market", (&portal.Slots{User: t.usersByName["operator"], Schedule: street, Gate: 20 * time.Second, Floor: 5, Cap: 40, Logger: t.log}).Run)
	for i, h := range houses {
		meter := portal.Hardware{Key: t.usersByName[fmt.Sprint("house-", i)].Key}
		start("a meter", (&portal.Meter{Portal: t.url, Hardware: meter, Schedule: street, Profile: portal.Fixed(h.expectedWh, h.meteredWh), Price: &h.price, Logger: t.log}).Run)
	}
	start("payment channels", t.runPaymentChannels)
	start("cameras and thermometers", t.runServices)
	start("parcels", t.periodicTask("a parcel", t.shipParcel))
	start("the charging station", (&portal.Charger{
		Portal: t.url, Hardware: station, Tariff: tariff, Car: &portalcmd.DefaultCar,
		Charges: filepath.Join(t.keysDir, "station-charges.json"), Logger: t.log,
		Ready: func(string) {
			start("charging", t.periodicTask("a charging session", func(ctx context.Context) error { return t.chargeCar(ctx, station.ID()) }))
			start("insurance", t.periodicTask("an insurance policy", func(ctx context.Context) error { return t.insureStation(ctx, station.ID()) }))
		},
	}).Run)
	return all.Wait()
}

// openAccounts gives each participant a key and an account.
func (t *town) openAccounts(ctx context.Context) error {
	registrar, err := portalcmd.ReadSeed(filepath.Join(t.keysDir, "registrar"+founders.KeySuffix))
	if err != nil {
		return err
	}
	openings := map[string]portal.Opening{
		"operator": {Role: "market_operator"}, "garage": {Tokens: 1000}, "driver": {Tokens: initialTokens},
		"grocer": {Tokens: initialTokens}, "dairy": {}, "insurer": {Tokens: 10_000},
	}
	for i, h := range houses {
		o := portal.Opening{Role: "meter"}
		if h.expectedWh < 0 {
			o.Tokens = initialTokens
		}
		openings[fmt.Sprint("house-", i)] = o
	}
	for _, name := range slices.Sorted(maps.Keys(openings)) {
		o := openings[name]
		o.Portal, o.Registrar = t.url, registrar
		if o.Key, err = loadOrCreateKey(t.keysDir, name); err != nil {
			return err
		}
		if t.accountsByName[name], err = o.Open(ctx); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if o.Tokens == 0 && name != "operator" {
			if err := t.topUpSeller(ctx, registrar, t.accountsByName[name]); err != nil && ctx.Err() == nil {
				t.log.Warn("cannot fund "+name, "error", err)
			}
		}
		t.usersByName[name] = portal.User{Portal: t.url, Key: o.Key}
	}
	return nil
}

// periodicTask returns a task that calls the given function repeatedly, pausing for activityInterval between calls.
// Failures are only logged.
func (t *town) periodicTask(activity string, round func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			if err := round(ctx); err != nil && ctx.Err() == nil {
				t.log.Warn(activity+" was skipped", "reason", err)
			}
			if ctxtime.Sleep(ctx, activityInterval) != nil {
				return nil
			}
		}
	}
}

// chargeCar reserves and pays for one charging session. It uses connector 2, which leaves connector 1 free for users.
func (t *town) chargeCar(ctx context.Context, station market.ID) error {
	d := portal.Driver{User: t.usersByName["driver"]}
	x, err := d.Reserve(ctx, station, 2, 2000, 15*time.Minute)
	if err == nil {
		_, err = d.Pay(ctx, x.Session)
	}
	return err
}

// shipParcel orders, ships and receives one parcel. The trip takes two minutes and may exceed the temperature limit.
func (t *town) shipParcel(ctx context.Context) error {
	name := fmt.Sprintf("urn:epc:id:sscc:0614141.%010d", rand.Int64N(1e10))
	escrow := portal.Escrow{
		User: t.usersByName["grocer"], Parcel: name, Payee: t.accountsByName["dairy"], Amount: 1000, Within: activityInterval,
		Celsius: 8, Penalty: 15,
	}
	if _, err := escrow.Lock(ctx); err != nil {
		return err
	}
	trip := portal.Trip{Carrier: portal.Carrier{User: t.usersByName["dairy"]}, Parcel: name, Save: filepath.Join(t.dir, "events"), Pause: 20 * time.Second}
	for range 6 {
		trip.Celsius = append(trip.Celsius, float64(40+rand.IntN(46))/10)
	}
	if err := trip.Ship(ctx); err != nil {
		return err
	}
	trip.User = t.usersByName["grocer"]
	return trip.Receive(ctx)
}

// insureStation insures the charging station against an overload for one activityInterval. The insurer closes the
// policy immediately, so that the policy expires at the end of the paid period.
func (t *town) insureStation(ctx context.Context, station market.ID) error {
	insurer, garage := portal.Covers{User: t.usersByName["insurer"]}, portal.Covers{User: t.usersByName["garage"]}
	x, err := insurer.Open(ctx, market.CoverOpen{Insured: t.accountsByName["garage"], Device: station, Unit: 1, Threshold: 25_000, Sum: 500, MinutePrice: 2})
	if err != nil {
		return err
	}
	_, payErr := garage.Pay(ctx, x.ID, uint32(activityInterval/time.Minute))
	_, err = insurer.Close(ctx, x.ID)
	return errors.Join(payErr, err)
}
