// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
)

// clientCores is the number of cores of a client host, which should not be the bottleneck.
const clientCores = 8

// Costs are the CPU profiles of the hosts of a run.
type Costs struct {
	// Replica and Client return the profile of a replica host or client host at a place in the topology. A nil profile
	// charges no costs.
	Replica, Client func(place int) *profile.Profile
	// clientCores, if not 0, overrides the number of cores in a client host's profile.
	clientCores int
	// Used lists each profile once. The field Replicas is the number of leading entries that replicas use. Only clients
	// use the remaining entries.
	Used     []*profile.Profile
	Replicas int
}

// selectCosts selects the profiles for a scenario. If uniform is set, client hosts get the replicas' hardware.
func (p *Parts) selectCosts(s *scenario.Scenario, t *topology.Topology, uniform bool) (*Costs, error) {
	free := func(int) *profile.Profile { return nil }
	c := &Costs{Replica: free, Client: free, clientCores: clientCores}
	if uniform {
		c.clientCores = s.Cores
	}
	if s.Costs == scenario.CostsNone {
		return c, nil
	}
	load := func(name string, file *scenario.File) (*profile.Profile, error) {
		q, err := p.cachedProfile(name, file)
		if err == nil && !slices.Contains(c.Used, q) {
			c.Used = append(c.Used, q)
		}
		return q, err
	}
	if s.Costs != scenario.CostsTopology {
		r, err := load(s.Costs, s.CostsFile)
		if err != nil {
			return nil, err
		}
		c.Replicas = len(c.Used)
		c.Replica = func(int) *profile.Profile { return r }
		c.Client = c.Replica
		if uniform {
			return c, nil
		}
		k, err := load(scenario.HostProfile, nil)
		if err != nil {
			return nil, err
		}
		c.Client = func(int) *profile.Profile { return k }
		return c, nil
	}
	at := make([]*profile.Profile, len(t.Places))
	put := func(places []int) (err error) {
		for _, i := range places {
			name := t.Places[i].Profile
			if name == "" {
				name = scenario.HostProfile
			}
			if at[i], err = load(name, nil); err != nil {
				return err
			}
		}
		return nil
	}
	if err := put(t.Replicas); err != nil {
		return nil, err
	}
	c.Replicas = len(c.Used)
	clients := t.Clients
	if s.Gateways != nil || s.Gossip != nil {
		clients = slices.Concat(t.Clients, t.Gateways, t.Devices)
	}
	if err := put(clients); err != nil {
		return nil, err
	}
	c.Replica = func(place int) *profile.Profile { return at[place] }
	c.Client = c.Replica
	if !uniform {
		c.clientCores = 0 // use the profile's number of cores
	}
	return c, nil
}

// Charged reports whether CPU time is charged.
func (c *Costs) Charged() bool { return len(c.Used) > 0 }
