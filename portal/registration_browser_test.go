// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func chooseFile(tab *browser.Tab, field, content string) {
	tab.Eval(fmt.Sprintf(`const chosen = new DataTransfer();
		chosen.items.add(new File([%q], 'file'));
		document.querySelector('[name=%s]').files = chosen.files;
		return ''`, content, field))
}

// An owner registers a certified device, sets its terms and replaces its key. In its first auction, the highest bidder
// does not pay, and the win passes to a bidder on the page.
func TestRegistrationInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	skipIfShort(t)
	w := newTestMarket(t, nil)
	g := w.startPortal(0, envPortalNoClock+"=1")
	w.setLedgerTime(g, uint64(time.Since(time.Unix(0, w.Origin)).Milliseconds())+1000)
	plug := w.newPlug(g, 1)
	plug.Maker, plug.Title, plug.Hour, plug.Least, plug.Lat, plug.Lon = nil, "", 0, 0, 0, 0
	key := auth.RealApp().Public(plug.Key)
	maker := Maker{User: User{Portal: g.url, Key: w.seeds["maker"]}}
	issued, err := maker.Certify(t.Context(), "", key)
	require.NoError(t, err)
	certificate, err := json.Marshal(issued)
	require.NoError(t, err)

	owner, device := formatDecimal(w.wallet("alice").Account), fmt.Sprintf("/v1/devices/%x", market.DeviceID(key))
	alice := g.signIn(t, w.seeds["alice"])
	alice.Go("/owner?account=" + owner)
	alice.Fill("[name=title]", "Workshop plug")
	alice.Fill("[name=lat]", -33.869)
	alice.Fill("[name=lon]", 151.209)
	alice.Fill("[data-attribute]", 2300)
	alice.Screenshot("owner-register")
	for _, step := range []struct {
		certificate string
		key         [32]byte
		want        string
	}{
		{"{}", plug.Key, "not a valid device certificate"},
		{string(certificate), w.seeds["alice"], "does not match the certificate"},
		{string(certificate), plug.Key, "Workshop plug is registered"},
	} {
		chooseFile(alice, "certificate", step.certificate)
		chooseFile(alice, "deviceKey", fmt.Sprintf("%x\n", step.key))
		alice.Click(".register button")
		alice.Wait("#told", step.want)
	}
	alice.Fill("[name=least]", 400)
	alice.Fill("[name=term]", 2)
	alice.Fill("[name=rate]", 30)
	alice.Click(".offer button")
	alice.Wait("#told", "from 400 tokens for 2 days; an hour of live data costs 30 tokens")
	alice.Click("details:has(.describe) summary")
	alice.Fill(".describe [data-attribute]", 3600)
	alice.Click(".describe button")
	alice.Wait("#told", "attributes are saved")
	alice.Click("details:has(.rekey) summary")
	alice.Screenshot("owner")
	saved := alice.Eval(`let file;
		URL.createObjectURL = blob => { file = blob; };
		HTMLAnchorElement.prototype.click = () => {};
		document.querySelector('[name=generate]').click();
		return await file.text()`)
	for _, step := range [][2]string{{string(certificate), "not a valid key file"}, {saved, "key is replaced"}} {
		chooseFile(alice, "newKey", step[0])
		alice.Click(".rekey > button")
		alice.Wait("#told", step[1])
	}
	_, err = hex.Decode(plug.Key[:], []byte(saved[:64]))
	require.NoError(t, err)
	plug.start()
	require.Subset(t, g.get(device), map[string]any{
		"owner": owner, "oem": formatDecimal(w.wallet("maker").Account), "lat": -33869.0, "lon": 151209.0,
	})
	access := Access{Buyer: Buyer{Portal: g.url, Key: w.seeds["provider"]}, Device: plug.id, For: time.Hour}
	require.NoError(t, access.Run(t.Context()))
	alice.Click("[name=hourly]")
	alice.Click(".offer button")
	alice.Wait("#told", "hourly sale has stopped")
	require.ErrorContains(t, access.Run(t.Context()), "has stopped selling")

	const search = "/?min.max_watts=3000"
	bob := g.signIn(t, w.seeds["bob"])
	bob.Go(search)
	bob.Wait(".good", "Workshop plug")
	bob.Fill(".bid input", 600)
	bob.Eval(`document.querySelector("#batch details").open = true`)
	bob.Click("[name=bond]")
	bob.Click("#batch button")
	bob.Wait("#told", "your bond of 400 tokens")
	id, err := ParseID(g.get(device)["liveAuction"].(string))
	require.NoError(t, err)
	auction := fmt.Sprintf("/v1/auctions/%x", id)
	rival, err := client.New(g.url).Account(t.Context(), w.seeds["provider"])
	require.NoError(t, err)
	sealed := market.BidCommitment(uint32(w.genesisFile.Chain), id, rival.Number, 900, market.Hash{})
	_, err = rival.Send(t.Context(), &market.BidCommit{Auction: id, Commitment: sealed, Lock: 400})
	require.NoError(t, err)
	w.setLedgerTime(g, g.getNumber(auction, "commitUntil"))
	_, err = rival.Send(t.Context(), &market.BidReveal{Auction: id, Amount: 900})
	require.NoError(t, err)
	bob.Wait("#told", "Workshop plug: revealed")
	w.setLedgerTime(g, g.getNumber(auction, "revealUntil"))
	require.Equal(t, rival.Number, g.getNumber(auction, "candidate"))
	w.setLedgerTime(g, g.getNumber(auction, "deadline"))
	bob.Go(search) // a page checks its bids as soon as it loads
	bob.Wait("#told", "won at 600 tokens")
	require.Equal(t, w.wallet("bob").Account, g.getNumber(auction, "winner"))
	w.requireSupplyConserved(g)
}
