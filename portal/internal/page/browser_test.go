// SPDX-License-Identifier: Apache-2.0

package page

import (
	"bytes"
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

// newPortalHandler returns a handler that serves both the pages and the API.
func (f *fixture) newPortalHandler() *http.ServeMux {
	f.Helper()
	founded := fmt.Appendf(nil, "f: %d\nvalidators:\n", portaltest.Faults)
	for i := range protocols.NodeID(portaltest.Replicas) {
		public, _ := f.Keys.Public(i)
		founded = fmt.Appendf(founded, "    - account: %d\n      verify: %x\n", i, public.Verify)
	}
	first := &epoch.Record{F: portaltest.Faults}
	for i := range protocols.NodeID(portaltest.Replicas) {
		public, _ := f.Keys.Public(i)
		first.Members = append(first.Members, epoch.Member{ID: i, Verify: public.Verify})
	}
	now := func() (now uint64) {
		f.Ledger.View(func(v *ledger.View) { now = v.Now() })
		return now
	}
	epochs := func() (*epoch.Record, []epoch.Link) { return first, nil }
	uplink := exchange.StartUplink(&exchange.Local{Ledger: f.Ledger, Epochs: epochs}, exchange.UplinkConfig{})
	f.Cleanup(uplink.Close)
	apiHandler, err := api.New(f.Ledger, f.Cluster, api.Options{
		Log: slog.New(slog.DiscardHandler), Reads: 1e6, Writes: 1e6, Things: f.descriptionDir, Origin: func() time.Time { return origin },
		Founded: founded, Genesis: sha256.Sum256(founded), Cluster: f.Keys.Cluster(), Names: f.names,
		Epochs: epochs, Federation: uplink,
		Now: func() time.Time { return origin.Add(time.Duration(now()) * time.Millisecond) },
		Live: &api.Live{Scheme: f.scheme, Now: now, Frame: f.latestFrame, Follow: func(market.ID) (<-chan string, func()) {
			readings := make(chan string, 1)
			readings <- "21.5"
			return readings, func() {}
		}},
	})
	require.NoError(f, err)
	mux := http.NewServeMux()
	mux.Handle("/", f)
	mux.Handle("/v1/", apiHandler)
	return mux
}

// Every page loads only this portal's resources, obeys the Content Security Policy, and fits a phone's screen.
func TestViewsInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	f.addDevice(strings.Repeat("W", maxTitleRunes), 0, 0, 1, 1)
	site := browser.Open(t, f.newPortalHandler())
	for _, path := range []string{"/", "/devices/" + hex.EncodeToString(f.devices[0][:]), "/owner?account=3", "/operator", "/wallet"} {
		widths := site.Look(path, 390, `
			await until(() => window.htmx && document.readyState === 'complete');
			return innerWidth + ' ' + document.documentElement.scrollWidth`)
		require.Equal(t, "390 390", widths, path)
	}
}

// An open page shows changes without a reload.
func TestOpenPageRefreshes(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	mux := f.newPortalHandler()
	mux.HandleFunc("/stop", func(http.ResponseWriter, *http.Request) { f.validatorsUp.Store(2) })
	status := browser.Open(t, mux).Look("/operator", 1280, `
		const status = () => document.querySelector('[role=status]').textContent;
		if (!status().includes('All is well')) return status();
		await fetch('/stop');
		await until(() => !status().includes('All is well'));
		return status()`)
	require.Contains(t, status, "Validators: 2 of 4. No quorum: ordering needs 3 validators.")
}

// Typed input and the keyboard focus survive a refresh.
func TestRefreshKeepsInputAndFocus(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	mux := f.newPortalHandler()
	mux.HandleFunc("/test/tick", func(http.ResponseWriter, *http.Request) { f.tickTo(70 * second) })
	site := browser.Open(t, mux)
	f.restoreKey(buyer, site)
	require.Equal(t, "750 true", site.Look("/", 1280, `
		const input = await until(() => document.querySelector('.bidding .bid input'));
		input.focus();
		input.value = 750;
		await fetch('/test/tick');
		await until(() => document.getElementById('state').textContent.includes('09:01:10'));
		const now = document.getElementById(input.id);
		return now.value + ' ' + (document.activeElement === now)`))
}

// A user restores a key in the browser, buys two hours of live data and watches them. The wallet shows the password
// that was sealed to the broker.
func TestBuyInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	f.do(1, &market.ParamSet{Key: market.MinimumFee, Value: 3, EffectiveAt: f.Ledger.Applied() + 2})
	site := browser.Open(t, f.newPortalHandler())
	f.restoreKey(buyer, site)
	message := site.Look("/devices/"+hex.EncodeToString(f.devices[0][:]), 1280, `
		const form = await until(() => document.querySelector('form.buy:not([hidden])'));
		form.elements.units.value = 2;
		form.querySelector('button').click();
		const told = document.getElementById('told');
		await until(() => !form.querySelector('button').disabled);
		return told.textContent`)
	require.Contains(t, message, "You have access until 14 Mar 2026, 13:01 UTC")

	require.Equal(t, "21.5", site.Look("/wallet", 390, `
		(await until(() => document.querySelector('#passwords .watch'))).click();
		const live = document.querySelector('#passwords .live');
		await until(() => /^[0-9]/.test(live.textContent));
		return live.textContent`))
	password, err := base64.RawURLEncoding.DecodeString(site.Look("/wallet", 1280, `
		return (await until(() => document.querySelector('#passwords .password'))).textContent`))
	require.NoError(t, err)
	var grant market.Grant
	var topic market.ID
	f.Ledger.View(func(v *ledger.View) {
		for _, topic = range v.Held[buyer] {
			grant, _ = v.Grant(topic, buyer)
		}
	})
	key, err := hpke.NewDHKEMPrivateKey(f.brokerKey)
	require.NoError(t, err)
	info := binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint32([]byte("BFTMKT/cred/v1"), 7), topic[:]...), buyer)
	secret, err := hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), info, []byte(grant.Sealed))
	require.NoError(t, err)
	require.Equal(t, secret, password)
	b, _ := f.account(buyer)
	require.EqualValues(t, 12_000-4*500-3, b.Balance, "with the fee")
}

// A user bids on three devices at once. One device's reserve exceeds the bid, and a rival bids less on another. The
// browser receives and decrypts the two keys that the owner sealed.
func TestAuctionsInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	plug, saw, freezer := f.devices[0], f.devices[1], f.devices[2]
	mux := f.newPortalHandler()
	steps := map[string]func(){
		"rival": func() {
			var a market.ID
			f.Ledger.View(func(v *ledger.View) { d, _ := v.Device(plug); a = d.LiveAuction })
			f.do(rival, &market.BidCommit{Auction: a, Commitment: market.BidCommitment(7, a, rival, 700, market.Hash{1}), Lock: 700})
			f.tickTo(390 * second)
			f.do(rival, &market.BidReveal{Auction: a, Amount: 700, Salt: market.Hash{1}})
		},
		"close": func() { f.tickTo(9 * 60 * second) },
		"keys": func() {
			seed := seedOf(buyer)
			hash := sha512.Sum512(seed[:])
			key, err := ecdh.X25519().NewPrivateKey(hash[:32])
			require.NoError(f, err)
			to, err := hpke.NewDHKEMPublicKey(key.PublicKey())
			require.NoError(f, err)
			for _, device := range []market.ID{plug, saw} {
				var a market.ID
				f.Ledger.View(func(v *ledger.View) { d, _ := v.Device(device); a = d.LiveAuction })
				sealed, err := hpke.Seal(to, hpke.HKDFSHA256(), hpke.AES256GCM(), append([]byte("BFTMKT/key/v1"), a[:]...), bytes.Repeat(device[:1], 32))
				require.NoError(f, err)
				f.do(owner, &market.KeyDeliver{Auction: a, SealedKey: sealed, KeyHash: sha256.Sum256(bytes.Repeat(device[:1], 32))})
			}
		},
	}
	for name, do := range steps {
		mux.HandleFunc("/test/"+name, func(http.ResponseWriter, *http.Request) { do() })
	}
	site := browser.Open(t, mux)
	f.restoreKey(buyer, site)
	passwords := portaltest.WinTwo(t, site, plug, saw, freezer)
	for i, device := range []market.ID{plug, saw} {
		require.Equal(t, base64.RawURLEncoding.EncodeToString(bytes.Repeat(device[:1], 32)), passwords[i])
	}
	f.Ledger.View(func(v *ledger.View) {
		b, _ := v.Account(buyer)
		r, _ := v.Account(rival)
		require.EqualValues(t, 12_000-1000-800-950, b.Balance, "an hour of data, and two auctions")
		require.EqualValues(t, 12_000, r.Balance)
	})
}

// An owner who withholds the key is not paid and loses reputation, and the pages explain why.
func TestKeyWithheldInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	mux := f.newPortalHandler()
	for name, now := range map[string]uint64{"reveal": 390 * second, "close": 9 * 60 * second, "late": 2 * hour} {
		mux.HandleFunc("/test/"+name, func(http.ResponseWriter, *http.Request) { f.tickTo(now) })
	}
	site := browser.Open(t, mux)
	f.restoreKey(buyer, site)
	portaltest.LoseKey(t, site, f.devices[0])
	require.Contains(t, f.get(http.StatusOK, "/owner?account=3"), "Reputation 33 of 100.")
	require.Contains(t, f.get(http.StatusOK, "/"), "olga")
	b, _ := f.account(buyer)
	require.EqualValues(t, 11_000, b.Balance, "an hour of data")
}

// openTab opens a browser that has an account's key.
func (f *fixture) openTab(portal http.Handler, account uint64) *browser.Tab {
	server := httptest.NewServer(portal)
	f.Cleanup(server.Close)
	tab := browser.NewTab(f.T, server.URL)
	tab.Look("/wallet", 390, fmt.Sprintf(`await (await import('/static/keys.js')).keep('%x')`, seedOf(account)))
	return tab
}

// restoreKey gives the browser the key of an account.
func (f *fixture) restoreKey(account uint64, site *browser.Site) {
	f.Helper()
	require.Equal(f, fmt.Sprint(account), portaltest.Restore(site, seedOf(account)))
}

// A new user generates a key in the browser, and signs the draft with which a registrar opens the account.
func TestNewcomerInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	mux := f.newPortalHandler()
	mux.HandleFunc("/test/draft", func(w http.ResponseWriter, r *http.Request) {
		var key market.Key
		_, err := hex.Decode(key[:], []byte(r.FormValue("key")))
		require.NoError(f, err)
		op, err := f.wallet(1).Tx(&market.AccountOpen{Key: key, Scheme: market.SchemeEd25519})
		require.NoError(f, err)
		const signature = 1 + 8 + 64
		draft := op[:len(op)-1-signature]
		a := httptest.NewRecorder()
		mux.ServeHTTP(a, httptest.NewRequest("POST", "/v1/drafts", bytes.NewReader(draft)))
		path := a.Header().Get("Location")
		signed := httptest.NewRecorder()
		mux.ServeHTTP(signed, httptest.NewRequest("PUT", path+"/signatures/sender-1", bytes.NewReader(op[len(op)-64:])))
		require.Equal(f, http.StatusOK, signed.Code, signed.Body)
		fmt.Fprint(w, path)
	})
	site := browser.Open(t, mux, "404 /v1/accounts") // the key has no account at first
	said := site.Look("/wallet", 390, `
		const $ = id => document.getElementById(id);
		await until(() => !$('without').hidden);
		$('make').click();
		await until(() => !$('fresh').hidden);
		const seed = $('seed').textContent;
		$('file').click();
		$('kept').click();
		await until(() => !$('closed').hidden);
		if ($('seed').textContent) return 'the seed is still there';
		$('draft').value = await (await fetch('/test/draft?key=' + $('public').textContent)).text();
		$('enter').querySelector('button').click();
		await until(() => !$('open').hidden);
		return seed + ' ' + $('public').textContent + ' ' + $('number').textContent`)
	var seed, public, account string
	_, err := fmt.Sscan(said, &seed, &public, &account)
	require.NoError(t, err, said)
	require.Equal(t, "100", account)
	b, err := hex.DecodeString(seed)
	require.NoError(t, err)
	require.Equal(t, public, fmt.Sprintf("%x", f.scheme.Public([32]byte(b))), "the seed yields the account's key")
}

// The badge shows "verified" only if the record, the chain of owners and the description are valid. Otherwise it names
// the problem.
func TestVerifiedInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	plug, saw := f.devices[0], f.devices[1]
	d, _ := f.deviceRecord(plug)
	f.do(owner, &market.OwnershipTransfer{Device: saw, PrevLink: f.head(saw), To: buyer, Price: 5}, market.Signer{Role: market.RoleCounterparty, Account: buyer, Seed: seedOf(buyer)})
	cases := []struct {
		device                 market.ID
		want                   string
		path, old, replacement string // the portal replaces the regular expression old in the response for path
	}{
		{device: plug, want: "true"},
		{device: saw, want: "true"},
		{plug, "false Record: The record is not part of the state that the validators signed.", fmt.Sprintf("/v1/devices/%x", plug), fmt.Sprintf("%016x%x", owner, d.TDHash), fmt.Sprintf("%016x%x", rival, d.TDHash)},
		{
			plug, "false Record: Only 1 of the validators signed this; the minimum is 2.", fmt.Sprintf("/v1/devices/%x", plug),
			`"signatures":\[\{"validator":(\d+),("signature":"\w+")\}.*?\]`, `"signatures":[{"validator":$1,$2},{"validator":"$1",$2}]`,
		},
		{saw, "false Owners: An owner is missing", fmt.Sprintf("/v1/devices/%x/owners", saw), `"to":"4"`, `"to":"5"`},
		{saw, "false Owners: Account 4 sold this device, and it belonged to account 3.", fmt.Sprintf("/v1/devices/%x/owners", saw), `"from":"3"`, `"from":"4"`},
		{plug, "false Description: The description was changed", fmt.Sprintf("/v1/things/%x", d.TDHash), "Kitchen", "Kitshen"},
		{plug, "The genesis file from this portal does not match its fingerprint.", "/v1/genesis", "verify: ", "verify: 0"},
		{plug, "The keys of the validators cannot be read.", "/v1/epochs", `"faults":1`, `"faults":-4294967295`},
		{plug, "The keys of the validators cannot be read.", "/v1/epochs", `"faults":1`, `"faults":2`},
		{plug, "one signature suffices, which contradicts the genesis file.", "/v1/epochs", `"faults":1`, `"faults":0`},
	}
	portal := f.newPortalHandler()
	mux, currentCase := http.NewServeMux(), atomic.Int32{}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		c := &cases[currentCase.Load()]
		if r.URL.Path != c.path {
			portal.ServeHTTP(w, r)
			return
		}
		a := httptest.NewRecorder()
		portal.ServeHTTP(a, r)
		old := regexp.MustCompile(c.old)
		if !old.MatchString(a.Body.String()) {
			t.Errorf("the response for %s does not match %s", c.path, c.old)
		}
		fmt.Fprint(w, old.ReplaceAllString(a.Body.String(), c.replacement))
	})
	mux.HandleFunc("/test/next", func(w http.ResponseWriter, _ *http.Request) {
		if n := int(currentCase.Add(1)); n < len(cases) {
			fmt.Fprintf(w, "%x", cases[n].device)
		} else {
			currentCase.Store(0)
		}
	})
	said := strings.Split(browser.Open(t, mux).Look(fmt.Sprintf("/devices/%x", plug), 1280, `
		const badge = await until(() => document.querySelector('#badge.fine, #badge.problem'));
		badge.querySelector('summary').click();
		const said = [badge.innerText.replaceAll('\n', ' ')];
		const { verify } = await import('/static/verify.js');
		const { forget } = await import('/static/keys.js');
		for (let device; device = await (await fetch('/test/next')).text();) {
			await forget('trusted');
			said.push(await verify(device).then(x => x.good + x.findings.filter(f => !f.good).map(f => ' ' + f.what + ': ' + f.how).join(), e => e.message));
		}
		return said.join('|')`), "|")
	require.Len(t, said, len(cases))
	require.Contains(t, said[0], "✓ Verified by this browser Record: right 2 validators signed")
	require.Contains(t, said[0], "there is no gap: one transfer.")
	for i, c := range cases[1:] {
		require.Contains(t, said[i+1], c.want)
	}
}

// A device's verification result survives a refresh of the table.
func TestVerifiedInTable(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	mux := f.newPortalHandler()
	mux.HandleFunc("/test/tick", func(http.ResponseWriter, *http.Request) { f.tickTo(70 * second) })
	require.Equal(t, "✓ verified", browser.Open(t, mux).Look("/", 1280, fmt.Sprintf(`
		const button = () => document.querySelector('.checking .check[data-device="%x"]');
		(await until(button)).click();
		await until(() => button().textContent.includes('verified'));
		await fetch('/test/tick');
		await until(() => document.getElementById('state').textContent.includes('09:01:10'));
		return until(() => button().textContent)`, f.devices[1])))
}

// An owner takes a device off the market, sets its prices, and sells it to a buyer who signs in another browser.
func TestOwnerInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	plug := f.devices[0]
	portal := f.newPortalHandler()
	var live market.ID
	f.Ledger.View(func(v *ledger.View) { live = v.Held[buyer][0] })
	f.do(rival, &market.AccessBuy{Topic: live, Units: 3, MaxTotal: 1500})
	sellers, buyers := browser.Open(t, portal), browser.Open(t, portal)
	f.restoreKey(owner, sellers)
	f.restoreKey(buyer, buyers)

	said, link, _ := strings.Cut(sellers.Look("/owner?account=3", 390, fmt.Sprintf(`
		const of = kind => document.querySelector('#own:not([hidden]) form.' + kind + '[data-device="%x"]');
		const told = document.getElementById('told');
		const press = async form => {
			told.textContent = '';
			form.querySelector('button').click();
			await until(() => told.textContent && !form.querySelector('button').disabled);
			return told.textContent;
		};
		const form = await until(() => of('offer'));
		const { sale, least, rate } = form.elements;
		if (!sale.checked || least.value !== '500' || rate.value !== '500') return 'not as it is: ' + [sale.checked, least.value, rate.value];
		sale.checked = false;
		let said = await press(form);
		sale.checked = true;
		least.value = 700;
		rate.value = 350;
		said += await press(form) + await press(form);
		for (const [name, value] of Object.entries({ term: 2, window: 3, gateway: '' })) form.elements[name].value = value;
		said += await press(form);
		const sell = of('sell');
		sell.closest('details').open = true;
		sell.elements.to.value = 4;
		sell.elements.price.value = 1500;
		await press(sell);
		return said + '|' + sell.querySelector('output').textContent`, plug)), "|")
	require.Contains(t, said, "Kitchen plug: its data are not for sale at auction any more.")
	require.Contains(t, said, "Kitchen plug: its data are for sale at auction, from 700 tokens for 30 days; an hour of live data costs 350 tokens.")
	require.Contains(t, said, "Kitchen plug: nothing was changed.")
	set, _ := f.deviceRecord(plug)
	require.Equal(t, []uint64{48 * hour, 180 * second, 0}, []uint64{set.Term, set.WindowMS, set.Gateway})
	home := f.get(http.StatusOK, "/?maxPrice=700&sale=yes")
	require.Contains(t, home, "350 tokens an hour")
	require.Contains(t, home, "700 tokens")

	_, offer, found := strings.Cut(link, "/wallet#")
	require.True(t, found, link)
	said = buyers.Look("/wallet#"+offer, 1280, `
		const offer = await until(() => document.querySelector('#offer:not([hidden])'));
		const text = offer.innerText;
		offer.querySelector('button').click();
		await until(() => offer.hidden);
		return text + document.getElementById('told').textContent`)
	require.Contains(t, said, "The owner, olga, sells you the device Kitchen plug for 1,500 tokens.")
	require.Contains(t, said, "account 5 until 14 Mar 2026, 12:01 UTC")
	require.Contains(t, said, "rejected if a third party has access after 14 Mar 2026, 12:01 UTC")
	require.NotContains(t, f.read(fmt.Sprintf("/devices/%x", plug)), "350 tokens an hour", "the topic is suspended")
	require.Contains(t, said, "Kitchen plug is yours now.")
	d, _ := f.deviceRecord(plug)
	require.EqualValues(t, buyer, d.Owner)
	require.Contains(t, f.get(http.StatusOK, "/owner?account=4"), "Kitchen plug")
}
