// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"slices"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// cameraServices returns the services that request frames from this camera, and the services for which a provider has
// offered this camera.
func cameraServices(v *ledger.View, camera market.ID) (ids []market.ID) {
	for _, lines := range feed.Resolutions {
		ids = append(ids, v.Wanted[feed.WantFrames(camera, lines)]...)
	}
	for _, o := range v.Offered[camera] {
		if s, _ := v.Service(o.Service); !feed.HiresSensor(&s) {
			ids = append(ids, o.Service)
		}
	}
	return ids
}

// cameraRoles returns the session's role in each service that uses the camera s.Device, keyed by the service's topic.
// It omits the services in which the session has no role.
func (a *Access) cameraRoles(s Session) map[string]serviceRole {
	roles := make(map[string]serviceRole)
	a.viewTrusted(func(v *ledger.View) {
		for _, id := range cameraServices(v, s.Device) {
			if p := cameraRole(v, s, id); p != noRole {
				roles[feed.Topic(s.Device, feed.Frames(id))] = p
			}
		}
	})
	return roles
}

// cameraTopicRole returns the session's role in the camera service that has the given topic name.
func (a *Access) cameraTopicRole(s Session, name string) (p serviceRole) {
	if id, ok := feed.ParseFrames(name); ok {
		a.viewTrusted(func(v *ledger.View) { p = cameraRole(v, s, id) })
	}
	return p
}

func cameraRole(v *ledger.View, s Session, id market.ID) serviceRole {
	x, _ := v.Account(s.Account)
	d, registered := v.Device(s.Device)
	service, ok := v.Service(id)
	if !ok || !registered || service.State == market.ServiceEnded || x.Key != s.Key || d.Revoked {
		return noRole
	}
	own, offers := v.Offer(id, s.Account)
	var inUse bool
	if service.Hire {
		active, _ := v.Offer(id, service.Active)
		inUse, offers = active.Device == s.Device, own.Device == s.Device
	} else {
		inUse = service.Client == d.Owner && feed.Resolution(s.Device, service.SpecHash) != 0
		offers = offers && inUse
	}
	verifies := x.Has(market.Auditor) && (service.Auditor == s.Account || service.Auditor == 0)
	if service.Mechanism == market.Voting { // before rules version 6, any voter may be drawn for the panel
		seated := func(e market.Enrolment) bool { return e.Voter == s.Account }
		verifies = slices.ContainsFunc(service.Voters(), seated) || service.Quorum == 0 && x.Has(market.Voter)
	}
	switch {
	case inUse && service.Active == s.Account:
		return providerRole
	case inUse && (service.Client == s.Account || verifies && !sharesOrg(v, x.Org, service.Client, service.Active)):
		return auditorRole
	case offers:
		return candidateRole
	}
	return noRole
}
