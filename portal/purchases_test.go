// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/safecsv"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// openPurchasesInFreshClients continues the auction test, in which bob won access to two devices. The first of these
// devices is offline. Bob buys access to a third device with an unknown password. A fresh browser and the command must
// then be able to open all three purchases with only bob's key.
func (w *testMarket) openPurchasesInFreshClients(t *testing.T, g *testPortal, won []*plug) {
	bought := w.newPlug(g, 9)
	bought.Title, bought.Unit = "Heat pump", "VA"
	for _, p := range []*plug{won[0], bought} {
		p.Hour, p.Pause = 100, 10*time.Millisecond
		p.start()
	}
	bob, err := client.New(g.url).Account(t.Context(), w.seeds["bob"])
	require.NoError(t, err)
	_, err = bob.Send(t.Context(), &market.AccessBuy{
		Topic: feed.ID(uint32(w.genesisFile.Chain), bought.id, feed.Live), Units: 1, MaxTotal: 100,
		Cred: bytes.Repeat([]byte{1}, market.SealedSize),
	})
	require.NoError(t, err)

	var listed []Bought
	buyer := Buyer{Portal: g.url, Key: w.seeds["bob"], Ready: func(b Bought) { listed = append(listed, b) }}
	require.NoError(t, (&Access{Buyer: buyer, Device: won[1].id}).Run(t.Context()))
	buyer.Save = filepath.Join(t.TempDir(), "all.csv")
	stop := w.run((&Purchases{Buyer: buyer}).Run)
	testenv.Eventually(t, "the command saves all purchases", func() bool {
		saved, _ := os.ReadFile(buyer.Save)
		return !slices.ContainsFunc([]*plug{won[0], won[1], bought}, func(p *plug) bool {
			return !bytes.Contains(saved, fmt.Appendf(nil, "%x", p.id))
		})
	})
	require.NoError(t, stop())
	require.Len(t, listed, 4)

	b := g.signIn(t, w.seeds["bob"])
	for _, x := range listed {
		require.NotEmpty(t, x.Unit)
		want := fmt.Sprintf(`^%s %s %s %s time,device,value\n\S+Z,%x,[\d.]+\n`, x.Broker, x.Topic, x.Password, x.Unit, x.Device)
		require.Regexp(t, want, b.Eval(fmt.Sprintf(`
			const part = name => document.querySelector('#passwords li:has([href$="%x"]) .' + name);
			await until(() => part('plot')?.dataset.points > 1);
			let file;
			URL.createObjectURL = blob => { file = blob; };
			HTMLAnchorElement.prototype.click = () => {};
			part('save').click();
			return [...['server', 'topic', 'password', 'unit'].map(n => part(n).textContent), await file.text()].join(' ')`,
			x.Device)))
	}
	for _, cell := range []string{"=1+1", "-1.5e3", "+SUM(A1,A9)", " @x", "'=1", "1;=2\n-x", "\x01\"=1", "-", "é=1"} {
		require.Equal(t, safecsv.Cell(cell)+"\n",
			b.Eval(fmt.Sprintf(`return (await import('/static/csv.js')).csvLine([%q])`, cell)))
	}
	b.Screenshot("wallet")

	for p, want := range map[*plug]string{won[0]: "already covers", bought: "You have access until"} {
		b.Go(fmt.Sprintf("/devices/%x", p.id))
		b.Click("form.buy:not([hidden]) button")
		b.Wait("#told", want)
		b.Eval(`await until(() => document.querySelector('#free-chart canvas') && document.querySelector('.plot canvas'))`)
	}
	b.Screenshot("device")
	w.requireBalancesByName(g, map[string]string{"bob": "8050"})
}
