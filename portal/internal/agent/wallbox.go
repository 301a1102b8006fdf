// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/internal/ocpp"
)

// Car describes the charging of a simulated car. Wh is the energy delivered, and the field Takes is the duration on the
// station's clock. That clock is accelerated: the field Real is the duration in wall-clock time.
type Car struct {
	Wh          uint32
	Takes, Real time.Duration
}

// wallbox is a simulated charging station. Like a real station, it connects to the bridge over a socket. It also
// simulates the drivers, and for that purpose reads the reservations and their tokens directly from the bridge.
type wallbox struct {
	Car
	bridge *bridge
	conn   *ocpp.Station

	mu      sync.Mutex
	meterWh [256]uint64 // meter reading of each connector, in Wh
}

// updatesPerCharge is the number of events that the station sends for a charge after the first event.
const updatesPerCharge = 10

// run charges a car for each reservation until ctx ends. A charge that a restart interrupted is replayed with the same
// events.
func (w *wallbox) run(ctx context.Context) error {
	defer w.conn.Close()
	b := w.bridge
	if _, err := forEachItem(ctx, b.client, fmt.Sprintf("/v1/devices/%x/sessions?limit=500", b.ID()), func(s session) {
		w.advanceMeter(s.Connector, s.StopWh)
	}); err != nil {
		return err
	}
	boot := ocpp.BootNotification{Reason: "PowerUp"}
	boot.ChargingStation.VendorName, boot.ChargingStation.Model = "edgebft", "simulated"
	if err := w.callWithRetry(ctx, "BootNotification", boot, nil); err != nil {
		return err
	}
	cars, ctx := errgroup.WithContext(ctx)
	cars.Go(func() error {
		return repeatEvery(ctx, ocpp.Heartbeat, func() error { return w.callWithRetry(ctx, "Heartbeat", struct{}{}, nil) })
	})
	cars.Go(func() error {
		var last [256]id // the session that each connector has served
		return repeatEvery(ctx, sessionPollInterval, func() error {
			list, err := b.fetchOccupyingSessions(ctx)
			for _, s := range list {
				if s.Connector != 0 && last[s.Connector] != s.Session {
					last[s.Connector] = s.Session
					cars.Go(func() error { return w.charge(ctx, &s) })
				}
			}
			return err
		})
	})
	return cars.Wait()
}

// advanceMeter raises a connector's meter reading to at least wh, and returns the reading.
func (w *wallbox) advanceMeter(connector uint8, wh uint64) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.meterWh[connector] = max(w.meterWh[connector], wh)
	return w.meterWh[connector]
}

// callWithRetry repeats an OCPP call until the bridge accepts it or rejects it as invalid.
func (w *wallbox) callWithRetry(ctx context.Context, action string, request, into any) error {
	for {
		err := w.conn.Call(ctx, action, request, into)
		if refusal := (*ocpp.Error)(nil); err == nil || errors.As(err, &refusal) && refusal.Code != ocpp.InternalError {
			return err
		}
		if err := ctxtime.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (w *wallbox) reportConnectorStatus(ctx context.Context, s *session, status string, at time.Time) error {
	evse, plug := int(s.Connector), 1
	return w.callWithRetry(ctx, "StatusNotification", ocpp.StatusNotification{Timestamp: at, ConnectorStatus: status, EVSE: &evse, Connector: &plug}, nil)
}

// charge simulates one car, from presenting the token to departure.
func (w *wallbox) charge(ctx context.Context, s *session) error {
	text, err := w.bridge.driverToken(ctx, s)
	if err != nil {
		return err
	}
	shown := &ocpp.Token{Token: text, Type: "KeyCode"}
	var v ocpp.Verdict
	for {
		if err := w.callWithRetry(ctx, "Authorize", ocpp.Authorize{Token: shown}, &v); err != nil {
			return err
		}
		if v.Token.Status != ocpp.Unknown {
			break
		}
		if err := ctxtime.Sleep(ctx, time.Second); err != nil { // the portal is unreachable
			return err
		}
	}
	if v.Token.Status != ocpp.Accepted {
		return nil
	}
	from, began := w.advanceMeter(s.Connector, 0), time.Now()
	if s.State == sessionActive {
		from, began = s.StartWh, time.UnixMilli(int64(s.StartTime))
	}
	if err := w.reportConnectorStatus(ctx, s, "Occupied", began.UTC().Truncate(time.Millisecond)); err != nil {
		return err
	}
	for seq := int32(0); ; seq++ {
		step := seq
		e := ocpp.TransactionEvent{Type: ocpp.Updated, Trigger: "MeterValuePeriodic", SeqNo: &seq}
		sample := ocpp.Sample{}
		switch status := v.Token.Status; {
		case seq == 0:
			e.Type, e.Trigger, e.Token, e.EVSE, sample.Context = ocpp.Started, "Authorized", shown, &ocpp.EVSE{ID: int(s.Connector)}, ocpp.Begin
		case status != "" && status != ocpp.Accepted && status != ocpp.Unknown:
			e.Type, e.Trigger, sample.Context, step = ocpp.Ended, "Deauthorized", ocpp.End, seq-1
		case seq == updatesPerCharge:
			e.Type, e.Trigger, sample.Context = ocpp.Ended, "EVDeparted", ocpp.End
		}
		wh := from + uint64(w.Wh)*uint64(step)/updatesPerCharge
		w.advanceMeter(s.Connector, wh)
		sample.Value = new(float64(wh))
		e.Transaction.ID, e.Timestamp = fmt.Sprintf("%x", s.Session), time.UnixMilli(began.UnixMilli()+w.Takes.Milliseconds()*int64(step)/updatesPerCharge).UTC()
		e.MeterValues = []ocpp.MeterValue{{Timestamp: e.Timestamp, Samples: []ocpp.Sample{sample}}}
		v = ocpp.Verdict{}
		if err := w.callWithRetry(ctx, "TransactionEvent", e, &v); err != nil {
			return err
		}
		if e.Type == ocpp.Ended {
			return w.reportConnectorStatus(ctx, s, "Available", e.Timestamp)
		}
		if err := ctxtime.Sleep(ctx, w.Real/updatesPerCharge); err != nil {
			return err
		}
	}
}
