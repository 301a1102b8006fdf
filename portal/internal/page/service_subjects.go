// SPDX-License-Identifier: Apache-2.0

package page

import (
	"sync"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// serviceSubject is the device and the resolution that a Service.SpecHash stands for. The field Lines is the image
// height, or 0 for numeric readings.
type serviceSubject struct {
	Subject market.ID
	Lines   uint16
	Known   bool
}

// serviceSubjects maps a Service.SpecHash back to its device and resolution. To do so, it caches every possible
// SpecHash of each device that a service's client owns.
type serviceSubjects struct {
	mu            sync.Mutex
	hashedDevices map[market.ID]bool
	bySpec        map[market.Hash]serviceSubject
}

// find returns the device and the resolution that a service requests. If Service.Hire is set, both come from the
// service's record. Otherwise find looks up the SpecHash among the devices that the client owns, and returns the zero
// value if none matches.
func (c *serviceSubjects) find(v *ledger.View, s *market.Service) serviceSubject {
	if s.Hire {
		return serviceSubject{Subject: s.Device, Lines: s.Resolution}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hashedDevices == nil {
		c.hashedDevices, c.bySpec = make(map[market.ID]bool), make(map[market.Hash]serviceSubject)
	}
	for _, id := range v.Owned[s.Client] {
		if c.bySpec[s.SpecHash].Known {
			break
		}
		if !c.hashedDevices[id] {
			c.hashedDevices[id] = true
			c.bySpec[feed.Want(id)] = serviceSubject{id, 0, true}
			for _, lines := range feed.Resolutions {
				c.bySpec[feed.WantFrames(id, lines)] = serviceSubject{id, lines, true}
			}
		}
	}
	found := c.bySpec[s.SpecHash]
	if d, _ := v.Device(found.Subject); d.Owner != s.Client {
		return serviceSubject{}
	}
	return found
}
