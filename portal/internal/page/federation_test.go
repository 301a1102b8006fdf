// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/federation/fedtest"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

const hubChain, otherSite = 1_234_567_890, 4_000_000_000

// newSiteFixture returns the fixture of a site, and a flag that takes the site's uplink down while it is true. The
// buyer has three payments: one returned, one handed over and one received.
func newSiteFixture(t *testing.T) (*fixture, *atomic.Bool) {
	f, cut, hub := newFixture(t), new(atomic.Bool), fedtest.NewCluster(auth.NewReal(hubChain, nil))
	o := f.Handler.(*server).options
	o.UplinkCut, o.HubUplink = cut, func() fedapi.Uplink {
		if cut.Load() {
			return fedapi.Uplink{State: fedapi.UplinkDown, SilentMS: 40 * second, Problem: "connection refused"}
		}
		return fedapi.Uplink{State: fedapi.UplinkUp}
	}
	var err error
	f.Handler, err = New(f.Ledger, o)
	require.NoError(t, err)
	f.do(1, &market.SiteOpen{Hub: hubChain, HubValidators: hub.Validators().Digest(), Site: 7, Backing: 108_000, Window: 8})
	f.do(buyer, &market.RemoteTransfer{Chain: otherSite, Key: market.Key{0xAB}, Amount: 10})
	f.do(buyer, &market.RemoteTransfer{Chain: otherSite, Key: market.Key{0xCD}, Amount: 20})
	var delivery *federation.Delivery
	f.Ledger.View(func(v *ledger.View) {
		k, returned := federation.Pair{Local: 7, Remote: hubChain}, v.Payments(buyer)[0].Packet
		returned.Kind = federation.ReturnUnknownKey
		delivery = hub.Forge(k, v.Federation().Peer(k), 2, returned, federation.Packet{
			Kind: federation.Payment, From: otherSite, Account: 12, To: 7, Key: f.scheme.Public(seedOf(buyer)), Amount: 30,
		})
	})
	f.send(delivery.Encode())
	return f, cut
}

// newHubFixture returns a hub with the open site 8 and the frozen site 9.
func newHubFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.do(1, &market.SiteOpen{Hub: 7, Site: 8, Backing: 5000, Window: 8})
	f.do(1, &market.SiteOpen{Hub: 7, Site: 9, Backing: 3000, Window: 8})
	f.do(1, &market.PeerFreeze{Peer: 9})
	return f
}

func TestNothingShowsOutsideAFederation(t *testing.T) {
	f := newFixture(t)
	f.Handler.(*server).options.HubUplink = func() fedapi.Uplink {
		return fedapi.Uplink{State: fedapi.UplinkUnconfigured}
	}
	require.Contains(t, f.get(http.StatusNotFound, "/federation"), "not part of a federation")
	require.NotRegexp(t, "federation|hub", f.get(http.StatusOK, "/operator"))
}

func TestSiteShowsPaymentsAndUplink(t *testing.T) {
	f, cut := newSiteFixture(t)
	f.do(buyer, &market.RemoteTransfer{Chain: hubChain, Amount: 40})
	require.Regexp(t, `(?s)hub: up.*>pending<.*from account 12 at chain 4000000000.*>received<.*cd000000.*>handed over<`+
		`.*ab000000.*>returned</span> no account there`, f.get(http.StatusOK, "/federation?account=4"))
	require.Contains(t, f.get(http.StatusOK, "/federation?account=3"), "No payments yet")
	f.get(http.StatusNotFound, "/federation?account=x")
	cut.Store(true)
	for _, path := range []string{"/federation", "/operator"} {
		require.Contains(t, f.get(http.StatusOK, path), "Uplink to the hub: down")
		require.NotContains(t, f.get(http.StatusOK, path), "connection refused")
	}
	f.do(1, &market.PeerFreeze{Peer: hubChain})
	text := f.get(http.StatusOK, "/federation?account=4")
	require.Regexp(t, `(?s)hub: frozen.*never acknowledged`, text)
	require.NotContains(t, text, "remoteTransfer")
}

func TestPagesNameKnownLedgersAndAccounts(t *testing.T) {
	f, _ := newSiteFixture(t)
	f.Handler.(*server).options.KnownLedger = func(chain uint32) (string, []founding.Account) {
		switch chain {
		case 7:
			return "site 1", nil
		case otherSite:
			return "site 2", []founding.Account{{Account: 12, Name: "alice"}, {Name: "<bob>", Key: founding.Key{0xCD}}}
		}
		return "", nil
	}
	text := f.read("/federation?account=4")
	for _, want := range []string{
		"This is site 1 of a federation", "from alice at site 2", "to <bob> at site 2", "to key ab000000 at site 2",
		"The hub |", "boris sent 20 tokens to site 2",
	} {
		require.Contains(t, text, want)
	}
	require.NotRegexp(t, fmt.Sprintf("%d|%d", uint32(otherSite), hubChain), text)
	require.Regexp(t, `(?s)– site 1</title>.*>Site 1</a>.*Welcome to <strong>site 1<`, f.get(http.StatusOK, "/"))
	path := fmt.Sprintf("/federation/recipient?chain=%d&key=%x", uint32(otherSite), [32]byte{0xCD})
	require.JSONEq(t, `"<bob> at site 2"`, f.get(http.StatusOK, path))
}

func TestFrontPageWithoutDevicesBlamesNoFilter(t *testing.T) {
	for want, f := range map[string]*fixture{"The hub of the federation": newHubFixture(t), "No devices yet": newFixture(t)} {
		require.Contains(t, f.read("/"), want)
		require.NotContains(t, f.read("/"), "No device matches")
	}
}

func TestHubShowsItsSites(t *testing.T) {
	text := newHubFixture(t).get(http.StatusOK, "/federation")
	require.Regexp(t, `(?s)Chain 8.*>open<.*"Backing">5,000.*Chain 9.*>frozen<.*"Backing">0.*"Unclaimed">3,000`, text)
	require.NotContains(t, text, "uplink")
}

func TestOnlyTheDemosOwnPageCutsTheUplink(t *testing.T) {
	post := func(f *fixture, host, site string) int {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "http://"+host+"/federation/uplink/cut", nil)
		r.Header.Set("Sec-Fetch-Site", site)
		f.ServeHTTP(w, r)
		return w.Code
	}
	f, cut := newSiteFixture(t)
	require.Equal(t, http.StatusMethodNotAllowed, post(newFixture(t), "localhost", "same-origin"))
	require.Equal(t, http.StatusForbidden, post(f, "localhost", "cross-site"))
	require.Equal(t, http.StatusForbidden, post(f, "other.example", "same-origin"))
	require.False(t, cut.Load())
	require.Equal(t, http.StatusSeeOther, post(f, "localhost", "same-origin"))
	require.True(t, cut.Load())
}

func TestRemotePaymentInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	site, cut := newSiteFixture(t)
	cut.Store(true)
	for name, c := range map[string]struct {
		*fixture
		refused, accepted uint32
		refusal, message  string
	}{
		"site": {site, 7, otherSite, "is this ledger", "stays pending until it reaches the hub"},
		"hub":  {newHubFixture(t), 9, 8, "has frozen chain 9", "You have sent 1,000 tokens to key ef000000 at chain 8."},
	} {
		before, _ := c.account(buyer)
		tab := c.openTab(c.newPortalHandler(), buyer)
		path := tab.Look("/wallet", 390, `return '/federation' + await until(() => document.getElementById('header-sites').search)`)
		tab.Go(path)
		pay := func(chain uint32, amount, want string) {
			tab.Fill("[name=chain]", chain)
			tab.Fill("[name=key]", fmt.Sprintf("%X", [32]byte{0xEF}))
			tab.Fill("[name=amount]", amount)
			tab.Click("form.act button")
			tab.Wait("#told", want)
		}
		pay(c.refused, "1", c.refusal)
		pay(c.accepted, "99999", "this costs 99,999 tokens")
		pay(c.accepted, "1e3", c.message)
		require.Contains(t, tab.Wait("tr", fmt.Sprint("to key ef000000 at chain ", c.accepted)), "pending")
		after, _ := c.account(buyer)
		require.Equal(t, []uint64{before.Nonce + 1, before.Balance - 1000}, []uint64{after.Nonce, after.Balance})
		require.Equal(t, "true", tab.Eval(`return document.documentElement.scrollWidth <= innerWidth`))
		tab.Screenshot("federation-" + name)
	}
}
