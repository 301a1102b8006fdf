// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"sort"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/replay"
)

// resolveTrace reads the recorded load, if there is one.
func (s *Scenario) resolveTrace(c *Catalog) error {
	w := &s.Workload
	switch {
	case w.Trace == "" && w.TraceSpeed != 0:
		return s.doc.Errorf("workload.trace_speed", "trace_speed needs a recording; name one with workload.trace")
	case w.Trace == "":
		return nil
	case w.Kind != "open":
		return s.doc.Errorf("workload.trace", "a trace replays requests at their recorded times, even when answers are late; write kind: open")
	case w.Rate != 0 || w.Arrivals != "":
		return s.doc.Errorf("workload.trace", "a trace defines the arrival times; leave rate and arrivals out")
	}
	var err error
	w.TraceFile, err = s.readFile(c, "workload.trace", w.Trace, func(path string, data []byte) (err error) {
		if w.trace, err = replay.Parse(path, data); err == nil && w.TraceSpeed != 0 {
			w.trace.Compress(int64(w.TraceSpeed))
		}
		return err
	})
	return err
}

// loadIsDivisible reports whether every client process gets a valid share of an open load.
func (s *Scenario) loadIsDivisible() bool {
	n := len(s.Spread())
	for i := range n {
		if s.Workload.Kind == "open" && s.Workload.trace == nil && s.Workload.Process.Share(i, n).Check() != nil {
			return false
		}
	}
	return true
}

// resolveWorkload validates the workload and returns its application, or nil if the catalog lists no applications.
func (s *Scenario) resolveWorkload(c *Catalog, e *protocols.Entry) (*App, error) {
	w := &s.Workload
	fail := func(key, format string, args ...any) (*App, error) {
		return nil, s.doc.Errorf("workload."+key, format, args...)
	}
	var app *App
	if c.Apps != nil {
		names := make([]string, len(c.Apps))
		for i := range c.Apps {
			names[i] = c.Apps[i].Name
			if c.Apps[i].Name == w.App {
				app = &c.Apps[i]
			}
		}
		if app == nil {
			return fail("app", "unknown workload %q%s", w.App, strict.Suggest(w.App, names))
		}
		s.customApp = app.Own
		if !s.doc.HasKey("workload.zipf") && w.Zipf == 0 {
			w.Zipf = app.Zipf
		}
	}
	switch w.Kind {
	case "open":
		if w.Trace == "" {
			if err := s.resolveArrivals(app); err != nil {
				return nil, err
			}
		}
		if w.Outstanding != 0 {
			return fail("outstanding", "outstanding belongs to a closed workload; write kind: closed, or leave it out")
		}
		if w.Think != 0 {
			return fail("think", "think belongs to a closed workload; write kind: closed, or leave it out")
		}
		if w.Pauses != "" {
			return fail("pauses", "pauses belongs to a closed workload; write kind: closed, or leave it out")
		}
		if len(w.Phases) > 0 {
			return fail("phases", "phases belongs to a closed workload; write kind: closed, or leave it out")
		}
	case "closed":
		if w.Rate != 0 {
			return fail("rate", "rate belongs to an open workload; write kind: open, or leave it out")
		}
		if w.Arrivals != "" {
			return fail("arrivals", "arrivals belongs to an open workload; write kind: open, or leave it out")
		}
		if w.Outstanding == 0 {
			w.Outstanding = 1
		}
		if w.Outstanding > e.Outstanding {
			return fail("outstanding", "%s allows %d outstanding requests per client, not %d; use more clients", e.Name, e.Outstanding, w.Outstanding)
		}
	}
	classes := make([]string, 0, len(w.Mix))
	total := 0
	for class, weight := range w.Mix {
		classes = append(classes, class)
		if weight < 0 || weight > 1_000_000 {
			return fail("mix."+class, "a weight is 0 to 1000000, not %d", weight)
		}
		total += weight
	}
	sort.Strings(classes)
	if len(w.Mix) > 0 && total == 0 {
		return fail("mix", "all weights are 0")
	}
	if app != nil {
		for _, class := range classes {
			if !contains(app.Classes, class) {
				return fail("mix."+class, "%s has no class %q%s", w.App, class, strict.Suggest(class, app.Classes))
			}
		}
		if err := w.Options.resolve(app.Options, s.doc, "workload.options"); err != nil {
			return nil, err
		}
	}
	return app, s.checkWorkloadStart()
}

// resolveArrivals reads the arrival process of an open load.
func (s *Scenario) resolveArrivals(app *App) error {
	w := &s.Workload
	if w.Arrivals == "" {
		w.Arrivals = arrival.Poisson
		if app != nil {
			w.Arrivals = orElse(app.Arrivals, arrival.Poisson)
		}
	}
	kind, _, _ := strings.Cut(w.Arrivals, ":")
	if !contains(arrival.Kinds(), kind) {
		return s.doc.Errorf("workload.arrivals", "unknown arrival process %q%s", kind, strict.Suggest(kind, arrival.Kinds()))
	}
	if w.Rate == 0 && contains([]string{arrival.Poisson, arrival.Constant, arrival.MMPP, arrival.Diurnal, arrival.Workday, arrival.Timetable}, kind) {
		return s.doc.Errorf("workload.rate", "an open workload needs a rate, for example 10k/s")
	}
	var err error
	if w.Process, err = arrival.Parse(w.Arrivals, arrival.Rate(w.Rate)); err != nil {
		return s.doc.Errorf("workload.arrivals", "%v", err)
	}
	return nil
}
