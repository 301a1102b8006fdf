// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// eventsShown is how many things that happened are on a page, readingsShown how many readings are in a table.
const (
	eventsShown   = 12
	readingsShown = 10
)

// topic is data that a device offers.
type topic struct {
	ID, Price, Unit   string
	Free              bool
	UnitPrice, UnitMS uint64
	MinUnits          uint16 // 1 or more
}

type reading struct {
	Time  moment
	Value string
	Unit  string
}

type hop struct {
	Owner person
	Since moment
	Price string
}

// single is the page of a device.
type single struct {
	device
	Reputation string // of its owner
	Withheld   string
	Attributes []string
	Topics     []topic
	Readings   []reading // the newest first
	Free       preview
	Curve      *chart
	Maker      person
	Owners     []hop // the present one first
	News       []news
	Software   *software
	Calls      callOffer
	// Station says that it has a tariff, and Insurable that the ledger takes covers.
	Station, Insurable bool
	// Hireable is set if a buyer can demand the uptime of its readings.
	Hireable bool
}

func (s *server) device(w http.ResponseWriter, r *http.Request) {
	id, found := idOf(r.PathValue("device"))
	var x single
	if found {
		s.ledger.View(func(v *ledger.View) {
			if found = s.single(v, &scope{Path: r.URL.Path, query: r.URL.Query()}, id, &x); found {
				x.Calls = s.callOffer(v, r, id, maxListedRoutes)
			}
		})
	}
	if !found {
		s.missing(w, r, "There is no such device. If it is new, it may still be pending: try again in a moment.")
		return
	}
	x.Withheld = s.withheld(x.Owner.Account)
	x.News = s.news(func(e *ledger.Event) bool { return e.Device == id })
	s.show(w, r, http.StatusOK, "device", x.Title, "2s", &x)
}

func (s *server) single(v *ledger.View, in *scope, id market.ID, x *single) bool {
	d, ok := v.Device(id)
	if !ok {
		return false
	}
	x.device, x.Maker = s.deviceOf(v, id, &d), s.person(d.OEM)
	x.Software, x.Insurable = softwareOf(v, in, id, &d), v.Tier2On()
	x.Free = s.previewOf(id, &d)
	x.Hireable = v.Param(market.RulesVersion) >= queueRules && !d.Revoked && x.Free.Broker != ""
	_, x.Station = v.Tariff(id)
	owner, _ := v.Account(d.Owner)
	for _, a := range d.Attrs {
		x.Attributes = append(x.Attributes, fmt.Sprintf("%s %s", nameOf(s.o.Vocabulary.Attributes, "attribute", int64(a.Key)), grouped(uint64(a.Value))))
	}
	x.Reputation = reputation(&owner)
	for _, of := range v.Topics[id] {
		if t, ok := v.Topic(of); ok && (t.Kind == market.Public || onOffer(&t)) {
			x.Topics = append(x.Topics, topic{
				hex.EncodeToString(of[:]), tokens(t.UnitPrice) + " " + per(t.UnitMS), units(t.UnitMS),
				t.Kind == market.Public, t.UnitPrice, t.UnitMS, max(t.MinUnits, 1),
			})
		}
	}
	all := v.Readings(id)
	x.Curve = curveOf(all)
	for _, r := range slices.Backward(all[max(0, len(all)-readingsShown):]) {
		x.Readings = append(x.Readings, reading{s.at(r.Time), signed(r.Value), nameOf(s.o.Vocabulary.Units, "unit", int64(r.Unit))})
	}
	for _, l := range slices.Backward(v.OwnerChain(id).Links) {
		h := hop{Owner: s.person(l.To), Since: s.at(l.Time)}
		if l.Price > 0 {
			h.Price = tokens(l.Price)
		}
		x.Owners = append(x.Owners, h)
	}
	return true
}
