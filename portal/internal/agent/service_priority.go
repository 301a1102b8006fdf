// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// Providers and voters have limited stake, and any account can post services that never start. A party at its limit
// therefore moves stake from waiting services to the service that can start first. It never leaves a service in which
// it is working.

// unlockSoonMS is how long a provider waits for stake to unlock instead of withdrawing another offer.
const unlockSoonMS = 2000

// beforeFirstSelection reports whether a service has yet to reach its first provider selection.
func (s *service) beforeFirstSelection() bool { return s.State == "open" && s.Idle == 0 }

func (s *service) seatedVoters() (n int) {
	for _, e := range s.Roster.Voters {
		if e.Until == 0 {
			n++
		}
	}
	return n
}

// needsOfferAt returns the time at which the service could begin if it had an offer. It returns Forever if an offer
// would not help. A service counts as needing offers until its provider's first epoch has a verdict.
func (s *service) needsOfferAt() uint64 {
	if s.Active != 0 && s.Judged > s.LastSwitch || !s.hasNextEpoch() || !s.beforeFirstSelection() && s.seatedVoters() < int(s.Quorum) {
		return market.Forever
	}
	return s.NextEdge
}

// withdrawWaitingOffer withdraws the least urgent waiting offer, and reports whether it did. It acts only if
// withdrawing all offers that are less urgent than s would free enough stake for s. The list must be sorted by
// needsOfferAt.
func (w *provider) withdrawWaitingOffer(
	ctx context.Context, s *service, list []service, offers map[id]offer, more, funds uint64,
) (bool, error) {
	kept := maps.Clone(offers)
	release := func(o offer) {
		funds += o.Stake - min(o.Stake, o.Lost)
		kept[o.Service] = offer{State: "leaving", Lost: o.Lost}
	}
	for _, o := range offers {
		if o.State == "leaving" && !o.Penalised && o.UnlockAt <= w.clock()+unlockSoonMS {
			release(o)
		}
	}
	if w.limitDeclineReason(kept, more, funds) == "" {
		w.awaitsStakeUnlock = true
		return false, nil
	}
	var last *service
	for i := range list {
		x := &list[i]
		if o := offers[x.Service]; o.State == "candidate" && x.sinceVersion7() && x.Epoch < x.Epochs &&
			x.needsOfferAt() > s.needsOfferAt() {
			release(o)
			last = x
		}
	}
	if w.limitDeclineReason(kept, more, funds) != "" {
		return false, nil
	}
	log := w.log.With("service", fmt.Sprintf("%x", last.Service))
	if _, err := w.account.Send(ctx, &market.ServiceNotice{Service: market.ID(last.Service)}); err != nil {
		return false, logRejection(log, "cannot withdraw a waiting offer", err)
	}
	log.Info("withdrew a waiting offer, because another service needs its stake sooner")
	w.offerClosed[last.Service] = false
	return true, nil
}

// rankSeats sorts services by how soon they need voters, and then by descending fee. A service with an active provider
// needs voters now. A service that is past its first provider selection and still has no offer sorts last.
func (w *verifier) rankSeats(ctx context.Context, list []service) {
	ctx, cancel := w.withUnprovedTimeout(ctx)
	defer cancel()
	for i := range list {
		s, c := &list[i], w.candidates[list[i].Service]
		switch {
		case s.Active != 0 || s.Quorum == 0:
			c.voterNeededAt = 0
		case s.beforeFirstSelection():
			c.voterNeededAt = s.NextEdge
		case w.elapsedMS() >= c.enrolAfter:
			c.voterNeededAt = market.Forever
			_, err := forEachItem(ctx, w.client, fmt.Sprintf("/v1/services/%x/offers?limit=500", s.Service), func(o offer) {
				if o.State != "leaving" {
					c.voterNeededAt = s.NextEdge
				}
			})
			if err != nil {
				c.voterNeededAt = s.NextEdge
			}
		}
	}
	slices.SortStableFunc(list, func(a, b service) int {
		return cmp.Or(cmp.Compare(w.voterNeededAt(&a), w.voterNeededAt(&b)), cmp.Compare(b.PanelFee, a.PanelFee))
	})
}

func (w *verifier) voterNeededAt(s *service) uint64 { return w.candidates[s.Service].voterNeededAt }

// vacateSeat withdraws the voter from the service that needs it least urgently, provided that service s needs a voter
// sooner.
func (w *verifier) vacateSeat(ctx context.Context, s *service, chosen []service) error {
	last := s
	for i := range chosen {
		if x := &chosen[i]; x.isEnrolled(w.account.Number) && w.voterNeededAt(x) > w.voterNeededAt(last) {
			last = x
		}
	}
	if last == s {
		return nil
	}
	log := w.log.With("service", fmt.Sprintf("%x", last.Service))
	if _, err := w.account.Send(ctx, &market.VoterLeave{Service: market.ID(last.Service)}); err != nil {
		return logRejection(log, "cannot give up a seat", err)
	}
	log.Info("gave up a seat in a service without a provider, because another service needs a voter sooner")
	w.candidates[s.Service].enrolAfter, w.vacatedSeat = 0, true
	return nil
}
