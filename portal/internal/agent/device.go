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

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Device sells the readings of a smart plug. It either simulates the plug or relays the readings of a real one.
type Device struct {
	// Portal is the portal's URL.
	Portal string
	// Key is the device's private key, from which its ID is derived.
	Key [32]byte
	// Maker and Owner are the private keys of the maker's and the owner's accounts. If both are set, an unregistered
	// device is registered. The owner's key also puts the readings on sale and delivers keys to auction winners; a device
	// with its own account can deliver the keys itself.
	Maker, Owner *[32]byte

	// Model, Title, Lat and Lon are used for registration. Model may be omitted if the maker has only one. Title is the
	// display name, and the position is in 1/1000 degree.
	Model    market.ID
	Title    string
	Lat, Lon int32
	// Certificate and Attributes have the same meaning as the fields of [Hardware].
	Certificate *DeviceCertificate
	Attributes  string
	// StopHourly stops selling access by the hour. Access that was already bought remains valid.
	StopHourly bool
	// Hour is the price of an hour of live readings, and Least is the minimum price at auction. 0 keeps the value in the
	// ledger.
	Hour, Least uint64
	// Term is the duration of access that an auction sells, and Window (since rules version 5) is the minimum bidding
	// time of an auction that another account opens. 0 keeps the current value.
	Term, Window time.Duration
	// Gateway, if set, is the account that may append readings on behalf of the device. A value of 0 removes the current
	// gateway. Gateway needs rules version 5.
	Gateway *uint64
	// Quantity and Unit describe the readings. Empty values keep the current ones, initially "Power" and "W".
	Quantity, Unit string
	// ReadingPrice, if set, is the price at which the device sells single readings through payment channels. The device's
	// key must then have an account. Promises is the file that stores the payments until the device claims them.
	ReadingPrice uint64
	Promises     string
	// Upstream, if set, is the URL of an HTTP service that the device sells per call. Like ReadingPrice, it needs an
	// account and a Promises file. Routes lists the prices, as in "/forecast=2,GET /status=free,/valve=owner". A device
	// with an Upstream publishes readings only if it has a source or a price for readings.
	Upstream, Routes string
	// Listen, if set, is the address for direct connections from payers. Advertise, if set, is published in the device's
	// description instead of Listen.
	Listen, Advertise string

	// From is the URL of an MQTT topic that supplies the readings; see parseSource. If it is empty, a reading is
	// simulated every Pause (default: 500 ms).
	From  string
	Pause time.Duration
	// Signal, if set, returns the simulated reading at a time. The default simulates a kettle.
	Signal func(time.Time) float64

	Logger *slog.Logger
	// Ready, if set, is called with the device's ID when the device starts publishing or serving.
	Ready func(market.ID)

	// awardPollInterval is how often the device polls for awarded auctions, in case it receives no events. The default is
	// 1 minute.
	awardPollInterval time.Duration
}

// msPerHour is an hour in ms. Devices sell access by the hour.
const msPerHour = 3_600_000

// deviceRunner is the state of a running Device.
type deviceRunner struct {
	*Device
	brokerClient
	owner    *client.Account // nil without the owner's private key
	seller   *seller         // nil unless the device uses channels
	endpoint endpoint
}

// Run registers the device if need be, and publishes its readings until ctx ends.
func (d *Device) Run(ctx context.Context) (err error) {
	if d.Pause == 0 {
		d.Pause = 500 * time.Millisecond
	}
	if d.awardPollInterval == 0 {
		d.awardPollInterval = time.Minute
	}
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	p := &deviceRunner{Device: d, brokerClient: brokerClient{client: client.New(d.Portal), log: d.Logger, key: d.Key}}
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

func (d *Device) publishesReadings() bool {
	return d.Upstream == "" || d.From != "" || d.Signal != nil || d.Hour != 0 || d.Least != 0 || d.ReadingPrice != 0
}

func (p *deviceRunner) run(ctx context.Context, group *errgroup.Group) error {
	s := p.seller
	resumed := p.tradesDirectly() && s.file != nil && s.ledgerView.Load()
	if resumed {
		s.start(ctx, group, p.endpoint)
	}
	for err := p.registerAndConnect(ctx); err != nil; err = p.registerAndConnect(ctx) {
		if !resumed || !isOutage(err) || ctxtime.Sleep(ctx, time.Second) != nil {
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
	if !p.publishesReadings() {
		if p.Listen == "" {
			select {
			case <-s.loggedInAtRelay.Done():
			case <-ctx.Done():
				return nil
			}
		}
		if p.Ready != nil {
			p.Ready(p.device)
		}
		return nil
	}
	readings, err := (&source{topicURL: p.From, readingInterval: p.Pause, seed: p.Key, signal: p.Signal, log: p.Logger}).open(ctx)
	if err != nil {
		return err
	}
	group.Go(func() error { return p.deliverKeys(ctx) })
	return p.publish(ctx, readings)
}

// registerAndConnect registers the device, and connects its payment-channel seller to the portal.
func (p *deviceRunner) registerAndConnect(ctx context.Context) error {
	if err := p.syncToLedger(ctx); err != nil || p.seller == nil {
		return err
	}
	return p.seller.connect(ctx)
}

// isOutage reports whether err is a temporary failure of a portal, so that the request may succeed later.
func isOutage(err error) bool {
	if p, ok := errors.AsType[*client.Problem](err); ok {
		return p.Status >= http.StatusTooManyRequests
	}
	return errors.As(err, new(*url.Error))
}

// syncToLedger registers the device if necessary, and records the owner's settings in the ledger.
func (p *deviceRunner) syncToLedger(ctx context.Context) error {
	if p.From != "" {
		if _, _, _, err := parseSource(p.From); err != nil {
			return err
		}
	}
	s, err := p.awaitStatus(ctx)
	if err != nil {
		return err
	}
	if s.Broker.Address == "" && p.publishesReadings() {
		return errors.New("this portal has no broker, which devices need: edgebft portal serve --mqtt")
	}
	p.brokerInfo = brokerInfo{s.Broker.Address, s.Broker.Key}
	p.endpoint.listing.Address = p.advertisedAddress()
	initial := func() ([]byte, error) { return p.desiredDescription(nil) }
	h := Hardware{
		Key: p.Key, Maker: p.Maker, Owner: p.Owner, Model: p.Model, Lat: p.Lat, Lon: p.Lon,
		Certificate: p.Certificate, Attributes: p.Attributes,
	}
	if err := h.lookUpID(ctx, p.client); err != nil {
		return err
	}
	p.device, p.user = h.ID(), fmt.Sprintf("%x", h.ID())
	if err := p.checkTerms(ctx); err != nil {
		return err
	}
	var record device
	if record, p.owner, err = h.ensureRegistered(ctx, p.client, p.Logger, initial); err != nil {
		return err
	}
	if p.owner == nil {
		p.checkListing(ctx, &record)
		return nil
	}
	if err := p.updateDescription(ctx, &record); err != nil {
		return err
	}
	return p.publishTerms(ctx)
}

// publish sends readings until ctx ends.
func (p *deviceRunner) publish(ctx context.Context, readings <-chan float64) error {
	c, err := p.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Disconnect(250)
	if p.Ready != nil {
		p.Ready(p.device)
	}
	p.brokerClient.publish(ctx, c, readings, p.From == "", func(v float64) bool {
		if p.seller != nil {
			p.seller.offerReading(v)
		}
		return true
	})
	return nil
}
