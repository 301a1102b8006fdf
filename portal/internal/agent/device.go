// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/protocols/auth"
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
	// Hour is the price of an hour of live readings, Least that of an auction. What is 0 stays as it is in the ledger.
	Hour, Least uint64

	// From is an MQTT topic to take the readings from: see source. Without one they are simulated, one every Pause (500 ms).
	From  string
	Pause time.Duration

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
	owner *client.Account // nil without the secret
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
	id := market.DeviceID(auth.RealApp().Public(d.Key))
	p := &plug{Device: d, station: station{client: client.New(d.Portal), log: d.Logger, user: fmt.Sprintf("%x", id), device: id, key: d.Key}}
	if err := p.settle(ctx); err != nil {
		return err
	}
	both, ctx := errgroup.WithContext(ctx)
	readings, err := (&source{from: d.From, pause: d.Pause, seed: d.Key, log: d.Logger}).open(ctx)
	if err != nil {
		return err
	}
	both.Go(func() error { return p.deliverKeys(ctx) })
	both.Go(func() error { return p.publish(ctx, readings) })
	return both.Wait()
}

// settle makes the ledger say of the device what its owner wants.
func (p *plug) settle(ctx context.Context) error {
	s, err := p.status(ctx)
	if err != nil {
		return err
	}
	if s.Broker.Address == "" {
		return errors.New("this portal has no broker, which devices need: edgebft portal serve --mqtt")
	}
	p.where = place{s.Broker.Address, s.Broker.Key}
	if p.Title == "" {
		p.Title = "Smart plug"
	}
	h := Hardware{Key: p.Key, Maker: p.Maker, Owner: p.Owner, Model: p.Model, Lat: p.Lat, Lon: p.Lon}
	var now device
	if now, p.owner, err = h.enter(ctx, p.client, p.Logger, p.describe); err != nil {
		return err
	}
	if p.owner == nil {
		if p.Hour != 0 || p.Least != 0 {
			return errors.New("setting prices requires the key of the owner's account")
		}
		return nil
	}
	if err := p.moved(ctx, &now); err != nil {
		return err
	}
	return p.offer(ctx, &now)
}

func (p *plug) describe() ([]byte, error) { return describe(p.chain, p.device, p.Title, p.where) }

// moved renews the description if buyers would look for the readings in the wrong place. Otherwise it stays as the owner made it.
func (p *plug) moved(ctx context.Context, now *device) error {
	td, err := p.client.Thing(ctx, market.Hash(now.TDHash))
	if err == nil {
		if at, err := placeIn(td, p.device); err == nil && at == p.where {
			return nil
		}
	} else if !absent(err) {
		return err
	}
	if td, err = p.describe(); err != nil {
		return err
	}
	h, err := p.client.PutThing(ctx, td, p.Model)
	if err != nil || h == market.Hash(now.TDHash) { // the portal had forgotten it
		return err
	}
	_, err = p.owner.Send(ctx, &market.DeviceDescribe{Device: p.device, TDHash: h, Lat: now.Lat, Lon: now.Lon, Caps: now.Caps, Attrs: now.Attrs})
	if refused(err, market.ErrBusy) {
		p.Logger.Warn("the readings have moved to another broker; the ledger cannot be updated until the auction ends", "broker", p.where.address)
		return nil
	}
	return err
}

// offer puts the prices into the ledger.
func (p *plug) offer(ctx context.Context, now *device) error {
	if p.Least != 0 && (!now.CheckedIn || now.MinPrice != p.Least) {
		if _, err := p.owner.Send(ctx, &market.DeviceCheckIn{Device: p.device, MinPrice: p.Least}); err != nil {
			return err
		}
	}
	if p.Hour == 0 {
		return nil
	}
	var t topic
	err := ask(ctx, p.client, fmt.Sprintf("/v1/topics/%x", feed.ID(p.chain, p.device, feed.Live)), &t)
	if err != nil && !absent(err) || err == nil && t.UnitPrice == p.Hour && t.UnitMS == hour {
		return err
	}
	_, err = p.owner.Send(ctx, &market.TopicPut{Device: p.device, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: p.Hour, UnitMS: hour})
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
	p.station.publish(ctx, c, readings, p.From == "", nil)
	return nil
}
