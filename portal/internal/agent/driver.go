// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/workloads/market"
)

// Driver reserves and pays for charging sessions.
type Driver struct{ User }

// Charging is a session as its driver sees it.
type Charging struct {
	Session market.ID
	// State is reserved, active, stopped, closed or expired. In the first two states, Token is the token to present to
	// the station.
	State, Token string
	Tariff       market.Tariff
	Locked       uint64
	// Wh is the energy and Took is the duration that the station reported. Cost is the price of the session. They are set
	// once the session has stopped.
	Wh, Cost uint64
	Took     time.Duration
	// NoShowFee is what the driver pays, or has paid, if the reservation expires unused.
	NoShowFee uint64
}

func (c Charging) String() string {
	switch t := &c.Tariff; c.State {
	case sessionReserved, sessionActive:
		text := fmt.Sprintf("%s, token %s: %d locked; %d per kWh, %d per hour, %d for each charge, at least %d",
			c.State, c.Token, c.Locked, t.KwhPrice, t.HourPrice, t.Flat, t.MinPrice)
		if c.NoShowFee != 0 {
			text += fmt.Sprintf("; no-show fee %d if the reservation expires unused", c.NoShowFee)
		}
		return text
	case sessionExpired:
		if c.NoShowFee != 0 {
			return fmt.Sprintf("expired: no-show fee %d paid, %d refunded", c.NoShowFee, c.Locked-c.NoShowFee)
		}
		return fmt.Sprintf("expired: all %d refunded", c.Locked)
	}
	return fmt.Sprintf("%s: %d Wh in %v cost %d of the %d that were locked", c.State, c.Wh, c.Took, c.Cost, c.Locked)
}

// Reserve reserves a connector for the given duration at the station's current tariff, and locks the driver's maximum
// payment.
func (d *Driver) Reserve(ctx context.Context, station market.ID, connector uint8, maxCost uint64, duration time.Duration) (c Charging, _ error) {
	v, a, err := d.login(ctx)
	if err != nil {
		return c, err
	}
	longest, err := fetchParam(ctx, v.client, market.ReserveMS)
	if err != nil {
		return c, err
	}
	if ms := duration.Milliseconds(); ms < 1 || uint64(ms) > longest {
		return c, fmt.Errorf("invalid reservation length %v: must be 1 ms to %d ms", duration, longest)
	}
	t, err := v.fetchTariff(ctx, station)
	if isNotFound(err) {
		return c, fmt.Errorf("%x is not a charging station: it has no tariff; see /v1/stations", station)
	}
	if err != nil {
		return c, err
	}
	if err := v.checkChargeDeposit(ctx, market.Tariff(t), maxCost, uint64(duration.Milliseconds())); err != nil {
		return c, err
	}
	r, err := a.Send(ctx, &market.SessionReserve{Station: station, Connector: connector, Revision: t.Revision, MaxCost: maxCost, Expires: v.Time + uint64(duration.Milliseconds())})
	if err != nil {
		return c, err
	}
	x, err := createdID(r, "session")
	if err != nil {
		return c, err
	}
	return d.Show(ctx, x)
}

// checkChargeDeposit rejects a deposit that does not cover the cheapest session, or the no-show fee for a reservation
// of the given length in ms.
func (v *portalSession) checkChargeDeposit(ctx context.Context, t market.Tariff, deposit, ms uint64) error {
	if least := t.Price(0, 0); deposit < least {
		return fmt.Errorf("a maximum payment of %d is below the station's minimum of %d: raise --max", deposit, least)
	}
	const noShowRules = 5
	rules, err := fetchParam(ctx, v.client, market.RulesVersion)
	if err != nil || rules < noShowRules {
		return err
	}
	hold, err := fetchParam(ctx, v.client, market.HoldPrice)
	if err != nil {
		return err
	}
	noShow := market.Tariff{HourPrice: t.HourPrice, MinPrice: (ms + msPerHour - 1) / msPerHour * hold}
	if fee := noShow.Price(0, ms); deposit < fee {
		return fmt.Errorf("a maximum payment of %d does not cover the no-show fee of %d: raise --max or shorten --for",
			deposit, fee)
	}
	return nil
}

// Show returns the state of one of the driver's sessions.
func (d *Driver) Show(ctx context.Context, x market.ID) (c Charging, _ error) {
	v, a, err := d.login(ctx)
	if err != nil {
		return c, err
	}
	s, err := v.fetchDriverSession(ctx, x, a.Number)
	if err != nil {
		return c, err
	}
	c = Charging{Session: x, State: s.State, Tariff: market.Tariff(s.Tariff), Locked: s.MaxCost, Cost: s.Cost}
	c.NoShowFee = s.NoShowFee
	if s.occupiesConnector() {
		station, err := fetchDevice(ctx, v.client, market.ID(s.Station))
		if err == nil {
			c.Token, err = deriveToken(d.Key, station.Key, s.Session)
		}
		return c, err
	}
	if s.State != sessionExpired {
		c.Wh, c.Took = s.StopWh-s.StartWh, time.Duration(s.StopTime-s.StartTime)*time.Millisecond
	}
	return c, nil
}

func (v *portalSession) fetchDriverSession(ctx context.Context, x market.ID, driver uint64) (session, error) {
	s, err := v.fetchChargingSession(ctx, x)
	if err == nil && s.Driver != driver {
		err = fmt.Errorf("session %x belongs to account %d, not to %d", x, s.Driver, driver)
	}
	return s, err
}

// Pay waits until the station has reported the end of the session, and then confirms that report. The station is then
// paid, and the rest of the locked amount is refunded at once.
func (d *Driver) Pay(ctx context.Context, x market.ID) (c Charging, _ error) {
	v, a, err := d.login(ctx)
	if err != nil {
		return c, err
	}
	s, err := v.fetchDriverSession(ctx, x, a.Number)
	for err == nil && s.occupiesConnector() {
		if err = ctxtime.Sleep(ctx, sessionPollInterval); err == nil {
			s, err = v.fetchChargingSession(ctx, x)
		}
	}
	if err == nil && s.State == sessionStopped {
		_, err = a.Send(ctx, &market.SessionStop{Session: x, MeterWh: s.StopWh, Time: s.StopTime, RecordHash: market.Hash(s.RecordHash)})
	}
	// ErrSessionState means that the ledger has closed the session in the meantime.
	if err != nil && !rejectedWith(err, market.ErrSessionState) {
		return c, err
	}
	return d.Show(ctx, x)
}

// sessionPollInterval is how often the ledger is polled while a driver is waiting at the car.
const sessionPollInterval = 500 * time.Millisecond
