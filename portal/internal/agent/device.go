// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Device is a smart plug that sells its readings, or stands before one that exists.
type Device struct {
	// Portal is its URL.
	Portal string
	// Key is the device's own secret; its id follows from that.
	Key [32]byte
	// Maker and Owner are the secrets of their accounts. With both of them a device that nobody knows is registered. The owner's
	// also sells the readings, and sends keys to winners of auctions, which a device that has an account itself does alone.
	Maker, Owner *[32]byte

	// For registering: the maker's model, which may be left out if there is one, what people call the device, and where it is, in
	// 1/1000 degree.
	Model    market.ID
	Title    string
	Lat, Lon int32
	// Certificate and Attributes are as in Hardware.
	Certificate *DeviceCertificate
	Attributes  string
	// StopHourly ends the sale by the hour. Access that was already bought continues.
	StopHourly bool
	// Hour is the price of an hour of live readings, Least that of an auction. What is 0 stays as it is in the ledger.
	Hour, Least uint64
	// Term is the duration of access that an auction sells, and Window (since rules version 5) the minimum bidding
	// time of an auction that another account opens. 0 keeps the current value.
	Term, Window time.Duration
	// Gateway (since rules version 5), if set, appoints the account that may append readings; 0 dismisses it.
	Gateway *uint64
	// Quantity and Unit describe the readings. Empty values keep the current ones, initially "Power" and "W".
	Quantity, Unit string
	// ReadingPrice, if set, sells single readings through payment channels. It needs an account with the device's key.
	// Promises is the file that stores the payments until the device claims them.
	ReadingPrice uint64
	Promises     string

	// From is an MQTT topic to take the readings from: see source. Without one they are simulated, one every Pause (500 ms).
	From  string
	Pause time.Duration
	// Signal, if set, returns the simulated reading at a time. The default simulates a kettle.
	Signal func(time.Time) float64

	Logger *slog.Logger
	// Ready, if not nil, is told the device's id when readings come.
	Ready func(market.ID)

	// relook is the time between two looks at all auctions that were won (1 min), for a device that gets no events.
	relook time.Duration
}

// hour in ms, the unit of time in which a device sells its readings.
const hour = 3_600_000

// plug is a Device that runs.
type plug struct {
	*Device
	station
	owner     *client.Account // nil without the secret
	onReading func(float64)
}

// Run registers the device if need be, and publishes its readings until ctx ends.
func (d *Device) Run(ctx context.Context) error {
	if d.Pause == 0 {
		d.Pause = 500 * time.Millisecond
	}
	if d.relook == 0 {
		d.relook = time.Minute
	}
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	p := &plug{Device: d, station: station{client: client.New(d.Portal), log: d.Logger, key: d.Key}}
	if err := p.settle(ctx); err != nil {
		return err
	}
	both, ctx := errgroup.WithContext(ctx)
	readings, err := (&source{from: d.From, pause: d.Pause, seed: d.Key, signal: d.Signal, log: d.Logger}).open(ctx)
	if err != nil {
		return err
	}
	if p.onReading, err = d.startSeller(ctx, both); err != nil {
		return errors.Join(err, both.Wait()) // Wait stops the source
	}
	both.Go(func() error { return p.deliverKeys(ctx) })
	both.Go(func() error { return p.publish(ctx, readings) })
	return both.Wait()
}

// settle makes the ledger say of the device what its owner wants.
func (p *plug) settle(ctx context.Context) error {
	if p.From != "" {
		if _, _, _, err := origin(p.From); err != nil {
			return err
		}
	}
	s, err := p.status(ctx)
	if err != nil {
		return err
	}
	if s.Broker.Address == "" {
		return errors.New("this portal has no broker, which devices need: edgebft portal serve --mqtt")
	}
	p.where = place{s.Broker.Address, s.Broker.Key}
	initial := func() ([]byte, error) { return describe(p.chain, p.device, p.relabel(label{}), p.where) }
	h := Hardware{
		Key: p.Key, Maker: p.Maker, Owner: p.Owner, Model: p.Model, Lat: p.Lat, Lon: p.Lon,
		Certificate: p.Certificate, Attributes: p.Attributes,
	}
	if err := h.identify(ctx, p.client); err != nil {
		return err
	}
	p.device, p.user = h.ID(), fmt.Sprintf("%x", h.ID())
	if err := p.checkTerms(ctx); err != nil {
		return err
	}
	var now device
	if now, p.owner, err = h.enter(ctx, p.client, p.Logger, initial); err != nil {
		return err
	}
	if p.owner == nil {
		return nil
	}
	if err := p.updateDescription(ctx, &now); err != nil {
		return err
	}
	return p.offer(ctx)
}

// relabel applies the settings to a label.
func (d *Device) relabel(old label) label {
	l := label{cmp.Or(d.Title, old.title), cmp.Or(d.Quantity, old.quantity), cmp.Or(d.Unit, old.unit), sourceRelayed}
	if d.From == "" {
		l.source = sourceSimulated
	}
	return l
}

// updateDescription keeps a generated description current. It replaces a hand-written one only if the broker changed.
func (p *plug) updateDescription(ctx context.Context, now *device) error {
	stored, err := p.client.Thing(ctx, market.Hash(now.TDHash))
	missing := absent(err)
	if err != nil && !missing {
		return err
	}
	old := labelIn(stored)
	l := p.relabel(old)
	td, err := describe(p.chain, p.device, l, p.where)
	if err != nil || bytes.Equal(td, stored) {
		return err
	}
	if at, err := placeIn(stored, p.device); err == nil && at == p.where {
		if generated, _ := describe(p.chain, p.device, old, at); !bytes.Equal(generated, stored) {
			if old.source = l.source; l != old {
				p.Logger.Warn("ignoring --title, --quantity and --unit: the device has a hand-written description")
			}
			return nil
		}
	}
	if missing && now.TDHash != [32]byte{} && sha256.Sum256(td) != now.TDHash {
		p.Logger.Warn("replacing a description that this portal lacks; set --title, --quantity and --unit again")
	}
	if old.source == sourceRelayed && l.source == sourceSimulated {
		p.Logger.Warn("this device had a real source, but publishes simulated readings because --from is missing")
	}
	h, err := p.client.PutThing(ctx, td, p.Model)
	if err != nil || h == market.Hash(now.TDHash) { // the portal had forgotten it
		return err
	}
	_, err = p.owner.Send(ctx, &market.DeviceDescribe{Device: p.device, TDHash: h, Lat: now.Lat, Lon: now.Lon, Caps: now.Caps, Attrs: now.Attrs})
	if refused(err, market.ErrBusy) {
		p.Logger.Warn("the description cannot change during an auction; restart afterwards", "broker", p.where.address)
		return nil
	}
	return err
}

// publish sends readings until ctx ends.
func (p *plug) publish(ctx context.Context, readings <-chan float64) error {
	c, err := p.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Disconnect(250)
	if p.Ready != nil {
		p.Ready(p.device)
	}
	p.station.publish(ctx, c, readings, p.From == "", func(v float64) bool {
		p.onReading(v)
		return true
	})
	return nil
}
