// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"slices"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// A client hires a sensor by posting a service for the live readings of another owner's device. Such a service grants
// only read access: the device keeps publishing, and no party to the service gains the right to publish.

// isSensorDelivering reports whether the service hires a sensor, and the sensor's owner is the service's provider in
// the current epoch. It returns false while the service only waits for its last verdict, because the client does not
// pay for that time.
func isSensorDelivering(v *ledger.View, s *market.Service) bool {
	if s.Active == 0 || s.Epoch == s.Epochs || !feed.HiresSensor(s) {
		return false
	}
	d, _ := v.Device(s.Device)
	return d.Owner == s.Active && !d.Revoked
}

// sensorRole returns an account's role in the service of a hired sensor.
func sensorRole(v *ledger.View, id market.ID, s *market.Service, account uint64) serviceRole {
	if (account == s.Client || account == s.Auditor) && isSensorDelivering(v, s) {
		return auditorRole
	}
	if _, offers := v.Offer(id, account); offers {
		return candidateRole
	}
	return noRole
}

// hiredTopics returns the live topics of the sensors that the reader has hired and that are currently delivering. It
// returns nil unless the reader logged in with its account password.
func (a *Access) hiredTopics(s Session) (topics []string) {
	a.viewTrusted(func(v *ledger.View) {
		for _, id := range v.Posted[s.Account] {
			if service, _ := v.Service(id); isSensorDelivering(v, &service) {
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

// hasHiredSensor reports whether [Access.hiredTopics] would include the device's live topic. It runs for each message,
// so it reads only the offers that name this device.
func (a *Access) hasHiredSensor(s Session, device market.ID) (hires bool) {
	a.viewTrusted(func(v *ledger.View) {
		hires = slices.ContainsFunc(v.Offered[device], func(o ledger.OfferKey) bool {
			service, _ := v.Service(o.Service)
			return service.Client == s.Account && isSensorDelivering(v, &service)
		})
	})
	return hires && a.hasAccountPassword(s, a.Address)
}
