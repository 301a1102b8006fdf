// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// cameraParts returns a party's roles in the owner's camera services, by topic. It omits the role stranger.
func (a *Access) cameraParts(s Session) map[string]part {
	parts := make(map[string]part)
	a.Ledger.View(func(v *ledger.View) {
		x, _ := v.Account(s.Account)
		d, _ := v.Device(s.Device)
		if x.Key != s.Key || d.Revoked {
			return
		}
		for _, lines := range feed.Resolutions {
			for _, id := range v.Wanted[feed.WantFrames(s.Device, lines)] {
				service, _ := v.Service(id)
				if service.Client != d.Owner {
					continue
				}
				verifies := x.Has(market.Auditor) && (service.Auditor == s.Account || service.Auditor == 0)
				if service.Mechanism == market.Voting { // the panel is drawn after the epoch, so all voters measure
					verifies = x.Has(market.Voter)
				}
				_, offers := v.Offer(id, s.Account)
				switch topic := feed.Topic(s.Device, feed.Frames(id)); {
				case service.Active == s.Account:
					parts[topic] = provider
				case verifies && !partial(v, x.Org, service.Client, service.Active):
					parts[topic] = auditor
				case offers:
					parts[topic] = candidate
				}
			}
		}
	})
	return parts
}
