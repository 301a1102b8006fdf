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

// scope is what the views of charging, energy, parcels and cover have in common: whose things they show, and whether the ledger has any.
type scope struct {
	// Off says that tier 2 is not switched on, and Old that the rules have to be raised before.
	Off, Old bool
	Now      uint64
	// Fair is set from rules version 5, and HoldPrice is 0 before.
	Fair      bool
	HoldPrice uint64
	// Account, Device and Object narrow the view down, if the address names them. The last one is a slot or a parcel.
	Account, Balance uint64
	Device           *named
	Object           *market.ID
	Path             string
	News             []news

	query url.Values
}

// named is a device with its title.
type named struct {
	ID      market.ID
	Title   string
	Revoked bool
}

func (s *server) named(v *ledger.View, id market.ID) named {
	d, _ := v.Device(id)
	return named{id, s.title(&d), d.Revoked}
}

// family is one of these views. fill returns the body of its page, or why there is none.
type family struct {
	name, title string
	events      []string
	fill        func(*server, *ledger.View, *scope) (body any, missing string)
}

var families = []family{
	{"charging", "Charging", ledger.ChargingEvents, (*server).charging},
	{"energy", "Energy", ledger.EnergyEvents, (*server).energy},
	{"parcels", "Parcels", ledger.ParcelEvents, (*server).parcels},
	{"cover", "Insurance", ledger.CoverEvents, (*server).cover},
}

func (s *server) trade(f family) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		x := &scope{Path: r.URL.Path, query: r.URL.Query()}
		var body any
		var missing string
		s.ledger.View(func(v *ledger.View) {
			if missing = s.narrow(v, x); missing == "" {
				body, missing = f.fill(s, v, x)
			}
		})
		if missing != "" {
			s.missing(w, r, missing)
			return
		}
		x.News = s.news(func(e *ledger.Event) bool { return x.takesIn(e) && slices.Contains(f.events, e.Type) })
		s.show(w, r, http.StatusOK, f.name, f.title, "2s", body)
	}
}

// narrow reads account and device from the address, and says which of them is not there.
func (s *server) narrow(v *ledger.View, x *scope) (missing string) {
	x.Off, x.Old, x.Now = !v.Tier2On(), !v.Tier2Known(), v.Now()
	if x.Fair = fairRules(v); x.Fair {
		x.HoldPrice = v.Param(market.HoldPrice)
	}
	if given := x.query.Get("account"); given != "" {
		x.Account, _ = strconv.ParseUint(given, 10, 64)
		a, ok := v.Account(x.Account)
		if !ok {
			return "There is no account " + oneLine(given) + "."
		}
		x.Balance = a.Balance
	}
	if given := x.query.Get("device"); given != "" {
		id, _ := idOf(given)
		if _, ok := v.Device(id); !ok {
			return "There is no device " + oneLine(given) + "."
		}
		d := s.named(v, id)
		x.Device = &d
	}
	return ""
}

func (x *scope) takesIn(e *ledger.Event) bool {
	return (x.Account == 0 || e.Concerns(x.Account)) && (x.Device == nil || e.Device == x.Device.ID) && (x.Object == nil || e.Object == *x.Object)
}

// choose returns the list that the address asks for: that of an account, that of a device, or the whole one.
func (x *scope) choose(all []market.ID, ofAccount map[uint64][]market.ID, ofDevice map[market.ID][]market.ID) []market.ID {
	switch {
	case x.Account != 0:
		return ofAccount[x.Account]
	case x.Device != nil && ofDevice != nil:
		return ofDevice[x.Device.ID]
	}
	return all
}

func idOf(text string) (id market.ID, ok bool) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(id) {
		return id, false
	}
	return market.ID(b), true
}

// inWords is how the templates write what stands in records.
func (s *server) inWords() template.FuncMap {
	unsigned := func(write func(uint64) string) func(any) string { // fields have all widths
		return func(v any) string { return write(reflect.ValueOf(v).Uint()) }
	}
	return template.FuncMap{
		"grouped": unsigned(grouped), "tokens": unsigned(tokens), "wh": unsigned(wattHours), "signed": signed, "words": words,
		"hex": func(id market.ID) string { return hex.EncodeToString(id[:]) }, "short": short, "at": s.at, "person": s.person,
		"slotStart": s.slotStart,
		"hash":      func(h market.Hash) string { return hex.EncodeToString(h[:]) },
	}
}
