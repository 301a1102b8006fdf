// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// epochsShown is the number of verdicts that the ledger retains for a service.
const epochsShown = 64

// epochRow is the table row for a service epoch that has ended.
type epochRow struct {
	market.Judgement
	Number  uint32
	Status  statusBadge
	Quality string
	Outcome string
	// Reason explains why the epoch did not get the verdict Pass. Served is the percentage of the epoch for which the
	// provider was paid. It is empty unless the provider passed and served only a part of the epoch.
	Reason, Served string
	// Successor is the provider of the next epoch if the provider changed, and 0 otherwise.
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
			r.Status, r.Outcome = statusBadge{"Pending", ""}, formatTokens(j.Price)+" in escrow"
		case j.Verdict == market.Pass:
			r.Status, r.Outcome = statusBadge{"Passed", "ok"}, formatTokens(j.Price)+" paid"
		case j.Verdict == market.Fail:
			r.Status, r.Outcome = statusBadge{"Failed", "bad"}, formatTokens(j.Slashed)+" slashed"
		case j.Provider == 0:
			r.Status = statusBadge{"No provider", "warn"}
		default:
			r.Status = statusBadge{"Not verified", "warn"}
		}
		if j.Slashed != 0 && j.Verdict != market.Fail {
			r.Outcome += ", provider fined " + formatTokens(j.Slashed)
		}
		if s.Mechanism == market.Voting && j.Provider != 0 {
			r.Quality = groupDigits(uint64(j.Reveals)) + " of " + pluralize(len(j.Panel), "vote", "votes") + " cast"
			if j.Quorum != 0 {
				r.Quality += fmt.Sprintf(", quorum %d", j.Quorum)
			}
		} else if j.Verdict != market.None && !failedDespiteUptime(s, &j) {
			r.Quality = formatBasisPoints(uint64(j.QBucket)) + " good"
		}
		r.Reason = epochFailureReason(s, &j)
		if j.Verdict == market.Pass && j.UnservedMS != 0 {
			r.Served = formatBasisPoints(uint64(s.EpochMS-min(j.UnservedMS, s.EpochMS)) * 10_000 / uint64(s.EpochMS))
		}
		if next != j.Provider {
			r.Successor = next
		}
		rows, next = append(rows, r), j.Provider
	}
	return rows
}

// failedDespiteUptime reports whether an audit failed although the uptime sufficed.
func failedDespiteUptime(s *market.Service, j *market.Judgement) bool {
	return s.Mechanism == market.Uptime && j.Verdict == market.Fail && j.QBucket >= s.UptimeBps
}

// epochFailureReason returns why an epoch did not pass. If the ledger recorded no cause, the reason is inferred from
// the verdict and the service's verification mechanism.
func epochFailureReason(s *market.Service, j *market.Judgement) string {
	switch {
	case j.State != market.JudgementSettled || j.Verdict == market.Pass || j.Provider == 0:
		return ""
	case j.Verdict == market.None && j.Cause == market.CauseMissing:
		return "the auditor could not reach the provider"
	case j.Cause != market.NoCause:
		return j.Cause.String()
	case j.Verdict == market.None:
		return market.CauseUnverified.String()
	case failedDespiteUptime(s, j):
		return market.CauseLate.String()
	case s.Mechanism == market.Uptime:
		return "uptime below " + formatBasisPoints(uint64(s.UptimeBps))
	case s.Mechanism == market.Sampling:
		return "too many samples failed"
	}
	return "the verifiers reported no cause"
}

// providerRow is the table row for a provider's current or former offer.
type providerRow struct {
	market.Offer
	Account    uint64
	Reputation uint16
	Status     statusBadge
	Source     *titledDevice
}

func (s *server) providerRowOf(v *ledger.View, c *serviceCard, provider uint64) providerRow {
	o, _ := v.Offer(c.ID, provider)
	served := slices.ContainsFunc(c.History, func(e epochRow) bool { return e.Provider == provider })
	a, _ := v.Account(provider)
	r := providerRow{Offer: o, Account: provider, Reputation: a.Rep / 100, Status: statusBadge{"Offer ended", ""}}
	r.Source = s.offeredDevice(v, o.Device)
	switch {
	case o.Notice && o.State == market.OfferActive:
		r.Status = statusBadge{"Serving its notice", "warn"}
	case o.Notice:
		r.Status = statusBadge{"Gave notice", ""}
	case o.State == market.OfferActive:
		r.Status = statusBadge{"Serving", "ok"}
	case o.State == market.OfferCandidate && served:
		r.Status = statusBadge{"Standing by again", ""}
	case o.State == market.OfferCandidate:
		r.Status = statusBadge{"Standing by", ""}
	case ledger.FailedLast(&o):
		r.Status = statusBadge{"Slashed", "bad"}
	}
	return r
}

// providersOf returns the sorted accounts of a service's providers. It includes former providers whose offers the
// ledger has deleted.
func providersOf(v *ledger.View, c *serviceCard) []uint64 {
	list := slices.AppendSeq(slices.Clone(v.Providers[c.ID]), maps.Keys(v.Standings(c.ID)))
	for _, e := range c.History {
		if e.Provider != 0 {
			list = append(list, e.Provider)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// serviceView is the page of one service. Paid and Slashed are sums over History.
type serviceView struct {
	serviceCard
	Providers     tablePage[providerRow]
	Charts        standingCharts
	Paid, Slashed uint64
	Switch        *epochRow // the latest epoch after which the provider changed
	Attested      bool
	Seats         []voterRow
	Parties       serviceParties
	News          []activityItem
}

func (s *server) serveService(w http.ResponseWriter, r *http.Request) {
	id, _ := parseID(r.PathValue("service"))
	var ok bool
	var x serviceView
	s.ledger.View(func(v *ledger.View) {
		if _, ok = v.Service(id); !ok {
			return
		}
		x.serviceCard = s.serviceCard(v, id, epochsShown)
		providers := providersOf(v, &x.serviceCard)
		x.Providers = paginate(&sectorPageContext{Path: r.URL.Path, query: r.URL.Query()}, "page", providers, nil,
			func(n uint64) providerRow { return s.providerRowOf(v, &x.serviceCard, n) })
		x.Seats, x.Parties = voterRows(&x.serviceCard), partiesOf(v, &x.serviceCard, providers)
		x.Charts = s.standingCharts(v, &x.serviceCard, providers)
	})
	if !ok {
		s.notFound(w, r, "There is no service "+sanitizeLine(r.PathValue("service"))+". The ledger prunes services that have ended.")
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
	x.News = s.recentActivity(func(e *ledger.Event) bool { return e.Object == id && isServiceEvent(e) })
	s.render(w, r, http.StatusOK, "service", x.Title, "2s", &x)
}
