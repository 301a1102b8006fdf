// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// part is an account's role in the services of a device.
type part uint8

const (
	stranger part = iota
	// candidate has an offer, and is connected when its turn comes. It neither reads nor publishes.
	candidate
	// auditor reads. Voters and the client of a camera or a hired sensor have this role too.
	auditor
	// provider publishes, as long as the ledger says that it is its turn.
	provider
)

func (a *Access) loginParty(account uint64, device market.ID, password string) (Session, error) {
	var key market.Key
	known := false
	a.view(func(v *ledger.View) {
		var x market.Account
		x, known = v.Account(account)
		key = x.Key
	})
	if !known {
		return Session{}, errParty
	}
	if _, err := a.signer(password, device, []market.Key{key}); err != nil {
		return Session{}, err
	}
	s := Session{Account: account, Device: device, Key: key}
	if !a.Holds(s) {
		return Session{}, errParty
	}
	return s, nil
}

// partOf looks at the ledger as it is now: who is replaced publishes no more, though still connected.
func (a *Access) partOf(s Session) (p part) {
	a.view(func(v *ledger.View) {
		x, _ := v.Account(s.Account)
		d, _ := v.Device(s.Device)
		if x.Key != s.Key || d.Revoked {
			return
		}
		for _, id := range v.Wanted[feed.Want(s.Device)] {
			service, _ := v.Service(id)
			if feed.HiresSensor(&service) {
				p = max(p, sensorPart(v, id, &service, s.Account))
			}
			if service.Hire || service.Client != d.Owner { // others may want what they like, but the device is not theirs
				continue
			}
			if service.Active == s.Account {
				p = provider
				return
			}
			if _, offers := v.Offer(id, s.Account); offers {
				p = max(p, candidate)
			}
			named := service.Auditor == s.Account || service.Auditor == 0 // 0: the service names no auditor
			if named && x.Has(market.Auditor) && !partial(v, x.Org, service.Client, service.Active) {
				p = max(p, auditor)
			}
		}
	})
	return p
}

// partial says whether an organisation is that of one of the parties; 0 is nobody.
func partial(v *ledger.View, org uint32, parties ...uint64) bool {
	for _, account := range parties {
		if x, ok := v.Account(account); ok && x.Org == org {
			return true
		}
	}
	return false
}
