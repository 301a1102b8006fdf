// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// serviceRole is an account's role in the services of a device.
type serviceRole uint8

const (
	noRole serviceRole = iota
	// candidateRole belongs to an account that has made an offer. The account may connect so that it is ready when it is
	// selected, but may not read or publish.
	candidateRole
	// auditorRole allows reading. Auditors and voters have this role, as does the client of a camera or a hired sensor.
	auditorRole
	// providerRole allows publishing. An account has it while the ledger lists the account as the active provider.
	providerRole
)

func (a *Access) loginParty(account uint64, device market.ID, password string) (Session, error) {
	var key market.Key
	known := false
	a.viewTrusted(func(v *ledger.View) {
		var x market.Account
		x, known = v.Account(account)
		key = x.Key
	})
	if !known {
		return Session{}, errNotServiceParty
	}
	if _, err := a.passSigner(password, device, []market.Key{key}); err != nil {
		return Session{}, err
	}
	s := Session{Account: account, Device: device, Key: key}
	if !a.Holds(s) {
		return Session{}, errNotServiceParty
	}
	return s, nil
}

// readingsRole returns the role of the session's account in the services that deliver the readings of s.Device. It uses
// the current state, so a replaced provider cannot publish even if it is still connected.
func (a *Access) readingsRole(s Session) (p serviceRole) {
	a.viewTrusted(func(v *ledger.View) {
		x, _ := v.Account(s.Account)
		d, _ := v.Device(s.Device)
		if x.Key != s.Key || d.Revoked {
			return
		}
		for _, id := range v.Wanted[feed.Want(s.Device)] {
			service, _ := v.Service(id)
			if feed.HiresSensor(&service) {
				p = max(p, sensorRole(v, id, &service, s.Account))
			}
			if service.Hire || service.Client != d.Owner { // only the device's owner can appoint a provider for it
				continue
			}
			if service.Active == s.Account {
				p = providerRole
				return
			}
			if _, offers := v.Offer(id, s.Account); offers {
				p = max(p, candidateRole)
			}
			named := service.Auditor == s.Account || service.Auditor == 0 // 0: the service names no auditor
			if named && x.Has(market.Auditor) && !sharesOrg(v, x.Org, service.Client, service.Active) {
				p = max(p, auditorRole)
			}
		}
	})
	return p
}

// sharesOrg reports whether any of the given accounts belongs to the organisation org. Account 0 is ignored.
func sharesOrg(v *ledger.View, org uint32, parties ...uint64) bool {
	for _, account := range parties {
		if x, ok := v.Account(account); ok && x.Org == org {
			return true
		}
	}
	return false
}
