// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/capacity"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// hasDeviceCount reports whether the command line states a number of devices.
func (o *CapacityOptions) hasDeviceCount() bool {
	return slices.ContainsFunc(o.Sim.Set, func(set string) bool { return strings.HasPrefix(set, "devices=") })
}

// isSiteScenario reports whether an unresolved scenario describes a site. It does if it sets radios, portals or a
// request interval, or if it runs a marketplace on a topology with a shared channel.
func isSiteScenario(c *scenario.Catalog, s *scenario.Scenario) bool {
	if s.Radios > 0 || s.Portals > 0 || s.Interval > 0 || s.Gateways.Options().Portals {
		return true
	}
	s, err := s.Clone("workload.kind=open", "devices=64", "radios=1", "interval=1s")
	// Treat an invalid scenario as not a site. The search for the highest request rate then reports the error.
	if err != nil || s.Resolve(c) != nil {
		return false
	}
	app, err := s.Application()
	if err != nil || !app.Ledger {
		return false
	}
	top, err := assembly.LoadTopology(s.Topology, s.EffectiveTopology())
	return err == nil && len(top.Channels) > 0
}

// reportSiteCapacity prints how many devices a site serves.
func (o *CapacityOptions) reportSiteCapacity(
	ctx context.Context, w IO, c *scenario.Catalog, site *capacity.Site,
) error {
	s, err := site.First()
	if err != nil {
		return err
	}
	if o.Sim.DryRun {
		return w.printJSON(s)
	}
	defer heap.Floor()()
	if !w.Quiet {
		devices, cpu := site.TypicalSearch(s.N)
		fmt.Fprintf(w.Err, "expected duration: roughly %s if the site serves %d devices, and longer if it serves more\n",
			simwatch.Rough(wallTime(cpu, 2)), devices)
	}
	out := o.newOutput(s)
	out.Found, err = site.Search(ctx, o.newRunner(w, c), func(p *capacity.Probe) {
		if !w.Quiet {
			fmt.Fprintf(w.Err, "%d devices, seed %d: %s\n", p.Devices, p.Seed, cmp.Or(p.Failure, "passes"))
		}
	})
	if err != nil {
		return err
	}
	out.DevicesSimulated, out.Degraded = true, &out.capacityCase
	out.Portals, out.Crashed, out.Rule = site.Portals, site.Crashed(), site.Describe()
	shown := cmp.Or(out.At, out.Above, out.Asked)
	out.Notes = append(site.Notes(shown.Devices, s.N), shown.Caveats...)
	out.Command = simCommand(o.Sim.File, slices.Concat(o.Sim.Set, site.Overrides(shown.Devices, shown.Seed)))
	if out.At != nil {
		out.Devices, out.Radios = int64(out.At.Devices), out.At.ClientHosts
	}
	if site.Asked > 0 {
		fits := int64(site.Asked) <= out.Devices
		out.Fits = &fits
	}
	if out.At != nil {
		if out.Lifetime, err = site.Lifetime(ctx, o.newRunner(w, c), out.advisedDevices()); err != nil {
			return err
		}
	}
	if w.JSON {
		err = w.printJSON(out)
	} else {
		err = out.printSite(w, site.Rule)
	}
	if err == nil && out.At == nil {
		err = exit.Errorf(exit.Liveness, "no number of devices down to %d passes: %s", shown.Devices, shown.Failure)
	}
	return err
}

// wallTime converts CPU time to wall-clock time for a number of parallel jobs. 0 means one job per core.
func wallTime(cpu time.Duration, jobs int) time.Duration {
	cores := runtime.GOMAXPROCS(0)
	return cpu / time.Duration(min(cmp.Or(jobs, cores), cores))
}

func (c *capacityOutput) printSite(w IO, rule capacity.Rule) error {
	fmt.Fprintf(w.Out, "%s, n=%d, f=%d; %s on %s; one transaction per device every %s; portals: %d; crashed boards: %s\n",
		display.WithEdge(c.Protocol, c.Edge), c.N, c.F, c.Workload, c.Topology, strict.Duration(c.IntervalS), c.Portals,
		strings.Trim(fmt.Sprint(c.Crashed), "[]"))
	probes := slices.DeleteFunc([]*capacity.Probe{c.Asked, c.At, c.Above}, func(p *capacity.Probe) bool { return p == nil })
	slices.SortStableFunc(probes, func(a, b *capacity.Probe) int { return a.Devices - b.Devices })
	var rows [][]string
	for _, p := range slices.Compact(probes) {
		row := []string{fmt.Sprint(p.Devices), fmt.Sprint(p.ClientHosts), "-", "-", "-", "-"}
		if r := p.Recovery; r != nil {
			row = append(row[:2], formatShort(r.BeforeMS.P50), formatShort(rule.Of(r.BeforeMS)), formatShort(result.Seconds(p.OutageMS)),
				formatShort(rule.Of(r.AfterMS)))
		}
		rows = append(rows, append(row, cmp.Or(p.Failure, "passes")))
	}
	header := []string{"devices", "radios", "median ms", c.Percentile + " ms", "outage s", c.Percentile + " after, ms", "verdict"}
	if err := sweep.WriteTable(w.Out, header, rows); err != nil {
		return err
	}
	fmt.Fprintf(w.Out, "rule: %s\n", c.Rule)
	for _, note := range c.Notes {
		fmt.Fprintln(w.Out, "note:", note)
	}
	_, err := fmt.Fprintf(w.Out, "repeat: %s\n\n%s", c.Command, c.conclusion())
	return err
}

func (c *capacityOutput) conclusion() (text string) {
	switch {
	case c.Asked == nil:
	case *c.Fits:
		text = fmt.Sprintf("%d devices fit.\n", c.Asked.Devices)
	case c.Asked.Failure == "":
		text = fmt.Sprintf("%d devices passed one run, but are too close to the limit.\n", c.Asked.Devices)
	default:
		text = fmt.Sprintf("%d devices do not fit.\n", c.Asked.Devices)
	}
	switch {
	case c.At == nil:
	case c.Above != nil:
		text += fmt.Sprintf("Capacity: %d devices on %d radios (%d transactions/s), with a margin of 10 %% and confirmed "+
			"with two more seeds.\n", c.Devices, c.Radios, c.CapacityTPS)
	default:
		text += fmt.Sprintf("Capacity: at least %d devices on %d radios (%d transactions/s).\n", c.Devices, c.Radios, c.CapacityTPS)
		if c.Asked != nil {
			text += "The search stopped there to save time; it continues if the number of devices is left out.\n"
		}
	}
	if c.Lifetime != nil {
		text += fmt.Sprintf("\nIn the long run, with %d devices:\n%s", c.advisedDevices(), c.Lifetime.Describe())
	}
	return text
}

// advisedDevices returns the specified number of devices if it fits, and otherwise the capacity.
func (c *capacityOutput) advisedDevices() int {
	if c.Fits != nil && *c.Fits {
		return c.Asked.Devices
	}
	return int(c.Devices)
}
