// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// startReadingSeller starts validators with a fee of 1, a portal, and a device that has 1 token and charges 2 per
// reading.
func startReadingSeller(t *testing.T) (w *testMarket, g *testPortal, device market.ID, earned func() uint64) {
	skipIfShort(t)
	w = newTestMarket(t, func(f *founding.File) { f.Params = founding.Params{"minimum_fee": 1} })
	g = w.startPortal(0)
	d := Device{
		Portal: g.url, Key: [32]byte{1}, Maker: new([32]byte(w.seeds["maker"])), Owner: new([32]byte(w.seeds["alice"])),
		Title: "<b>Meter</b>", Pause: 20 * time.Millisecond, ReadingPrice: 2, Promises: filepath.Join(t.TempDir(), "p"),
	}
	_, err := (&Opening{Portal: g.url, Registrar: w.seeds["registrar"], Key: d.Key, Tokens: 1}).Open(t.Context())
	require.NoError(t, err)
	device = (&Hardware{Key: d.Key}).ID()
	done := make(chan error)
	go func() { done <- d.Run(t.Context()) }()
	t.Cleanup(func() { t.Log("device:", <-done) })
	testenv.Eventually(t, "the device makes its offer", func() bool {
		_, err := client.New(g.url).ReadingOffer(t.Context(), device)
		return err == nil
	})
	owner := fmt.Sprint("/v1/accounts/", w.wallet("alice").Account)
	before := g.getNumber(owner, "balance")
	return w, g, device, func() uint64 { return g.getNumber(owner, "balance") - before }
}

func TestChannelInPython(t *testing.T) {
	testenv.Needs(t, "Python with cryptography")
	w, g, device, earned := startReadingSeller(t)
	out := python.Run(t, []string{"cryptography"}, `
import sys
sys.path.insert(0, "../python")
from marketplace import Portal, Refused

def refusal(act):
    try:
        act()
    except ValueError as e:
        return str(e)

bob, device = Portal(sys.argv[1]).account(bytes.fromhex(sys.argv[2])), bytes.fromhex(sys.argv[3])
assert "buys no reading" in refusal(lambda: bob.open_channel(device, 1))
first = bob.open_channel(device.hex(), 9)
sale = first.pay()
[resumed] = bob.channels()
assert resumed.max_price == 2
assert resumed.last() == sale and sale.value > 0
print(sale.cum, resumed.pay().cum, resumed.pay().cum, first.pay().cum)
assert "is spent" in refusal(first.pay)
bob.send("ChannelDeposit", first.id, 20)
resumed.max_price = 1
assert "raise max_price" in refusal(resumed.pay)
ask = bob.portal.ask
bob.portal.ask = lambda *a, **k: {**ask(*a, **k), "cum": "20"}
assert "does not match" in refusal(first.last)

def keep_and_refuse(path, body=None, **options):
    reply = ask(path, body, **options)
    if body and b'"cum": "0"' not in body:
        raise Refused({"status": 402, "title": "Payment Required", "detail": "the price has changed"})
    return reply

bob.portal.ask = keep_and_refuse
assert first.pay().cum == 10
bob.portal.ask = ask
print(first.last().count, first.close()["paid"], bob.channels())
print(bob.open_channel(device, 7).close()["state"])  # not worth the device's fee
`, g.url, fmt.Sprintf("%x", [32]byte(w.seeds["bob"])), fmt.Sprintf("%x", device))
	require.Equal(t, "2 4 6 8\n5 10 []\nsettling\n", out)
	require.EqualValues(t, 9, earned(), "less the fee of the claim")
	w.requireBalancesByName(g, map[string]string{"bob": "49979"}) // 10 paid, 7 locked, 4 fees
}

// A buyer opens a channel and pays in one browser. The buyer then continues to pay in a second browser, which has no
// stored state, and closes the channel there.
func TestChannelInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	w, g, device, earned := startReadingSeller(t)
	open := func(want string) *browser.Tab {
		b := g.signIn(t, w.seeds["bob"])
		b.Go("/channels")
		b.Eval(`await until(() => document.getElementById('channel-keyless').hidden)`)
		b.Fill("[name=deposit]", "11")
		b.Click("form[data-seller] button")
		b.Wait("#told", want)
		return b
	}
	b := open("You have locked 11 tokens for a fee of 1 token")
	b.Wait("#my-channels h3", "<b>Meter</b>")
	b.Click("[name=one]")
	b.Wait("[data-field=left]", "9 tokens")
	reading := b.Wait("[data-field=value]", " W")

	b = open("Nothing more was locked")
	b.Wait("[data-field=value]", reading)
	b.Click("[name=stream]")
	b.Wait("#told", "The deposit is spent")
	b.Screenshot("channels")
	b.Click("[name=close]:enabled")
	b.Wait("[data-field=note]", "Closed: you paid 10 tokens.")
	card := strings.Join(strings.Fields(b.Wait(".channel-list", "Claimed")), " ")
	require.Equal(t, "true", b.Eval(`return document.documentElement.scrollWidth <= innerWidth`))
	for _, want := range []string{"5 off-ledger promises", "2 ledger transactions", "10 paid, 1 refunded"} {
		require.Contains(t, card, want)
	}
	require.EqualValues(t, 9, earned(), "less the fee of the claim")
	w.requireBalancesByName(g, map[string]string{"bob": "49989"})

	bob, err := client.New(g.url).Account(t.Context(), w.seeds["bob"])
	require.NoError(t, err)
	offer, err := client.New(g.url).ReadingOffer(t.Context(), device)
	require.NoError(t, err)
	offer.Price = 1 // as if the device raised its price after the channel was opened
	_, err = bob.OpenChannel(t.Context(), offer, 11)
	require.NoError(t, err)
	b.Go("/channels")
	b.Click("[name=one]")
	b.Wait("#told", "The price rose from 1 token to 2 tokens")
	b.Click("[name=accept]:not([hidden])")
	b.Click("[name=one]")
	b.Wait("[data-field=left]", "9 tokens")

	// A device keeps each promise, but refuses it and changes its price. The result is the largest promise.
	require.Equal(t, "2", b.Eval(`const { Payer } = await import('/static/payer.js');
		const { hex } = await import('/static/keys.js');
		const keys = await crypto.subtle.generateKey('Ed25519', true, ['sign', 'verify']);
		const wallet = { sign: keys.privateKey, publicKey: hex(await crypto.subtle.exportKey('raw', keys.publicKey)) };
		const payer = new Payer(wallet, 1, { channel: '00'.repeat(16), deposit: '100' }, '2');
		const original = window.fetch;
		let kept, refusals = 0;
		window.fetch = async (path, options) => {
			if (!String(path).includes(payer.path)) return original(path, options);
			const promise = JSON.parse(options.body);
			if (!kept || Number(promise.cum) > Number(kept.cum)) kept = promise;
			if (promise.cum === '0') return Response.json({ ...kept, count: '0', price: String(2 - refusals % 2) });
			refusals++;
			return Response.json({ status: 402, detail: 'the price has changed' }, { status: 402 });
		};
		await payer.resume();
		await payer.pay().catch(() => {});
		return kept.cum`))
}
