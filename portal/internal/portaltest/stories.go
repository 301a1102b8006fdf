// SPDX-License-Identifier: Apache-2.0

package portaltest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// Site is implemented by browser.Site. Its method Look opens a page in a window of the given width, runs a script in it
// and returns the script's result.
type Site interface {
	Look(path string, width int, script string) string
}

// These user stories drive the web pages. They run both on this package's fake cluster, where the test advances the
// time, and on real validators. A story triggers the actions of other participants by requesting paths under /test/.

// Restore loads a private key into the browser, and returns the key's account number.
func Restore(site Site, seed [32]byte) string {
	return site.Look("/wallet", 390, fmt.Sprintf(`
		const $ = id => document.getElementById(id);
		await until(() => !$('without').hidden);
		$('from-text').value = '%x';
		$('restore').querySelector('button').click();
		await until(() => !$('open').hidden);
		return $('number').textContent`, seed))
}

// placeBids enters bids in the device table and stays on the page, whose scripts manage the bids. It then runs the
// JavaScript in the argument "steps", which can call all(state) to wait until every bid has the given state. It returns
// the page's first message and the bids' final states.
func placeBids(site Site, bids map[market.ID]uint64, steps string) (message, states string) {
	var all strings.Builder
	for device, amount := range bids {
		fmt.Fprintf(&all, `(await until(() => document.querySelector('input[data-device="%x"]'))).value = %d;`, device, amount)
	}
	message, states, _ = strings.Cut(site.Look("/", 1280, `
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
	return message, states
}

// WinTwo bids on three devices at once: a plug, a saw and a freezer, with minimum bids of 500, 900 and 2,000. It
// returns the passwords of the two devices won, the plug's first. The site must serve these paths:
//   - /test/rival bids 700 on the plug, and returns when bids are revealed
//   - /test/close returns when the auctions have closed
//   - /test/keys returns when the owners have sent their keys
func WinTwo(t *testing.T, site Site, plug, saw, freezer market.ID) []string {
	t.Helper()
	message, states := placeBids(site, map[market.ID]uint64{plug: 800, saw: 950, freezer: 1000}, `
		await fetch('/test/rival');
		await all('revealed|won');
		await fetch('/test/close');
		await all('won at');
		await fetch('/test/keys');
		await all('.*the key is here');`)
	require.Contains(t, message, "2 bids placed.")
	require.Contains(t, message, "Freezer: refused, the minimum bid is 2,000 tokens.")
	require.Contains(t, states, "Kitchen plug: won at 800 tokens; the key is here")
	bids, passwords, _ := strings.Cut(site.Look("/wallet", 390, fmt.Sprintf(`
		const password = device => document.querySelector('#passwords li:has(a[href="/devices/' + device + '"]) .password')?.textContent;
		await until(() => password('%[1]x') && password('%[2]x'));
		return document.getElementById('bids').textContent + '|' + password('%[1]x') + ' ' + password('%[2]x')`, plug, saw)), "|")
	require.Contains(t, bids, "Kitchen plug: 800 tokens, won at 800 tokens; the key is here")
	return strings.Fields(passwords)
}

// LoseKey wins the plug with a bid of 800, but never receives its access key. The site must serve these paths:
//   - /test/reveal returns when bids are revealed
//   - /test/close returns when the auction has closed
//   - /test/late returns when the key is overdue
func LoseKey(t *testing.T, site Site, plug market.ID) {
	t.Helper()
	message, page := placeBids(site, map[market.ID]uint64{plug: 800}, fmt.Sprintf(`
		await fetch('/test/reveal');
		await all('revealed|won|the owner');
		await fetch('/test/close');
		await all('won at 800 tokens; waiting for the key|the owner');
		await fetch('/test/late');
		await all('the owner did not send the key; you were refunded');
		return told + '|' + await (await fetch('/devices/%x')).text();`, plug))
	require.Contains(t, message, "1 bid placed.")
	require.Contains(t, page, "reputation 33 of 100")
	require.Contains(t, page, "won the data of Kitchen plug and did not get the key in time. The money was refunded.")
}
