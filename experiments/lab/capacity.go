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
	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/format/strict"
)

// CapacityOptions are the flags of edgebft capacity.
type CapacityOptions struct {
	Sim SimOptions
	// Percentile of the latency, p50, p95 or p99, must stay at or below Limit.
	Percentile string
	Limit      time.Duration
	// Interval is the time between two requests of one device.
	Interval time.Duration
}

const maxLatencyLimit, maxInterval = 15 * time.Minute, 1000 * time.Hour

// capacities is the output of edgebft capacity --json.
type capacities struct {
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
	// Degraded is nil if f is 0, or the scenario has faults of its own.
	Degraded *capacityCase `json:"degraded"`
}

type capacityCase struct {
	Devices int64 `json:"devices"`
	*capacity.Found

	name   string
	search *capacity.Search
}

// Capacity prints the highest request rate within a latency limit, with all replicas and with f of them crashed.
func Capacity(ctx context.Context, w IO, o CapacityOptions) error {
	if o.Limit <= 0 || o.Limit > maxLatencyLimit {
		return exit.Errorf(exit.Usage, "--%s is %v; it must be above 0 and at most %v", o.Percentile, o.Limit, maxLatencyLimit)
	}
	if o.Interval < time.Millisecond || o.Interval > maxInterval {
		return exit.Errorf(exit.Usage, "--interval is %v; it must be between 1ms and %v", o.Interval, maxInterval)
	}
	c := w.catalog()
	s, err := readScenario(o.Sim.File, o.Sim.Set)
	if err != nil {
		return err
	}
	search, err := capacity.New(c, s, "latency_"+o.Percentile, o.Limit)
	if err == nil {
		s, err = search.First()
	}
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	if o.Sim.DryRun {
		return w.json(s)
	}
	out := &capacities{
		Protocol: s.Protocol, Edge: s.Edge(), N: s.N, F: s.F,
		Workload: s.Workload.App, Topology: s.Topology, Costs: s.Costs,
		Percentile: o.Percentile, LimitMS: result.Millis(o.Limit), IntervalS: result.Seconds(o.Interval),
		capacityCase: capacityCase{name: "healthy", search: search},
	}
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

// search fills in the cases. Simulations run in parallel, and real processes in sequence.
func (o *CapacityOptions) search(ctx context.Context, w IO, c *scenario.Catalog, mode string, cases []*capacityCase) error {
	defer heap.Floor()()
	group, ctx := errgroup.WithContext(ctx)
	if mode != scenario.Sim {
		group.SetLimit(1)
	}
	probe := func(s *scenario.Scenario) (*result.Result, error) {
		r, err := o.Sim.run(ctx, w, c, s)
		if err == nil && r.ExitCode() == exit.Safety {
			err = verdict(s, r)
		}
		return r, err
	}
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

func (c *capacities) print(w IO, cases []*capacityCase) error {
	if w.JSON {
		return w.json(c)
	}
	fmt.Fprintf(w.Out, "%s, n=%d, f=%d; %s on %s; %s at most %s\n", display.WithEdge(c.Protocol, c.Edge), c.N, c.F,
		c.Workload, c.Topology, c.Percentile, strict.Duration(c.LimitMS))
	var rows [][]string
	var notes strings.Builder
	for _, x := range cases {
		row := []string{x.name, fmt.Sprint(x.CapacityTPS), fmt.Sprint(x.Devices), "-", "-", "-"}
		if p := x.At; p != nil {
			row = append(row[:3], fmt.Sprint(p.ClientHosts), short(p.LatencyMS.P50), short(p.LatencyMS.P99))
		}
		rows = append(rows, row)
		if p := x.Above; p != nil {
			fmt.Fprintf(&notes, "%s, at %d/s: %s\n", x.name, p.RateTPS, p.Failure)
		}
		for _, warning := range x.Warnings {
			fmt.Fprintf(&notes, "%s, warning: %s\n", x.name, warning)
		}
	}
	header := []string{"replicas", "requests/s", "devices", "client hosts", "p50 ms", "p99 ms"}
	if err := sweep.WriteTable(w.Out, header, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w.Out, "%sEach device sends one request every %s, through one of the client hosts (radios).\n",
		&notes, strict.Duration(c.IntervalS))
	return err
}
