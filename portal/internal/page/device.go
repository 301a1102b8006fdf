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

// eventsShown limits the events on a page, and readingsShown the readings in a table.
const (
	eventsShown   = 12
	readingsShown = 10
)

// topic is a data stream that a device offers.
type topic struct {
	ID, Price, Unit   string
	Free              bool
	UnitPrice, UnitMS uint64
	MinUnits          uint16 // 1 or more
}

type reading struct {
	Time  displayTime
	Value string
	Unit  string
}

type ownerRow struct {
	Owner namedAccount
	Since displayTime
	Price string
}

// devicePage is the template data of a device's page.
type devicePage struct {
	device
	Reputation string // the owner's reputation
	Withheld   string
	Attributes []string
	Topics     []topic
	Readings   []reading // the newest first
	Free       preview
	Curve      *chart
	Maker      namedAccount
	Owners     []ownerRow // the current owner first
	News       []activityItem
	Software   *software
	Calls      callOffer
	Payers     *channelPayers // set only if CallsOnly is
	// Station is set if the device has a charging tariff, and Insurable if the ledger accepts insurance policies.
	Station, Insurable bool
	// Hireable is set if a buyer can post a service that requires a minimum uptime of the device's readings.
	Hireable bool
}

func (s *server) serveDevice(w http.ResponseWriter, r *http.Request) {
	id, found := parseID(r.PathValue("device"))
	var x devicePage
	if found {
		s.ledger.View(func(v *ledger.View) {
			if found = s.fillDevicePage(v, &sectorPageContext{Path: r.URL.Path, query: r.URL.Query()}, id, &x); found {
				x.Calls = s.callOffer(v, r, id, maxListedRoutes)
			}
		})
	}
	if !found {
		s.notFound(w, r, "There is no such device. If it is new, it may still be pending: try again in a moment.")
		return
	}
	x.Withheld = s.withheldKeyNote(x.Owner.Account)
	x.News = s.recentActivity(func(e *ledger.Event) bool { return e.Device == id })
	s.render(w, r, http.StatusOK, "device", x.Title, "2s", &x)
}

func (s *server) fillDevicePage(v *ledger.View, in *sectorPageContext, id market.ID, x *devicePage) bool {
	d, ok := v.Device(id)
	if !ok {
		return false
	}
	x.device, x.Maker = s.deviceOf(v, id, &d), s.namedAccount(d.OEM)
	x.Software, x.Insurable = softwareOf(v, in, id, &d), v.Tier2On()
	x.Free = s.previewOf(id, &d)
	if x.CallsOnly {
		x.Payers = s.payersOf(v, &d)
	}
	x.Hireable = v.Param(market.RulesVersion) >= holdCostRulesVersion && !d.Revoked && x.Free.Broker != ""
	_, x.Station = v.Tariff(id)
	owner, _ := v.Account(d.Owner)
	for _, a := range d.Attrs {
		x.Attributes = append(x.Attributes, fmt.Sprintf("%s %s", nameOf(s.options.Vocabulary.Attributes, "attribute", int64(a.Key)), groupDigits(uint64(a.Value))))
	}
	x.Reputation = formatReputation(&owner)
	for _, topicID := range v.Topics[id] {
		if t, ok := v.Topic(topicID); ok && (t.Kind == market.Public || isOnOffer(&t)) {
			x.Topics = append(x.Topics, topic{
				hex.EncodeToString(topicID[:]), formatTokens(t.UnitPrice) + " " + formatPerUnit(t.UnitMS), unitsLabel(t.UnitMS),
				t.Kind == market.Public, t.UnitPrice, t.UnitMS, max(t.MinUnits, 1),
			})
		}
	}
	all := v.Readings(id)
	x.Curve = chartOf(all)
	for _, r := range slices.Backward(all[max(0, len(all)-readingsShown):]) {
		x.Readings = append(x.Readings, reading{s.displayTime(r.Time), formatSigned(r.Value), nameOf(s.options.Vocabulary.Units, "unit", int64(r.Unit))})
	}
	for _, l := range slices.Backward(v.OwnerChain(id).Links) {
		h := ownerRow{Owner: s.namedAccount(l.To), Since: s.displayTime(l.Time)}
		if l.Price > 0 {
			h.Price = formatTokens(l.Price)
		}
		x.Owners = append(x.Owners, h)
	}
	return true
}
