// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package scenario

import (
	"cmp"
	"fmt"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// maxOutages limits the number of uplink outages that the key federation.downtime generates for all sites together.
const maxOutages = 100_000

// conditionalError is an error message for a key, to be reported if applies is true.
type conditionalError struct {
	applies      bool
	key, message string
}

func (s *Scenario) firstError(list []conditionalError) error {
	for _, r := range list {
		if r.applies {
			return s.doc.Errorf(r.key, "%s", r.message)
		}
	}
	return nil
}

// checkFederation runs the checks that do not need a resolved site.
func (s *Scenario) checkFederation() error {
	const unsupported = "a federation does not support this key; leave it out"
	f, hub := s.Federation, &s.Federation.Hub
	err := s.firstError([]conditionalError{
		{s.Mode != Sim, "federation", "this key needs mode: sim; real sites are separate clusters that portals connect"},
		{s.Uplink != nil, "uplink", "write the uplink of a federation's sites as federation.uplink"},
		{s.Gossip != nil, "gossip", unsupported},
		{s.Trace.Record != "none" || s.Trace.Requests, "trace", unsupported},
		{s.Window.Precision > 0, "window.precision", "a federation needs a fixed window; set the precision to 0%"},
		{s.Execution == "shared", "execution", "proofs between ledgers need full execution; leave this key out"},
		{s.Portals == 0 && s.doc.HasKey("portals"), "portals", "portals relay a federation's payments; write 1 or more"},
		{len(hub.Sites) > 0, "federation.hub.sites", "only federation.groups have sites; leave this key out"},
		{hub.Uplink != nil, "federation.hub.uplink", "only sites have uplinks; write federation.uplink"},
		{f.OneCluster != "" && (f.Sites < 2 || f.Sites > 64), "federation.sites", "one_cluster needs 2 to 64 sites"},
		{
			f.OneCluster != "" && (len(f.Groups)+len(s.Faults)+len(s.Adversaries)+hub.Portals > 0 || s.Membership != nil ||
				hub.Topology != "" || s.Workload.Trace != ""),
			"federation.one_cluster", "the sites of one cluster are alike; leave out groups, hub.topology, hub.portals " +
				"and workload.trace, and write faults, adversaries and membership under federation.hub",
		},
	})
	err = cmp.Or(err, s.checkUplinkRates(&f.Uplink, "federation.uplink"), s.checkLedgerOverrides(hub, "federation.hub"))
	grouped := map[int]bool{}
	for i := range f.Groups {
		g, path := &f.Groups[i], fmt.Sprintf("federation.groups[%d]", i)
		err = cmp.Or(err, s.firstError([]conditionalError{{len(g.Sites) == 0, path, "a group needs sites, for example sites: [1, 2]"}}),
			s.checkSiteNumbers(g.Sites, grouped, path), s.checkLedgerOverrides(g, path))
	}
	for i, o := range f.Outages {
		err = cmp.Or(err, s.checkSiteNumbers(o.Sites, map[int]bool{}, fmt.Sprintf("federation.outages[%d]", i)))
	}
	return err
}

func (s *Scenario) checkSiteNumbers(sites []int, seen map[int]bool, path string) error {
	for _, site := range sites {
		if site < 1 || site > s.Federation.Sites {
			return s.doc.Errorf(path+".sites", "site %d does not exist; the sites are 1 to %d", site, s.Federation.Sites)
		}
		if seen[site] {
			return s.doc.Errorf(path+".sites", "site %d is listed twice; keep one", site)
		}
		seen[site] = true
	}
	return nil
}

// checkLedgerOverrides rejects overrides that refer to files, because a run records only the files that top-level keys
// refer to.
func (s *Scenario) checkLedgerOverrides(o *FederatedLedger, path string) error {
	if isFileName("topology", o.Topology) {
		return s.doc.Errorf(path+".topology", "only the top-level topology can be a file; see edgebft list topologies")
	}
	if o.Uplink == nil {
		return nil
	}
	return s.checkUplinkRates(o.Uplink, path+".uplink")
}

func (s *Scenario) checkUplinkRates(u *Uplink, path string) error {
	const message = "%q is not a constant rate; write for example 12Mbit/s"
	var rate strict.BitRate
	return s.firstError([]conditionalError{
		{rate.ParseScalar(u.Up) != nil, path + ".up", fmt.Sprintf(message, u.Up)},
		{rate.ParseScalar(u.Down) != nil, path + ".down", fmt.Sprintf(message, u.Down)},
	})
}

// checkSite runs the checks that need the resolved site.
func (s *Scenario) checkSite() error {
	f, total := s.Federation, s.Window.Total()
	app, err := s.Application()
	list := []conditionalError{
		{err != nil || !app.Ledger, "workload.app", "a federation needs a marketplace workload, for example market"},
		{!s.Gateways.Options().Portals, "gateways.mode", "portals relay a federation's payments; write mode: portal"},
		{s.Workload.Process.Kind == arrival.Timetable, "workload.arrivals", "a timetable has no remote payments"},
		{s.N > 256, "n", "a ledger of a federation has at most 256 validators"},
		{
			f.Downtime > 0 && int64(total/f.Period.Std())*int64(f.Sites) > maxOutages, "federation.period",
			fmt.Sprintf("the run would have more than %d outages; lengthen the period", maxOutages),
		},
	}
	for i, o := range f.Outages {
		list = append(list, conditionalError{
			o.At.Std() >= total, fmt.Sprintf("federation.outages[%d].at", i),
			fmt.Sprintf("%s is not before the end of the load at %v; lengthen the window", o.At, total),
		})
	}
	return s.firstError(list)
}
