// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Alice posts requirements and two providers offer. The cheaper one passes an epoch, is too slow in the next, and is
// slashed and replaced. The test sets the ledger's time and signs the auditor's reports; package agent tests how they
// are measured.
func TestVerifiedServiceInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	skipIfShort(t)
	w := newTestMarket(t, func(f *founding.File) { addProviderRole(f, "bob") })
	g := w.startPortal(0, envPortalNoClock+"=1")
	camera := w.newPlug(g, 1)
	camera.Title = "Garden camera"
	camera.start()
	camera.stop()
	const epochMS = 30_000
	begin := uint64(time.Since(time.Unix(0, w.Origin)).Milliseconds()) + 1000
	w.setLedgerTime(g, begin)

	alice := g.signIn(t, w.seeds["alice"])
	alice.Go("/services")
	alice.Click("#service-form summary")
	alice.Fill("[name=device]", fmt.Sprintf("%x", camera.id))
	alice.Fill("[name=resolution]", 1080)
	alice.Fill("[name=delay]", 500)
	alice.Fill("[name=uptime]", 99.5)
	alice.Fill("[name=epochs]", 4)
	for _, step := range []struct {
		price, interval int
		want            string
	}{
		{50, 10, "at least 4 data intervals"},
		{20_000, 2, "This needs 80,013 tokens, but you have 50,000 tokens."},
		{50, 2, "posted, with 213 tokens locked"},
	} {
		alice.Fill("[name=price]", step.price)
		alice.Fill("[name=interval]", step.interval)
		alice.Click("#post-service button")
		alice.Wait("#told", step.want)
	}
	owner := w.wallet("alice")
	id := market.ServiceID(owner.Chain, owner.Account, g.getNumber("/v1/accounts/"+formatDecimal(owner.Account), "nonce"))
	path := fmt.Sprintf("/services/%x", id)
	require.Subset(t, g.get("/v1"+path), map[string]any{
		"specHash": fmt.Sprintf("%x", feed.WantFrames(camera.id, 1080)), "delayMs": 500.0, "uptimeBps": 9950.0,
		"mechanism": "uptime", "auditor": formatDecimal(w.wallet("auditor").Account), "intervalMs": "2000", "hystBps": 1000.0,
	})

	for _, offer := range []struct {
		name         string
		price, stake int
		want         string
	}{
		{"provider", 30, 1000, "You offer 30 tokens per epoch with a stake of 1,000 tokens."},
		{"bob", 45, 900, "900 tokens moved from your balance"},
	} {
		tab := g.signIn(t, w.seeds[offer.name])
		tab.Go(path)
		tab.Fill("[name=price]", offer.price)
		tab.Fill("[name=stake]", offer.stake)
		tab.Click("#offer-service button")
		tab.Wait("#told", offer.want)
		tab.Fill("[name=stake]", 100)
		tab.Click("#offer-service button")
		tab.Wait("#told", "A stake cannot be lowered.")
	}

	alice.Go(path)
	alice.Wait("#service-hint", "Only providers can offer.")
	auditor, err := client.New(g.url).Account(t.Context(), w.seeds["auditor"])
	require.NoError(t, err)
	reportUptime := func(epoch uint32, delay uint16) {
		w.setLedgerTime(g, begin+uint64(epoch+2)*epochMS)
		_, err := auditor.Send(t.Context(),
			&market.UptimeReport{Service: id, Epoch: epoch, UpMS: epochMS, TotalMS: epochMS, DelayMS: delay})
		require.NoError(t, err)
	}
	w.setLedgerTime(g, begin+epochMS)
	reportUptime(0, 500)
	reportUptime(1, 501)
	reportUptime(2, 80)
	alice.Wait("#epoch-2", "bob Passed 100 % good 45 tokens paid")
	alice.Wait("#epoch-1", "provider Failed data arrived late 200 tokens slashed switch to bob")
	alice.Wait("#switch", "bob replaced provider, who failed epoch 1")
	alice.Wait(`#standings .stake[aria-label*="provider 800"][aria-label*="bob 900"]`, "")
	alice.Wait(`#standings .reputation[aria-label*="provider 34.37"][aria-label*="bob 51.56"]`, "")
	require.Equal(t, "390", alice.Eval("return document.documentElement.scrollWidth"))
	alice.Screenshot("service")

	reportUptime(3, 80)
	alice.Go("/services")
	alice.Wait(".services", "Garden camera Ended")
	alice.Click("#service-form summary")
	alice.Screenshot("services")
	w.requireBalancesByName(g, map[string]string{"alice": "49867", "provider": "40030", "auditor": "12"})
}
