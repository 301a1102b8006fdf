// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/hex"
	"html/template"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// sectorPageContext is the template data that the charging, energy, parcel and insurance pages share: the filters in
// the URL, and the features that the ledger supports.
type sectorPageContext struct {
	// The field Off is true if these markets (tier 2) are disabled. The field Old is true if they can be enabled only
	// after an upgrade to a newer rules version.
	Off, Old bool
	Now      uint64
	// Fair is true if the ledger runs rules version 5 or later. HoldPrice is 0 under earlier versions.
	Fair      bool
	HoldPrice uint64
	// Account, Device and Object are the optional filters in the URL. Object is a slot or a parcel.
	Account, Balance uint64
	Device           *titledDevice
	Object           *market.ID
	Path             string
	News             []activityItem

	query url.Values
}

// titledDevice is a device with its title.
type titledDevice struct {
	ID      market.ID
	Title   string
	Revoked bool
}

func (s *server) titledDevice(v *ledger.View, id market.ID) titledDevice {
	d, _ := v.Device(id)
	return titledDevice{id, s.title(&d), d.Revoked}
}

// sectorPage defines the page of one market sector, such as charging or energy. The function fill returns the page's
// body, or else the message for a 404 page.
type sectorPage struct {
	name, title string
	eventTypes  []string
	fill        func(*server, *ledger.View, *sectorPageContext) (body any, missing string)
}

var sectorPages = []sectorPage{
	{"charging", "Charging", ledger.ChargingEvents, (*server).fillChargingPage},
	{"energy", "Energy", ledger.EnergyEvents, (*server).fillEnergyPage},
	{"parcels", "Parcels", ledger.ParcelEvents, (*server).fillParcelsPage},
	{"cover", "Insurance", ledger.CoverEvents, (*server).fillInsurancePage},
}

func (s *server) sectorHandler(f sectorPage) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		x := &sectorPageContext{Path: r.URL.Path, query: r.URL.Query()}
		var body any
		var missing string
		s.ledger.View(func(v *ledger.View) {
			if missing = s.parseScope(v, x); missing == "" {
				body, missing = f.fill(s, v, x)
			}
		})
		if missing != "" {
			s.notFound(w, r, missing)
			return
		}
		x.News = s.recentActivity(func(e *ledger.Event) bool { return x.includes(e) && slices.Contains(f.eventTypes, e.Type) })
		s.render(w, r, http.StatusOK, f.name, f.title, "2s", body)
	}
}

// parseScope reads the account and the device from the URL. It returns a message if either does not exist.
func (s *server) parseScope(v *ledger.View, x *sectorPageContext) (missing string) {
	x.Off, x.Old, x.Now = !v.Tier2On(), !v.Tier2Known(), v.Now()
	if x.Fair = hasVersion5Rules(v); x.Fair {
		x.HoldPrice = v.Param(market.HoldPrice)
	}
	if given := x.query.Get("account"); given != "" {
		x.Account, _ = strconv.ParseUint(given, 10, 64)
		a, ok := v.Account(x.Account)
		if !ok {
			return "There is no account " + sanitizeLine(given) + "."
		}
		x.Balance = a.Balance
	}
	if given := x.query.Get("device"); given != "" {
		id, _ := parseID(given)
		if _, ok := v.Device(id); !ok {
			return "There is no device " + sanitizeLine(given) + "."
		}
		d := s.titledDevice(v, id)
		x.Device = &d
	}
	return ""
}

func (x *sectorPageContext) includes(e *ledger.Event) bool {
	return (x.Account == 0 || e.Concerns(x.Account)) && (x.Device == nil || e.Device == x.Device.ID) && (x.Object == nil || e.Object == *x.Object)
}

// selectIDs returns the list that the URL selects: an account's, a device's, or the complete list.
func (x *sectorPageContext) selectIDs(all []market.ID, ofAccount map[uint64][]market.ID, ofDevice map[market.ID][]market.ID) []market.ID {
	switch {
	case x.Account != 0:
		return ofAccount[x.Account]
	case x.Device != nil && ofDevice != nil:
		return ofDevice[x.Device.ID]
	}
	return all
}

func parseID(text string) (id market.ID, ok bool) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(id) {
		return id, false
	}
	return market.ID(b), true
}

// templateFuncs returns the functions with which templates format the fields of records.
func (s *server) templateFuncs() template.FuncMap {
	unsigned := func(write func(uint64) string) func(any) string { // accepts unsigned integers of any width
		return func(v any) string { return write(reflect.ValueOf(v).Uint()) }
	}
	return template.FuncMap{
		"grouped": unsigned(groupDigits), "tokens": unsigned(formatTokens), "wh": unsigned(formatWattHours), "signed": formatSigned, "words": humanize,
		"hex": func(id market.ID) string { return hex.EncodeToString(id[:]) }, "short": shortID, "at": s.displayTime, "person": s.namedAccount,
		"slotStart": s.slotStart, "capital": capitalize,
		"hash": func(h market.Hash) string { return hex.EncodeToString(h[:]) },
	}
}
