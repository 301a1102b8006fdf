// SPDX-License-Identifier: Apache-2.0

package page

import (
	"cmp"
	"encoding/hex"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	maxCachedListings = 1024 // limits the cached listings
	// A description may be hand-written, so the page enforces the same limits on routes as a device does.
	maxListedRoutes    = 64
	maxListedPathBytes = 200
	// maxRoutesInSummary is the maximum number of routes that a list of devices shows for each device.
	maxRoutesInSummary = 3
)

// listingCache caches the validated address and price list of each Thing Description.
type listingCache struct {
	mu     sync.Mutex
	byHash map[market.Hash]direct.Listing
}

func (s *server) listingOf(hash market.Hash) direct.Listing {
	c := &s.listings
	c.mu.Lock()
	defer c.mu.Unlock()
	if l, ok := c.byHash[hash]; ok || s.options.Description == nil {
		return l
	}
	description, err := s.options.Description(hash)
	if err != nil { // cache nothing, because the description may be uploaded later
		return direct.Listing{}
	}
	if c.byHash == nil || len(c.byHash) >= maxCachedListings {
		c.byHash = make(map[market.Hash]direct.Listing)
	}
	l := direct.ListingIn(description)
	routes := slices.Clone(l.Routes[:min(len(l.Routes), maxListedRoutes)])
	c.byHash[hash] = direct.Listing{Address: sanitizeLine(l.Address), Routes: slices.DeleteFunc(routes, isInvalidRoute)}
	return c.byHash[hash]
}

// isInvalidRoute reports whether the route's path is too long, or a device would refuse a request with exactly the
// route's method and path.
func isInvalidRoute(r direct.Route) bool {
	_, err := direct.Routes{r}.Match(cmp.Or(r.Method, http.MethodGet), &url.URL{Path: r.Path})
	return err != nil || len(r.Path) > maxListedPathBytes
}

// formatCallPrices summarises the prices of the routes that anyone can call. It is empty without routes.
func formatCallPrices(routes direct.Routes) string {
	var prices []uint64
	summary := ""
	for _, r := range routes {
		switch {
		case r.Owner:
			summary = cmp.Or(summary, "owner only")
		case r.Price == 0:
			summary = "free"
		default:
			prices = append(prices, r.Price)
		}
	}
	if len(prices) == 0 {
		return summary
	}
	if summary = formatTokens(slices.Min(prices)) + " a call"; slices.Min(prices) < slices.Max(prices) {
		return "from " + summary
	}
	return summary
}

// firstPaidPath returns the escaped path of the first route that has a price, or "".
func firstPaidPath(routes direct.Routes) string {
	for _, r := range routes {
		if r.Price > 0 && !r.Owner {
			return escapePath(r.Path)
		}
	}
	return ""
}

// channelPayers summarises the accounts that have an open channel with a deposit to a device.
type channelPayers struct {
	Payee  uint64 // the device's account
	First  string // the name of one payer
	Others bool   // whether there are further payers
}

// payersOf returns the payers of a device, or nil if there are none.
func (s *server) payersOf(v *ledger.View, d *market.Device) *channelPayers {
	payee := v.State.AccountOf(d.Key)
	ids := v.Channels[payee]
	var payers []uint64
	for _, id := range ids[:min(len(ids), maxScannedRecords/maxCards)] {
		if c, _ := v.Channel(id); c.Payee == payee && c.State == market.ChannelOpened && c.Deposit > 0 {
			payers = append(payers, c.Payer)
		}
	}
	if len(payers) == 0 {
		return nil
	}
	first := slices.Min(payers)
	return &channelPayers{payee, s.namedAccount(first).Name, first < slices.Max(payers)}
}

// callOffer is a device's price list.
type callOffer struct {
	Device         market.ID
	Title, Address string
	Connected      bool // the device is connected to this portal
	Routes         []callRoute
	Omitted        int
}

type callRoute struct {
	Method, Path, Price string
	Command             []string
}

func (s *server) callOffer(v *ledger.View, r *http.Request, id market.ID, maxRoutes int) callOffer {
	d, _ := v.Device(id)
	l := s.listingOf(d.TDHash)
	o := callOffer{Device: id, Title: s.title(&d), Address: l.Address, Omitted: max(0, len(l.Routes)-maxRoutes)}
	if s.options.Relay != nil {
		seller := s.options.Relay.Seller(v.State.AccountOf(d.Key))
		o.Connected = seller != nil && seller.Calls
	}
	for _, route := range l.Routes[:len(l.Routes)-o.Omitted] {
		o.Routes = append(o.Routes,
			callRoute{route.Method, escapePath(route.Path), formatCallPrices(direct.Routes{route}), callCommand(r, id, route)})
	}
	return o
}

// callCommand returns the shell command that calls a valid route. The command is split into parts at the points where a
// line may break.
func callCommand(r *http.Request, device market.ID, route direct.Route) []string {
	command := []string{"edgebft portal call", hex.EncodeToString(device[:]) + escapePath(route.Path)}
	if route.Method != "" && route.Method != http.MethodGet {
		command = append(command, "-X "+route.Method)
	}
	return append(command, "--portal "+portalArgument(r), "--key YOUR.key")
}

// escapePath percent-encodes all but ASCII letters, digits and "/-_.~", so that a shell needs no quotes.
func escapePath(path string) string {
	return strings.ReplaceAll(strings.ReplaceAll(url.QueryEscape(path), "%2F", "/"), "+", "%20")
}

var safeHostPattern = regexp.MustCompile(`^[\w.:\[\]-]{1,260}$`)

// portalArgument returns the URL at which the visitor reached the portal, as a shell word.
func portalArgument(r *http.Request) string {
	origin := "http://" + r.Host
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		origin = "https://" + r.Host
	}
	switch {
	case !safeHostPattern.MatchString(r.Host):
		return "URL"
	case strings.Contains(r.Host, "["):
		return "'" + origin + "'"
	}
	return origin
}
