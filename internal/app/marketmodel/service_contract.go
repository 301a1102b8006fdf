// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// serviceNeedsVersion6 reports whether a payload has a type or field for services that rules before version 6 cannot
// decode.
func serviceNeedsVersion6(p market.Payload) bool {
	switch p := p.(type) {
	case *market.ServiceNotice, *market.VoterEnrol, *market.VoterLeave, *market.VerdictAbstain:
		return true
	case *market.ServicePost:
		return p.Hire || p.Resolution != 0 || p.District != market.BBox{} || p.Quorum != 0
	case *market.ProviderOffer:
		return p.Device != market.ID{}
	case *market.VerdictReveal:
		return p.Cause != market.NoCause
	case *market.SampleReport:
		return p.Cause != market.NoCause
	case *market.AttestedVerdict:
		return p.Cause != market.NoCause
	case *market.UptimeReport:
		return p.Cause != market.NoCause
	}
	return false
}

func hasInvalidRequirements(p *market.ServicePost) bool {
	box := p.District
	return box.MinLat > box.MaxLat || box.MinLon > box.MaxLon || !p.Hire && box != market.BBox{} ||
		!p.Hire && p.Device != market.ID{} || p.Quorum == 1 || p.Quorum > 33 || p.Quorum > 0 && p.Mechanism != market.Voting
}

// checkOfferDevice returns OK if the provider may offer the device with the given ID to the service, and otherwise the
// reason for the refusal.
func (l *Ledger) checkOfferDevice(v *service, provider uint64, id market.ID) market.Code {
	switch d, box := l.devices[id], v.terms.District; {
	case !v.terms.Hire && id == market.ID{}:
	case !v.terms.Hire, v.terms.Device != market.ID{} && v.terms.Device != id:
		return market.ErrTermsChanged
	case d == nil:
		return market.ErrDeviceUnknown
	case d.owner != provider:
		return market.ErrNotOwner
	case d.revoked:
		return market.ErrRevoked
	case box == market.BBox{}:
	case d.metadata.lat < box.MinLat, d.metadata.lat > box.MaxLat, d.metadata.lon < box.MinLon,
		d.metadata.lon > box.MaxLon:
		return market.ErrDistrict
	}
	return market.OK
}

// servicesUsingDevice returns the running services whose current provider uses the device.
func (l *Ledger) servicesUsingDevice(d *device) []*service {
	return slices.DeleteFunc(sortedByID(l.services), func(v *service) bool {
		return !v.hasEpochsLeft() || v.provider == 0 || v.offers[v.provider].device != d.id
	})
}

// hasEpochsLeft reports whether a service, which may be nil, has a running or future epoch.
func (v *service) hasEpochsLeft() bool {
	return v != nil && v.state != market.ServiceEnded && v.epoch < v.terms.Epochs
}

func (v *service) beginEpoch(at uint64) {
	v.epochStart, v.paidFrom, v.paidUntil = at, at, satAdd(at, uint64(v.terms.EpochMS))
}

// recordCause stores in verdict j why the epoch did not pass, unless j already has a cause.
func (v *service) recordCause(j *verdict, cause market.Cause) {
	if v.hasV6Rules && j.cause == market.NoCause {
		j.cause = cause
	}
}

func (l *Ledger) serviceNotice(p *market.ServiceNotice) market.Code {
	v, acct := l.services[p.Service], l.tx.Sender
	if !v.hasEpochsLeft() || !v.hasV6Rules || acct == v.client && v.hasGivenNotice {
		return market.ErrWindow
	}
	switch o := v.offers[acct]; {
	case acct == v.client && v.state == market.ServiceOpen:
		maps.DeleteFunc(l.expiryQueue, func(e expiry, _ bool) bool { return e.id == v.id && e.kind == market.ExpireServiceEpoch })
		l.endService(v)
	case acct == v.client:
		v.hasGivenNotice, v.terms.Epochs = true, v.epoch+1
	case o == nil:
		return market.ErrWrongParty
	case o.hasGivenNotice || o.leaving:
		return market.ErrWindow
	case acct == v.provider:
		o.hasGivenNotice, o.endEpoch = true, 0
	default:
		l.endOffer(v, acct)
	}
	return market.OK
}

// failedTooOften reports whether a provider must lose its offer. From version 7 of the rules, the limit is three unpaid
// epochs among the last eight. Under earlier rules the limit is three failures in a row, and the services in the
// genesis state are exempt.
func (v *service) failedTooOften(o *offer) bool {
	return !v.hasV7Rules && o.consecutiveFailures >= 3 && v.openPosition > 0 || o.countUnpaid(8) >= 3
}

// handleProviderFailure replaces a service's failed provider, but only during the first quarter of the current epoch.
// The argument "short" is set if the provider has too little stake. Such a provider loses its offer even after that
// quarter.
func (l *Ledger) handleProviderFailure(v *service, o *offer, running, short bool) {
	if short {
		o.endEpoch = 0
	}
	if !running || l.now-v.epochStart > uint64(v.terms.EpochMS/4) {
		return
	}
	if best := l.bestReplacement(v); best != 0 {
		l.switchProvider(v, best)
		v.beginEpoch(v.epochStart)
		v.paidFrom = l.now
	} else if short || v.failedTooOften(o) {
		l.endOffer(v, v.provider)
	}
}

// compareContract compares a service's provider, voters and verdicts.
func (v *service) compareContract(s *market.State, diff *differenceRecorder) {
	type contract struct {
		provider      uint64
		quorum, seats int
	}
	type outcome struct {
		price  uint64
		quorum int
		cause  market.Cause
	}
	got, _ := s.Service(v.id)
	diff.checkEqual("service", v.id, contract{got.Active, int(got.Quorum), len(got.Voters())},
		contract{v.provider, v.quorum, len(v.seats)})
	for epoch := range v.epoch {
		if j, kept := s.Judgement(v.id, epoch); kept {
			want := v.verdicts[epoch]
			diff.checkEqual("a verdict of service", v.id, outcome{j.Price, int(j.Quorum), j.Cause},
				outcome{want.price, want.quorum, want.cause})
		}
	}
}
