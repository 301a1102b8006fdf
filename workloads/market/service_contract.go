// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"

	"github.com/edgebft/edgebft/internal/base/arith"
)

// This file implements three features of services in version 6 of the rules: offers that name a device, notices of
// termination, and the replacement of providers.

// hasValidRequirements reports whether the fields District, Quorum and Device are valid.
func (p *ServicePost) hasValidRequirements() bool {
	d := p.District
	district := d == BBox{} || p.Hire && d.MinLat <= d.MaxLat && d.MinLon <= d.MaxLon
	quorum := p.Quorum == 0 || p.Mechanism == Voting && p.Quorum >= minQuorum && p.Quorum <= majority(maxPanelSize)
	return district && quorum && (p.Hire || p.Device == ID{})
}

// checkOfferedDevice returns OK if the provider may offer the device to the service. If the service hires no device,
// the device id must be zero.
func (s *State) checkOfferedDevice(v *Service, provider uint64, device ID) Code {
	switch {
	case v.Device != ID{} && device != v.Device:
		return ErrTermsChanged
	case v.Hire:
		return v.Accepts(s.devices.get(device), provider)
	case device != ID{}:
		return ErrTermsChanged
	}
	return OK
}

// servicesServedBy returns the services that the device is serving in their current epoch. The search is bounded,
// because the parameter OpenObjects limits the offers of the device's owner.
func (s *State) servicesServedBy(device ID) (services []ID) {
	for _, id := range s.index.servicesByDevice[device] {
		if v := s.services.get(id); v.Active != 0 && !v.hasNoEpochsLeft() && s.offers.get(partyKey{id, v.Active}).Device == device {
			services = append(services, id)
		}
	}
	return slices.Compact(services) // a service may be listed twice, if a former owner also offered the device
}

// markDeviceUnserved is called when a device's maker revokes the device. In each service that the device serves, it
// marks the rest of the current epoch as unpaid. The offers that name the device end with that epoch.
func (s *State) markDeviceUnserved(device ID) {
	for _, id := range s.servicesServedBy(device) {
		v := s.services.mut(id)
		v.UnservedMS += uint32(min(s.msUntil(v.NextEdge), uint64(v.EpochMS-v.UnservedMS)))
	}
}

// hasNoEpochsLeft reports whether no epoch is running or still to come. Verdicts may be pending.
func (v *Service) hasNoEpochsLeft() bool { return v.State == ServiceEnded || v.Epoch == v.Epochs }

// serviceNotice ends a service or an offer. The current epoch is never shortened, so that the provider cannot avoid the
// verdict and the client cannot avoid the payment.
func (s *State) serviceNotice(p *ServiceNotice) Code {
	v, k := s.services.get(p.Service), partyKey{p.Service, s.tx.Sender}
	if v == nil || v.hasNoEpochsLeft() || !s.usesRulesV6At(v.Opened) {
		return ErrWindow
	}
	if s.tx.Sender == v.Client {
		return s.applyClientNotice(p.Service, v)
	}
	switch o := s.offers.get(k); {
	case o == nil:
		return ErrWrongParty
	case o.Notice || o.State == OfferLeaving:
		return ErrWindow
	}
	o := s.offers.mut(k)
	o.Notice, o.LastTill = true, v.Epoch+1
	if o.State == OfferCandidate {
		s.endOffer(p.Service, v, s.tx.Sender)
	}
	return OK
}

func (s *State) applyClientNotice(id ID, v *Service) Code {
	if v.Notice {
		return ErrWindow
	}
	v = s.services.mut(id)
	v.Notice, v.Epochs = true, v.Epoch+1
	if v.State == ServiceOpen {
		s.unscheduleExpiry(v.NextEdge, ExpireServiceEpoch, id)
		s.endService(id, v)
	}
	return OK
}

// hasRepeatedFailures reports whether an offer must end because its last three verdicts were failures. Since version 7,
// hasTooManyUnpaidEpochs decides instead. Services from the genesis are exempt, because generated workloads have no
// replacement providers.
func (s *State) hasRepeatedFailures(v *Service, o *Offer) bool {
	if s.usesOfferQueue(v) {
		return o.hasTooManyUnpaidEpochs()
	}
	return o.Verdicts&0b111111 == uint32(Fail<<4|Fail<<2|Fail) && v.Opened != 0 && s.usesRulesV6At(v.Opened)
}

// replaceFailedProvider looks for a successor after a Fail verdict. Since version 7, it also runs after an epoch
// without a verdict.
//
// The argument underStaked means that the stake was below the minimum even before this Fail. The provider is then
// removed even if there is no successor. An offer with exactly the minimum stake thus survives one failure.
//
// Only one provider is judged per epoch. In the first quarter of an epoch, the successor takes over at once and is paid
// for the remaining time. After the first quarter, the current provider stays responsible until the epoch ends.
func (s *State) replaceFailedProvider(id ID, v *Service, provider uint64, underStaked bool) {
	o := s.offers.mut(partyKey{id, provider})
	if underStaked {
		o.LastTill = min(o.LastTill, v.Epoch)
	}
	elapsed := uint64(v.EpochMS) - s.msUntil(v.NextEdge)
	if v.hasNoEpochsLeft() || v.Active != provider || elapsed > uint64(v.EpochMS)/4 {
		return
	}
	if p, _ := s.bestOffer(id, v, provider); p != 0 {
		s.activateProvider(id, v, p)
		v.UnservedMS = uint32(elapsed)
	} else if underStaked || s.hasRepeatedFailures(v, o) {
		s.endOffer(id, v, provider)
	}
}

// reviewProvider reports, at the start of an epoch, whether the active provider should be replaced by any available
// offer. It returns true if the provider has failed. It also returns true, and suspends the provider, if too few voters
// are eligible to evaluate the provider.
func (s *State) reviewProvider(id ID, v *Service) (yields bool) {
	k := partyKey{id, v.Active}
	if !s.canReachQuorum(id, v, v.Active) {
		s.offers.mut(k).State, v.Active = OfferCandidate, 0
		return true
	}
	return s.offers.get(k).hasFailed(v)
}

func (o *Offer) hasFailed(v *Service) bool {
	return Verdict(o.Verdicts&3) == Fail || o.Quality() < v.QMin
}

// recordServedTime stores the device, the unserved time and the prorated price in the judgement of the epoch that ends.
func (s *State) recordServedTime(v *Service, o *Offer, j *Judgement) {
	j.Device, j.UnservedMS = o.Device, v.UnservedMS
	j.Price = arith.MulDiv(o.Price, uint64(v.EpochMS-v.UnservedMS), uint64(v.EpochMS))
	if v.Hire && s.devices.get(o.Device).Revoked {
		j.Cause = CauseRevoked
	}
}
