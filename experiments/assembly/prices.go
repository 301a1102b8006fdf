// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/cost"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
)

// Prices returns the prices that are the same for all hosts of a scenario.
func Prices(s *scenario.Scenario) cost.Prices {
	p := cost.Defaults()
	for _, x := range []struct {
		to    *cost.Milli
		given cost.Milli
	}{{&p.KWh, int64(s.Prices.KWh)}, {&p.GBMonth, int64(s.Prices.Storage)}, {&p.Months, int64(s.Prices.Keep)}} {
		if x.given > 0 {
			*x.to = x.given
		}
	}
	return p
}

// HostPrice returns the price of a host with a profile and a number of cores.
func HostPrice(s *scenario.Scenario, p *profile.Profile, cores int) cost.Host {
	h := cost.Host{Month: p.Price.Month, Idle: p.Price.Idle, Load: p.Price.Load, Included: p.Price.Included, Cores: cores}
	if x := s.Prices.Host; x > 0 {
		h.Month = int64(x)
	}
	if x := s.Prices.Load; x > 0 {
		h.Idle, h.Load, h.Included = min(int64(s.Prices.Idle), int64(x)), int64(x), false
	}
	return h
}

// LinkPrice returns the price of 10^9 bytes on a link.
func LinkPrice(s *scenario.Scenario, l *topology.Link) cost.Milli {
	if x := s.Prices.Traffic; x > 0 {
		return int64(x)
	}
	return l.GB
}

// Kept returns the bytes that a replica stores for a number of transactions. The parameter "bytes" is the total size of
// the requests that carried these transactions.
func Kept(s *scenario.Scenario, transactions int64, bytes uint64) int64 {
	if x := int64(s.Prices.Record); x > 0 {
		return x * transactions
	}
	return int64(bytes)
}

// Metered returns the CPU usage of the replica and gateway hosts, and the traffic of all hosts, with their prices. The
// callbacks cpu and bytes return the measurements for one host.
func (a *Assembly) Metered(cpu, bytes func(netsim.HostID) int64) (hosts []cost.Used, traffic []cost.Traffic) {
	s := a.Scenario
	for h := range netsim.HostID(len(a.Links)) {
		traffic = append(traffic, cost.Traffic{Bytes: bytes(h), GB: LinkPrice(s, a.Links[h])})
	}
	for i, h := range a.Hosts {
		if slices.Index(a.Hosts, h) < i {
			continue // a shared host counts once
		}
		hosts = append(hosts, a.hostUsage(h, a.Place(i), cpu))
	}
	for i, h := range a.Gateways {
		hosts = append(hosts, a.hostUsage(h, a.GatewayPlace(i), cpu))
	}
	return hosts, traffic
}

// hostUsage returns a host's CPU time, with the price of a replica host at the given place.
func (a *Assembly) hostUsage(h netsim.HostID, place int, cpu func(netsim.HostID) int64) cost.Used {
	host := cost.Host{}
	if p := a.Costs.Replica(place); p != nil {
		host = HostPrice(a.Scenario, p, int(a.Cores[h]))
	}
	return cost.Used{Host: host, CPU: time.Duration(cpu(h))}
}
