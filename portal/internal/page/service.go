// SPDX-License-Identifier: Apache-2.0

package page

import (
	"maps"
	"net/http"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// epochsShown is the number of verdicts that the ledger retains for a service.
const epochsShown = 64

// epochRow is an epoch that has ended.
type epochRow struct {
	market.Judgement
	Number  uint32
	Status  statusBadge
	Quality string
	Outcome string
	// Successor is the provider of the next epoch, if that is another one.
	Successor uint64
}

// epochRows returns the latest epochs, newest first.
func epochRows(v *ledger.View, id market.ID, s *market.Service, limit int) (rows []epochRow) {
	next := s.Active
	for n := s.Epoch; n > 0 && len(rows) < limit; n-- {
		j, ok := v.Judgement(id, n-1)
		if !ok {
			break
		}
		r := epochRow{Judgement: j, Number: n - 1, Outcome: "client refunded"}
		switch {
		case j.State != market.JudgementSettled:
			r.Status, r.Outcome = statusBadge{"Pending", ""}, tokens(j.Price)+" in escrow"
		case j.Verdict == market.Pass:
			r.Status, r.Outcome = statusBadge{"Passed", "ok"}, tokens(j.Price)+" paid"
		case j.Verdict == market.Fail:
			r.Status, r.Outcome = statusBadge{"Failed", "bad"}, tokens(j.Slashed)+" slashed"
		case j.Provider == 0:
			r.Status = statusBadge{"No provider", "warn"}
		default:
			r.Status = statusBadge{"Not verified", "warn"}
		}
		if s.Mechanism == market.Voting && j.Provider != 0 {
			r.Quality = grouped(uint64(j.Reveals)) + " of " + count(len(j.Panel), "vote", "votes") + " cast"
		} else if s.Mechanism == market.Uptime && j.Verdict == market.Fail && j.QBucket >= s.UptimeBps {
			r.Quality = "too slow"
		} else if j.Verdict != market.None {
			r.Quality = basisPoints(uint64(j.QBucket)) + " good"
		}
		if next != j.Provider {
			r.Successor = next
		}
		rows, next = append(rows, r), j.Provider
	}
	return rows
}

// providerRow is a current or former offer.
type providerRow struct {
	market.Offer
	Account    uint64
	Reputation uint16
	Status     statusBadge
}

func providerRowOf(v *ledger.View, id market.ID, provider uint64) providerRow {
	o, _ := v.Offer(id, provider)
	a, _ := v.Account(provider)
	r := providerRow{Offer: o, Account: provider, Reputation: a.Rep / 100, Status: statusBadge{"Inactive", ""}}
	switch {
	case o.State == market.OfferActive:
		r.Status = statusBadge{"Serving", "ok"}
	case o.State == market.OfferCandidate:
		r.Status = statusBadge{"Standing by", ""}
	case ledger.FailedLast(&o):
		r.Status = statusBadge{"Slashed", "bad"}
	}
	return r
}

// serviceView is the page of one service. Paid and Slashed are sums over History.
type serviceView struct {
	serviceCard
	Providers     sheet[providerRow]
	Charts        standingCharts
	Paid, Slashed uint64
	Switch        *epochRow // the latest one
	Attested      bool
	News          []news
}

func (s *server) service(w http.ResponseWriter, r *http.Request) {
	id, _ := idOf(r.PathValue("service"))
	var ok bool
	var x serviceView
	s.ledger.View(func(v *ledger.View) {
		if _, ok = v.Service(id); !ok {
			return
		}
		x.serviceCard = s.serviceCard(v, id, epochsShown)
		providers := slices.Sorted(maps.Keys(v.Standings(id)))
		x.Providers = leaf(&scope{Path: r.URL.Path, query: r.URL.Query()}, "page", providers, nil,
			func(n uint64) providerRow { return providerRowOf(v, id, n) })
		x.Charts = s.standingCharts(v, &x.serviceCard, providers)
	})
	if !ok {
		s.missing(w, r, "There is no service "+oneLine(r.PathValue("service"))+". The ledger prunes services that have ended.")
		return
	}
	for _, e := range x.History {
		x.Slashed += e.Slashed
		if e.Verdict == market.Pass {
			x.Paid += e.Price
		}
		if x.Switch == nil && e.Provider != 0 && e.Successor != 0 {
			x.Switch = &e
		}
	}
	x.Attested = x.Mechanism == market.TEE
	x.News = s.news(func(e *ledger.Event) bool { return e.Object == id && aboutService(e) })
	s.show(w, r, http.StatusOK, "service", x.Title, "2s", &x)
}
