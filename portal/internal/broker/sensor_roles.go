// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"slices"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// The service of a hired sensor only adds readers. The device keeps publishing, and no party gains that right.

// delivering reports whether a hired sensor's owner serves the running epoch. The wait for the last verdict is unpaid,
// and does not count.
func delivering(v *ledger.View, s *market.Service) bool {
	if s.Active == 0 || s.Epoch == s.Epochs || !feed.HiresSensor(s) {
		return false
	}
	d, _ := v.Device(s.Device)
	return d.Owner == s.Active && !d.Revoked
}

// sensorRole returns an account's role in the service of a hired sensor.
func sensorRole(v *ledger.View, id market.ID, s *market.Service, account uint64) serviceRole {
	if (account == s.Client || account == s.Auditor) && delivering(v, s) {
		return auditor
	}
	if _, offers := v.Offer(id, account); offers {
		return candidate
	}
	return noRole
}

// hiredTopics returns the live topics that a reader's services deliver now, if it has its account's password.
func (a *Access) hiredTopics(s Session) (topics []string) {
	a.view(func(v *ledger.View) {
		for _, id := range v.Posted[s.Account] {
			if service, _ := v.Service(id); delivering(v, &service) {
				topics = append(topics, feed.Topic(service.Device, feed.Live))
			}
		}
	})
	if len(topics) == 0 || !a.hasAccountPassword(s, a.Address) {
		return nil
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// hires is like hiredTopics for one device. It runs for each message, so it reads only that device's offers.
func (a *Access) hires(s Session, device market.ID) (hires bool) {
	a.view(func(v *ledger.View) {
		hires = slices.ContainsFunc(v.Offered[device], func(o ledger.OfferKey) bool {
			service, _ := v.Service(o.Service)
			return service.Client == s.Account && delivering(v, &service)
		})
	})
	return hires && a.hasAccountPassword(s, a.Address)
}
