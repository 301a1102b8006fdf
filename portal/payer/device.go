// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/spending"
)

const (
	// recordRefreshInterval is the time between two reads of a device's record. It is also the delay before a failed
	// ledger operation is retried.
	recordRefreshInterval = time.Minute
	// ledgerTimeout bounds the ledger operations without which a call cannot proceed. For all other ledger operations,
	// the timeout is optionalOpTimeout times the number of configured portals, but at most ledgerTimeout.
	ledgerTimeout     = 20 * time.Second
	optionalOpTimeout = 3 * time.Second
	// exchangeTimeout bounds a request to a device, from the upload to the end of a response that is not streamed. The
	// device allows a minute for the upload, and a minute for its upstream.
	exchangeTimeout = 3 * time.Minute
	// maxRoutes and maxRoutePathBytes bound the terms that a payer accepts, and so the work of matching a request.
	maxRoutes         = 64
	maxRoutePathBytes = 200
)

var errSlowDevice = fmt.Errorf("the device did not respond within %v", exchangeTimeout)

// device is a transport's state for one device.
type device struct {
	*Transport
	id              direct.ID
	hexID           string
	link            atomic.Pointer[direct.Link]
	terms           atomic.Pointer[direct.Terms]
	recordCheckedAt atomic.Pointer[time.Time]
	channel         channel
}

func newDevice(t *Transport, id direct.ID) *device {
	d := &device{Transport: t, id: id, hexID: fmt.Sprintf("%x", id)}
	d.channel = channel{device: d, localLock: make(chan struct{}, 1)}
	return d
}

// cachedDeviceRecord is the last record of a device that the payer has seen.
type cachedDeviceRecord struct {
	direct.Peer
	// Failed is the Unix time at which the ledger was last unreachable.
	Failed int64 `json:"failed"`
}

func isRecent(unix int64) bool { return time.Since(time.Unix(unix, 0)).Abs() < recordRefreshInterval }

func (t *Transport) withLedgerTimeout(ctx context.Context, needed bool) (context.Context, context.CancelFunc) {
	timeout := ledgerTimeout
	if !needed {
		timeout = min(timeout, time.Duration(len(t.portals))*optionalOpTimeout)
	}
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the ledger did not respond within %v", timeout))
}

func isNotFound(err error) bool {
	p, ok := errors.AsType[*client.Problem](err)
	return ok && p.Status == http.StatusNotFound
}

// connect returns a link to the device, based on the device's ledger record. If the ledger is unreachable, it uses the
// last known record.
func (d *device) connect(ctx context.Context, recheck bool) (*direct.Link, error) {
	if recheck || d.isRecordRefreshDue() {
		if err := d.refreshRecord(ctx, recheck); err != nil {
			return nil, err
		}
	}
	link := d.link.Load()
	if link.Revoked {
		return nil, fmt.Errorf("device %s was revoked", d.hexID)
	}
	return link, nil
}

func (d *device) isRecordRefreshDue() bool {
	checked := d.recordCheckedAt.Load()
	return checked == nil || time.Since(*checked) > recordRefreshInterval
}

func (d *device) refreshRecord(ctx context.Context, force bool) error {
	var r spending.Record[cachedDeviceRecord]
	if err := r.Lock(ctx, d.dir, d.hexID+".device.json"); err != nil {
		return err
	}
	defer r.Unlock()
	if !force && !d.isRecordRefreshDue() { // a concurrent call has read the record
		return nil
	}
	if known := r.Value.Key != (direct.Key{}); !known || force || !isRecent(r.Value.Failed) {
		read, cancel := d.withLedgerTimeout(ctx, !known)
		defer cancel()
		old := r.Value
		r.Value.Device = d.id
		find := func(ctx context.Context) (direct.Peer, error) { return direct.Find(ctx, d.client, r.Value.Peer) }
		switch p, err := retryThrottled(read, find); {
		case isNotFound(err) && !known:
			return fmt.Errorf("device %s does not exist; check the ID and the portal", d.hexID)
		case err == nil:
			r.Value = cachedDeviceRecord{Peer: p}
		case !known:
			return fmt.Errorf("the first call to a device needs a portal: %w", err)
		default:
			r.Value.Failed = time.Now().Unix()
		}
		if r.Value != old {
			if err := r.Save(); err != nil {
				return err
			}
		}
	}
	if old := d.link.Load(); old == nil || old.Peer != r.Value.Peer {
		if d.link.Store(direct.NewLink(&d.seed, r.Value.Peer, d.portals)); old != nil {
			old.CloseIdleConnections()
		}
	}
	d.recordCheckedAt.Store(new(time.Now()))
	return nil
}

// ask fetches a path that the device serves itself.
func (d *device) ask(ctx context.Context, path string, into any) error {
	ctx, cancel := context.WithTimeoutCause(ctx, exchangeTimeout, errSlowDevice)
	defer cancel()
	return d.link.Load().Ask(ctx, path, nil, into)
}

func (d *device) fetchTerms(ctx context.Context) error {
	var terms *direct.Terms
	if err := d.ask(ctx, direct.TermsPath, &terms); err != nil {
		return err
	}
	return d.storeTerms(terms)
}

func (d *device) storeTerms(terms *direct.Terms) error {
	if terms == nil {
		return nil
	}
	tooLong := func(r direct.Route) bool { return len(r.Path) > maxRoutePathBytes }
	if len(terms.Routes) > maxRoutes || slices.ContainsFunc(terms.Routes, tooLong) {
		return fmt.Errorf("the device's terms exceed the limit of %d routes with paths of %d bytes",
			maxRoutes, maxRoutePathBytes)
	}
	d.terms.Store(terms)
	return nil
}

// routeOf looks up a request's method and path in the latest price list (terms) from the device. It returns the zero
// value if no route is known.
func (d *device) routeOf(r *http.Request) (route direct.Route) {
	if terms := d.terms.Load(); terms != nil {
		route, _ = terms.Routes.Match(r.Method, r.URL) // if no route matches, the device reports the error
	}
	return route
}
