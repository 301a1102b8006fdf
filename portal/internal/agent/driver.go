// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// Driver charges a car.
type Driver struct{ User }

// Charging is a session as its driver sees it.
type Charging struct {
	Session market.ID
	// State is reserved, active, stopped, closed or expired. In the first two there is the Token that the station wants to see.
	State, Token string
	Tariff       market.Tariff
	Locked       uint64
	// From the stop on: what the station has reported, and what that costs.
	Wh, Cost uint64
	Took     time.Duration
	// NoShowFee is what the driver pays, or has paid, if the reservation expires unused.
	NoShowFee uint64
}

func (c Charging) String() string {
	switch t := &c.Tariff; c.State {
	case reserved, active:
		text := fmt.Sprintf("%s, token %s: %d locked; %d per kWh, %d per hour, %d for each charge, at least %d",
			c.State, c.Token, c.Locked, t.KwhPrice, t.HourPrice, t.Flat, t.MinPrice)
		if c.NoShowFee != 0 {
			text += fmt.Sprintf("; no-show fee %d if the reservation expires unused", c.NoShowFee)
		}
		return text
	case expired:
		if c.NoShowFee != 0 {
			return fmt.Sprintf("expired: no-show fee %d paid, %d refunded", c.NoShowFee, c.Locked-c.NoShowFee)
		}
		return fmt.Sprintf("expired: all %d refunded", c.Locked)
	}
	return fmt.Sprintf("%s: %d Wh in %v cost %d of the %d that were locked", c.State, c.Wh, c.Took, c.Cost, c.Locked)
}

// Reserve keeps a connector for some time at the tariff that the station has now, and locks the most that the driver will pay.
func (d *Driver) Reserve(ctx context.Context, station market.ID, connector uint8, most uint64, lasts time.Duration) (c Charging, _ error) {
	v, a, err := d.login(ctx)
	if err != nil {
		return c, err
	}
	longest, err := param(ctx, v.client, market.ReserveMS)
	if err != nil {
		return c, err
	}
	if ms := lasts.Milliseconds(); ms < 1 || uint64(ms) > longest {
		return c, fmt.Errorf("invalid reservation length %v: must be 1 ms to %d ms", lasts, longest)
	}
	t, err := v.tariff(ctx, station)
	if absent(err) {
		return c, fmt.Errorf("%x is not a charging station: it has no tariff; see /v1/stations", station)
	}
	if err != nil {
		return c, err
	}
	if err := v.checkChargeDeposit(ctx, market.Tariff(t), most, uint64(lasts.Milliseconds())); err != nil {
		return c, err
	}
	r, err := a.Send(ctx, &market.SessionReserve{Station: station, Connector: connector, Revision: t.Revision, MaxCost: most, Expires: v.Time + uint64(lasts.Milliseconds())})
	if err != nil {
		return c, err
	}
	x, err := made(r, "session")
	if err != nil {
		return c, err
	}
	return d.Show(ctx, x)
}

// checkChargeDeposit rejects a deposit that covers less than the cheapest session or the no-show fee for ms.
func (v *visit) checkChargeDeposit(ctx context.Context, t market.Tariff, deposit, ms uint64) error {
	if least := t.Price(0, 0); deposit < least {
		return fmt.Errorf("a maximum payment of %d is below the station's minimum of %d: raise --max", deposit, least)
	}
	const noShowRules, hourMS = 5, 3_600_000
	rules, err := param(ctx, v.client, market.RulesVersion)
	if err != nil || rules < noShowRules {
		return err
	}
	hold, err := param(ctx, v.client, market.HoldPrice)
	if err != nil {
		return err
	}
	noShow := market.Tariff{HourPrice: t.HourPrice, MinPrice: (ms + hourMS - 1) / hourMS * hold}
	if fee := noShow.Price(0, ms); deposit < fee {
		return fmt.Errorf("a maximum payment of %d does not cover the no-show fee of %d: raise --max or shorten --for",
			deposit, fee)
	}
	return nil
}

// Show says how a session of the driver is.
func (d *Driver) Show(ctx context.Context, x market.ID) (c Charging, _ error) {
	v, a, err := d.login(ctx)
	if err != nil {
		return c, err
	}
	s, err := v.sessionOf(ctx, x, a.Number)
	if err != nil {
		return c, err
	}
	c = Charging{Session: x, State: s.State, Tariff: market.Tariff(s.Tariff), Locked: s.MaxCost, Cost: s.Cost}
	c.NoShowFee = s.NoShowFee
	if s.occupies() {
		station, err := deviceOf(ctx, v.client, market.ID(s.Station))
		if err == nil {
			c.Token, err = token(d.Key, station.Key, s.Session)
		}
		return c, err
	}
	if s.State != expired {
		c.Wh, c.Took = s.StopWh-s.StartWh, time.Duration(s.StopTime-s.StartTime)*time.Millisecond
	}
	return c, nil
}

func (v *visit) sessionOf(ctx context.Context, x market.ID, driver uint64) (session, error) {
	s, err := v.session(ctx, x)
	if err == nil && s.Driver != driver {
		err = fmt.Errorf("session %x belongs to account %d, not to %d", x, s.Driver, driver)
	}
	return s, err
}

// Pay waits until the station has reported the stop, and agrees to it: the station is paid, and the rest of the lock comes back at once.
func (d *Driver) Pay(ctx context.Context, x market.ID) (c Charging, _ error) {
	v, a, err := d.login(ctx)
	if err != nil {
		return c, err
	}
	s, err := v.sessionOf(ctx, x, a.Number)
	for err == nil && s.occupies() {
		if err = rest(ctx, glance); err == nil {
			s, err = v.session(ctx, x)
		}
	}
	if err == nil && s.State == stopped {
		_, err = a.Send(ctx, &market.SessionStop{Session: x, MeterWh: s.StopWh, Time: s.StopTime, RecordHash: market.Hash(s.RecordHash)})
	}
	if err != nil && !refused(err, market.ErrSessionState) { // it has ended by itself meanwhile
		return c, err
	}
	return d.Show(ctx, x)
}

// glance is the time between two looks at the ledger, where somebody stands beside a car and waits.
const glance = 500 * time.Millisecond
