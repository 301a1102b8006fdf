// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"html"
	"image"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestPriceFilterComparesDisplayedReserve(t *testing.T) {
	f := newFixture(t)
	f.addDevice("Not for sale", 0, 0, 1, 0)
	f.do(owner, &market.DeviceCheckIn{Device: f.addDevice("Hourly", 0, 0, 1, 0), MinPrice: 5, HourPrice: 10})
	f.do(owner, &market.AuctionOpen{
		Device: f.addDevice("Running", 0, 0, 1, 5), Kind: market.FirstPrice, Mode: market.Full, Reserve: 700, Term: hour,
		CommitUntil: hour, RevealUntil: 2 * hour,
	})
	for price, want := range map[int]string{
		699: "No device matches", 700: "from 700 tokens for 1 hour", 7199: "1 device,", 7200: "from 7,200 tokens",
	} {
		require.Contains(t, f.read(fmt.Sprint("/?maxPrice=", price)), want)
	}
}

func TestStationHasCardOnlyIfItSellsData(t *testing.T) {
	f := newFixture(t)
	f.addDevice("Freezer", 0, 0, 1, 5)
	id := f.addDevice("Town hall", 0, 0, 1, 1_000_000)
	f.do(owner, &market.TariffPut{Station: id})
	require.NotContains(t, f.read("/"), "Town hall")
	require.Contains(t, f.read("/"), "1 charging station")
	f.do(owner, &market.TopicPut{Device: id, Kind: market.Live, UnitPrice: 1, UnitMS: hour})
	require.Regexp(t, `(?s)Town hall.*"badge">charging station<`, f.get(http.StatusOK, "/"))
}

func TestCardShowsPreviewBeforeMap(t *testing.T) {
	f := newFixture(t)
	f.addDevice("Freezer", 47000, 8000, 1, 5)
	require.Contains(t, f.read("/"), "No free preview yet")
	f.Handler.(*server).options.Means = func(market.ID) []feed.Mean { return []feed.Mean{{Value: 1998}} }
	require.Regexp(t, `(?s)<b>1,998</b>.*<polyline points="0,16 120,16".*>Freezer</text>`, f.get(http.StatusOK, "/"))
}

func TestMapLabelsDoNotOverlap(t *testing.T) {
	for name, step := range map[string]int32{"one place": 0, "a street": 1, "pole to pole": 7800} {
		var cards []deviceCard
		for i := range int32(maxCards) {
			d := device{Title: strings.Repeat("x", 3*int(i)+1), lat: 90_000 - i*step, lon: 180_000 - 2*i*step}
			cards = append(cards, deviceCard{device: d})
		}
		dots, area := mapOf(cards).Dots, image.Rect(0, 0, mapSize, mapSize)
		require.Equal(t, "x", dots[0].Label, name)
		for i, d := range dots {
			require.True(t, d.In(area) && d.Box.In(area), name)
			for _, other := range dots[:i] {
				require.False(t, d.Box.Overlaps(other.Box), name)
			}
		}
	}
}

// titlesAt returns the titles on all pages of a search.
func (f *fixture) titlesAt(path string) (titles []string) {
	page := f.get(http.StatusOK, path)
	for _, m := range regexp.MustCompile(`<h2><a href="/devices/\w+">(.*?)<`).FindAllStringSubmatch(page, -1) {
		titles = append(titles, m[1])
	}
	if m := regexp.MustCompile(`href="([^"]+)">More devices`).FindStringSubmatch(page); m != nil {
		titles = append(titles, f.titlesAt(html.UnescapeString(m[1]))...)
	}
	return titles
}

func TestSearchByTextAndOrder(t *testing.T) {
	f := newFixture(t)
	f.populate()
	for query, want := range map[string]string{
		"q=SAW+olga":                          "Workshop saw",
		"q=saw+boris":                         "",
		"q=" + shortID(f.devices[2]):          "Freezer",
		"q=switches&sort=name":                "Cellar pump,Kitchen plug",
		"sort=bid":                            "Kitchen plug,Workshop saw,Freezer,Cellar pump",
		"sort=hour&skip=-1":                   "Kitchen plug,Cellar pump,Freezer,Workshop saw",
		"sort=hour&skip=99":                   "",
		"sort=distance&near=47.365,8.56&km=3": "Freezer,Kitchen plug",
	} {
		require.Equal(t, want, strings.Join(f.titlesAt("/?"+query), ","), query)
	}
	for _, query := range []string{"sort=prise", "sort=distance", "q=" + strings.Repeat("x", 201)} {
		f.get(http.StatusUnprocessableEntity, "/?"+query)
	}
	require.NotContains(t, f.get(http.StatusOK, "/?q=%22%3E%3Cimg%3E"), "<img>")
	f.fillFrontPage(maxCards + 3)
	titles := f.titlesAt("/?q=sensor&sort=name")
	require.Len(t, titles, maxCards+3)
	require.IsIncreasing(t, titles)
}
