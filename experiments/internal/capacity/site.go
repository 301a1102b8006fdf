// SPDX-License-Identifier: Apache-2.0

package capacity

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// Site is a scenario whose number of devices varies.
type Site struct {
	Trial
	// Asked is the number of devices that the scenario specifies, or 0.
	Asked int

	catalog  *scenario.Catalog
	base     *scenario.Scenario // unresolved
	defaults []string
}

// NewSite prepares the trials of an unresolved scenario, or returns an error that explains why the scenario's devices
// cannot be simulated.
func NewSite(c *scenario.Catalog, s *scenario.Scenario, rule Rule, interval time.Duration) (*Site, error) {
	if err := checkSite(s); err != nil {
		return nil, err
	}
	x, doc := &Site{Asked: s.Clients, catalog: c, base: s}, s.Document()
	size, err := s.Clone("devices=1", "radios=1", "portals=0", "workload={app: micro}", "interval=1s")
	if err == nil {
		err = size.Resolve(c)
	}
	if err != nil {
		return nil, err
	}
	if size.F == 0 {
		return nil, errors.New("a site must tolerate a crash, but f is 0")
	}
	x.Trial = Trial{
		Rule: rule, F: size.F, Radios: cmp.Or(s.Radios, s.ClientHosts, MaxRadios(size.N)),
		Portals: cmp.Or(s.Portals, size.F+1), Interval: interval, MinWindow: s.Window.Measure.Std(),
	}
	switch {
	case s.Gateways == nil:
		x.defaults = append(x.defaults, fmt.Sprint("portals=", x.Portals))
	case doc.HasKey("gateways.count"):
		x.Portals = s.Gateways.Count
	default:
		x.defaults = append(x.defaults, fmt.Sprint("gateways.count=", x.Portals))
		if !doc.HasKey("gateways.mode") {
			x.defaults = append(x.defaults, "gateways.mode=portal")
		}
		if !doc.HasKey("gateways.place") {
			x.defaults = append(x.defaults, "gateways.place=replicas")
		}
	}
	app := s.Workload.App
	if !doc.HasKey("workload.app") {
		app, x.defaults = "market", append(x.defaults, "workload.app=market")
	}
	x.SteadyStart = HasStories(app) && s.Workload.Options.Set["start"] != "cold"
	if HasStories(app) && !doc.HasKey("workload.options.stories") {
		x.defaults = append(x.defaults, "workload.options.stories=true")
	}
	if doc.HasKey("workload.timeout") {
		if x.Recovery = s.Workload.Timeout.Std(); x.Recovery <= x.Limit {
			return nil, shortTimeoutError(s, x.Limit)
		}
	}
	first, err := x.First()
	if err == nil && !first.Gateways.Options().Portals {
		err = errors.New("the scenario has device gateways instead of portals")
	}
	x.OwnBoards = err == nil && !first.Gateways.Beside()
	return x, err
}

func checkSite(s *scenario.Scenario) error {
	switch w := &s.Workload; {
	case s.Mode != scenario.Sim:
		return fmt.Errorf("the mode is %s instead of sim", s.Mode)
	case s.Portals == 0 && s.Document().HasKey("portals"):
		return errors.New("portals is 0")
	case len(s.Faults)+len(s.Adversaries) > 0 || s.Membership != nil:
		return errors.New("the scenario has its own faults, adversaries or reconfigurations")
	case w.Trace != "" || cmp.Or(w.Arrivals, arrival.Poisson) != arrival.Poisson:
		return errors.New("the arrivals are not poisson")
	}
	return nil
}

// Overrides returns the settings that turn the scenario into the trial for a number of devices and a seed.
func (x *Site) Overrides(devices int, seed int64) []string {
	keys := slices.Concat(x.defaults, x.Keys(devices), []string{fmt.Sprint("seed=", seed)})
	if x.base.Document().HasKey("workload.kind") { // overriding the kind removes the closed-loop keys
		keys = slices.Insert(keys, 0, "workload.kind=open")
	}
	return keys
}

// First returns the resolved scenario of the first trial.
func (x *Site) First() (*scenario.Scenario, error) {
	return x.At(cmp.Or(x.Asked, x.Start()), x.base.Seed)
}

// At returns the resolved scenario of a trial.
func (x *Site) At(devices int, seed int64) (*scenario.Scenario, error) {
	if err := x.Check(devices); err != nil {
		return nil, err
	}
	s, err := x.base.Clone(x.Overrides(devices, seed)...)
	if err != nil {
		return nil, err
	}
	return s, s.Resolve(x.catalog)
}
