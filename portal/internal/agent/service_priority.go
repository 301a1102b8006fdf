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

// This file decides which services get the limited stake of a provider or voter. Any account can post services that
// never start, which would tie up that stake. At its stake limit, a provider or voter therefore withdraws from waiting
// services in favour of the service that can start first. A provider or voter never leaves a service in which it is
// currently working.

// maxStakeUnlockWaitMS is the longest time that a provider waits for the stake of an ended offer to unlock. If the
// stake unlocks later, the provider withdraws another offer instead.
const maxStakeUnlockWaitMS = 2000

// beforeFirstSelection reports whether the ledger has not yet tried to select a provider for the service.
func (s *service) beforeFirstSelection() bool { return s.State == "open" && s.Idle == 0 }

func (s *service) enrolledVoterCount() (n int) {
	for _, e := range s.Roster.Voters {
		if e.Until == 0 {
			n++
		}
	}
	return n
}

// offerNeededAt returns the ledger time at which the service could start using a new offer, or market.Forever if an
// offer would not help. A service that already has a provider still needs offers until that provider's first epoch has
// a verdict.
func (s *service) offerNeededAt() uint64 {
	if s.Active != 0 && s.Judged > s.LastSwitch || !s.hasNextEpoch() ||
		!s.beforeFirstSelection() && s.enrolledVoterCount() < int(s.Quorum) {
		return market.Forever
	}
	return s.NextEdge
}

// withdrawWaitingOffer frees stake for service s by withdrawing the least urgent offer that is still waiting for
// selection. It reports whether it withdrew an offer. It does nothing if withdrawing all less urgent offers would still
// free too little stake. The list must be sorted by offerNeededAt.
func (w *provider) withdrawWaitingOffer(
	ctx context.Context, s *service, list []service, offers map[id]offer, more, funds uint64,
) (bool, error) {
	kept := maps.Clone(offers)
	release := func(o offer) {
		funds += o.Stake - min(o.Stake, o.Lost)
		kept[o.Service] = offer{State: "leaving", Lost: o.Lost}
	}
	for _, o := range offers {
		if o.State == "leaving" && !o.Penalised && o.UnlockAt <= w.ledgerTimeNow()+maxStakeUnlockWaitMS {
			release(o)
		}
	}
	if w.stakeLimitDeclineReason(kept, more, funds) == "" {
		w.awaitsStakeUnlock = true
		return false, nil
	}
	var last *service
	for i := range list {
		x := &list[i]
		if o := offers[x.Service]; o.State == "candidate" && x.postedSinceVersion7() && x.Epoch < x.Epochs &&
			x.offerNeededAt() > s.offerNeededAt() {
			release(o)
			last = x
		}
	}
	if w.stakeLimitDeclineReason(kept, more, funds) != "" {
		return false, nil
	}
	log := w.log.With("service", fmt.Sprintf("%x", last.Service))
	if _, err := w.account.Send(ctx, &market.ServiceNotice{Service: market.ID(last.Service)}); err != nil {
		return false, logRejection(log, "cannot withdraw a waiting offer", err)
	}
	log.Info("withdrew a waiting offer, because another service needs its stake sooner")
	w.offerSentOrEnded[last.Service] = false
	return true, nil
}

// sortByVoterUrgency sorts services by how soon they need voters, and then by descending fee. Services with an active
// provider come first. A service comes last if it has already failed to find a provider and still has no offer.
func (w *verifier) sortByVoterUrgency(ctx context.Context, list []service) {
	w.lookUpOffers(ctx, list)
	for i := range list {
		s, c := &list[i], w.candidates[list[i].Service]
		switch {
		case s.Active != 0 || s.Quorum == 0:
			c.voterNeededAt = 0
		case s.beforeFirstSelection() || c.hasOffer:
			c.voterNeededAt = s.NextEdge
		default:
			c.voterNeededAt = market.Forever
		}
	}
	slices.SortStableFunc(list, func(a, b service) int {
		return cmp.Or(cmp.Compare(w.voterNeededAt(&a), w.voterNeededAt(&b)), cmp.Compare(b.PanelFee, a.PanelFee))
	})
}

// maxOfferLookups is the number of services without a seat of this voter whose offers it reads in one step. It keeps
// the step short enough to probe and vote in time, however many services wait.
const maxOfferLookups = 16

// lookUpOffers updates candidateService.hasOffer for services that have failed to find a provider. Those in which the
// voter has no seat take turns.
func (w *verifier) lookUpOffers(ctx context.Context, list []service) {
	ctx, cancel := w.withUnprovedReadTimeout(ctx)
	defer cancel()
	var seated, others []id
	for i := range list {
		switch s := &list[i]; {
		case s.Active != 0 || s.Quorum == 0 || s.beforeFirstSelection():
		case s.isEnrolled(w.account.Number):
			seated = append(seated, s.Service)
		case w.elapsedMS() >= w.candidates[s.Service].nextOfferLookupAt:
			others = append(others, s.Service)
		}
	}
	slices.SortStableFunc(others, func(a, b id) int {
		return cmp.Compare(w.candidates[a].nextOfferLookupAt, w.candidates[b].nextOfferLookupAt)
	})
	for _, key := range slices.Concat(seated, others[:min(len(others), maxOfferLookups)]) {
		found := false
		_, err := forEachItem(ctx, w.client, fmt.Sprintf("/v1/services/%x/offers?limit=500", key), func(o offer) {
			found = found || o.State != "leaving"
		})
		c := w.candidates[key]
		c.hasOffer, c.nextOfferLookupAt = found || err != nil, w.elapsedMS()+uint64(idlePollInterval.Milliseconds())
	}
}

func (w *verifier) voterNeededAt(s *service) uint64 { return w.candidates[s.Service].voterNeededAt }

// leaveLeastUrgentService makes room for enrolling in service s. It withdraws the voter from the service that needs
// voters least urgently. It does nothing unless s needs voters sooner than that service.
func (w *verifier) leaveLeastUrgentService(ctx context.Context, s *service, chosen []service) error {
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
	w.candidates[s.Service].enrolAfter, w.justLeftService = 0, true
	return nil
}
