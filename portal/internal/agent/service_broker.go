// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// devicePollInterval is the time between two checks whether a device has moved to another broker or was revoked.
	devicePollInterval = 2 * time.Second
	// standbyPollInterval is how often each standby portal (a portal not currently in use) is asked for its broker.
	standbyPollInterval = 10 * time.Second
)

// errNoDescription means that a description could not be fetched. Unlike an invalid description, this may be the fault
// of the party's own portal.
var errNoDescription = errors.New("cannot fetch the description")

// brokerDirectory holds the brokers that a program's own portals advertise.
type brokerDirectory struct {
	mu            sync.Mutex
	currentBroker brokerInfo // the broker of the portal in use, which has priority if portals share a key
	addressByKey  map[[32]byte]string
	polledAt      time.Time
}

func (b *brokerDirectory) add(portal *status, inUse bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := brokerInfo{portal.Broker.Address, portal.Broker.Key}
	if inUse {
		b.currentBroker = at
	}
	if b.addressByKey == nil {
		b.addressByKey = make(map[[32]byte]string)
	}
	if at.address != "" && (inUse || at.key != b.currentBroker.key) {
		b.addressByKey[at.key] = at.address
	}
}

// locate returns the given broker, with its address set to the address to dial. If one of the program's portals
// advertises the broker, the advertised address replaces the address from the device's description.
func (b *brokerDirectory) locate(at brokerInfo) brokerInfo {
	b.mu.Lock()
	defer b.mu.Unlock()
	if address, ok := b.addressByKey[at.key]; ok {
		at.address = address
	}
	return at
}

func (b *brokerDirectory) contains(at brokerInfo) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	address, ok := b.addressByKey[at.key]
	return ok && address == at.address
}

func (b *brokerDirectory) brokerInUse() brokerInfo {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.currentBroker
}

// tryStartPoll reports whether the standby portals are due to be polled, and if so records the time. It returns true at
// most once per standbyPollInterval.
func (b *brokerDirectory) tryStartPoll() (due bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if due = time.Since(b.polledAt) >= standbyPollInterval; due {
		b.polledAt = time.Now()
	}
	return due
}

// pollStandbys asks the party's other portals for their brokers, in the background.
func (p *party) pollStandbys(ctx context.Context, tasks *sync.WaitGroup) {
	if !p.ownBrokers.tryStartPoll() {
		return
	}
	for _, c := range p.portals {
		if c.URL() == p.client.URL() {
			continue
		}
		tasks.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, standbyPollInterval)
			defer cancel()
			var x status
			if c.Get(ctx, "/v1/status", &x) == nil && x.Chain == p.chainID {
				p.ownBrokers.add(&x, false)
			}
		})
	}
}

func fetchDescribedBroker(ctx context.Context, c *client.Client, source market.ID, description hash) (brokerInfo, error) {
	td, err := c.Thing(ctx, market.Hash(description))
	if err != nil {
		return brokerInfo{}, fmt.Errorf("%w: %w", errNoDescription, err)
	}
	return parseBroker(td, source)
}

// checkBroker returns an error if a device's description names no valid broker. Unlike the polls of followBroker, it
// runs only once, so it retries the download.
func (p *party) checkBroker(ctx context.Context, source market.ID, description hash) error {
	td, err := fetchDescription(ctx, p.client, description)
	if err != nil {
		return fmt.Errorf("%w: %w", errNoDescription, err)
	}
	at, err := parseBroker(td, source)
	if err != nil {
		return err
	}
	_, err = brokerURL(p.ownBrokers.locate(at).address)
	return err
}

// followBroker passes a device's broker to the callback "use", and restarts that callback whenever the broker changes,
// until ctx ends. All parties of a service use followBroker, so that they connect to the same broker. While a new
// description is missing or invalid, the previous broker stays in use. onPoll, if set, receives the result of each
// check.
func (p *party) followBroker(
	ctx context.Context, source market.ID, onPoll func(device, error), use func(context.Context, brokerInfo),
) {
	var connection, polls sync.WaitGroup
	defer connection.Wait()
	defer polls.Wait()
	var fetched hash
	var described, current brokerInfo
	disconnect, warned := func() {}, false
	_ = repeatEvery(ctx, devicePollInterval, func() error {
		p.pollStandbys(ctx, &polls)
		d, err := fetchDevice(ctx, p.client, source)
		if err == nil && (described == brokerInfo{} || d.TDHash != fetched) {
			var at brokerInfo
			if at, err = fetchDescribedBroker(ctx, p.client, source, d.TDHash); err == nil {
				described, fetched = at, d.TDHash
			}
		}
		at := p.ownBrokers.locate(described)
		if err == nil {
			_, err = brokerURL(at.address)
		}
		if ctx.Err() != nil {
			return nil
		}
		if onPoll != nil {
			onPoll(d, err)
		}
		if err != nil && !warned {
			p.log.Warn("cannot find the device's broker; retrying", "device", fmt.Sprintf("%x", source), "error", err)
		}
		if warned = err != nil; err == nil && at != current {
			disconnect()
			connection.Wait()
			current, disconnect = at, runInBackground(ctx, &connection, func(ctx context.Context) { use(ctx, at) })
		}
		return nil
	})
}

// login connects to a device's broker as a party. It retries until ctx ends, and then returns nil.
func (p *party) login(ctx context.Context, source market.ID, at brokerInfo, edit ...func(*paho.ClientOptions)) paho.Client {
	return p.loginAs(ctx, feed.Party(p.account.Number, source), source, at, edit...)
}

// awaitSubscription retries until the broker grants a subscription. It returns false if the connection or ctx ends.
func awaitSubscription(ctx context.Context, c paho.Client, topic string, receive paho.MessageHandler) bool {
	for awaitSubscribeResult(c.Subscribe(topic, 0, receive)) != nil {
		if ctxtime.Sleep(ctx, time.Second) != nil || !c.IsConnectionOpen() {
			return false
		}
	}
	return true
}

// loginAs is like party.login, but takes the MQTT user name, such as the ID of the account's own device.
func (p *party) loginAs(
	ctx context.Context, user string, source market.ID, at brokerInfo, edit ...func(*paho.ClientOptions),
) paho.Client {
	s := &brokerClient{
		client: p.client, log: p.log, key: p.key, chainID: p.chainID,
		device: source, user: user, brokerInfo: at,
	}
	s.adjustClock(p.ledgerTimeNow(), time.Now(), time.Now())
	for {
		c, err := s.connect(ctx, edit...)
		if err == nil || ctxtime.Sleep(ctx, devicePollInterval) != nil {
			return c
		}
		p.log.Error("cannot connect to the broker; retrying", "error", err)
	}
}
