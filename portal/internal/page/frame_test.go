// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestAccountSummary(t *testing.T) {
	f := newFixture(t)
	f.Handler.(*server).options.AccountName = func(a uint64) string { return map[uint64]string{1: "ada", buyer: "x"}[a] }
	d, _ := f.deviceRecord(f.addDevice("olga", 0, 0, 1, 0))
	f.do(1, &market.AccountOpen{Key: d.Key, Scheme: market.SchemeEd25519},
		market.Signer{Role: market.RoleNewKey, Seed: [32]byte{0, 0xD0}})
	for _, c := range [][2]string{
		{"account=4", `{"name": "boris", "balance": "12000"}`},
		{"account=1", `{"name": "ada", "balance": "12000"}`},
		{"account=5", `{"name": "account 5", "balance": "12000"}`},
		{fmt.Sprintf("key=%x", d.Key), `{"name": "olga (account 100)", "balance": "0"}`},
		{"account=99", "null"},
		{"key=00", "null"},
	} {
		require.JSONEq(t, c[1], f.get(http.StatusOK, "/account.json?"+c[0]), c[0])
	}
}

func TestSlotsAreShownAsTimes(t *testing.T) {
	f := newFixture(t)
	for number, want := range map[uint64]string{
		uint64(origin.Unix()) + 7200: "11:00:00 UTC", 7: "Slot 7", math.MaxUint64: "Slot 18446744073709551615",
	} {
		f.do(1, &market.SlotOpen{Market: 1, Slot: number, Gate: hour, Floor: 5, Cap: 40})
		require.Contains(t, f.read("/energy"), want+" market 1 |")
	}
	require.Contains(t, f.read("/energy"), "opened the 11:00:00 UTC slot of market 1")
}

// fillFrontPage registers the given number of devices, and gives each an hour of one-minute means for its preview
// chart.
func (f *fixture) fillFrontPage(devices int32) {
	for i := range devices {
		f.addDevice(fmt.Sprint("Sensor ", i), 47000+i%97, 8000+i%89, 1, 100)
	}
	means := make([]feed.Mean, 60)
	for i := 1; i < len(means); i++ {
		means[i] = feed.Mean{Time: means[i-1].Time + 60, Value: math.Sin(float64(i))}
	}
	f.Handler.(*server).options.Means = func(market.ID) []feed.Mean { return means }
}

// The download size of a full front page does not depend on the number of devices.
func TestFrameAndPageWeightInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.fillFrontPage(maxCards + 1)
	got := strings.Split(browser.Open(t, f.newPortalHandler()).Look("/", 390, fmt.Sprintf(`
		const text = selector => document.querySelector(selector)?.textContent.trim();
		await until(() => text('.checking .check'));
		const loaded = performance.getEntries().filter(e => e.decodedBodySize);
		const weight = [...new Map(loaded.map(e => [e.name, e.decodedBodySize])).values()].reduce((a, b) => a + b);
		await (await import('/static/keys.js')).keep('%x');
		document.getElementById('told').textContent = 'Signed in.';
		await until(() => text('#header-account b'));
		const local = (await import('/static/times.js')).localizer('America/New_York');
		const times = ['09:01:10 UTC', '02:00:00 UTC', '15 Mar 2026, 01:00 UTC', 'until 1 Jan 2027, 00:30 UTC'];
		return [
			weight, text('#header-account'), text('#state time'),
			...times.map(t => local(t, new Date('2026-03-14T09:00Z'))),
		].join('|')`, seedOf(buyer))), "|")
	require.Equal(t, []string{
		"boris 12,000 tokens", "09:01:00", "05:01:10", "13 Mar 2026, 22:00", "21:00", "until 31 Dec 2026, 19:30",
	}, got[1:])
	weight, err := strconv.Atoi(got[0])
	require.NoError(t, err)
	require.Less(t, weight, 300_000)
}
