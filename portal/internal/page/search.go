// SPDX-License-Identifier: Apache-2.0

package page

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// A page has at most maxCards cards or maxRows rows per table, chosen among maxScannedRecords records.
	maxCards          = 24
	maxRows           = 100
	maxScannedRecords = 1 << 14
)

// searchForm holds the values of the search form.
type searchForm struct {
	Near, Km, Class, MaxPrice string
	Text, Sort                string
	Sale                      bool
	Attributes                []attributeFilter
	caps                      uint32
	class                     int64 // -1 for any
	maxPrice                  uint64
	lat, lon, radiusKm        float64
}

// attributeFilter is the requested range of one device attribute.
type attributeFilter struct {
	Name, Text, Min, Max string
	market.AttrRange
}

// parseAttributeFilters returns a filter for each attribute. An empty filter matches every device. The list is complete
// even after an error, so that the form can be shown again.
func (s *server) parseAttributeFilters(q url.Values) (list []attributeFilter, err error) {
	names := s.options.Vocabulary.Attributes
	for _, name := range slices.Sorted(maps.Keys(names)) {
		l := attributeFilter{Name: name, Text: humanize(name), Min: q.Get("min." + name), Max: q.Get("max." + name)}
		l.AttrRange = market.AttrRange{Key: uint16(names[name]), Max: math.MaxUint32}
		for _, end := range []struct {
			text string
			into *uint32
		}{{l.Min, &l.AttrRange.Min}, {l.Max, &l.AttrRange.Max}} {
			if end.text == "" {
				continue
			}
			n, parseErr := strconv.ParseUint(strings.ReplaceAll(end.text, ",", ""), 10, 32)
			if parseErr != nil {
				err = fmt.Errorf("%q is not a whole number for %s", end.text, l.Text)
			}
			*end.into = uint32(n)
		}
		list = append(list, l)
	}
	return list, err
}

func (l *attributeFilter) matches(d *market.Device) bool {
	if l.Min == "" && l.Max == "" {
		return true
	}
	i := slices.IndexFunc(d.Attrs, func(a market.Attr) bool { return a.Key == l.Key })
	return i >= 0 && d.Attrs[i].Value >= l.AttrRange.Min && d.Attrs[i].Value <= l.AttrRange.Max
}

// formOption is a choice in a form.
type formOption struct {
	Value, Text string
	Chosen      bool
}

// parseSearchForm parses the form. Its error message is shown to the user.
func (s *server) parseSearchForm(q url.Values) (f searchForm, err error) {
	f = searchForm{Near: q.Get("near"), Km: cmp.Or(q.Get("km"), "10"), Class: q.Get("class"), MaxPrice: q.Get("maxPrice"), Sale: q.Get("sale") != "", class: -1, maxPrice: math.MaxUint64}
	f.Text, f.Sort = q.Get("q"), q.Get("sort")
	for _, name := range q["caps"] {
		bit, ok := s.options.Vocabulary.Capabilities[name]
		if !ok {
			return f, fmt.Errorf("unknown capability %q", name)
		}
		f.caps |= 1 << bit
	}
	if f.Attributes, err = s.parseAttributeFilters(q); err != nil {
		return f, err
	}
	if err := f.checkOrder(); err != nil {
		return f, err
	}
	if f.Class != "" {
		n, ok := s.options.Vocabulary.Classes[f.Class]
		if !ok {
			return f, fmt.Errorf("there are no devices of the kind %q here", f.Class)
		}
		f.class = n
	}
	if f.MaxPrice != "" {
		if f.maxPrice, err = strconv.ParseUint(strings.ReplaceAll(f.MaxPrice, ",", ""), 10, 64); err != nil {
			return f, fmt.Errorf("the price %q is not a whole number of tokens", f.MaxPrice)
		}
	}
	if f.Near == "" {
		return f, nil
	}
	lat, lon, hasComma := strings.Cut(f.Near, ",")
	for _, x := range []struct {
		text  string
		into  *float64
		limit float64
	}{{lat, &f.lat, 90}, {lon, &f.lon, 180}} {
		if *x.into, err = strconv.ParseFloat(strings.TrimSpace(x.text), 64); !hasComma || err != nil || !(math.Abs(*x.into) <= x.limit) {
			return f, fmt.Errorf("the place %q is not a latitude and a longitude in degrees, such as 47.37, 8.54", f.Near)
		}
	}
	if f.radiusKm, err = strconv.ParseFloat(f.Km, 64); err != nil || !(f.radiusKm > 0) {
		return f, fmt.Errorf("the distance %q is not a number of kilometres", f.Km)
	}
	return f, nil
}

// distanceKm returns the distance to a device. It uses a flat projection around the search location, which is accurate
// enough for a search.
func (f *searchForm) distanceKm(d *market.Device) float64 {
	const kmPerDegree = 111.2
	north := float64(d.Lat)/1000 - f.lat
	east := math.Remainder(float64(d.Lon)/1000-f.lon, 360) * math.Cos(f.lat*math.Pi/180)
	return kmPerDegree * math.Hypot(north, east)
}

func (f *searchForm) matches(v *ledger.View, d *market.Device) bool {
	return (f.class < 0 || int64(d.Class) == f.class) && d.Caps&f.caps == f.caps &&
		(f.MaxPrice == "" || isForSale(d) && reservePriceOf(v, d) <= f.maxPrice) &&
		(!f.Sale || isForSale(d)) && !slices.ContainsFunc(f.Attributes, func(l attributeFilter) bool { return !l.matches(d) }) &&
		(f.Near == "" || hasPosition(d.Lat, d.Lon) && f.distanceKm(d) <= f.radiusKm)
}

func isForSale(d *market.Device) bool { return d.CheckedIn && !d.Revoked }

// device is a device in a table.
type device struct {
	terms
	ID, Short, Title, Place, Class string
	Abilities                      []string
	Sale, Revoked, ChargingOnly    bool
	Floor, Hour                    string       // the minimum price at auction, and the price of live data
	Live                           *displayTime // the end of bidding in the running auction, if any
	Owner                          namedAccount
	// The fields Least and Rate are unformatted prices, for use in forms. Least is the owner's minimum price. Rate is the
	// hourly price of live data, or 0 if that data is not sold by the hour.
	Least, Rate uint64
	lat, lon    int32
	// CallPrices is empty unless the device sells calls. CallsOnly is set if the device sells calls, but neither sells
	// readings nor lists any readings in its Thing Description.
	CallPrices string
	CallsOnly  bool
}

func (s *server) deviceOf(v *ledger.View, id market.ID, d *market.Device) device {
	x := device{
		ID: hex.EncodeToString(id[:]), Short: shortID(id), Title: s.title(d), Place: formatPosition(d.Lat, d.Lon), Class: s.className(d.Class),
		Abilities: s.capabilityNames(d.Caps), Sale: isForSale(d), Revoked: d.Revoked, Least: max(d.MinPrice, 1), Owner: s.namedAccount(d.Owner), lat: d.Lat, lon: d.Lon,
	}
	if _, ok := v.Tariff(id); ok {
		x.Class, x.ChargingOnly = "charging station", isChargingOnly(v, id)
	}
	if x.terms = s.termsOf(v, id, d); x.Sale {
		x.Floor = formatTokens(x.Reserve) + " for " + x.Term.String()
	}
	if a, ok := v.Auction(d.LiveAuction); ok && v.PhaseOf(d.LiveAuction) == market.PhaseCommit {
		end := s.displayTime(a.CommitUntil)
		x.Live = &end
	}
	if t, ok := cheapestTopic(v, id); ok && !d.Revoked {
		x.Hour = formatTokens(t.UnitPrice) + " " + formatPerUnit(t.UnitMS)
		if milliseconds(t.UnitMS) == time.Hour {
			x.Rate = t.UnitPrice
		}
	}
	if !d.Revoked {
		x.CallPrices = formatCallPrices(s.listingOf(d.TDHash).Routes)
	}
	if x.CallsOnly = x.CallPrices != "" && !x.Sale && x.Hour == "" && s.sensorOf(d.TDHash).Broker == ""; x.CallsOnly {
		x.Heard, x.Silent = "", false
	}
	return x
}

func isOnOffer(t *market.Topic) bool {
	return t.Kind == market.Live && t.UnitMS > 0 && t.Suspended == 0 && t.UnitPrice != market.NotForSale
}

// cheapestTopic returns the device's live topic with the lowest price per unit of time.
func cheapestTopic(v *ledger.View, id market.ID) (best market.Topic, ok bool) {
	rate := func(t *market.Topic) float64 { return float64(t.UnitPrice) / float64(t.UnitMS) }
	for _, topic := range v.Topics[id] {
		if t, exists := v.Topic(topic); exists && isOnOffer(&t) && (!ok || rate(&t) < rate(&best)) {
			best, ok = t, true
		}
	}
	return best, ok
}

// isChargingOnly reports whether a device is a charging station that sells no live data. For such a station, the state
// "checked in" means that it accepts reservations, not that it is offered at auction.
func isChargingOnly(v *ledger.View, id market.ID) bool {
	if _, ok := v.Tariff(id); !ok {
		return false
	}
	_, sells := cheapestTopic(v, id)
	return !sells
}

// deviceCard is a device's card on the front page.
type deviceCard struct {
	device
	Preview      preview
	ReadingPrice uint64 // through a payment channel; 0 if not offered
	// Route is a path that the device sells, and Payers are its customers. Both are set only if CallsOnly is.
	Route  string
	Payers *channelPayers
}

// searchPage is the template data of the front page.
type searchPage struct {
	searchForm
	Problem         string
	query           url.Values
	HoldPrice       uint64
	Classes         []formOption
	Capabilities    []formOption
	Goods           []deviceCard
	Found, Stations string
	Next            string // the URL of the next page
	Map             *deviceMap
	Ledger          string // the ledger's name, if it has one
	// NoDevices is set if the ledger has no device at all, and HubOnly if such a ledger is a hub.
	NoDevices, HubOnly bool
}

func (s *server) serveSearch(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	f, err := s.parseSearchForm(q)
	x := searchPage{
		searchForm: f, query: q, Classes: formOptions(s.options.Vocabulary.Classes, []string{f.Class}),
		Capabilities: formOptions(s.options.Vocabulary.Capabilities, q["caps"]),
	}
	if err != nil {
		x.Problem = err.Error()
		s.render(w, r, http.StatusUnprocessableEntity, "search", "Find data", "", &x)
		return
	}
	shown := s.findDevices(&x)
	s.ledger.View(func(v *ledger.View) {
		for _, m := range shown {
			if d, ok := v.Device(m.id); ok {
				x.Goods = append(x.Goods, s.deviceCardOf(v, m.id, d))
			}
		}
		x.Ledger, _ = s.knownLedger(v.Chain())
		x.NoDevices = v.Devices.Len() == 0
		x.HubOnly = x.NoDevices && exchange.Describe(v.Federation()).Role == fedapi.RoleHub
		if hasVersion5Rules(v) {
			x.HoldPrice = v.Param(market.HoldPrice)
		}
		if n := len(v.Stations); n > 0 {
			x.Stations = pluralize(n, "charging station", "charging stations")
		}
	})
	x.Map = mapOf(x.Goods)
	s.render(w, r, http.StatusOK, "search", "Find data", "5s", &x)
}

// findDevices returns the devices of one page, and sets x.Found and x.Next. It searches the maxScannedRecords devices
// whose IDs follow the ID in the query parameter "after". Unless the results are sorted by ID, the query parameter
// "skip" is the number of matches on earlier pages.
func (s *server) findDevices(x *searchPage) []deviceMatch {
	cursor, more := market.ID{}, ""
	if from, ok := parseID(x.query.Get("after")); ok {
		cursor, more = from, "more "
	}
	var matches []deviceMatch
	s.ledger.View(func(v *ledger.View) {
		all := v.Devices.After(cursor, maxScannedRecords+1)
		if len(all) > maxScannedRecords {
			all = all[:maxScannedRecords]
			x.Next, x.Found = x.link("after", hex.EncodeToString(all[maxScannedRecords-1][:]), "skip"), "At least "
		}
		for _, id := range all {
			if d, ok := v.Device(id); ok && x.matches(v, &d) && !isChargingOnly(v, id) {
				matches = append(matches, x.matchOf(v, id, &d))
			}
		}
	})
	matches = s.narrowAndSort(&x.searchForm, matches)
	sale := uint64(0)
	for _, m := range matches {
		if m.isForSale {
			sale++
		}
	}
	x.Found += fmt.Sprintf("%s, %s of them for sale", pluralize(len(matches), more+"device", more+"devices"), groupDigits(sale))
	skip, _ := strconv.Atoi(x.query.Get("skip"))
	skip = min(max(skip, 0), len(matches))
	switch matches = matches[skip:]; {
	case len(matches) <= maxCards:
		return matches
	case x.Sort == "":
		x.Next = x.link("after", hex.EncodeToString(matches[maxCards-1].id[:]), "skip")
	default:
		x.Next = x.link("skip", strconv.Itoa(skip+maxCards))
	}
	return matches[:maxCards]
}

// link returns the URL of this search with one query parameter set to a new value. The trailing arguments name query
// parameters to remove.
func (x *searchPage) link(name, value string, without ...string) string {
	q := maps.Clone(x.query)
	q.Set(name, value)
	maps.DeleteFunc(q, func(k string, v []string) bool { return v[0] == "" || slices.Contains(without, k) })
	return strings.TrimSuffix("/?"+q.Encode(), "?")
}

// WithClass returns the URL of this search for another device class.
func (x *searchPage) WithClass(class string) string { return x.link("class", class, "after", "skip") }

// Filtered reports whether a field under "Filters" narrows the search.
func (f *searchForm) Filtered() bool {
	return f.MaxPrice != "" || f.Near != "" || f.Sale || f.caps != 0 ||
		slices.ContainsFunc(f.Attributes, func(l attributeFilter) bool { return l.Min != "" || l.Max != "" })
}

func (s *server) deviceCardOf(v *ledger.View, id market.ID, d market.Device) deviceCard {
	g := deviceCard{device: s.deviceOf(v, id, &d), Preview: s.previewOf(id, &d)}
	if g.CallsOnly {
		g.Route, g.Payers = firstPaidPath(s.listingOf(d.TDHash).Routes), s.payersOf(v, &d)
	}
	if s.options.Relay != nil && !d.Revoked {
		if seller := s.options.Relay.Seller(v.State.AccountOf(d.Key)); seller != nil && seller.Price > 0 {
			g.ReadingPrice = seller.Price
		}
	}
	return g
}

// formOptions converts vocabulary names into the choices of a form.
func formOptions(names map[string]int64, chosen []string) (list []formOption) {
	for _, name := range slices.Sorted(maps.Keys(names)) {
		list = append(list, formOption{name, humanize(name), slices.Contains(chosen, name)})
	}
	return list
}
