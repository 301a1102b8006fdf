// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

// This file has the rules of version 6 on hired devices, notice and the change of providers.

// validRequirements checks the fields of versions 6 and 7.
func (p *ServicePost) validRequirements() bool {
	d := p.District
	district := d == BBox{} || p.Hire && d.MinLat <= d.MaxLat && d.MinLon <= d.MaxLon
	quorum := p.Quorum == 0 || p.Mechanism == Voting && p.Quorum >= minQuorum && p.Quorum <= majority(maxPanel)
	return district && quorum && (p.Hire || p.Device == ID{})
}

// checkDevice returns OK if an offer names a suitable device, or none for a service that hires none.
func (s *State) checkDevice(v *Service, provider uint64, device ID) Code {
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

// servedBy returns the services whose running epoch a device serves. OpenObjects bounds its owner's offers.
func (s *State) servedBy(device ID) (services []ID) {
	for _, id := range s.index.offered[device] {
		if v := s.services.get(id); v.Active != 0 && !v.over() && s.offers.get(partyKey{id, v.Active}).Device == device {
			services = append(services, id)
		}
	}
	return slices.Compact(services) // a former owner's offer may name the device too
}

// stopServing ends the paid time of a device that its maker revokes. Its offers lapse at the end of the epoch.
func (s *State) stopServing(device ID) {
	for _, id := range s.servedBy(device) {
		v := s.services.mut(id)
		v.UnservedMS += uint32(min(s.until(v.NextEdge), uint64(v.EpochMS-v.UnservedMS)))
	}
}

// over reports whether no epoch is running or still to come. Verdicts may be pending.
func (v *Service) over() bool { return v.State == ServiceEnded || v.Epoch == v.Epochs }

// serviceNotice never shortens the running epoch, so that neither party escapes its verdict or its payment.
func (s *State) serviceNotice(p *ServiceNotice) Code {
	v, k := s.services.get(p.Service), partyKey{p.Service, s.tx.Sender}
	if v == nil || v.over() || !s.soundAt(v.Opened) {
		return ErrWindow
	}
	if s.tx.Sender == v.Client {
		return s.clientNotice(p.Service, v)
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
		s.leave(p.Service, v, s.tx.Sender)
	}
	return OK
}

func (s *State) clientNotice(id ID, v *Service) Code {
	if v.Notice {
		return ErrWindow
	}
	v = s.services.mut(id)
	v.Notice, v.Epochs = true, v.Epoch+1
	if v.State == ServiceOpen {
		s.unschedule(v.NextEdge, ExpireServiceEpoch, id)
		s.endService(id, v)
	}
	return OK
}

// keepsFailing reports whether an offer's last three verdicts were failures, which removes it. The genesis appoints its
// providers for good, because generated workloads have no others. Since version 7, all unpaid epochs count.
func (s *State) keepsFailing(v *Service, o *Offer) bool {
	if s.queues(v) {
		return o.oftenUnpaid()
	}
	return o.Verdicts&0b111111 == uint32(Fail<<4|Fail<<2|Fail) && v.Opened != 0 && s.soundAt(v.Opened)
}

// replaceFailed follows a Fail, and since version 7 an epoch without a verdict. underStaked means that the stake was
// below the minimum even before a Fail, which removes the provider whether or not there is a successor. An offer with
// the minimum stake thus survives one failure.
//
// An epoch has one judged provider. Early in an epoch that is the successor, which is paid for the remaining time.
// Otherwise the change waits for the next epoch, and the present provider answers for the whole of this one.
func (s *State) replaceFailed(id ID, v *Service, provider uint64, underStaked bool) {
	o := s.offers.mut(partyKey{id, provider})
	if underStaked {
		o.LastTill = min(o.LastTill, v.Epoch)
	}
	elapsed := uint64(v.EpochMS) - s.until(v.NextEdge)
	if v.over() || v.Active != provider || elapsed > uint64(v.EpochMS)/4 {
		return
	}
	if p, _ := s.best(id, v, provider); p != 0 {
		s.activate(id, v, p)
		v.UnservedMS = uint32(elapsed)
	} else if underStaked || s.keepsFailing(v, o) {
		s.leave(id, v, provider)
	}
}

// reviewProvider runs at the start of an epoch. It suspends a provider whom too few voters could judge, and reports
// whether the provider yields to any other offer.
func (s *State) reviewProvider(id ID, v *Service) (yields bool) {
	k := partyKey{id, v.Active}
	if !s.quorate(id, v, v.Active) {
		s.offers.mut(k).State, v.Active = OfferCandidate, 0
		return true
	}
	return s.offers.get(k).failed(v)
}

func (o *Offer) failed(v *Service) bool { return Verdict(o.Verdicts&3) == Fail || o.Quality() < v.QMin }

// recordTurn stores the device, the unserved time and the prorated price in the judgement of the epoch that ends.
func (s *State) recordTurn(v *Service, o *Offer, j *Judgement) {
	j.Device, j.UnservedMS = o.Device, v.UnservedMS
	j.Price = mulDiv(o.Price, uint64(v.EpochMS-v.UnservedMS), uint64(v.EpochMS))
	if v.Hire && s.devices.get(o.Device).Revoked {
		j.Cause = CauseRevoked
	}
}
