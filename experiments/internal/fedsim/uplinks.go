// SPDX-License-Identifier: Apache-2.0

package fedsim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

var (
	// siteLink connects a site's portals to its uplink.
	siteLink = topology.Link{Up: 1e9, Down: 1e9, MTU: 1500, Queue: 1 << 28}
	// backbone is the path from an uplink to the hub. Its delay is negligible, because the uplink's round-trip time
	// already includes the delay to the hub.
	backbone = topology.Path{Floor: 10_000, Burst: 1}
)

// CheckUplinks validates the uplinks of a federation. f may be nil.
func CheckUplinks(f *scenario.Federation, fail func(path, format string, args ...any) error) error {
	if f == nil {
		return nil
	}
	check := func(u *scenario.Uplink, path string) error {
		_, err := topofile.ParseUplink(u)
		if e, ok := errors.AsType[*strict.Error](err); ok {
			return fail(path+e.Path, "%s", e.Msg)
		}
		return err
	}
	err := check(&f.Uplink, "federation.")
	for i := range f.Groups {
		if u := f.Groups[i].Uplink; u != nil && err == nil {
			err = check(u, fmt.Sprintf("federation.groups[%d].", i))
		}
	}
	return err
}

// addSitePlaces appends a place for each site to the hub's topology. If the transport is not TCP, which happens only in
// edgebft check, an uplink is modelled as a plain delay.
func addSitePlaces(hub *assembly.Assembly, f *scenario.Federation) error {
	t := new(*hub.Topology)
	t.Places, t.Paths = slices.Clone(t.Places), slices.Clone(t.Paths)
	for i := range t.Paths {
		t.Paths[i] = slices.Clone(t.Paths[i])
	}
	for site := 1; site <= f.Sites; site++ {
		u, err := topofile.ParseUplink(uplinkOf(f, site))
		if err != nil {
			return err
		}
		path := backbone
		if hub.Kernel.Transport != netsim.TCP {
			path.Floor, path.Jitter, u = path.Floor+u.Path.Floor, u.Path.Jitter, nil
		}
		t.Places = append(t.Places, topology.Place{Name: fmt.Sprint("site-", site), Link: siteLink, Uplink: u})
		for i := range t.Paths {
			t.Paths[i] = append(t.Paths[i], path)
		}
		t.Paths = append(t.Paths, slices.Repeat([]topology.Path{path}, len(t.Places)))
	}
	hub.Topology, hub.Kernel.Topology = t, t
	return nil
}

func dialerOf(site int) []protocols.NodeID {
	return []protocols.NodeID{portalsim.FirstDialer + protocols.NodeID(site)}
}

// addDialers adds one host per site to the hub's simulation, at the places that addSitePlaces created. Each host runs
// the client through which its site connects to the hub. addDialers then injects the uplink outages.
func (f *Federation) addDialers() error {
	hub, sites := f.Ledgers[0].assembly, f.Ledgers[1:]
	for i, site := range sites {
		place := len(hub.Topology.Places) - len(sites) + i
		host, err := hub.Sim.AddHost(netsim.HostSpec{Name: hub.Topology.Places[place].Name, Place: place})
		if err == nil {
			err = hub.Sim.AddClients(netsim.ClientsSpec{
				Host: host, First: dialerOf(i + 1)[0], Count: 1, New: site.uplink.Dialer,
			})
		}
		if err != nil {
			return err
		}
	}
	return injectOutages(hub.Sim, f.outages, dialerOf)
}

// uplinkOf returns the uplink of a site.
func uplinkOf(f *scenario.Federation, site int) *scenario.Uplink {
	for i := range f.Groups {
		if g := &f.Groups[i]; g.Uplink != nil && slices.Contains(g.Sites, site) {
			return g.Uplink
		}
	}
	return &f.Uplink
}
