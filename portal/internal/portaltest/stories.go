// SPDX-License-Identifier: Apache-2.0

package portaltest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// Site is a browser.Site: it opens a page in a window of a width, and returns what a script in it returns.
type Site interface {
	Look(path string, width int, script string) string
}

// What people live through on the pages. The same stories are told over this package's cluster, where a test moves the time, and over
// real validators. What others do meanwhile is behind addresses of the site, under /test/.

// Restore gives a browser a key, and returns the number of its account.
func Restore(site Site, seed [32]byte) string {
	return site.Look("/wallet", 390, fmt.Sprintf(`
		const $ = id => document.getElementById(id);
		await until(() => !$('without').hidden);
		$('from-text').value = '%x';
		$('restore').querySelector('button').click();
		await until(() => !$('open').hidden);
		return $('number').textContent`, seed))
}

// bid writes bids behind devices of the table and stays on the page, which looks after them. It goes through the steps of a script that can wait
// for the states of all bids, and returns what the page said at first and the states at last.
func bid(site Site, bids map[market.ID]uint64, steps string) (told, states string) {
	var all strings.Builder
	for device, amount := range bids {
		fmt.Fprintf(&all, `(await until(() => document.querySelector('input[data-device="%x"]'))).value = %d;`, device, amount)
	}
	told, states, _ = strings.Cut(site.Look("/", 1280, `
		await until(() => document.querySelector('#batch:not([hidden])'));`+all.String()+`
		const { load } = await import('/static/keys.js');
		const earlier = Object.keys(await load('bids') ?? {});
		const button = document.querySelector('#batch button');
		button.click();
		await until(() => !button.disabled);
		const told = document.getElementById('told').textContent;
		const states = async () => Object.entries(await load('bids')).filter(([auction]) => !earlier.includes(auction)).map(([, b]) => b.title + ': ' + b.state).join('\n');
		const all = state => until(async () => (await states()).split('\n').every(b => b.match(': (' + state + ')')));`+steps+`
		return told + '|' + await states()`), "|")
	return told, states
}

// WinTwo tells of somebody who bids on three devices at once: a plug from 500, a saw from 900 and a freezer from 2,000. /test/rival bids 700 on the plug
// and returns when bids are revealed, /test/close when the auctions are over, and /test/keys when the owners have sent their keys.
// It returns the passwords, the plug's first.
func WinTwo(t *testing.T, site Site, plug, saw, freezer market.ID) []string {
	t.Helper()
	told, states := bid(site, map[market.ID]uint64{plug: 800, saw: 950, freezer: 1000}, `
		await fetch('/test/rival');
		await all('revealed|won');
		await fetch('/test/close');
		await all('won at');
		await fetch('/test/keys');
		await all('.*the key is here');`)
	require.Contains(t, told, "2 bids placed.")
	require.Contains(t, told, "Freezer: refused, the minimum bid is 2,000 tokens.")
	require.Contains(t, states, "Kitchen plug: won at 800 tokens; the key is here")
	bids, passwords, _ := strings.Cut(site.Look("/wallet", 390, fmt.Sprintf(`
		const password = device => document.querySelector('#passwords li:has(a[href="/devices/' + device + '"]) .password')?.textContent;
		await until(() => password('%[1]x') && password('%[2]x'));
		return document.getElementById('bids').textContent + '|' + password('%[1]x') + ' ' + password('%[2]x')`, plug, saw)), "|")
	require.Contains(t, bids, "Kitchen plug: 800 tokens, won at 800 tokens; the key is here")
	return strings.Fields(passwords)
}

// LoseKey tells of somebody who wins the plug at 800, and never gets the key. /test/reveal returns when bids are revealed, /test/close when the auction is
// over, and /test/late when the key is late.
func LoseKey(t *testing.T, site Site, plug market.ID) {
	t.Helper()
	told, page := bid(site, map[market.ID]uint64{plug: 800}, fmt.Sprintf(`
		await fetch('/test/reveal');
		await all('revealed|won|the owner');
		await fetch('/test/close');
		await all('won at 800 tokens; waiting for the key|the owner');
		await fetch('/test/late');
		await all('the owner did not send the key; you were refunded');
		return told + '|' + await (await fetch('/devices/%x')).text();`, plug))
	require.Contains(t, told, "1 bid placed.")
	require.Contains(t, page, "reputation 33 of 100")
	require.Contains(t, page, "won the data of Kitchen plug and did not get the key in time. The money was refunded.")
}
