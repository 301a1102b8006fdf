// SPDX-License-Identifier: Apache-2.0

package fedsim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// outage is an interval in which the uplink of a site is down.
type outage struct {
	site     int
	from, to time.Duration
}

// outagesOf lists the outages of a federation. The periodic outages of federation.downtime stop when the load ends.
func outagesOf(s *scenario.Scenario) (list []outage) {
	f, total := s.Federation, s.Window.Total()
	period, phases := f.Period.Std(), rand.New(rand.NewPCG(uint64(s.Seed), 1))
	length := period / 1_000_000 * time.Duration(f.Downtime)
	for site := 1; site <= f.Sites; site++ {
		for _, o := range f.Outages {
			if at := o.At.Std(); len(o.Sites) == 0 || slices.Contains(o.Sites, site) {
				list = append(list, outage{site, at, at + cmp.Or(o.For.Std(), total-at)})
			}
		}
		for at := -time.Duration(phases.Int64N(int64(period))); length > 0 && at < total; at += period {
			if at+length > 0 {
				list = append(list, outage{site, max(at, 0), min(at+length, total)})
			}
		}
	}
	return list
}

// Reconnected returns the end of a federation's last outage, or 0.
func Reconnected(s *scenario.Scenario) (t protocols.Time) {
	for _, o := range outagesOf(s) {
		t = max(t, protocols.Time(o.to))
	}
	return t
}

// injectOutages partitions the nodes of each site from all other nodes during the site's outages.
func injectOutages(sim *netsim.Sim, outages []outage, nodesOf func(site int) []protocols.NodeID) error {
	for _, o := range outages {
		err := sim.Inject(netsim.Fault{
			Kind: netsim.FaultPartition, At: protocols.Time(o.from), For: o.to - o.from, Nodes: nodesOf(o.site),
		})
		if err != nil {
			return err
		}
	}
	return nil
}
