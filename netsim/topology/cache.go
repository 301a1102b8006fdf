// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"slices"
	"sync" //lint:allow determinism embedded topologies are constants, and every caller gets a copy
)

// embeddedCache maps the name of an embedded topology to its *Topology. Parsing costs more than a short simulation.
var embeddedCache sync.Map

func parseEmbedded(name string, data []byte) (*Topology, error) {
	if t, ok := embeddedCache.Load(name); ok {
		return t.(*Topology).clone(), nil
	}
	t, err := Parse(name+".yaml", data)
	if err != nil {
		return nil, err
	}
	embeddedCache.Store(name, t)
	return t.clone(), nil
}

// clone returns a deep copy. Paths that share a jitter table share its copy.
func (t *Topology) clone() *Topology {
	c := *t
	c.Places, c.Paths, c.Changes = slices.Clone(t.Places), slices.Clone(t.Paths), slices.Clone(t.Changes)
	c.Replicas, c.Clients = slices.Clone(t.Replicas), slices.Clone(t.Clients)
	c.Gateways, c.Devices = slices.Clone(t.Gateways), slices.Clone(t.Devices)
	c.Channels = slices.Clone(t.Channels)
	tables := make(map[*Quantiles]*Quantiles)
	cloneJitter := func(p *Path) {
		if p.Jitter != nil && tables[p.Jitter] == nil {
			tables[p.Jitter] = &Quantiles{Values: slices.Clone(p.Jitter.Values)}
		}
		p.Jitter = tables[p.Jitter]
	}
	for i := range c.Paths {
		c.Paths[i] = slices.Clone(c.Paths[i])
		for j := range c.Paths[i] {
			cloneJitter(&c.Paths[i][j])
		}
	}
	for i := range c.Changes {
		cloneJitter(&c.Changes[i].Path)
	}
	return &c
}
