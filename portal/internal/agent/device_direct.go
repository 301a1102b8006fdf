// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/paywall"
	"github.com/edgebft/edgebft/workloads/market"
)

// endpoint is a device's side of direct connections.
type endpoint struct {
	listing  direct.Listing
	upstream *paywall.Upstream
	listener net.Listener // nil without Device.Listen
}

func (d *Device) tradesDirectly() bool { return d.Listen != "" || d.Upstream != "" }

// callsDir returns the directory for the journals of paid calls and the cached ledger records. The directory is next to
// the given promise file.
func callsDir(promises string) string { return strings.TrimSuffix(promises, ".promises") + ".calls" }

// Check returns an error if the settings for direct trade are invalid.
func (d *Device) Check() error {
	_, err := d.parseEndpoint()
	return err
}

func (d *Device) parseEndpoint() (e endpoint, err error) {
	switch {
	case (d.Upstream == "") != (d.Routes == ""):
		return e, errors.New("--upstream and --route need each other, " +
			"as in --upstream http://127.0.0.1:8000 --route /forecast=2")
	case d.Listen != "" && d.Upstream == "" && d.ReadingPrice == 0:
		return e, errors.New("--listen needs something to sell: add --upstream or --reading-price")
	case d.Advertise != "" && d.Listen == "":
		return e, errors.New("--advertise needs --listen")
	}
	if _, ok := hostOf(d.Listen); d.Listen != "" && !ok {
		return e, fmt.Errorf("--listen: %q is not a valid address; expected :PORT or HOST:PORT", d.Listen)
	}
	if host, ok := hostOf(d.Advertise); d.Advertise != "" && (!ok || host == "") {
		return e, fmt.Errorf("--advertise: %q is not an address that payers can dial; expected HOST:PORT", d.Advertise)
	}
	if d.Upstream != "" {
		if e.upstream, err = paywall.ParseUpstream(d.Upstream); err == nil {
			e.listing.Routes, err = direct.ParseRoutes(d.Routes)
		}
	}
	return e, err
}

// hostOf returns the host of a host:port address, and reports whether the address is valid. The host is empty for a
// wildcard address.
func hostOf(address string) (host string, ok bool) {
	host, port, _ := net.SplitHostPort(address)
	if net.ParseIP(host).IsUnspecified() {
		host = ""
	}
	_, err := strconv.ParseUint(port, 10, 16)
	return host, err == nil
}

func (d *Device) openEndpoint(ctx context.Context) (e endpoint, err error) {
	if e, err = d.parseEndpoint(); err == nil && d.Listen != "" {
		e.listener, err = netaddr.Listen(ctx, net.ListenConfig{}, d.Listen, d.Logger)
	}
	return e, err
}

// advertisedAddress returns the address for direct connections that the device publishes in its description.
func (p *deviceRunner) advertisedAddress() string {
	if p.endpoint.listener == nil || p.Advertise != "" {
		return p.Advertise
	}
	host, _ := hostOf(p.Listen)
	if host == "" {
		host = ownAddress(p.client.URL())
	}
	_, port, _ := net.SplitHostPort(p.endpoint.listener.Addr().String())
	return net.JoinHostPort(host, port)
}

// ownAddress returns this machine's address on the route to a portal, or this machine's first address if the portal is
// local.
func ownAddress(portal string) string {
	if u, err := url.Parse(portal); err == nil {
		if c, err := net.Dial("udp", net.JoinHostPort(u.Hostname(), "9")); err == nil { // dialling UDP sends no packet
			defer c.Close()
			if ip := c.LocalAddr().(*net.UDPAddr).IP; ip.IsGlobalUnicast() {
				return ip.String()
			}
		}
	}
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			return n.IP.String()
		}
	}
	return "127.0.0.1"
}

// serveDirect serves direct connections and tunnels until ctx ends. It needs no portal.
func (s *seller) serveDirect(ctx context.Context, e endpoint) error {
	self, _ := s.ledgerView.Self(ctx)
	server := paywall.New(ctx, paywall.Config{
		Upstream: e.upstream, Dir: callsDir(s.Promises), View: s.ledgerView, Promises: s, Logger: s.log,
		Terms: direct.Terms{Device: self.Device, Routes: e.listing.Routes, ReadingPrice: s.ReadingPrice},
	})
	server.HandleChannel(http.MethodPost, "/promises", s.directPromiseHandler(self.Device, false))
	server.HandleChannel(http.MethodPost, "/close", s.directPromiseHandler(self.Device, true))
	if e.listener == nil {
		return server.Serve(s.Key, s.tunnels)
	}
	return server.Serve(s.Key, s.tunnels, e.listener)
}

// decodeDirectPromise reads a promise in the format of the portal's API.
func decodeDirectPromise(body io.Reader, channel direct.ID) (market.Promise, error) {
	var in struct {
		Cum       uint64 `json:",string"`
		Signature string
	}
	err := json.NewDecoder(io.LimitReader(body, 1<<10)).Decode(&in)
	p := market.Promise{Channel: market.ID(channel), Cum: in.Cum}
	err = cmp.Or(err, direct.FromHex(p.Sig[:], []byte(in.Signature)))
	return p, err
}

// directPromiseHandler serves the requests for single readings, in the format of the portal's API.
func (s *seller) directPromiseHandler(device direct.ID, closing bool) paywall.ChannelHandler {
	return func(r *http.Request, id direct.ID, caller direct.Key) (any, error) {
		p, err := decodeDirectPromise(r.Body, id)
		if err != nil {
			return nil, httpserver.BadRequest.With("invalid promise: %v", err)
		}
		c, err := s.ledgerView.Channel(r.Context(), id, caller, p.Cum)
		if err != nil && (!closing || !c.Open) {
			return nil, err
		}
		reply := invalidPromiseReply
		if s.scheme.Verify(caller, market.PromiseMessage(c.Chain, p.Channel, p.Cum), p.Sig[:]) {
			reply = s.accept(r.Context(), p, closing)
		}
		if x := reply.Refusal; x != nil {
			return nil, direct.Problem{Status: x.Status, Code: "refused", Detail: x.Detail}
		}
		p, err = market.DecodePromise(reply.Promise)
		return jsonObject{
			"cum": fmt.Sprint(p.Cum), "signature": fmt.Sprintf("%x", p.Sig), "device": device,
			"price": fmt.Sprint(s.ReadingPrice), "count": fmt.Sprint(reply.Count), "time": fmt.Sprint(reply.Time),
			"value": strconv.FormatFloat(reply.Value, 'f', -1, 64),
		}, err
	}
}

// acceptTunnel accepts a payer's connection that the portal relays. Tunnels are rate-limited here, because strangers
// could otherwise use up the device's request quota at the portal. The device needs that quota to claim its payments.
func (s *seller) acceptTunnel(ctx context.Context, portal, token string) {
	ctx, cancel := context.WithTimeout(ctx, readingWaitTimeout)
	defer cancel()
	if s.Upstream != "" && s.tunnelLimiter.Wait(ctx) == nil {
		if c, err := devicerelay.AcceptTunnel(ctx, portal, token); err == nil { // on failure, the portal rejects the payer
			s.tunnels.Add(ctx, c)
		}
	}
}
