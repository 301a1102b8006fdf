// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"maps"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
)

func (s *Scenario) resolveWindow(app *App) {
	w := &s.Window
	if w.Metric == "goodput" { // writing the default must not change the cell id
		w.Metric = ""
	}
	if w.Precision > 0 && w.Warmup < 0 {
		w.Warmup = w.Measure / 2
	}
	if t := s.Workload.trace; t != nil { // by default, a recorded load is measured from start to end
		if s.isWindowFromTrace() {
			w.Measure = strict.Duration(min(max(t.Length()-max(w.Warmup, 0).Std(), time.Second), maxWindow))
		}
		if s.Gossip == nil {
			w.Warmup, w.Cooldown = max(w.Warmup, 0), max(w.Cooldown, 0)
		}
	}
	if w.Warmup < 0 {
		w.Warmup = min(w.Measure/10, strict.Duration(5*time.Second))
		if app != nil && app.Warmup != nil {
			w.Warmup = max(w.Warmup, strict.Duration(app.Warmup(s.Workload.Options.Resolved)))
		}
		if s.Gossip != nil {
			w.Warmup = max(w.Warmup, s.Gossip.warmup())
		}
	}
	if w.Cooldown < 0 {
		w.Cooldown = min(w.Measure/50, strict.Duration(2*time.Second))
		if s.Gossip != nil {
			w.Cooldown = max(w.Cooldown, s.Gossip.cooldown())
		}
	}
}

// checkAdaptiveWindow validates a scenario with an adaptive window.
func (s *Scenario) checkAdaptiveWindow(c *Catalog) error {
	with := ""
	switch {
	case c.Explores:
		with = "edgebft check"
	case s.Workload.Trace != "":
		with = "a recorded load"
	case len(s.Workload.Phases) > 0 || len(s.Workload.Process.Steps) > 0:
		with = "a load that changes at given times"
	case s.Gossip != nil:
		with = "gossip"
	}
	for _, f := range s.Faults {
		if f.On != nil || f.At+f.For > s.Window.Warmup {
			with = "faults that begin or end after window.warmup"
		}
	}
	if with != "" {
		return s.doc.Errorf("window.precision", "an adaptive window measures a steady state and cannot be used with %s; "+
			"set it to 0%% for a fixed window", with)
	}
	_, err := s.WithWindow(c, s.Window)
	return err
}

// WithWindow returns a copy of a resolved scenario with the fixed window w, and with the workload sized for that
// window. A run with an adaptive window tries several fixed windows, and uses such a copy for each attempt.
func (s *Scenario) WithWindow(c *Catalog, w Window) (*Scenario, error) {
	fixed := *s
	w.Precision = 0
	fixed.Window, fixed.derivedValues = w, maps.Clone(s.derivedValues)
	if s.doc != nil {
		fixed.doc = s.doc.Clone()
		fixed.doc.Delete("duration")
		text := fmt.Sprintf("window={warmup: %s, measure: %s, cooldown: %s, precision: 0%%}", w.Warmup, w.Measure, w.Cooldown)
		if err := fixed.doc.Override(text); err != nil {
			return nil, err
		}
	}
	if c.Delays != nil {
		d, err := c.Delays(&fixed)
		if err != nil {
			return nil, s.doc.Errorf("topology", "%v", err)
		}
		if err := fixed.deriveOptions(&fixed.Workload.Options, "workload.options", fixed.workloadOptions(d.Expected)); err != nil {
			return nil, err
		}
	}
	if c.Check == nil {
		return &fixed, nil
	}
	return &fixed, c.Check(&fixed, s.doc.Errorf)
}

// maxWindow is the longest measured window that a scenario may have.
const maxWindow = 1000 * time.Hour

// isWindowFromTrace reports whether the length of the recorded load determines the window, because the scenario omits
// window.measure.
func (s *Scenario) isWindowFromTrace() bool {
	return s.Workload.Trace != "" && s.doc != nil && !s.doc.Has("window.measure")
}

// TraceTooShort returns a warning if a recorded load ends so early that over a tenth of the window is idle, or "".
func (s *Scenario) TraceTooShort() string {
	t := s.Workload.trace
	if t == nil || s.Window.End()-t.Length() <= s.Window.Measure.Std()/10 {
		return ""
	}
	return fmt.Sprintf("the recorded load ends after %v and the window after %v, so the rates include idle time; shorten window.measure",
		t.Length(), s.Window.End())
}

// Unmeasured describes the part of a recorded load that is outside the measured window; "" if all of it is measured.
func (s *Scenario) Unmeasured() string {
	t := s.Workload.trace
	if t == nil {
		return ""
	}
	before, in := t.Between(0, s.Window.Start()), t.Between(s.Window.Start(), s.Window.End())
	if in == len(t.Events) {
		return ""
	}
	advice := fmt.Sprintf("window: {warmup: 0s, measure: %s} has all", strict.Duration(t.Length()))
	if t.Length() > maxWindow {
		advice = fmt.Sprintf("a window lasts at most %s, so raise workload.trace_speed by a factor of %d or more",
			strict.Duration(maxWindow), int64(t.Length()/maxWindow)+1)
	}
	return fmt.Sprintf("%d of %d recorded requests are not measured: %d come in the warm-up, %d after the measured "+
		"window; %s", len(t.Events)-in, len(t.Events), before, len(t.Events)-in-before, advice)
}
