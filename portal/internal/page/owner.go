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

// maxListedOwners limits the list of owners to choose from.
const maxListedOwners = 500

// grantRow shows an account that has access to one of the owner's devices.
type grantRow struct {
	Who    namedAccount
	Device device
	Until  displayTime
	How    string
}

// monthlyIncome is the income of a month.
type monthlyIncome struct {
	Month, Sum string
	Parts      []incomePart
}

type incomePart struct{ Source, Amount string }

// incomeSourceNames holds the display names of the amounts in a ledger.Income. The first four amounts get a table
// column even if they are zero.
var incomeSourceNames = []string{"Live data", "Auctions", "Services", "Channels", "Charging", "Energy", "Parcels", "Insurance", "Features"}

type ownerSummary struct {
	namedAccount
	Devices string
}

// ownerPage is the template data of /owner.
type ownerPage struct {
	Owner   namedAccount
	Balance string
	// Reputation is the account's reputation as an owner and provider. Withheld describes the last time that the owner
	// lost reputation for not delivering an access key.
	Reputation, Withheld string
	Devices              []device
	Visitors             []grantRow
	Months               []monthlyIncome // the latest first
	Since                displayTime     // all income since this time is recorded
	Owners               []ownerSummary
	News                 []activityItem
	// Details maps a device ID to the values of that device's form. The key "" holds the values for a new device.
	Details            map[string]detailFields
	DeviceCount, Rules uint64
	Samples            bool // the portal supplies devices to register
}

func (s *server) serveOwner(w http.ResponseWriter, r *http.Request) {
	given := r.URL.Query().Get("account")
	if given == "" {
		var x ownerPage
		s.ledger.View(func(v *ledger.View) { x.Owners = s.owners(v) })
		s.render(w, r, http.StatusOK, "owner", "Owners", "", &x)
		return
	}
	account, err := strconv.ParseUint(given, 10, 64)
	x, found := ownerPage{Owner: s.namedAccount(account), Samples: s.options.SampleDevice != nil}, false
	if err == nil {
		s.ledger.View(func(v *ledger.View) { found = s.fillOwnerPage(v, account, &x) })
	}
	if !found {
		s.notFound(w, r, "There is no account "+sanitizeLine(given)+".")
		return
	}
	x.Withheld = s.withheldKeyNote(account)
	days, since := s.ledger.Income(account)
	x.Months, x.Since = s.incomeByMonth(days), s.displayTime(since)
	x.News = s.recentActivity(func(e *ledger.Event) bool { return e.Concerns(account) })
	s.render(w, r, http.StatusOK, "owner", x.Owner.Name, "5s", &x)
}

// formatReputation formats an account's reputation, which the ledger stores on a scale of 0 to 10,000.
func formatReputation(a *market.Account) string { return fmt.Sprintf("%d of 100", a.Rep/100) }

// withheldKeyNote explains that an owner lost reputation by not delivering a key to an auction's winner. It returns ""
// if no such event is retained.
func (s *server) withheldKeyNote(owner uint64) string {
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
	return fmt.Sprintf("It fell %s, because %s won the data of %s and did not get the key in time. The money was refunded.", s.displayTime(e.Time).Away(), s.namedAccount(e.Account).Name, title)
}

func (s *server) owners(v *ledger.View) (list []ownerSummary) {
	for _, account := range slices.Sorted(maps.Keys(v.Owned)) {
		if len(list) == maxListedOwners {
			break
		}
		list = append(list, ownerSummary{s.namedAccount(account), pluralize(len(v.Owned[account]), "device", "devices")})
	}
	return list
}

func (s *server) fillOwnerPage(v *ledger.View, account uint64, x *ownerPage) bool {
	a, ok := v.Account(account)
	if !ok {
		return false
	}
	x.Balance, x.Reputation = formatTokens(a.Balance), formatReputation(&a)
	owned := v.Owned[account]
	x.DeviceCount, x.Rules = uint64(len(owned)), v.Param(market.RulesVersion)
	x.Details = map[string]detailFields{"": s.detailFieldsOf(new(market.Device))}
	for _, id := range owned[:min(len(owned), maxRows)] {
		d, ok := v.Device(id)
		if !ok {
			continue
		}
		row := s.deviceOf(v, id, &d)
		x.Devices, x.Details[row.ID] = append(x.Devices, row), s.detailFieldsOf(&d)
		for _, object := range append([]market.ID{id}, v.Topics[id]...) {
			for _, grantee := range v.Granted[object] {
				g, ok := v.Grant(object, grantee)
				if !ok || g.End <= v.Now() {
					continue
				}
				how := "won at auction"
				if g.Purchase {
					how = "bought"
				}
				x.Visitors = append(x.Visitors, grantRow{s.namedAccount(grantee), row, s.displayTime(g.End), how})
			}
		}
	}
	slices.SortStableFunc(x.Visitors, func(a, b grantRow) int {
		return cmp.Or(a.Until.at.Compare(b.Until.at), cmp.Compare(a.Who.Account, b.Who.Account))
	})
	return true
}

// incomeByMonth sums the daily income by month.
func (s *server) incomeByMonth(days []ledger.Income) (list []monthlyIncome) {
	sum := make(map[string]*ledger.Income)
	var order []string
	var all ledger.Income
	for _, d := range days {
		month := s.displayTime(uint64(d.Day) * uint64(24*time.Hour/time.Millisecond)).at.Format("January 2006")
		m := sum[month]
		if m == nil {
			m = new(ledger.Income)
			sum[month], order = m, append(order, month)
		}
		m.Add(d)
		all.Add(d)
	}
	for _, month := range slices.Backward(order) {
		row, total := monthlyIncome{Month: month}, uint64(0)
		for i, amount := range sum[month].Parts() {
			if total += *amount; i < 4 || *all.Parts()[i] > 0 {
				row.Parts = append(row.Parts, incomePart{incomeSourceNames[i], groupDigits(*amount)})
			}
		}
		row.Sum = formatTokens(total)
		list = append(list, row)
	}
	return list
}
