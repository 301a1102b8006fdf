// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/stories"
)

// storyFixture returns a fixture at a story's genesis, which edit may change, and a function that executes the story.
func storyFixture(t *testing.T, all []stories.Story, name string, edit func(*market.Genesis)) (*fixture, func()) {
	st := all[slices.IndexFunc(all, func(st stories.Story) bool { return st.Name == name })]
	g := *st.Genesis
	if edit != nil {
		edit(&g)
	}
	f := &fixture{T: t, Cluster: portaltest.New(t, &g, auth.ModelledApp(1))}
	var err error
	f.Handler, err = New(f.Ledger, Options{Origin: func() time.Time { return origin }, Now: func() time.Time { return origin }})
	require.NoError(t, err)
	return f, func() {
		for _, step := range st.Steps {
			_, err := f.Order(step.Tx)
			require.NoError(t, err)
			for _, view := range sectorPages { // the pages must render in every intermediate state
				f.get(http.StatusOK, "/"+view.name)
			}
		}
	}
}

var cellEndPattern, htmlTagPattern = regexp.MustCompile(`</t[dh]>|<br>`), regexp.MustCompile(`<[^>]*>`)

// read returns the text of a page, with "|" after each table cell.
func (f *fixture) read(path string) string {
	f.Helper()
	text := htmlTagPattern.ReplaceAllString(cellEndPattern.ReplaceAllString(f.get(http.StatusOK, path), " | "), "")
	return strings.Join(strings.Fields(html.UnescapeString(text)), " ")
}

func TestFinePrintFollowsTheStory(t *testing.T) {
	f := newFixtureWithRules(t, market.MaxRules(), func(g *market.Genesis) {
		g.Params = append(g.Params, market.GenesisParam{Key: market.Tier, Value: 2})
	})
	for path, finePrint := range map[string]string{
		"/charging": "overbilling", "/energy": "grid supplier", "/parcels": "ledger trusts", "/cover": "policy trusts",
	} {
		story, rest, _ := strings.Cut(f.read(path), "Recent activity")
		require.NotContains(t, story, finePrint)
		require.Contains(t, rest, finePrint)
	}
}

// The pages show the exact amounts of the worked examples.
func TestWorkedExamples(t *testing.T) {
	all, err := stories.All(auth.ModelledApp(1))
	require.NoError(t, err)
	for name, pages := range map[string]map[string][]string{
		"charging": {
			"/charging":              {"25 tokens a kWh | and 60 tokens an hour", "41,120 Wh | in 2 h 30 min | 2,000 tokens | 1,178 tokens | 822 tokens |"},
			"/charging?account=1004": {"account 1004 has 3,822 tokens.", "account 1004 paid 1,178 tokens to account 1001 for 41,120 Wh"},
			"/charging?account=1001": {"account 1001 has 1,178 tokens."},
			"/owner?account=1001":    {"Channels | Charging | Total |", "| 1,178 | 1,178 tokens |"},
		},
		"AC11": {"/charging": {"| 1,000 tokens | 28 over the limit, not paid | 0 tokens |", "expired | – | 2,000 tokens | – | 2,000 tokens |"}},
		"AC12": {
			"/parcels": {"delivered: 10,000 tokens to the shipper |", "not received in time: 10,000 tokens back to the buyer"},
			"/parcels?account=1001": {
				"account 1001 has 11,500 tokens.", "measured 9.4 °C in parcel",
				"10,000 tokens | 8.0 °C at most, or 15 % less | too warm 2 times | delivered: 8,500 tokens to the shipper, 1,500 back to the buyer",
			},
			"/parcels?account=1002": {"account 1002 has 8,500 tokens."},
		},
		"energy": {
			"/energy": {"the grid supplier bills as before", "2,000 Wh at 22 tokens a kWh | rounding left 2 tokens for the treasury"},
			"/energy?market=1&slot=1": {
				"account 1002 | 1,200 Wh at 30 | – | bought 1,200 Wh for 27 tokens |",
				"account 1003 | 800 Wh at 24 | – | bought 800 Wh for 18 tokens |",
				"account 1004 | 1,000 Wh at 18 | – | not filled |",
				"account 1005 | – | 900 Wh at 10 | sold 900 Wh for 19 tokens |",
				"account 1006 | – | 1,500 Wh at 20 | sold 1,100 Wh for 24 tokens | 1,000 Wh fed in; paid 4 tokens for the shortfall |",
			},
			"/energy?account=1006": {"account 1006 has 20 tokens.", "Slot 1 market 1 | – | 1,500 Wh at 20 |", "account 1006 was 100 Wh short"},
		},
		"cover": {
			"/cover":              {"A policy trusts the device", "60 tokens so far | paid out 5,000 tokens, for reading 2", "60 tokens so far | closed; the insurer has the sum back"},
			"/cover?account=1001": {"account 1001 has 5,060 tokens."},
			"/cover?account=1002": {"account 1002 has 5,040 tokens."},
		},
	} {
		f, order := storyFixture(t, all, name, nil)
		order()
		for path, wanted := range pages {
			text := f.read(path)
			for _, want := range wanted {
				require.Contains(t, text, want, path)
			}
		}
	}

	f, order := storyFixture(t, all, "firmware", nil)
	require.Contains(t, f.read("/energy"), "Not enabled.")
	require.Contains(t, f.read("/cover"), "edgebft portal param tier 2")
	require.NotContains(t, f.read("/cover"), "upgrade")
	order()
	require.NotContains(t, f.read("/energy"), "Not enabled.")
	var car market.ID
	f.Ledger.View(func(v *ledger.View) { car = v.Devices.After(market.ID{}, 1)[0] })
	require.Regexp(t, `Runsversion 2,.* Feature 7 \| on until 12 Jun 2026.* \| until 13 Apr 2026`, f.read(fmt.Sprintf("/devices/%x", car)))
	f, _ = storyFixture(t, all, "charging", func(g *market.Genesis) { g.Rules = 3 })
	require.Contains(t, f.read("/charging"), "edgebft cluster upgrade --rules 4")
}

func TestEveryEventHasASentence(t *testing.T) {
	for _, kind := range slices.Concat(ledger.ChargingEvents, ledger.EnergyEvents, ledger.ParcelEvents, ledger.CoverEvents,
		ledger.FirmwareEvents, ledger.FederationEvents) {
		require.NotEmpty(t, eventTemplates[kind], kind)
	}
}

func TestSectorPageURLParameters(t *testing.T) {
	f := newFixture(t)
	id := f.addDevice(`"><img src=x>`, 47000, 8000, 1, 100)
	for _, path := range []string{
		"/charging?account=99", "/cover?account=%3Cimg", "/cover?device=%3Cimg", fmt.Sprintf("/charging?device=%x", id),
		"/energy?market=1&slot=1", "/energy?slot=x", "/parcels?parcel=00",
	} {
		require.NotContains(t, f.get(http.StatusNotFound, path), "<img", path)
	}
	f.do(owner, &market.TariffPut{Station: id})
	f.do(buyer, &market.SessionReserve{Station: id, Connector: 1, Revision: 1, MaxCost: 1, Expires: hour})
	f.do(rival, &market.CoverOpen{Insured: owner, Device: id})
	for _, path := range []string{"/charging?sessions=-1&stations=9", fmt.Sprintf("/cover?device=%x", id)} {
		page := f.get(http.StatusOK, path)
		require.NotContains(t, page, "<img", path)
		require.Contains(t, page, "&lt;img", path)
	}
	require.Contains(t, f.read("/charging"), "no. 1 taken, any other free")
	f.do(maker, &market.DeviceRevoke{Device: id})
	require.Contains(t, f.read("/cover"), "revoked: can no longer trigger a payout")
}

// A table shows each row once, active rows first, and has a note if it did not scan all rows.
func TestPaginate(t *testing.T) {
	keys := make([]uint64, maxScannedRecords+1)
	for i := range keys {
		keys[i] = uint64(i)
	}
	page := func(address string, n int) tablePage[uint64] {
		u, err := url.Parse(address)
		require.NoError(t, err)
		return paginate(&sectorPageContext{Path: u.Path, query: u.Query()}, "n", keys[:n], func(k uint64) uint64 { return activeFirstRank(k < 2, k) }, func(k uint64) uint64 { return k })
	}
	first := page("/x?account=3", maxRows+2)
	require.Equal(t, []uint64{0, 1, maxRows + 1}, first.Rows[:3])
	require.Equal(t, tablePage[uint64]{Rows: []uint64{3, 2}, Before: "/x?account=3&n=1"}, page(first.Next, maxRows+2))
	require.Empty(t, page("/x", 0))
	require.Contains(t, page("/x", len(keys)).Note, "Only 16,384 of 16,385")
}

// On a phone-sized screen, a user charges a car, orders energy, buys a parcel and pays for insurance. The handlers
// under /test/ act for the other parties.
func TestTradeInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	device, parcel := f.addDevice("Town hall", 47377, 8542, 1, 1), market.ID{0xAB}
	f.do(owner, &market.TariffPut{Station: device, KwhPrice: 25, HourPrice: 60})
	f.do(1, &market.SlotOpen{Market: 1, Slot: 1, Gate: 70 * second, Floor: 5, Cap: 40})
	f.do(owner, &market.EnergyOrder{Market: 1, Slot: 1, Side: market.Buy, Wh: 1200, Price: 30})
	f.do(rival, &market.CoverOpen{Insured: buyer, Device: device, Unit: 1, Threshold: 100, Sum: 5000, MinutePrice: 2})
	mux := f.newPortalHandler()
	mux.HandleFunc("/test/charge", func(http.ResponseWriter, *http.Request) {
		var id market.ID
		f.Ledger.View(func(v *ledger.View) { id, _ = v.SessionAt(device, 2) })
		f.do(owner, &market.SessionStart{Session: id})
		f.do(owner, &market.SessionStop{Session: id, MeterWh: 41_120, Time: 5 * hour / 2, RecordHash: market.Hash{7}})
	})
	mux.HandleFunc("/test/gate", func(http.ResponseWriter, *http.Request) { f.tickTo(70 * second) })
	mux.HandleFunc("/test/ship", func(http.ResponseWriter, *http.Request) {
		for i, e := range []market.EpcisAnchor{
			{BizStep: market.Commissioning}, {BizStep: market.Shipping, ReadPoint: buyer}, {BizStep: market.SensorReporting, Disposition: market.TempOffset - 179},
		} {
			e.EventType, e.Action, e.Parent, e.EventHash = market.ObjectEvent, market.ActionObserve, parcel, market.Hash{byte(i)}
			f.do(owner, &e)
		}
	})
	site := browser.Open(t, mux, "422 /v1/transactions")
	// One window shows the four pages in frames, because starting a browser takes longer than the rest of the test.
	said := site.Look("/wallet", 1280, fmt.Sprintf(`
		if (window !== top) await new Promise(() => {}); // each frame gets this script, too
		await (await import('/static/keys.js')).keep('%x');
		const said = [];
		const view = async path => {
			const frame = Object.assign(document.createElement('iframe'), { width: 390, src: path });
			document.body.append(frame);
			await until(() => frame.contentDocument.getElementById('keyless')?.hidden);
			const page = frame.contentDocument, told = page.getElementById('told');
			for (const d of page.querySelectorAll('details')) d.open = true;
			const forms = type => [...page.querySelectorAll('form[data-type=' + type + ']')].filter(f => f.checkVisibility());
			const act = async (type, fields = {}, meanwhile = () => {}) => {
				const form = await until(() => forms(type)[0]);
				for (const [name, value] of Object.entries(fields)) form.elements[name].value = value;
				await meanwhile();
				told.textContent = '';
				form.querySelector('button').click();
				await until(() => told.textContent && !told.textContent.startsWith('Sending'));
				said.push(told.textContent);
				if (told.matches('.error') !== told.textContent.includes('insufficient')) throw new Error(told.outerHTML);
				if (page.documentElement.scrollWidth > frame.contentWindow.innerWidth) throw new Error(path + ' is too wide');
			};
			return { act, forms, page, shows: text => until(() => page.getElementById('live').textContent.includes(text)) };
		};
		const [charging, energy, parcels, cover] = await Promise.all(['/charging', '/energy', '/parcels', '/cover'].map(view));
		if (cover.forms('coverClose').length) throw new Error('the insured may close');
		await charging.act('sessionReserve', { connector: 2, maxCost: 99000 });
		await parcels.act('shipmentEscrow', { parcel: '%x', payee: 3, amount: 4000, degrees: -18, percent: 15 });
		await cover.act('coverOpen', { insured: 3, device: '%x', threshold: -5, sum: 700, minutePrice: 1 });
		// What was typed and chosen outlives an update.
		await energy.act('energyOrder', { side: 2, wh: 900, price: 10 }, () => charging.act('sessionReserve', { connector: 2, maxCost: 2000 }, async () => {
			await fetch('/test/ship');
			const { applied } = await (await fetch('/v1/status')).json();
			await until(() => [charging, energy].every(v => v.page.getElementById('state').textContent.includes('After ' + applied + ' ')));
		}));
		await fetch('/test/gate');
		await fetch('/test/charge');
		await parcels.shows('Your receipt pays up to 4,000 tokens to olga');
		await parcels.act('epcisAnchor');
		await cover.act('coverPay', { minutes: 30 });
		await cover.act('coverClose');
		await charging.act('sessionStop');
		await Promise.all([energy.shows('at 20 tokens a kWh'), parcels.shows('3,400 tokens to the shipper')]);
		for (const frame of document.querySelectorAll('iframe')) faults.push(...frame.contentWindow.faults);
		return said.join('\n')`, seedOf(buyer), parcel, device))
	for _, want := range []string{
		"insufficient funds", "Connector 2 is reserved for you, with 2,000 tokens locked.", "You have paid 1,178 tokens, and got 822 tokens back.",
		"less a fee of 15 tokens", "36 tokens as collateral", "for olga, and a deposit of 48 tokens",
		"Your order to sell 900 Wh at 10 tokens", "You hold parcel ab000000 now.", "You have paid 60 tokens for 30 more minutes.", "you have 700 tokens back.",
	} {
		require.Contains(t, said, want)
	}
	a, _ := f.account(buyer)
	require.EqualValues(t, 12_000-1178+18-36-3400-60, a.Balance, "36 are collateral")
	require.Contains(t, f.read("/cover"), "from −5 watts")
	require.Contains(t, f.read(fmt.Sprintf("/parcels?parcel=%x", parcel)), "olga | measured −17.9 °C |")
}
