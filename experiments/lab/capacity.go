// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/capacity"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/internal/forecast"
	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// CapacityOptions are the flags of edgebft capacity.
type CapacityOptions struct {
	Sim SimOptions
	// Percentile names the latency percentile (p50, p95 or p99) that must not exceed Limit.
	Percentile string
	Limit      time.Duration
	// Interval is the time between two requests of one device. The scenario key "interval" takes precedence, unless
	// IntervalGiven is set.
	Interval      time.Duration
	IntervalGiven bool
}

const maxLatencyLimit, maxInterval = 15 * time.Minute, 1000 * time.Hour

// capacityOutput is the output of edgebft capacity --json.
type capacityOutput struct {
	Protocol   string         `json:"protocol"`
	Edge       bool           `json:"edge,omitempty"`
	N          int            `json:"n"`
	F          int            `json:"f"`
	Workload   string         `json:"workload"`
	Topology   string         `json:"topology"`
	Costs      string         `json:"costs"`
	Percentile string         `json:"percentile"`
	LimitMS    result.Millis  `json:"limit_ms"`
	IntervalS  result.Seconds `json:"interval_s"`
	capacityCase
	// Degraded is the capacity with f crashed replicas. It is nil if f is 0 or the scenario has its own faults. For a
	// site it equals the main case, because every trial of a site includes a crash.
	Degraded *capacityCase `json:"degraded"`
	// DevicesSimulated is false if Devices was only calculated, as the rate times the interval.
	DevicesSimulated bool     `json:"devices_simulated"`
	Notes            []string `json:"notes,omitempty"`

	// The remaining fields are set only for a site, that is, a scenario with devices behind portals. Fits is nil unless
	// the scenario specifies the number of devices.
	Fits    *bool  `json:"fits,omitempty"`
	Radios  int    `json:"radios,omitempty"`
	Portals int    `json:"portals,omitempty"`
	Crashed []int  `json:"crashed,omitempty"`
	Rule    string `json:"rule,omitempty"`
	Command string `json:"command,omitempty"`
	// Lifetime describes the specified number of devices if it fits, and otherwise the capacity.
	Lifetime *capacity.Lifetime `json:"lifetime,omitempty"`
}

type capacityCase struct {
	Devices int64 `json:"devices"`
	*capacity.Found

	name   string
	search *capacity.Search
}

// Capacity prints how many devices a site serves within a latency limit, despite a crash. For a scenario that is not a
// site, it prints the highest request rate, with all replicas and with f of them crashed.
func Capacity(ctx context.Context, w IO, o CapacityOptions) error {
	if o.Limit <= 0 || o.Limit > maxLatencyLimit {
		return exit.Errorf(exit.Usage, "--%s is %v; it must be above 0 and at most %v", o.Percentile, o.Limit, maxLatencyLimit)
	}
	if o.Interval < time.Millisecond || o.Interval > maxInterval {
		return exit.Errorf(exit.Usage, "--interval is %v; it must be between 1ms and %v", o.Interval, maxInterval)
	}
	c := w.catalog()
	s, err := rejectFederation(readScenario(o.Sim.File, o.Sim.Set))
	if err != nil {
		return err
	}
	if !o.IntervalGiven {
		o.Interval = cmp.Or(s.Interval.Std(), o.Interval)
	}
	if !o.hasDeviceCount() && !isSiteScenario(c, s) {
		return o.reportRateCapacity(ctx, w, c, s, "no devices were simulated; to size a marketplace site, add --devices")
	}
	site, err := capacity.NewSite(c, s, capacity.NewRule(o.Percentile, o.Limit), o.Interval)
	switch {
	case err == nil:
		return o.reportSiteCapacity(ctx, w, c, site)
	case o.hasDeviceCount():
		return exit.Errorf(exit.Usage, "cannot simulate the devices: %v", err)
	}
	return o.reportRateCapacity(ctx, w, c, s, "no devices were simulated: "+err.Error())
}

func (o *CapacityOptions) newOutput(s *scenario.Scenario) *capacityOutput {
	return &capacityOutput{
		Protocol: s.Protocol, Edge: s.Edge(), N: s.N, F: s.F,
		Workload: s.Workload.App, Topology: s.Topology, Costs: s.Costs,
		Percentile: o.Percentile, LimitMS: result.Millis(o.Limit), IntervalS: result.Seconds(o.Interval),
	}
}

// newRunner returns a runner for which a safety violation is an error.
func (o *CapacityOptions) newRunner(w IO, c *scenario.Catalog) capacity.Runner {
	return func(ctx context.Context, s *scenario.Scenario) (*result.Result, error) {
		r, err := o.Sim.run(ctx, w, c, s)
		if err == nil && r.ExitCode() == exit.Safety {
			err = resultError(s, r)
		}
		return r, err
	}
}

// reportRateCapacity prints the highest request rate of an unresolved scenario.
func (o *CapacityOptions) reportRateCapacity(ctx context.Context, w IO, c *scenario.Catalog, s *scenario.Scenario, note string) error {
	search, err := capacity.New(c, s, "latency_"+o.Percentile, o.Limit)
	if err == nil {
		s, err = search.First()
	}
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	if o.Sim.DryRun {
		return w.printJSON(s)
	}
	out := o.newOutput(s)
	out.capacityCase, out.Notes = capacityCase{name: "healthy", search: search}, []string{note}
	cases := []*capacityCase{&out.capacityCase}
	if len(s.Faults)+len(s.Adversaries) > 0 {
		out.name = "with the given faults"
	} else if s.F > 0 {
		out.Degraded = &capacityCase{name: fmt.Sprintf("%d of %d down", s.F, s.N)}
		if out.Degraded.search, err = search.Degraded(s.F); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		cases = append(cases, out.Degraded)
	}
	announceRateSearch(ctx, w, c, s, len(cases))
	if err := o.search(ctx, w, c, s.Mode, cases); err != nil {
		return err
	}
	if err := out.print(w, cases); err != nil {
		return err
	}
	if out.CapacityTPS == 0 {
		return exit.Errorf(exit.Liveness, "no rate down to 1/s keeps %s at or below %v", o.Percentile, o.Limit)
	}
	return nil
}

// announceRateSearch prints the expected duration of the given number of rate searches, which start from scenario s.
func announceRateSearch(ctx context.Context, w IO, c *scenario.Catalog, s *scenario.Scenario, searches int) {
	if w.Quiet {
		return
	}
	// Assumed number of runs per search, including runs that are repeated with another measurement window.
	const runs = 30
	expected := time.Duration(searches*runs) * s.Window.Total()
	if s.Mode == scenario.Sim {
		cpu := forecast.Fill(ctx, c, []forecast.Cell{{Cell: &suite.Cell{Scenario: s, Auto: new(suite.Auto)}}})
		expected = wallTime(time.Duration(searches)*cpu, searches)
	}
	fmt.Fprintf(w.Err, "expected duration: roughly %s; adaptive windows can take several times longer\n", simwatch.Rough(expected))
}

// search finds the capacity for each case. Simulations run in parallel, and real processes in sequence.
func (o *CapacityOptions) search(ctx context.Context, w IO, c *scenario.Catalog, mode string, cases []*capacityCase) error {
	defer heap.Floor()()
	group, ctx := errgroup.WithContext(ctx)
	if mode != scenario.Sim {
		group.SetLimit(1)
	}
	probe := func(s *scenario.Scenario) (*result.Result, error) { return o.newRunner(w, c)(ctx, s) }
	var progress sync.Mutex
	for _, x := range cases {
		group.Go(func() (err error) {
			x.Found, err = x.search.Run(probe, func(p *capacity.Probe) {
				progress.Lock()
				defer progress.Unlock()
				if !w.Quiet {
					fmt.Fprintf(w.Err, "%s, %d/s: %s\n", x.name, p.RateTPS, cmp.Or(p.Failure, "within the limit"))
				}
			})
			x.Devices = x.CapacityTPS * o.Interval.Milliseconds() / 1000
			return err
		})
	}
	return group.Wait()
}

func (c *capacityOutput) print(w IO, cases []*capacityCase) error {
	if w.JSON {
		return w.printJSON(c)
	}
	fmt.Fprintf(w.Out, "%s, n=%d, f=%d; %s on %s; %s at most %s\n", display.WithEdge(c.Protocol, c.Edge), c.N, c.F,
		c.Workload, c.Topology, c.Percentile, strict.Duration(c.LimitMS))
	var rows [][]string
	var notes strings.Builder
	for _, x := range cases {
		row := []string{x.name, fmt.Sprint(x.CapacityTPS), "-", "-", "-"}
		if p := x.At; p != nil {
			row = append(row[:2], fmt.Sprint(p.ClientHosts), formatShort(p.LatencyMS.P50), formatShort(p.LatencyMS.P99))
		}
		rows = append(rows, row)
		if p := x.Above; p != nil {
			fmt.Fprintf(&notes, "%s, at %d/s: %s\n", x.name, p.RateTPS, p.Failure)
		}
		for _, warning := range x.Warnings {
			fmt.Fprintf(&notes, "%s, warning: %s\n", x.name, warning)
		}
	}
	header := []string{"replicas", "requests/s", "client hosts", "p50 ms", "p99 ms"}
	if err := sweep.WriteTable(w.Out, header, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w.Out, "%snote: %s\n", &notes, c.Notes[0])
	return err
}
