// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"cmp"
	"math/big"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// expandPortalsShorthand expands the shorthand key "portals" into Gateways. Values that the scenario sets under
// "gateways" take precedence.
func (s *Scenario) expandPortalsShorthand() {
	if s.Portals == 0 || s.doc.HasKey("gateways.mode") && !s.Gateways.Options().Portals {
		return
	}
	g := new(Gateways)
	if g.SetDefaults(); s.Gateways != nil {
		*g = *s.Gateways
	}
	if !s.doc.HasKey("gateways.mode") {
		g.Mode = "portal"
	}
	if !s.doc.HasKey("gateways.place") {
		g.Place = "replicas"
	}
	s.Gateways = g
}

// resolveInterval converts s.Interval, the mean time between two requests of one device, into an open-loop load with
// the total rate of all devices.
func (s *Scenario) resolveInterval() error {
	w := &s.Workload
	switch {
	case s.Interval == 0:
		return nil
	case s.Clients == 0:
		return s.doc.Errorf("interval", "interval needs the number of devices; add for example devices: 1000")
	case w.Rate != 0 || w.Trace != "":
		return s.doc.Errorf("interval", "devices and interval give the rate; leave out workload.rate and workload.trace")
	case w.Kind != "open" && s.doc.HasKey("workload.kind"):
		return s.doc.Errorf("interval", "interval describes an open load; leave out workload.kind")
	}
	const perNanosecond = 1e15 // one request per nanosecond, as a strict.Rate
	rate := big.NewInt(int64(s.Clients))
	rate.Mul(rate, big.NewInt(perNanosecond)).Div(rate, big.NewInt(int64(s.Interval)))
	w.Kind, w.Rate, w.Arrivals = "open", strict.Rate(max(rate.Int64(), 1)), cmp.Or(w.Arrivals, "poisson")
	s.Interval = 0
	return nil
}

// resolveRadios replaces Radios with the client hosts. The number of clients must be resolved.
func (s *Scenario) resolveRadios() error {
	if s.Radios == 0 {
		return nil
	}
	if s.ClientHosts != 0 {
		return s.doc.Errorf("radios", "radios replaces client_hosts; give one of the two")
	}
	s.ClientHosts, s.Radios = min(s.Radios, s.Clients), 0
	return nil
}

// needsLongWarmup reports whether a cold start would need a warm-up of many minutes. That happens with many radios,
// because each radio runs its own workload sessions (sequences of dependent requests).
//
// The function returns false in two special cases. The first is a scenario that sets client_hosts instead of radios,
// because such a scenario must keep its cell id. The second is the simulation of a real run, which must use the same
// workload as the real run.
func (s *Scenario) needsLongWarmup() bool {
	return s.doc.HasKey("radios") && s.ClientHosts > maxDefaultRadios && s.Gateways.Options().Portals &&
		s.Window.Warmup < 0 && s.Placement != "controller"
}

// omitImpliedDefaults edits the text of an unresolved scenario: it removes the default values that Resolve will replace
// because the scenario has an interval or portals.
func (s *Scenario) omitImpliedDefaults(text strict.Ordered) {
	if s.Interval > 0 && !s.doc.HasKey("workload.kind") {
		omitKey(text, "workload", "kind")
	}
	if s.Gateways == nil || s.Portals == 0 && !s.Gateways.Options().Portals {
		return
	}
	_, keys := s.portalDefaults()
	for _, key := range []string{"mode", "place"} {
		if s.Portals > 0 && !s.doc.HasKey("gateways."+key) {
			keys = append(keys, key)
		}
	}
	for _, key := range keys {
		omitKey(text, "gateways", key)
	}
}
