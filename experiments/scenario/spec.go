// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// Spec describes the workload of a resolved scenario.
func (s *Scenario) Spec() workloads.Spec {
	w := &s.Workload
	spec := workloads.Spec{
		App: w.App, Own: s.customApp, Kind: w.Kind, Arrivals: w.Process, Outstanding: w.Outstanding, Think: w.Think.Std(), ThinkExponential: w.Pauses == "exponential",
		Timeout: w.Timeout.Std(), Until: s.Window.Total(), RequestBytes: int(w.RequestBytes), ReplyBytes: int(w.ReplyBytes),
		Zipf: arrival.Milli(w.Zipf), Keys: w.Keys, Options: w.Options.Values, Gateways: s.gatewayOptions(), Trace: w.trace,
	}
	for _, p := range w.Phases {
		spec.Phases = append(spec.Phases, workloads.Phase{From: p.At.Std(), Clients: p.Clients})
	}
	if len(w.Mix) > 0 {
		spec.Mix = w.Mix
	}
	return spec
}

// Application returns the application of a resolved scenario.
func (s *Scenario) Application() (*workloads.App, error) {
	if s.customApp != nil {
		return s.customApp, nil
	}
	return workloads.Lookup(s.Workload.App)
}
