// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"math/bits"
)

// This file implements the choice of providers under version 7 of the rules. Offers form a queue, so that a waiting
// offer cannot be overtaken forever. That holds however cheap the new offers are, and however many accounts make them.

const (
	// An offer ends when maxUnpaidEpochs of its last eight epochs were unpaid.
	maxUnpaidEpochs = 3
	// maxSetbacks bounds Service.Setbacks.
	maxSetbacks = 6
)

func (o *Offer) hasTooManyUnpaidEpochs() bool { return bits.OnesCount8(o.Unpaid) >= maxUnpaidEpochs }

// enqueueOffer moves an offer to the back of the queue. Offers that are enqueued in the same epoch share a position.
func (v *Service) enqueueOffer(o *Offer) {
	if o.Queued = 0; v.State == ServiceActive {
		o.Queued = max(v.Epoch, v.Epoch+1)
	}
}

// compareQueuePositions returns a negative number if offer a is ahead of offer b in the queue. An offer whose stake
// covers the fines (see canPayFines) is always ahead of an offer whose stake does not. Before version 7, the result is
// always 0.
func (v *Service) compareQueuePositions(a, b *Offer) int {
	if v.canPayFines(a) != v.canPayFines(b) {
		return cmp.Compare(b.Stake, a.Stake)
	}
	return cmp.Compare(a.Queued, b.Queued)
}

// recordEpochPayment records in the provider's offer whether a settled epoch was paid. An unpaid epoch moves the offer
// to the back of the queue.
func (s *State) recordEpochPayment(id ID, v *Service, j *Judgement) {
	o := s.offers.mut(partyKey{id, j.Provider})
	if o == nil {
		return
	}
	setback := o.Unpaid == 0 && o.Verdicts>>(2*7) == 0 // no unpaid epoch yet, and fewer than eight verdicts
	o.Unpaid, o.Queued = o.Unpaid<<1, 0
	if j.Verdict == Pass {
		return
	}
	o.Unpaid |= 1
	v.enqueueOffer(o)
	if setback {
		v.Setbacks = min(v.Setbacks+1, maxSetbacks)
	}
	if j.Verdict == None {
		s.replaceFailedProvider(id, v, j.Provider, false)
	}
}

// chooseProvider selects the provider for the epoch that is starting. A provider is not replaced until its first epoch
// has been settled.
func (s *State) chooseProvider(id ID, v *Service) {
	var next uint64
	yields := v.Active == 0 || s.reviewProvider(id, v)
	switch o := s.offers.get(partyKey{id, v.Active}); {
	case o != nil && v.Judged <= v.LastSwitch:
	case yields || o.Unpaid&1 != 0:
		next, _ = s.bestOffer(id, v, v.Active)
	case uint64(v.Epoch-v.LastSwitch) >= s.paramAt(CooldownEpochs, v.Opened)<<v.Setbacks:
		next = s.findBetterProvider(id, v)
	}
	if next != 0 {
		s.activateProvider(id, v, next)
	}
}

// findBetterProvider returns the provider whose offer is so much better than the active provider's offer that it
// replaces that provider even without a failure. It returns 0 if there is no such offer.
func (s *State) findBetterProvider(id ID, v *Service) (provider uint64) {
	incumbent := s.offers.get(partyKey{id, v.Active})
	current := s.offerValue(v, v.Active, incumbent)
	best := current
	for _, acc := range s.index.providersByService[id] {
		o := s.offers.get(partyKey{id, acc})
		x, backed := s.offerValue(v, acc, o), v.canPayFines(o) || !v.canPayFines(incumbent)
		if x > best && v.exceedsHysteresis(x, current) && o.Unpaid&1 == 0 && backed && s.isSelectable(id, v, acc, o) {
			provider, best = acc, x
		}
	}
	return provider
}

// renewOffer puts an offer that has ended back into the queue. The offer keeps its record of slashed stake, and of
// whether its last two epochs were paid.
func (v *Service) renewOffer(o *Offer, p *ProviderOffer) {
	o.Qs, o.Q = 1, [maxQualitySamples]uint16{p.Q}
	o.State, o.Price, o.UnlockAt, o.Penalised, o.Unpaid = OfferCandidate, p.Price, 0, false, o.Unpaid&0b11
	v.enqueueOffer(o)
}
