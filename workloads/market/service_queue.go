// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"math/bits"
)

// This file has the rules of version 7 on the choice of providers. Offers form a queue, so that new offers cannot keep
// overtaking a waiting one, however cheap they are and however many accounts make them.

const (
	// maxUnpaid is the number of unpaid epochs, among the last eight of an offer, that ends the offer.
	maxUnpaid = 3
	// maxSetbacks bounds Service.Setbacks.
	maxSetbacks = 6
)

func (o *Offer) oftenUnpaid() bool { return bits.OnesCount8(o.Unpaid) >= maxUnpaid }

// enqueue moves an offer behind the offers of all earlier epochs.
func (v *Service) enqueue(o *Offer) {
	if o.Queued = 0; v.State == ServiceActive {
		o.Queued = max(v.Epoch, v.Epoch+1)
	}
}

// compareTurns is negative if offer a is ahead of b in the queue. Before version 7, all offers are level.
func (v *Service) compareTurns(a, b *Offer) int {
	if v.covered(a) != v.covered(b) {
		return cmp.Compare(b.Stake, a.Stake)
	}
	return cmp.Compare(a.Queued, b.Queued)
}

// recordOutcome enters a settled epoch into its provider's offer.
func (s *State) recordOutcome(id ID, v *Service, j *Judgement) {
	o := s.offers.mut(partyKey{id, j.Provider})
	if o == nil {
		return
	}
	setback := o.Unpaid == 0 && o.Verdicts>>(2*7) == 0 // it has fewer than eight verdicts
	o.Unpaid, o.Queued = o.Unpaid<<1, 0
	if j.Verdict == Pass {
		return
	}
	o.Unpaid |= 1
	v.enqueue(o)
	if setback {
		v.Setbacks = min(v.Setbacks+1, maxSetbacks)
	}
	if j.Verdict == None {
		s.replaceFailed(id, v, j.Provider, false)
	}
}

// chooseProvider selects the provider of the epoch that begins. A provider stays until its first epoch is settled.
func (s *State) chooseProvider(id ID, v *Service) {
	var next uint64
	yields := v.Active == 0 || s.reviewProvider(id, v)
	switch o := s.offers.get(partyKey{id, v.Active}); {
	case o != nil && v.Judged <= v.LastSwitch:
	case yields || o.Unpaid&1 != 0:
		next, _ = s.best(id, v, v.Active)
	case uint64(v.Epoch-v.LastSwitch) >= s.paramAt(CooldownEpochs, v.Opened)<<v.Setbacks:
		next = s.challenger(id, v)
	}
	if next != 0 {
		s.activate(id, v, next)
	}
}

// challenger returns the provider whose offer replaces a paid provider because of its value, or 0.
func (s *State) challenger(id ID, v *Service) (provider uint64) {
	incumbent := s.offers.get(partyKey{id, v.Active})
	current := s.value(v, v.Active, incumbent)
	best := current
	for _, acc := range s.index.offerers[id] {
		o := s.offers.get(partyKey{id, acc})
		x, backed := s.value(v, acc, o), v.covered(o) || !v.covered(incumbent)
		if x > best && v.outbids(x, current) && o.Unpaid&1 == 0 && backed && s.selectable(id, v, acc, o) {
			provider, best = acc, x
		}
	}
	return provider
}

// renew puts an offer that has ended back into the queue. Its losses and its two latest outcomes still count.
func (v *Service) renew(o *Offer, p *ProviderOffer) {
	o.Qs, o.Q = 1, [qualityWindow]uint16{p.Q}
	o.State, o.Price, o.UnlockAt, o.Penalised, o.Unpaid = OfferCandidate, p.Price, 0, false, o.Unpaid&0b11
	v.enqueue(o)
}
