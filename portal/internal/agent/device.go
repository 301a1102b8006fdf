// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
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
	// Upstream, if set, is the URL of an HTTP service that the device sells per call; it also needs an account and
	// Promises. Routes has the prices, as in "/forecast=2,GET /status=free,/valve=owner". Such a device publishes
	// readings only if it has a source or a price for them.
	Upstream, Routes string
	// Listen, if set, is the address for direct connections from payers. Advertise replaces it in the description.
	Listen, Advertise string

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
	owner    *client.Account // nil without the secret
	seller   *seller         // nil unless the device uses channels
	endpoint endpoint
}

// Run registers the device if need be, and publishes its readings until ctx ends.
func (d *Device) Run(ctx context.Context) (err error) {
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
	if p.endpoint, err = d.openEndpoint(ctx); err != nil {
		return err
	}
	if p.endpoint.listener != nil {
		defer p.endpoint.listener.Close()
	}
	if d.needsSeller() {
		if p.seller, err = openSeller(d); err != nil {
			return err
		}
		defer func() { err = cmp.Or(err, p.seller.file.close()) }()
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return p.run(ctx, group) })
	return group.Wait()
}

func (d *Device) publishes() bool {
	return d.Upstream == "" || d.From != "" || d.Signal != nil || d.Hour != 0 || d.Least != 0 || d.ReadingPrice != 0
}

func (p *plug) run(ctx context.Context, group *errgroup.Group) error {
	s := p.seller
	resumed := p.tradesDirectly() && s.file != nil && s.view.Load()
	if resumed {
		s.start(ctx, group, p.endpoint)
	}
	for err := p.join(ctx); err != nil; err = p.join(ctx) {
		if !resumed || !isOutage(err) || rest(ctx, time.Second) != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	if s != nil {
		if !resumed {
			s.start(ctx, group, p.endpoint)
		}
		group.Go(func() error {
			s.run(ctx)
			return nil
		})
	}
	if p.tradesDirectly() {
		p.Logger.Info("accepting payers", "address", cmp.Or(p.endpoint.listing.Address, "through the portal"))
	}
	if !p.publishes() {
		if p.Listen == "" {
			select {
			case <-s.relayed.Done():
			case <-ctx.Done():
				return nil
			}
		}
		if p.Ready != nil {
			p.Ready(p.device)
		}
		return nil
	}
	readings, err := (&source{from: p.From, pause: p.Pause, seed: p.Key, signal: p.Signal, log: p.Logger}).open(ctx)
	if err != nil {
		return err
	}
	group.Go(func() error { return p.deliverKeys(ctx) })
	return p.publish(ctx, readings)
}

// join registers the device and connects its seller.
func (p *plug) join(ctx context.Context) error {
	if err := p.settle(ctx); err != nil || p.seller == nil {
		return err
	}
	return p.seller.connect(ctx)
}

// isOutage reports whether a request to a portal may succeed later.
func isOutage(err error) bool {
	if p, ok := errors.AsType[*client.Problem](err); ok {
		return p.Status >= http.StatusTooManyRequests
	}
	return errors.As(err, new(*url.Error))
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
	if s.Broker.Address == "" && p.publishes() {
		return errors.New("this portal has no broker, which devices need: edgebft portal serve --mqtt")
	}
	p.where = place{s.Broker.Address, s.Broker.Key}
	p.endpoint.listing.Address = p.advertised()
	initial := func() ([]byte, error) { return p.description(nil) }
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
		p.checkListing(ctx, &now)
		return nil
	}
	if err := p.updateDescription(ctx, &now); err != nil {
		return err
	}
	return p.offer(ctx)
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
		if p.seller != nil {
			p.seller.measure(v)
		}
		return true
	})
	return nil
}
