// SPDX-License-Identifier: Apache-2.0

// Package payer buys HTTP calls from devices through payment channels.
//
//	t, err := payer.Open("http://127.0.0.1:8080", "controller.key")
//	response, err := (&http.Client{Transport: t}).Get("edgebft://" + device + "/forecast")
//
// The transport finds the device in the ledger, connects to it directly or through a portal, opens and refills a
// channel, and stays within the Limits that the account's holder has set. Once the channel is open, calls need neither
// portal nor ledger.
//
// Paid calls to one device run in sequence, so close each response's body before the next call. See
// docs/marketplace/paid-calls.md.
package payer

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/spending"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

type (
	// Limits bound the spending per call and per day, and set the deposit of channels.
	Limits = spending.Limits
	// Payment is an entry of the list of payments.
	Payment = spending.Payment
)

// ErrLimit reports that a call would exceed the Limits.
var ErrLimit = spending.ErrLimit

// Headers of a response.
const (
	// PriceHeader is the amount that the call costs if the whole response body is sent.
	PriceHeader = direct.PriceHeader
	// RefusalHeader is set if the device itself responded, and not the HTTP service behind it. The body then contains
	// the reason: a rejected call, an unreachable service or a lost response.
	RefusalHeader = direct.RefusalHeader
	// MakerHeader and OwnerHeader contain the account numbers of the device's maker and owner, according to the ledger.
	MakerHeader = direct.HeaderPrefix + "Maker"
	OwnerHeader = direct.HeaderPrefix + "Owner"
	// ViaHeader is the device's address, or the URL of the portal that relays the connection.
	ViaHeader = direct.HeaderPrefix + "Via"
)

// MaxPriceHeader, in a request, lowers the limit per call for that request. It is not sent to the device.
const MaxPriceHeader = direct.HeaderPrefix + "Max-Price"

// Transport is an http.RoundTripper for URLs of the form edgebft://DEVICE/PATH. It is safe for concurrent use, and
// several processes may share its directory.
type Transport struct {
	portals []string
	client  *client.Client
	seed    [32]byte
	scheme  protocols.AppScheme
	dir     spending.Dir
	budget  spending.Budget

	mu      sync.Mutex
	devices map[direct.ID]*device
}

// Open returns the transport for the key file NAME.key. The transport stores its state in the directory NAME.spending
// or, if that is read-only, below $XDG_STATE_HOME.
// The parameter portals is a comma-separated list of URLs, as for client.New.
func Open(portals, keyFile string) (*Transport, error) {
	seed, err := founders.ReadSeed(keyFile)
	if err != nil {
		return nil, err
	}
	own := spending.Dir(strings.TrimSuffix(keyFile, founders.KeySuffix) + ".spending")
	if !own.IsReadOnly() {
		return New(portals, seed, string(own)), nil
	}
	substitute, err := spending.StateDir(auth.RealApp().Public(seed))
	if err != nil {
		return nil, err
	}
	t := New(portals, seed, string(substitute))
	t.budget.ReadOnly = own
	return t, nil
}

// New returns the transport for an account's private key. dir stores its limits, channels and payments.
func New(portals string, seed [32]byte, dir string) *Transport {
	return &Transport{
		portals: strings.Fields(strings.ReplaceAll(portals, ",", " ")), client: client.New(portals), seed: seed,
		scheme: auth.RealApp(), dir: spending.Dir(dir), budget: spending.Budget{Dir: spending.Dir(dir)},
		devices: make(map[direct.ID]*device),
	}
}

// Limits returns the spending limits, and how much of today's limit has been used.
func (t *Transport) Limits(ctx context.Context) (l Limits, used uint64, err error) {
	a, err := t.budget.Update(ctx, nil)
	return a.Limits, a.Promised, err
}

// SetLimits stores the limits. They apply at once to all programs that use the directory.
func (t *Transport) SetLimits(ctx context.Context, l Limits) error {
	return t.budget.SetLimits(ctx, l)
}

// Payments passes the recorded payments to the callback, starting with the UTC day that contains the given time. The
// log holds the newest 64 MiB of payments.
func (t *Transport) Payments(since time.Time, each func(Payment)) error {
	if t.budget.ReadOnly != "" {
		if err := t.budget.ReadOnly.Payments(since, each); err != nil {
			return err
		}
	}
	return t.dir.Payments(since, each)
}

// CloseIdleConnections waits for running refills, and closes the connections that no call is using. The payment
// channels stay open.
func (t *Transport) CloseIdleConnections() {
	for _, d := range t.awaitRefills() {
		if link := d.link.Load(); link != nil {
			link.CloseIdleConnections()
		}
	}
}

// awaitRefills waits for the refills that run in the background, and returns all devices.
func (t *Transport) awaitRefills() []*device {
	t.mu.Lock()
	devices := slices.Collect(maps.Values(t.devices))
	t.mu.Unlock()
	for _, d := range devices {
		if done := d.channel.refillDone.Load(); done != nil {
			<-*done
		}
	}
	return devices
}

// RoundTrip makes a call. If the connection breaks, RoundTrip retries for 30 seconds; the device executes and charges
// the call at most once. To extend that guarantee to your own retries, set the header Idempotency-Key.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	var id direct.ID
	if r.URL.Scheme != "edgebft" || id.UnmarshalText([]byte(r.URL.Host)) != nil {
		return nil, fmt.Errorf("%w: expected edgebft://DEVICE/PATH with a device ID of 32 hexadecimal digits, not %.100q",
			fs.ErrInvalid, r.URL.Redacted())
	}
	c, err := newCall(t.deviceFor(id), r, body)
	if err != nil {
		return nil, err
	}
	return c.run(r.Context())
}

func readBody(r *http.Request) (body []byte, err error) {
	if r.Body != nil {
		defer r.Body.Close()
		body, err = io.ReadAll(io.LimitReader(r.Body, direct.MaxBody+1))
	}
	switch {
	case len(body) > direct.MaxBody:
		err = fmt.Errorf("%w: the body exceeds the limit of %d bytes", fs.ErrInvalid, direct.MaxBody)
	case err == nil && r.ContentLength > 0 && r.ContentLength != int64(len(body)):
		err = fmt.Errorf("%w: the body has %d bytes, but ContentLength is %d", fs.ErrInvalid, len(body), r.ContentLength)
	}
	return body, err
}

func (t *Transport) deviceFor(id direct.ID) *device {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.devices[id] == nil {
		t.devices[id] = newDevice(t, id)
	}
	return t.devices[id]
}
