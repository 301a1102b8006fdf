// SPDX-License-Identifier: Apache-2.0

package page

import (
	"archive/zip"
	"bytes"
	"encoding/hex"
	"fmt"
	"image"
	"image/png"
	"io/fs"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// newHiringFixture has a provider, olga, with a camera near 33.9° S, 70.6° W and another one far away. Boris owns
// nothing. The maker audits, and both the maker and the rival vote.
func newHiringFixture(t *testing.T, rules uint8) *fixture {
	f := newFixtureWithRules(t, rules, func(g *market.Genesis) {
		roles := map[uint64]uint16{owner: market.Provider, maker: market.Auditor | market.Voter, rival: market.Voter}
		for i := range g.Accounts {
			a := &g.Accounts[i]
			a.Org, a.Roles = uint32(a.ID), a.Roles|roles[a.ID]
		}
	})
	f.Handler.(*server).options.Vocabulary.Classes = map[string]int64{"camera": 1}
	f.addDevice("<i>Gate", -33_900, -70_600, 0, 0)
	f.addDevice("<i>Abroad", 47_000, 8000, 0, 0)
	return f
}

func (f *fixture) latestFrame(_, _ market.ID) (feed.Frame, bool) {
	if frame := f.frame.Load(); frame != nil {
		return *frame, true
	}
	return feed.Frame{}, false
}

func (f *fixture) onlyService() (id market.ID, s market.Service) {
	f.Ledger.View(func(v *ledger.View) {
		require.Len(f, v.Services, 1)
		id = v.Services[0]
		s, _ = v.Service(id)
	})
	return id, s
}

// download clicks an element and returns the file that the browser would save.
func (f *fixture) download(tab *browser.Tab, selector string) []byte {
	file, err := hex.DecodeString(tab.Eval(fmt.Sprintf(`let saved;
		HTMLAnchorElement.prototype.click = function () { saved = this.download && blobs.get(this.href); };
		document.querySelector(%q).click();
		return (await import('/static/keys.js')).hex(await (await until(() => saved)).arrayBuffer())`, selector)))
	require.NoError(f, err)
	return file
}

// watchAndSave publishes two images, which the client sees and saves, and then a corrupt one.
func (f *fixture) watchAndSave(client *browser.Tab) {
	client.Eval(`const create = URL.createObjectURL;
		window.blobs = new Map();
		URL.createObjectURL = blob => { const url = create(blob); blobs.set(url, blob); return url; }`)
	var images [2]bytes.Buffer
	for i := range images {
		require.NoError(f, png.Encode(&images[i], image.NewGray(image.Rect(0, 0, 1280+i, 720))))
		f.frame.Store(&feed.Frame{Image: images[i].Bytes(), Captured: uint64(91+i) * second, Arrived: uint64(91+i)*second + 40})
		client.Wait("#frames", fmt.Sprintf("Provider olga Size %d × 720 Delay 40 ms", 1280+i))
	}
	client.Eval(`await until(() => document.querySelector('#frames img').naturalWidth === 1281)`)
	require.Equal(f, images[1].Bytes(), f.download(client, "#save-frame"))
	all := f.download(client, "#save-frames")
	archive, err := zip.NewReader(bytes.NewReader(all), int64(len(all)))
	require.NoError(f, err)
	require.Len(f, archive.File, len(images))
	for i := range images {
		saved, err := fs.ReadFile(archive, fmt.Sprintf("20260314T09013%d.000Z.png", 1+i))
		require.NoError(f, err)
		require.Equal(f, images[i].Bytes(), saved)
	}
	f.frame.Store(&feed.Frame{Image: []byte("\xff\xd8\xff<svg>"), Arrived: 93 * second})
	client.Wait("#frame-status", "the provider sent an invalid image")
}

func TestHireACameraInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newHiringFixture(t, market.MaxRules())
	client, provider := f.openTab(f.newPortalHandler(), buyer), f.openTab(f.newPortalHandler(), owner)
	client.Go("/services")
	client.Click("#service-form summary")
	client.Fill("[name=minLat]", -34)
	client.Click("#post-service button")
	client.Wait("#told", "Enter all four edges")
	client.Click("[name=fit]")
	client.Fill("[name=maxLat]", -35)
	client.Wait("#district-help", "South must not exceed North")
	client.Fill("[name=maxLat]", -33)
	client.Wait("#district-help", "in this district: 1 of 2")
	client.Screenshot("hire")
	client.Click("#post-service button")
	client.Wait("#told a", "Open the service")
	id, s := f.onlyService()
	require.Equal(t, market.BBox{MinLat: -33_900, MaxLat: -33_000, MinLon: -70_600, MaxLon: 8000}, s.District)
	require.Equal(t, feed.WantFrames(market.ID{}, 720), s.SpecHash)

	path := fmt.Sprintf("/services/%x", id)
	provider.Go(path)
	provider.Wait("#offer-service", "<i>Abroad: outside the district")
	provider.Click("#offer-service button")
	provider.Wait("#told", "You offer 15 tokens")
	provider.Wait("#frame-status", "Only the client, boris,")
	f.tickTo(90 * second)
	client.Go(path)
	client.Wait("#frame-status", "no frame has arrived")
	f.watchAndSave(client)

	f.tickTo(120 * second)
	f.do(maker, &market.UptimeReport{Service: id, TotalMS: 30 * second, DelayMS: 40, Cause: market.CauseResolution})
	provider.Wait("#notice", "You are the provider.")
	provider.Click("#notice button")
	client.Wait("#provider-3", "Serving its notice Device <i>Gate")
	client.Wait("#epoch-0", "Failed the resolution was too low")
	require.Equal(t, "true", client.Eval("return document.documentElement.scrollWidth <= innerWidth"))
	provider.Screenshot("offer")
	client.Click("#notice button")
	client.Wait("#told", "You gave notice")
	f.tickTo(150 * second)
	client.Wait("#frame-status", "The service has ended.")
}

func TestDemandUptimeInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixtureWithRules(t, holdCostRulesVersion, func(g *market.Genesis) {
		a := &g.Accounts[slices.IndexFunc(g.Accounts, func(a market.GenesisAccount) bool { return a.ID == maker })]
		a.Org, a.Roles = 1, a.Roles|market.Auditor
	})
	sensor := f.addDevice("<i>Boiler", 0, 0, 0, 0)
	client, seller := f.openTab(f.newPortalHandler(), buyer), f.openTab(f.newPortalHandler(), owner)
	client.Go(fmt.Sprintf("/services?demand=%x", sensor))
	client.Fill("[name=epochs]", 120)
	client.Fill("[name=stake]", 5001)
	client.Wait("#post-service output", "a deposit of 6 tokens for the hold cost of 2 tokens per started hour")
	require.Equal(t, "86400", client.Eval("return document.querySelector('[name=seconds]').max"))
	client.Screenshot("demand")
	client.Click("#post-service button")
	client.Wait("#told", "If the owner accepts")
	id, s := f.onlyService()
	require.True(t, feed.HiresSensor(&s))
	require.EqualValues(t, 6, s.Deposit)
	require.Contains(t, f.read("/services"), "Boiler for boris Waiting for the owner")

	seller.Go(fmt.Sprintf("/services/%x", id))
	seller.Click("#offer-service button")
	seller.Wait("#told", "You offer 15 tokens")
	f.tickTo(120 * second)
	f.do(maker, &market.VerdictAbstain{Service: id})
	seller.Wait("#epoch-0", "provider fined 2 tokens")
	require.Equal(t, "true", seller.Eval("return document.documentElement.scrollWidth <= innerWidth"))
	seller.Screenshot("sensor-service")
}

func TestPostUnderOlderRulesInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	for _, rules := range []uint8{4, 5} {
		f := newHiringFixture(t, rules)
		tab := f.openTab(f.newPortalHandler(), owner)
		tab.Go("/services")
		tab.Click("#service-form summary")
		tab.Click("#post-service button")
		tab.Wait("#told", "Your requirements are posted")
		id, _ := f.onlyService()
		page := f.get(http.StatusOK, fmt.Sprintf("/services/%x", id))
		require.Contains(t, page, `data-roles=""`)
		require.Contains(t, page, "An offer cannot be withdrawn.")
	}
}

func TestServicePageShowsVotersAndQuorum(t *testing.T) {
	f := newHiringFixture(t, market.MaxRules())
	id := market.ID(f.do(buyer, &market.ServicePost{
		Hire: true, Resolution: 720, Mechanism: market.Voting, PriceMax: 10, EpochMS: 30 * second, Epochs: 9, Budget: 90,
	}))
	path := fmt.Sprintf("/services/%x", id)
	require.Contains(t, f.read("/services"), "Waiting for voters")
	for _, voter := range []uint64{maker, rival} {
		f.do(voter, &market.StakeDeposit{Amount: 100})
		f.do(voter, &market.VoterEnrol{Service: id})
	}
	f.do(owner, &market.ProviderOffer{Service: id, Device: f.devices[0], Price: 10, TTLEpochs: 9})
	f.tickTo(90 * second)
	for _, p := range []string{"/services", path} {
		require.Contains(t, f.read(p), "2 enrolled, quorum 2")
		require.NotContains(t, f.get(http.StatusOK, p), "<i>")
	}
	require.Contains(t, f.get(http.StatusOK, path), `data-roles="client:4 active:3 voter:2 voter:5 "`)
	f.do(owner, &market.ServiceNotice{Service: id})
	f.tickTo(120 * second)
	f.tickTo(150 * second)
	for _, want := range []string{"the votes reached no quorum 0 of 2 votes cast, quorum 2", "olga left after giving notice"} {
		require.Contains(t, f.read(path), want)
	}
}
