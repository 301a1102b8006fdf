// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"cmp"
	"time"

	"github.com/edgebft/edgebft/internal/format/strict"
)

// resolveDevices checks the keys of a site, and fills in their defaults.
func (n *Need) resolveDevices(doc *strict.Document) error {
	if n.Devices == 0 {
		return nil
	}
	n.Interval = cmp.Or(n.Interval, strict.Duration(10*time.Second))
	n.Radios = min(cmp.Or(n.Radios, 2000), n.Devices)
	n.Portals = cmp.Or(n.Portals, n.Survive+1)
	n.Rate = strict.Rate(float64(n.Devices) * 1e6 / n.Interval.Std().Seconds())
	n.Tune = n.Tune && doc.HasKey("tune")
	return nil
}

// site returns the scenario keys of a description with devices, without the protocol.
func (n *Need) site() map[string]any {
	type m = map[string]any
	s := m{
		"f": n.Survive, "topology": n.Topology,
		"devices": n.Devices, "radios": n.Radios, "portals": n.Portals, "interval": n.Interval.String(),
		"workload": m{"app": n.Workload, "options": m{"stories": true}},
	}
	if n.Costs != "" {
		s["costs"] = n.Costs
	}
	return s
}
