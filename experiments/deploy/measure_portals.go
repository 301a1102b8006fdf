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
func (d *loadRun) usesPortals() bool { return d.scenario.Gateways.Options().Portals }

// portalDeviceFactory returns the constructor of a load's devices. The devices' connections last until the client host
// stops.
func (d *loadRun) portalDeviceFactory(l *processLoad) func(protocols.NodeID) protocols.Client {
	for i, id := range l.deviceConfig.Gateways() {
		g := &d.testbed.Gateways[i]
		l.portals = append(l.portals, portalload.NewClient(l.host.runningCtx, portalload.Config{
			Address: g.Address, Key: (*[32]byte)(&g.TLS), Host: l.host.firstClient, Portal: id, Shape: l.host.ShapeConn,
		}))
	}
	transport := func(portal int, transactions [][]byte, done func([][]byte, bool)) {
		go func() {
			var results [][]byte
			var err error
			if len(transactions) == 0 {
				_, _, err = l.portals[portal].Do(http.MethodGet, "/v1/status", nil)
			} else if results, err = l.portals[portal].Post(l.deviceConfig.Batch > 1, transactions); errors.Is(err,
				portalload.ErrResponse) {
				d.portalError.CompareAndSwap(nil, &err)
			}
			l.runOnEventLoop(func(protocols.LoadEnv) { done(results, err == nil) })
		}()
	}
	return func(protocols.NodeID) protocols.Client { return portalsim.NewRealDevice(l.deviceConfig, transport) }
}

// maxParallelHandshakes limits the concurrent connection handshakes while the clients connect before a load.
const maxParallelHandshakes = 32

// connectPortal connects the devices to the first portal that accepts all their connections. If transactions are
// batched, each client process opens one connection. Otherwise each device opens its own connection.
func (d *loadRun) connectPortal() (err error) {
	for portal := range d.gateways {
		handshakes, failed := errgroup.WithContext(context.Background())
		handshakes.SetLimit(maxParallelHandshakes)
		for i, count := range d.scenario.Spread() {
			if d.scenario.Gateways.Batch > 1 {
				count = 1
			}
			for ; count > 0 && failed.Err() == nil; count-- {
				handshakes.Go(d.loads[i].portals[portal].Connect)
			}
		}
		if err = handshakes.Wait(); err == nil {
			return nil
		}
	}
	return fmt.Errorf("no portal is reachable; edgebft cluster status shows the portals and network faults: %w", err)
}

// mostUpToDatePortal returns the portal with the most recent state, or the first portal if none responds.
func (d *loadRun) mostUpToDatePortal(ctx context.Context) *gatewayPoller {
	newest, applied := d.gateways[0], uint64(0)
	for _, portal := range d.gateways {
		answer, _ := portal.queryPortal(ctx, market.NewRead(market.NewQuery(market.QueryClock))) // on error, decoding fails later
		if a, err := market.DecodeAnswer(answer); err == nil && a.Applied >= applied {
			newest, applied = portal, a.Applied
		}
	}
	return newest
}

// queryPortal queries the state of a portal.
func (r *gatewayPoller) queryPortal(ctx context.Context, op []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	return fetch(ctx, r.node, "/read/"+hex.EncodeToString(op), 1<<20)
}

// queryPortalLedger is like queryLedger, but reads a portal's local state. Reads through consensus would contend with
// the requests by which the portal advances ledger time, and this contention would abort the Quorum protocol.
func (d *loadRun) queryPortalLedger(ctx context.Context, questions []market.Question) error {
	portal := d.mostUpToDatePortal(ctx)
	answers := make([][]byte, len(questions))
	reads, reading := errgroup.WithContext(ctx)
	reads.SetLimit(maxParallelPortalReads)
	for i := range questions {
		reads.Go(func() (err error) {
			answers[i], err = portal.queryPortal(reading, questions[i].Op)
			return err
		})
	}
	err := reads.Wait()
	for i := 0; err == nil && i < len(questions); i++ {
		err = portal.deliverAnswer(ctx, questions[i], answers[i])
	}
	if err != nil {
		return fmt.Errorf("cannot query the portal for the state left by earlier loads: %w", err)
	}
	return nil
}

// deliverAnswer passes an answer to q. It repeats the query while ledger time is behind but catching up.
func (r *gatewayPoller) deliverAnswer(ctx context.Context, q market.Question, answer []byte) error {
	for lag, advanced := time.Duration(0), time.Now(); ; {
		var behind *market.Behind
		err := q.Answer(answer)
		if !errors.As(err, &behind) || time.Since(advanced) > ledgerProgressTimeout {
			return err
		}
		if lag == 0 || behind.By < lag {
			lag, advanced = behind.By, time.Now()
		}
		time.Sleep(20 * time.Millisecond)
		if answer, err = r.queryPortal(ctx, q.Op); err != nil {
			return err
		}
	}
}

// addHTTPTraffic adds the traffic between devices and portals to the counters of both.
func (d *loadRun) addHTTPTraffic(m *counterSnapshot) {
	for i, l := range d.loads {
		host := &m.clients[min(i, len(m.clients)-1)] // all loads may share one host
		for k, c := range l.portals {
			portal, up, down := &m.gateways[k], c.RequestBytes.Load(), c.ResponseBytes.Load()
			host.Sent, portal.Sent = host.Sent+c.Requests.Load(), portal.Sent+c.Responses.Load()
			host.SentBytes, portal.ReceivedBytes = host.SentBytes+up, portal.ReceivedBytes+up
			portal.SentBytes, host.ReceivedBytes = portal.SentBytes+down, host.ReceivedBytes+down
		}
	}
}
