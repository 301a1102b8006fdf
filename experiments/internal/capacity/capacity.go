// SPDX-License-Identifier: Apache-2.0

// Package capacity finds the highest load that a cluster serves within a latency limit.
//
// For a [Site], the load is a number of devices behind portals. Each number of devices is simulated in a [Trial] with a
// crash, and checked against a [Rule]. The commands "edgebft capacity" and "edgebft choose" and the tables in the
// documentation all use that rule. For any other scenario, a [Search] varies the request rate and measures each rate
// over an adaptive window, as a suite does for "workload.rate: [auto]".
package capacity

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// Precision is the relative precision to which the search finds the capacity. It is also the precision of each run's
// adaptive window.
const Precision strict.PPM = 50_000

const (
	defaultFirstRate, maxRate strict.Rate = 100e6, 10_000_000e6
	maxClients                            = 1 << 16
	// timeoutFactor is how long a run waits for its last answers, as a multiple of the latency limit.
	timeoutFactor = 4
	// failoverWarmup is the minimum warm-up per crashed replica. An adaptive window extends it while a backlog remains.
	failoverWarmup = 10 * time.Second
)

// Search is the search for the capacity of one scenario.
type Search struct {
	catalog *scenario.Catalog
	base    *scenario.Scenario // unresolved
	rule    suite.Auto
}

// New prepares the search for an unresolved scenario. If the scenario sets a request rate, the search starts from that
// rate. The string "metric" names a latency percentile, such as latency_p99.
func New(c *scenario.Catalog, s *scenario.Scenario, metric string, limit time.Duration) (*Search, error) {
	doc := s.Document()
	if s.Workload.Trace != "" {
		return nil, doc.Errorf("workload.trace",
			"a recorded load has no rate to vary; remove workload.trace, or run the scenario with edgebft sim")
	}
	set := []string{"workload.kind=open"}
	for _, d := range [][2]string{
		{"workload.rate", defaultFirstRate.String()},
		{"workload.arrivals", "poisson"},
		{"window.precision", Precision.String()},
		// Disable the liveness check, because probes above the capacity leave requests unanswered.
		{"checks.liveness", "false"},
		{"checks.liveness_bound", strict.Duration(max(timeoutFactor*limit, time.Second)).String()},
	} {
		if !doc.HasKey(d[0]) {
			set = append(set, d[0]+"="+d[1])
		}
	}
	if s.Workload.Timeout.Std() <= limit { // a timeout would count as an answer within the limit
		if doc.HasKey("workload.timeout") {
			return nil, shortTimeoutError(s, limit)
		}
		set = append(set, "workload.timeout="+strict.Duration(timeoutFactor*limit).String())
	}
	base, err := s.Clone(set...)
	if err != nil {
		return nil, err
	}
	rule := suite.Auto{
		Cap: strict.Duration(limit), Metric: metric, From: firstProbeRate(base), To: maxRate, Precision: Precision,
	}
	return &Search{catalog: c, base: base, rule: rule}, nil
}

func shortTimeoutError(s *scenario.Scenario, limit time.Duration) error {
	return s.Document().Errorf("workload.timeout", "%s must be longer than the latency limit of %v", s.Workload.Timeout, limit)
}

// firstProbeRate returns the mean rate of the search's first run. That is normally the scenario's rate. With bursty
// arrivals, the mean is lowered until the bursts have about the scenario's rate, because an overload is slow to
// simulate over whole cycles.
func firstProbeRate(s *scenario.Scenario) strict.Rate {
	rate := s.Workload.Rate
	a, err := arrival.Parse(s.Workload.Arrivals, arrival.Rate(rate))
	if a = arrival.WithDefaults(a); err != nil || a.Kind != arrival.MMPP { // Resolve reports a parse error later
		return rate
	}
	peakOverMean := (a.Quiet + a.Burst) / (a.Quiet/time.Duration(a.Ratio) + a.Burst)
	return max(rate/strict.Rate(peakOverMean)/1e6, 1) * 1e6
}

// First returns the resolved scenario of the first probe.
func (x *Search) First() (*scenario.Scenario, error) { return x.scenarioAt(x.rule.From) }

func (x *Search) scenarioAt(rate strict.Rate, overrides ...string) (*scenario.Scenario, error) {
	set := []string{"workload.rate=" + rate.String()}
	if hosts := max(x.base.ClientHosts, x.base.Radios); x.base.Clients == 0 && hosts > 0 {
		// Give every host enough clients, because a request can use only the clients of the host at which it arrives. The
		// default number of clients does not take the hosts into account.
		const perHost = 16
		set = append(set, fmt.Sprint("clients=", max(perHost*hosts, int(min(rate.PerSecond(), 4096)))))
	}
	s, err := x.base.Clone(append(set, overrides...)...)
	if err != nil {
		return nil, err
	}
	return s, s.Resolve(x.catalog)
}

// probe runs the scenario at one rate. If the run fails only because arrivals waited for a free client, probe doubles
// the client pool and retries, unless the scenario sets the number of clients.
func (x *Search) probe(rate strict.Rate, run func(*scenario.Scenario) (*result.Result, error)) (*scenario.Scenario, *result.Result, error) {
	s, err := x.scenarioAt(rate)
	for err == nil {
		var r *result.Result
		if r, err = run(s); err != nil {
			break
		}
		ifValid := *r
		ifValid.Validity.Valid = true
		waited := !r.Validity.Valid && r.Validity.GeneratorLagP99MS > 0 && stats.Overload(&ifValid, x.rule) == ""
		if !waited || x.base.Clients > 0 || s.Mode != scenario.Sim || 2*s.Clients > maxClients {
			return s, r, nil
		}
		s, err = x.scenarioAt(rate, fmt.Sprint("clients=", 2*s.Clients), fmt.Sprint("client_hosts=", s.ClientHosts))
	}
	return nil, nil, err
}

// Degraded returns the search with the first f replicas crashed, which include the leader.
func (x *Search) Degraded(f int) (*Search, error) {
	nodes := make([]string, f)
	for i := range nodes {
		nodes[i] = fmt.Sprint(i)
	}
	warmup := max(x.base.Window.Warmup, strict.Duration(time.Duration(f)*failoverWarmup))
	base, err := x.base.Clone("faults=[{kind: crash, at: 0s, nodes: ["+strings.Join(nodes, ", ")+"]}]",
		"window.warmup="+warmup.String())
	return &Search{catalog: x.catalog, base: base, rule: x.rule}, err
}

// Probe is one run of a search.
type Probe struct {
	RateTPS    int64          `json:"rate_tps"`
	GoodputTPS result.Fixed   `json:"goodput_tps"`
	LatencyMS  result.Latency `json:"latency_ms"`
	DurationS  result.Seconds `json:"duration_s"`
	// ClientHosts is the number of client hosts. On a shared channel, each host is one device radio.
	ClientHosts int `json:"client_hosts"`
	// Failure explains why the rate is too high. It is empty if the probe passed.
	Failure string `json:"failure,omitempty"`

	// The remaining fields are set only for a [Trial] of a site. In that case LatencyMS covers only the time before the
	// crash. A trial that was stopped early has no measurements.
	Devices  int              `json:"devices,omitempty"`
	Seed     int64            `json:"seed,omitempty"`
	OutageMS result.Millis    `json:"outage_ms,omitempty"`
	Recovery *result.Recovery `json:"recovery,omitempty"`
	Caveats  []string         `json:"-"`
}

// Found is the result of a search.
type Found struct {
	// CapacityTPS is 0 if even one request per second exceeds the limit.
	CapacityTPS int64 `json:"capacity_tps"`
	// The field At is the probe at the capacity, and the field Above is the failed probe with the lowest load. Either may
	// be nil.
	At     *Probe   `json:"at"`
	Above  *Probe   `json:"above"`
	Probes []*Probe `json:"probes"`
	// Warnings lists the changes of the load or the network that the probes' measurement windows missed or averaged out.
	Warnings []string `json:"warnings,omitempty"`
	// Asked is the trial with the number of devices that the scenario specifies.
	Asked *Probe `json:"asked,omitempty"`
}

// Run searches with the given runner, and calls onProbe after each run.
func (x *Search) Run(run func(*scenario.Scenario) (*result.Result, error), onProbe func(*Probe)) (*Found, error) {
	found := new(Found)
	_, err := sweep.Search(x.rule, func(rate strict.Rate) (bool, error) {
		s, r, err := x.probe(rate, run)
		if err != nil {
			return false, err
		}
		p := &Probe{
			RateTPS: rate.PerSecond(), GoodputTPS: r.GoodputTPS, LatencyMS: r.LatencyMS, DurationS: r.DurationS,
			ClientHosts: s.ClientHosts, Failure: stats.Overload(r, x.rule),
		}
		if found.Probes = append(found.Probes, p); p.Failure == "" {
			found.At, found.CapacityTPS = p, p.RateTPS
		} else {
			found.Above = p
		}
		for _, warning := range cycles.WarningsOf(r) {
			if !slices.Contains(found.Warnings, warning) {
				found.Warnings = append(found.Warnings, warning)
			}
		}
		onProbe(p)
		return p.Failure == "", nil
	})
	return found, err
}
