// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestPagesShowTerms(t *testing.T) {
	f := newFixtureWithRules(t, 4)
	plug, saw := f.addDevice("Plug", 47000, 8000, 1, 500), f.addDevice("Saw", 0, 0, 1, 500)
	f.do(rival, &market.AuctionOpen{
		Device: saw, Kind: market.FirstPrice, Mode: market.Full, Reserve: 700, Term: 1,
		CommitUntil: hour, RevealUntil: 2 * hour,
	})
	f.Handler.(*server).options.LastHeard = func(market.ID) (at, since time.Time) { return f.now.Add(-time.Hour), origin }
	for _, c := range [][2]string{
		{"/", "700 tokens for 1 millisecond"},
		{"/", "instead of 30 days"},
		{"/", "not given"},
		{"/owner?account=3", "500 tokens for 30 days"},
		{"/energy?account=5", "has no meter"},
		{fmt.Sprintf("/devices/%x", plug), "last heard 1 hour ago"},
	} {
		require.Contains(t, f.read(c[0]), c[1])
	}
	require.NotContains(t, f.read("/energy?account=4"), "has no meter")
	require.Equal(t, 1, strings.Count(f.get(http.StatusOK, "/"), "<circle"))
}

// The test uses rules version 4, which also rejects the trailing payload fields of later versions.
func TestBidsFailIndependentlyInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixtureWithRules(t, 4)
	for _, title := range []string{"Low", "Dear", "Silent", "Corrupt", "Good"} {
		f.addDevice(title, 0, 0, 1, 400)
	}
	f.Handler.(*server).options.LastHeard = func(id market.ID) (at, since time.Time) {
		if id != f.devices[2] {
			at = f.now
		}
		return at, origin
	}
	topic := f.do(owner, &market.TopicPut{Device: f.devices[0], Kind: market.Live, UnitPrice: 1, UnitMS: hour})
	mux := f.newPortalHandler()
	mux.HandleFunc("/test/reveal", func(http.ResponseWriter, *http.Request) { f.tickTo(390 * second) })
	mux.HandleFunc("/test/close", func(http.ResponseWriter, *http.Request) { f.tickTo(540 * second) })
	said := browser.Open(t, mux, "422 /v1/transactions").Look("/", 1280, fmt.Sprintf(`
		const { keep, load, edit } = await import('/static/keys.js');
		const { placeBids, startBids } = await import('/static/bids.js');
		const { send } = await import('/static/send.js');
		await keep('%x');
		let said = '';
		const tell = text => { said += text; };
		const buy = { topic: '%x', units: 1, maxTotal: 1, cred: new Uint8Array(), unitMs: 3600000, payee: 3 };
		await send(await load('key'), 'accessBuy', buy, tell);
		window.confirm = () => false;
		const amounts = { Low: 300, Dear: 99000, Silent: 500, Corrupt: 500, Good: 2500 };
		for (const i of document.querySelectorAll('.bid input')) i.value = amounts[i.dataset.title];
		await placeBids(document.getElementById('batch'), tell);
		await edit('bids', bids => { Object.values(bids)[0].amount = 1n; });
		const states = async () => Object.values(await load('bids')).map(b => b.title + ': ' + b.state).join();
		for (const [step, state] of [['state', 'bidding is open'], ['reveal', 'revealed'], ['close', 'won']]) {
			if (step !== 'state') await fetch('/test/' + step);
			startBids(() => {}, () => {});
			await until(async () => (await states()).includes('Good: ' + state));
		}
		await until(async () => (await states()).includes('Corrupt: not revealed'));
		return said + await states()`, seedOf(buyer), topic))
	for _, want := range []string{
		"2 bids placed", "Low: refused, the minimum bid is 400", "Dear: refused", "Silent: refused", "fine is 250 tokens",
	} {
		require.Contains(t, said, want)
	}
}
