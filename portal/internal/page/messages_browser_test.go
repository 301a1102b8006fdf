// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestBidUpdatesKeepTheAnswerInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	t.Parallel()
	f := newFixture(t)
	f.populate()
	tab := f.openTab(f.newPortalHandler(), buyer)
	tab.Go("/")
	tab.Fill(`.bid input[data-title="Workshop saw"]`, 950)
	tab.Fill(`.bid input[data-title="Freezer"]`, 1000)
	tab.Click("#batch button")
	tab.Wait("#told", "1 bid placed")
	f.tickTo(390 * second)
	told := tab.Wait("#told", "Workshop saw: revealed")
	require.Contains(t, told, "Keep a page")
	require.Contains(t, told, "Freezer: refused")
	tab.Screenshot("bids")

	// Bids also advance on a page that has no message box.
	tab.Go("/operator")
	f.tickTo(9 * 60 * second)
	tab.Eval(`const { load } = await import('/static/keys.js');
		await until(async () => Object.values(await load('bids'))[0].state.startsWith('won'))`)
}

func TestVoidOfferAsksForANewLinkInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	t.Parallel()
	f := newFixture(t)
	saw := f.addDevice("Saw", 0, 0, 1, 900)
	tab := f.openTab(f.newPortalHandler(), buyer)
	offer := func() string {
		return "/wallet#draft=" + tab.Eval(fmt.Sprintf(`const { pair, hex } = await import('/static/keys.js');
			const key = await pair('Ed25519', '%x', ['sign']), seller = { publicKey: hex(key.publicKey), sign: key.privateKey };
			const { draft } = await import('/static/send.js');
			return await draft(seller, 'ownershipTransfer', { device: '%x', prevLink: '%x', to: %d, price: 5 })`,
			seedOf(owner), saw, f.head(saw), buyer))
	}
	const remedy = "Ask the seller for a new link"
	void := offer()
	tab.Go(void)
	tab.Wait("#offer", "Saw")
	f.do(owner, &market.Transfer{To: rival, Amount: 1})
	tab.Click("#offer button")
	require.NotContains(t, tab.Wait("#told", remedy), "nonce")
	tab.Screenshot("void-offer")
	tab.Go(void)
	tab.Wait("#told", remedy)
	valid := offer() // creating a new offer makes the portal delete the invalidated offer
	tab.Go(void)
	tab.Wait("#told", remedy)
	tab.Eval(fmt.Sprintf(`location.href = %q`, valid)) // only the fragment changes
	tab.Click("#offer button")
	tab.Wait("#told", "is yours now")
	tab.Go(valid)
	tab.Wait("#told", "already own")
}

func TestKeyReplacementSettlesChannelsInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	t.Parallel()
	f := newFixture(t)
	f.addDevice("Saw", 0, 0, 1, 900)
	seed := [32]byte{0, 0xD0}
	const account = 100
	f.do(1, &market.AccountOpen{Key: f.scheme.Public(seed), Scheme: market.SchemeEd25519},
		market.Signer{Role: market.RoleNewKey, Seed: seed})
	f.do(buyer, &market.Transfer{To: account, Amount: 600})
	tab := f.openTab(f.newPortalHandler(), owner)
	tab.Look("/owner?account=3", 1280, fmt.Sprintf(`const { pair, hex } = await import('/static/keys.js');
		const key = await pair('Ed25519', '%x', ['sign']), device = { publicKey: hex(key.publicKey), sign: key.privateKey };
		await (await import('/static/send.js')).send(device, 'channelOpen', { payee: 5, deposit: 600, settleMs: %d })`,
		seed, hour))
	tab.Click("details:has(.rekey) summary")
	for _, want := range []string{"key is replaced", "already has this key"} {
		tab.Eval(`const chosen = new DataTransfer();
			chosen.items.add(new File(['ab'.repeat(32)], 'new.key'));
			document.querySelector('[name=newKey]').files = chosen.files`)
		tab.Click(".rekey > button")
		tab.Wait("#told", want)
		tab.Wait("#told", "up to 600 tokens to account 5 until 14 Mar 2026")
	}
	tab.Screenshot("replaced-key")
	f.tickTo(2 * hour)
	f.Ledger.View(func(v *ledger.View) {
		a, _ := v.Account(account)
		require.EqualValues(t, 600, a.Balance)
	})
}
