// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/measure/portalload"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// usesPortals reports whether the clients are devices that post their transactions to portals.
func (d *drive) usesPortals() bool { return d.s.Gateways.Options().Portals }

// portalDevices returns the constructor of a load's devices. Their connections last until the host stops.
func (d *drive) portalDevices(l *clients) func(protocols.NodeID) protocols.Client {
	for i, id := range l.devices.Gateways() {
		g := &d.c.Gateways[i]
		l.portals = append(l.portals, portalload.NewClient(l.host.running, portalload.Config{
			Address: g.Address, Key: (*[32]byte)(&g.TLS), Host: l.host.first, Portal: id, Shape: l.host.ShapeConn,
		}))
	}
	transport := func(portal int, transactions [][]byte, done func([][]byte, bool)) {
		go func() {
			var results [][]byte
			var err error
			if len(transactions) == 0 {
				_, _, err = l.portals[portal].Do(http.MethodGet, "/v1/status", nil)
			} else if results, err = l.portals[portal].Post(l.devices.Batch > 1, transactions); errors.Is(err, portalload.ErrResponse) {
				d.portalError.CompareAndSwap(nil, &err)
			}
			l.do(func(protocols.LoadEnv) { done(results, err == nil) })
		}()
	}
	return func(protocols.NodeID) protocols.Client { return portalsim.NewRealDevice(l.devices, transport) }
}

// parallelHandshakes bounds the handshakes in progress before a load.
const parallelHandshakes = 32

// connectPortal opens the connections to the first portal that is up: one for each concentrator, or for each device
// that posts singly.
func (d *drive) connectPortal(ctx context.Context) error {
	for d.portal = range d.gateways {
		if _, err := d.read(ctx, market.NewRead(market.NewQuery(market.QueryClock))); err == nil {
			break
		} else if d.portal == len(d.gateways)-1 {
			return fmt.Errorf("no portal responds; start the portals with edgebft cluster up: %w", err)
		}
	}
	var handshakes errgroup.Group
	handshakes.SetLimit(parallelHandshakes)
	for i, count := range d.s.Spread() {
		if d.s.Gateways.Batch > 1 {
			count = 1
		}
		for range count {
			handshakes.Go(d.loads[i].portals[d.portal].Connect)
		}
	}
	if err := handshakes.Wait(); err != nil {
		return fmt.Errorf("cannot connect to the portal %s: %w", GatewayName(d.portal), err)
	}
	return nil
}

// read queries the state of the portal that connectPortal has chosen.
func (d *drive) read(ctx context.Context, op []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	return fetch(ctx, d.gateways[d.portal].node, "/read/"+hex.EncodeToString(op), 1<<20)
}

// inquirePortal is inquire without ordered reads, which would contend with the portal's clock ticks and abort Quorum.
func (d *drive) inquirePortal(ctx context.Context, questions []market.Question) error {
	for lag, advanced := time.Duration(0), time.Now(); len(questions) > 0; {
		answer, err := d.read(ctx, questions[0].Op)
		if err == nil {
			err = questions[0].Answer(answer)
		}
		var behind *market.Behind
		switch {
		case err == nil:
			questions = questions[1:]
			continue
		case !errors.As(err, &behind) || time.Since(advanced) > silence:
			return fmt.Errorf("cannot query the portal for the state left by earlier loads: %w", err)
		case lag == 0 || behind.By < lag:
			lag, advanced = behind.By, time.Now()
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

// countHTTP adds the traffic between devices and portals to the counters of both.
func (d *drive) countHTTP(m *measure) {
	for i, l := range d.loads {
		host := &m.clients[min(i, len(m.clients)-1)] // all loads may share one
		for k, c := range l.portals {
			portal, up, down := &m.gateways[k], c.RequestBytes.Load(), c.ResponseBytes.Load()
			host.Sent, portal.Sent = host.Sent+c.Requests.Load(), portal.Sent+c.Responses.Load()
			host.SentBytes, portal.ReceivedBytes = host.SentBytes+up, portal.ReceivedBytes+up
			portal.SentBytes, host.ReceivedBytes = portal.SentBytes+down, host.ReceivedBytes+down
		}
	}
}
