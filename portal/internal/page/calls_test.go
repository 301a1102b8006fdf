// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

var weatherRoutes = direct.Routes{
	{Path: "/forecast", Price: 2},
	{Method: "GET", Path: "/status"},
	{Method: "POST", Path: "/valve", Owner: true},
	{Path: "/map", Price: 7},
}

// newCallsFixture returns a marketplace with a connected device that sells only calls, and the buyer's channel to it.
func newCallsFixture(t *testing.T, l direct.Listing) (*fixture, market.ID) {
	f := newFixture(t)
	id, seed := f.addDevice("", 0, 0, 0, 0), [32]byte{0, 0xD0}
	description, err := l.ApplyTo([]byte(`{"title": "Weather station"}`))
	require.NoError(t, err)
	hash, err := f.store.Put(description, f.now, nil)
	require.NoError(t, err)
	f.do(owner, &market.DeviceDescribe{Device: id, TDHash: hash})
	key, offer := f.scheme.Public(seed), devicerelay.Offer{Device: id, Calls: true}
	f.do(1, &market.AccountOpen{Key: key, Scheme: market.SchemeEd25519},
		market.Signer{Role: market.RoleNewKey, Seed: seed})
	f.Ledger.View(func(v *ledger.View) { offer.Payee = v.State.AccountOf(key) })
	f.do(buyer, &market.ChannelOpen{Payee: offer.Payee, Deposit: 100, SettleMS: 48 * hour})

	o := &f.Handler.(*server).options
	o.Relay, o.LastHeard = new(devicerelay.Relay), func(market.ID) (_, _ time.Time) { return time.Time{}, origin }
	portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.Relay.Serve(w, r, id, key, offer.Payee)
	}))
	t.Cleanup(portal.Close)
	login := make(chan error, 2)
	go func() { login <- devicerelay.Sell(t.Context(), portal.URL, seed, offer, func() { login <- nil }, nil) }()
	require.NoError(t, <-login)
	return f, id
}

func TestPagesOfferPaidCalls(t *testing.T) {
	f, id := newCallsFixture(t, direct.Listing{Address: "station.example:8443", Routes: weatherRoutes})
	command := fmt.Sprintf("/forecast 2 tokens a call edgebft portal call %x/forecast --portal http://example.com", id)
	pages := map[string][]string{
		"/":         {"from 2 tokens a call", "Sells /forecast over HTTP", "without readings", "boris pays per call"},
		"/channels": {command, "Show 1 more", "No device sells single readings", "direct payments are private", "a call paid off the ledger"},
		fmt.Sprintf("/devices/%x", id): {
			command, "GET /status free", "POST /valve owner only", "/valve -X POST", "/map 7 tokens",
			"station.example:8443", "boris pays per call",
		},
	}
	for path, parts := range pages {
		for _, part := range parts {
			require.Contains(t, f.read(path), part)
		}
		require.NotRegexp(t, "not heard|not connected|No free preview", f.read(path))
	}
	f.do(owner, &market.DeviceCheckIn{Device: id, MinPrice: 5})
	require.Contains(t, f.read("/"), "not heard", "routes do not hide the silence of a device at auction")
	f.do(owner, &market.DeviceRevoke{Device: id})
	for path := range pages {
		require.NotContains(t, f.read(path), "tokens a call")
	}
}

func TestHostileListingStaysText(t *testing.T) {
	routes := direct.Routes{
		{Path: "/a b'\"$(x)`x`|&!*<blink>\u202e"},
		{Path: "/invalid\nx"},
		{Path: "@invalid"},
		{Path: "/../invalid"},
		{Method: "GET -o invalid", Path: "/"},
		{Path: strings.Repeat("/invalid", 30)},
	}
	routes = append(routes, slices.Repeat(weatherRoutes, 100)...)
	f, id := newCallsFixture(t, direct.Listing{Address: "<blink>\u202e", Routes: routes})
	for _, path := range []string{"/channels", fmt.Sprintf("/devices/%x", id)} {
		page := f.get(http.StatusOK, path)
		require.Contains(t, page, fmt.Sprintf("%x", id)+"/a%20b%27%22%24%28x%29%60x%60%7C%26%21%2A%3Cblink%3E%E2%80%AE<")
		require.NotRegexp(t, "<blink|invalid|\u202e", page)
		require.LessOrEqual(t, strings.Count(page, "portal call"), maxListedRoutes)
	}
}

func TestPortalArgumentIsOneShellWord(t *testing.T) {
	for host, want := range map[string]string{"a:1": "https://a:1", "[::1]:1": "'https://[::1]:1'", "a'$(x)": "URL"} {
		r := &http.Request{Host: host, Header: http.Header{"X-Forwarded-Proto": {"https"}}}
		require.Equal(t, want, portalArgument(r))
	}
}

func TestChannelForCallsOffersNoReadingsInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f, id := newCallsFixture(t, direct.Listing{Routes: weatherRoutes})
	tab := f.openTab(f.newPortalHandler(), buyer)
	tab.Go("/channels")
	tab.Wait("#my-channels", "The deposit of 100 tokens pays for calls")
	text := tab.Eval(`return document.getElementById('my-channels').innerText`)
	require.NotContains(t, text, "reading")
	require.Contains(t, text, "Close and refund")
	tab.Screenshot("calls")
	tab.Go(fmt.Sprintf("/devices/%x", id))
	tab.Wait("#badge", "Verified by this browser")
	require.Regexp(t, `^edgebft portal call \w+/forecast --portal \S+ --key YOUR.key\s*$`, tab.Eval(`
		getSelection().selectAllChildren(document.querySelector('.command'));
		return getSelection().toString()`))
}
