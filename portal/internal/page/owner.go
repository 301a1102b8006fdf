// SPDX-License-Identifier: Apache-2.0

package page

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// ownersMost is how many owners are offered to choose from.
const ownersMost = 500

// visitor is somebody who has access to data of an owner.
type visitor struct {
	Who    person
	Device device
	Until  moment
	How    string
}

// earned is the income of a month.
type earned struct {
	Month, Sum string
	Parts      []part
}

type part struct{ Source, Amount string }

// incomeSources name the parts of a ledger.Income. The first four have a column even where they brought nothing.
var incomeSources = []string{"Live data", "Auctions", "Services", "Channels", "Charging", "Energy", "Parcels", "Insurance", "Features"}

type holding struct {
	person
	Devices string
}

// property is the page of an owner.
type property struct {
	Owner   person
	Balance string
	// Reputation as an owner and provider, and why it fell last.
	Reputation, Withheld string
	Devices              []device
	Visitors             []visitor
	Months               []earned // the latest first
	Since                moment   // from when on the income is known
	Owners               []holding
	News                 []news
	// Details has the form values by device ID, and those of a new device under "".
	Details            map[string]detailFields
	DeviceCount, Rules uint64
	Samples            bool // the portal supplies devices to register
}

func (s *server) owner(w http.ResponseWriter, r *http.Request) {
	given := r.URL.Query().Get("account")
	if given == "" {
		var x property
		s.ledger.View(func(v *ledger.View) { x.Owners = s.owners(v) })
		s.show(w, r, http.StatusOK, "owner", "Owners", "", &x)
		return
	}
	account, err := strconv.ParseUint(given, 10, 64)
	x, found := property{Owner: s.person(account), Samples: s.o.SampleDevice != nil}, false
	if err == nil {
		s.ledger.View(func(v *ledger.View) { found = s.property(v, account, &x) })
	}
	if !found {
		s.missing(w, r, "There is no account "+oneLine(given)+".")
		return
	}
	x.Withheld = s.withheld(account)
	days, since := s.ledger.Income(account)
	x.Months, x.Since = s.months(days), s.at(since)
	x.News = s.news(func(e *ledger.Event) bool { return e.Concerns(account) })
	s.show(w, r, http.StatusOK, "owner", x.Owner.Name, "5s", &x)
}

// reputation writes what the ledger has from 0 to 10,000.
func reputation(a *market.Account) string { return fmt.Sprintf("%d of 100", a.Rep/100) }

// withheld says in a sentence why the reputation of an owner fell, if it was because of a key that a winner did not get, and that was not
// long ago.
func (s *server) withheld(owner uint64) string {
	last := s.ledger.Recent(1, func(e *ledger.Event) bool { return e.Type == ledger.KeyWithheld && e.Counterparty == owner })
	if len(last) == 0 {
		return ""
	}
	e, title := &last[0], "a device"
	s.ledger.View(func(v *ledger.View) {
		if d, ok := v.Device(e.Device); ok {
			title = s.title(&d)
		}
	})
	return fmt.Sprintf("It fell %s, because %s won the data of %s and did not get the key in time. The money was refunded.", s.at(e.Time).Away(), s.person(e.Account).Name, title)
}

func (s *server) owners(v *ledger.View) (list []holding) {
	for _, account := range slices.Sorted(maps.Keys(v.Owned)) {
		if len(list) == ownersMost {
			break
		}
		list = append(list, holding{s.person(account), count(len(v.Owned[account]), "device", "devices")})
	}
	return list
}

func (s *server) property(v *ledger.View, account uint64, x *property) bool {
	a, ok := v.Account(account)
	if !ok {
		return false
	}
	x.Balance, x.Reputation = tokens(a.Balance), reputation(&a)
	owned := v.Owned[account]
	x.DeviceCount, x.Rules = uint64(len(owned)), v.Param(market.RulesVersion)
	x.Details = map[string]detailFields{"": s.detailFieldsOf(new(market.Device))}
	for _, id := range owned[:min(len(owned), rowsMost)] {
		d, ok := v.Device(id)
		if !ok {
			continue
		}
		row := s.deviceOf(v, id, &d)
		x.Devices, x.Details[row.ID] = append(x.Devices, row), s.detailFieldsOf(&d)
		for _, object := range append([]market.ID{id}, v.Topics[id]...) {
			for _, who := range v.Granted[object] {
				g, ok := v.Grant(object, who)
				if !ok || g.End <= v.Now() {
					continue
				}
				how := "won at auction"
				if g.Purchase {
					how = "bought"
				}
				x.Visitors = append(x.Visitors, visitor{s.person(who), row, s.at(g.End), how})
			}
		}
	}
	slices.SortStableFunc(x.Visitors, func(a, b visitor) int {
		return cmp.Or(a.Until.at.Compare(b.Until.at), cmp.Compare(a.Who.Account, b.Who.Account))
	})
	return true
}

// months adds days of income up.
func (s *server) months(days []ledger.Income) (list []earned) {
	sum := make(map[string]*ledger.Income)
	var order []string
	var all ledger.Income
	for _, d := range days {
		month := s.at(uint64(d.Day) * uint64(24*time.Hour/time.Millisecond)).at.Format("January 2006")
		m := sum[month]
		if m == nil {
			m = new(ledger.Income)
			sum[month], order = m, append(order, month)
		}
		m.Add(d)
		all.Add(d)
	}
	for _, month := range slices.Backward(order) {
		row, together := earned{Month: month}, uint64(0)
		for i, amount := range sum[month].Parts() {
			if together += *amount; i < 4 || *all.Parts()[i] > 0 {
				row.Parts = append(row.Parts, part{incomeSources[i], grouped(*amount)})
			}
		}
		row.Sum = tokens(together)
		list = append(list, row)
	}
	return list
}
