// SPDX-License-Identifier: Apache-2.0

package cli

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
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// demoHouses trade energy in each slot. What they draw is negative.
var demoHouses = []struct {
	expected, flowed int32 // Wh
	price            uint32
}{{-1200, -1200, 30}, {-800, -800, 24}, {900, 900, 10}, {1500, 1000, 20}}

const (
	// demoTokens is what those of a demo begin with who pay: enough for some hours.
	demoTokens = 25_000
	// demoSellerTokens covers a seller's fees and collateral.
	demoSellerTokens = 1000
	// demoRound is the time from one charge, parcel or cover to the next.
	demoRound = 10 * time.Minute
)

// demoTown has the people of a demo who charge, trade energy, send parcels and buy cover. The registrar opens their accounts, so those of
// the founders stay as they are for whoever tries things out.
type demoTown struct {
	c              *common
	lan            *demoLAN
	dir, keys, url string
	log            *slog.Logger
	people         map[string]portal.User
	accounts       map[string]uint64
}

// demoMarkets runs them until ctx ends, if the ledger has these markets.
func demoMarkets(ctx context.Context, c *common, lan *demoLAN, dir, keys, url string, log *slog.Logger) error {
	t := &demoTown{c, lan, dir, keys, url, log, make(map[string]portal.User), make(map[string]uint64)}
	err := portal.Tier2(ctx, url)
	if errors.Is(err, portal.ErrTier) {
		if !c.quiet {
			fmt.Fprintln(c.err, "This marketplace uses older rules, without charging, energy, parcels and insurance. Start the demo in a new directory to get them.")
		}
		return nil
	}
	if err == nil {
		err = t.run(ctx)
	}
	if err != nil && ctx.Err() == nil { // people may have changed anything, and the rest of the demo still works
		log.Warn("simulation of charging, energy, parcels and insurance stopped", "error", err)
	}
	return nil
}

func (t *demoTown) run(ctx context.Context) error {
	if err := t.settle(ctx); err != nil {
		return err
	}
	station, err := demoHardware(t.keys, "station", "garage")
	if err != nil {
		return err
	}
	station.Title, station.Lat, station.Lon = "Charging station", 52522, 13407
	now, err := demoFollowSale(ctx, t.url, t.keys, &station)
	if err != nil {
		return err
	}
	tariff := &market.Tariff{KwhPrice: 25, StepWh: 1, HourPrice: 60}
	if now.sold {
		tariff = nil
	}
	all, ctx := errgroup.WithContext(ctx)
	start := func(name string, run func(context.Context) error) { all.Go(demoPart(ctx, t.log, name, run)) }
	street := portal.Schedule{Market: 1, Length: time.Minute}
	start("the energy market", (&portal.Slots{User: t.people["operator"], Schedule: street, Gate: 20 * time.Second, Floor: 5, Cap: 40, Logger: t.log}).Run)
	for i, h := range demoHouses {
		meter := portal.Hardware{Key: t.people[fmt.Sprint("house-", i)].Key}
		start("a meter", (&portal.Meter{Portal: t.url, Hardware: meter, Schedule: street, Profile: portal.Fixed(h.expected, h.flowed), Price: &h.price, Logger: t.log}).Run)
	}
	start("payment channels", t.channels)
	start("cameras and thermometers", t.services)
	start("parcels", t.rounds("a parcel", t.parcel))
	start("the charging station", (&portal.Charger{
		Portal: t.url, Hardware: station, Tariff: tariff, Car: &usualCar,
		Charges: filepath.Join(t.keys, "station-charges.json"), Logger: t.log,
		Ready: func(string) {
			start("charging", t.rounds("a charging session", func(ctx context.Context) error { return t.charge(ctx, station.ID()) }))
			start("insurance", t.rounds("an insurance policy", func(ctx context.Context) error { return t.cover(ctx, station.ID()) }))
		},
	}).Run)
	return all.Wait()
}

// settle gives everybody a key and an account.
func (t *demoTown) settle(ctx context.Context) error {
	registrar, err := seedIn(filepath.Join(t.keys, "registrar"+founders.KeySuffix))
	if err != nil {
		return err
	}
	cast := map[string]portal.Opening{
		"operator": {Role: "market_operator"}, "garage": {Tokens: 1000}, "driver": {Tokens: demoTokens},
		"grocer": {Tokens: demoTokens}, "dairy": {}, "insurer": {Tokens: 10_000},
	}
	for i, h := range demoHouses {
		o := portal.Opening{Role: "meter"}
		if h.expected < 0 {
			o.Tokens = demoTokens
		}
		cast[fmt.Sprint("house-", i)] = o
	}
	for _, name := range slices.Sorted(maps.Keys(cast)) {
		o := cast[name]
		o.Portal, o.Registrar = t.url, registrar
		if o.Key, err = demoKey(t.keys, name); err != nil {
			return err
		}
		if t.accounts[name], err = o.Open(ctx); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if o.Tokens == 0 && name != "operator" {
			if err := t.topUp(ctx, registrar, t.accounts[name]); err != nil && ctx.Err() == nil {
				t.log.Warn("cannot fund "+name, "error", err)
			}
		}
		t.people[name] = portal.User{Portal: t.url, Key: o.Key}
	}
	return nil
}

// rounds does something now and then. What fails is left to the next round.
func (t *demoTown) rounds(what string, round func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			if err := round(ctx); err != nil && ctx.Err() == nil {
				t.log.Warn(what+" was skipped", "reason", err)
			}
			select {
			case <-time.After(demoRound):
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// charge takes the second connector, and leaves the first one to people.
func (t *demoTown) charge(ctx context.Context, station market.ID) error {
	d := portal.Driver{User: t.people["driver"]}
	x, err := d.Reserve(ctx, station, 2, 2000, 15*time.Minute)
	if err == nil {
		_, err = d.Pay(ctx, x.Session)
	}
	return err
}

// parcel is on its way for two minutes, and may get too warm.
func (t *demoTown) parcel(ctx context.Context) error {
	name := fmt.Sprintf("urn:epc:id:sscc:0614141.%010d", rand.Int64N(1e10))
	escrow := portal.Escrow{
		User: t.people["grocer"], Parcel: name, Payee: t.accounts["dairy"], Amount: 1000, Within: demoRound,
		Celsius: 8, Penalty: 15,
	}
	if _, err := escrow.Lock(ctx); err != nil {
		return err
	}
	trip := portal.Trip{Carrier: portal.Carrier{User: t.people["dairy"]}, Parcel: name, Save: filepath.Join(t.dir, "events"), Pause: 20 * time.Second}
	for range 6 {
		trip.Celsius = append(trip.Celsius, float64(40+rand.IntN(46))/10)
	}
	if err := trip.Ship(ctx); err != nil {
		return err
	}
	trip.User = t.people["grocer"]
	return trip.Receive(ctx)
}

// cover insures the station against an overload until the next round. It is closed at once, and ends by itself.
func (t *demoTown) cover(ctx context.Context, station market.ID) error {
	insurer, garage := portal.Covers{User: t.people["insurer"]}, portal.Covers{User: t.people["garage"]}
	x, err := insurer.Open(ctx, market.CoverOpen{Insured: t.accounts["garage"], Device: station, Unit: 1, Threshold: 25_000, Sum: 500, MinutePrice: 2})
	if err != nil {
		return err
	}
	_, unpaid := garage.Pay(ctx, x.ID, uint32(demoRound/time.Minute))
	_, err = insurer.Close(ctx, x.ID)
	return errors.Join(unpaid, err)
}
