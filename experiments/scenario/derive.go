// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// TimingFixed is the value of Scenario.Timing that derives nothing from the topology. With this value, an omitted
// option gets its former default (protocols.Option.Legacy).
const TimingFixed = "fixed"

// TimingLong is the value of Scenario.Timing that multiplies the derived protocol timeouts by longTimeoutFactor. No
// timeout then expires without a fault, so the run measures the protocol without retransmissions and view changes.
const TimingLong = "long"

const longTimeoutFactor = 64

// AsRecorded is the override for reading the stored scenario of a cluster or a result. Such a scenario already has
// every value that was derived when it was written; deriving more would change its cell id or its genesis.
const AsRecorded = "timing=" + TimingFixed

// Delays are pessimistic estimates of the time from sending a message until the receiver has made the message durable.
type Delays struct {
	// Replica is the delay between two replicas. Client is the delay between a client and a replica; it is never less
	// than Replica.
	Replica, Client time.Duration
	// Batch is the time that the slowest replica needs to transmit a batch with one request of each active client, up
	// to a cap. Pass is the latency of a request that waits for such a batch, and then passes through all replicas in
	// sequence.
	Batch, Pass time.Duration
	// SharedChannel is true if most replicas are stations of one channel.
	SharedChannel bool
	// Expected is the estimated common-case performance, which is used to size the workload.
	Expected workloads.Estimate
}

// requestLatency estimates the latency of a request in an idle cluster: one hop to the replicas, three protocol phases,
// and one hop back. If the protocol's options allow for a pass through all replicas, it is at least that long.
func (d Delays) requestLatency(options []protocols.Option) time.Duration {
	latency := 3*d.Replica + 2*d.Client
	if slices.ContainsFunc(options, func(o protocols.Option) bool { return o.Passes > 0 }) {
		return max(latency, d.Pass)
	}
	return latency
}

// minimumOf returns the lowest value of an option that suits the delays, or 0 if the option does not depend on them.
func (d Delays) minimumOf(o protocols.Option) time.Duration {
	return max(time.Duration(o.Hops)*d.Replica+time.Duration(o.ClientHops)*d.Client,
		time.Duration(o.Batches)*d.Batch, time.Duration(o.Passes)*d.Pass)
}

// Derived timeouts, as multiples of Delays.requestLatency.
const (
	requestTimeoutFactor = 4  // workload.timeout
	livenessBoundFactor  = 16 // checks.liveness_bound
)

// In an XPaxos view change, each replica sends its log to t+1 replicas, and each entry has t+1 signatures. From
// minShortLogReplicas on, a log of the default length can occupy a shared channel for longer than the view change may
// take. Such a cluster therefore takes a checkpoint every shortLogCheckpoint slots.
const (
	minShortLogReplicas = 16
	shortLogCheckpoint  = 32
)

// Derived returns the values that Resolve derived from the topology, by their keys in a scenario file; nil if all
// defaults already suited the topology.
func (s *Scenario) Derived() map[string]string { return maps.Clone(s.derivedValues) }

// deriveTiming adapts the scenario to the delays of its topology. It raises the timeouts that the scenario omits,
// decides on a forwarder for CONFIRM and on XPaxos's checkpoint interval, and lets the application choose the ledger's
// periods, such as the clock tick. The derived values become part of the scenario, as if they were in the file.
func (s *Scenario) deriveTiming(c *Catalog, app *App, defaultClients bool) error {
	if s.Timing == TimingFixed || c.Delays == nil {
		return nil
	}
	d, err := c.Delays(s)
	if err != nil {
		return s.doc.Errorf("topology", "%v", err)
	}
	derived := map[string]int64{}
	for _, o := range s.entry.Options {
		t := int64(roundUpToTwoDigits(d.minimumOf(o)))
		if s.Timing == TimingLong && o.Hops+o.ClientHops > 0 {
			t = longTimeoutFactor * min(max(t, o.Default), math.MaxInt64/longTimeoutFactor)
		}
		if t > 0 && t > o.Default {
			derived[o.Name] = t
		}
	}
	if s.Certifies() && s.Options.Resolved.Int(BlockOption) > 0 {
		derived[certroute.ForwarderOption] = certroute.DeriveForwarderOption(s.Machines(), d.SharedChannel)
	}
	if s.entry.FaultModel == protocols.CrossFault && d.SharedChannel && s.Machines() >= minShortLogReplicas {
		derived["checkpoint"] = shortLogCheckpoint
	}
	if err := s.deriveOptions(&s.Options, "options", derived); err != nil {
		return err
	}
	// The protocol's timeouts start when a bundle is sent, so only the waits of devices include the bundle interval.
	interval := s.gatewayOptions().BundleInterval
	latency := d.requestLatency(s.entry.Options) + interval
	if s.derivesTimeout() {
		s.raiseDuration("workload.timeout", &s.Workload.Timeout, s.Workload.Timeout.Std(), requestTimeoutFactor*latency)
	}
	if s.derivesFailoverTimeout() {
		s.raiseDuration("gateways.patience", &s.Gateways.Patience, gateway.DefaultPatience, latency)
	}
	if s.Checks.LivenessBound == 0 {
		s.raiseDuration("checks.liveness_bound", &s.Checks.LivenessBound, time.Minute, livenessBoundFactor*latency)
	}
	if app == nil {
		return nil
	}
	if defaultClients && app.Sessions && s.Workload.Kind == workloads.Open {
		s.raiseClientCount(max(latency, 2*d.Expected.Latency))
	}
	if err := s.deriveWorkloadStart(); err != nil {
		return err
	}
	if s.Window.Precision > 0 { // the workload's size depends on the window: see WithWindow
		return nil
	}
	return s.deriveOptions(&s.Workload.Options, "workload.options", s.workloadOptions(d.Expected))
}

// resolveOptions resolves the options of the protocol. Some options have a former default (protocols.Option.Legacy). A
// stored scenario that omits such an option gets the former default, so that its cell id is unchanged. Any other
// scenario gets the current default, as if the file had set it.
func (s *Scenario) resolveOptions(decl []protocols.Option) error {
	decl = slices.Clone(decl)
	for i, d := range decl {
		if d.Legacy == "" {
			continue
		}
		if _, given := s.Options.Set[d.Name]; !given && s.Timing != TimingFixed {
			set := map[string]string{d.Name: d.Format(d.Default)}
			maps.Copy(set, s.Options.Set) // copy, because a copy of the scenario may share the map
			s.Options.Set = set
		}
		decl[i].Default = int64(slices.Index(d.Choices, d.Legacy))
	}
	return s.Options.resolve(decl, s.doc, "options")
}

// maxDefaultClients bounds the default number of clients of an open load.
const maxDefaultClients = 4096

// raiseClientCount gives an open load enough clients for its peak rate, assuming that no request takes longer than the
// given latency.
func (s *Scenario) raiseClientCount(latency time.Duration) {
	peak := int64(min(s.Workload.Rate.PerSecond(), maxDefaultClients))
	switch s.Workload.Process.Kind {
	case arrival.Beta:
		peak *= 2
	case arrival.MMPP:
		peak *= 8
	}
	needed := peak * latency.Milliseconds() / 1000
	if t := s.Workload.trace; t != nil && t.Clients() == 0 {
		needed = int64(t.Peak(max(latency, time.Second)))
	}
	if n := int(min(needed, maxDefaultClients)); n > s.Clients {
		s.Clients = n
		s.recordDerived("clients", strconv.Itoa(n))
	}
}

// ActiveClients estimates the number of clients that send a request within one second. In a closed loop all clients
// count, because they start together regardless of their think time. In an open loop, idle clients do not count,
// because a higher estimate would delay the detection of a crash.
func (s *Scenario) ActiveClients() int64 {
	w := &s.Workload
	rate := w.Rate
	for _, step := range w.Process.Steps {
		rate = max(rate, strict.Rate(step.Rate))
	}
	switch {
	case w.trace != nil:
		return int64(min(s.Clients, w.trace.Peak(time.Second)))
	case w.Kind == workloads.Open && rate > 0:
		return min(int64(s.Clients), rate.PerSecond()+1)
	}
	return int64(s.Clients)
}

// Timing assumptions for runs on real processes, as opposed to simulations.
const (
	realStartupTime = 20 * time.Second
	realMinLatency  = 2 * time.Millisecond
	realMinInterval = 50 * time.Microsecond
)

// warmupSteps is the number of steps in the longest client session of a workload. The warm-up should last at least that
// many steps.
const warmupSteps = 20

// deployedTickPeriod is the default time between two clock ticks of a deployed marketplace.
const deployedTickPeriod = time.Second

// workloadOptions returns the options that the application chooses for the load and the cluster.
func (s *Scenario) workloadOptions(e workloads.Estimate) map[string]int64 {
	w := &s.Workload
	given := map[string]int64{}
	for _, d := range w.Options.declarations {
		if text, ok := w.Options.Set[d.Name]; ok {
			given[d.Name], _ = ParseOption(d, text) // resolveWorkload has validated the value
		}
	}
	spec := s.Spec()
	spec.Until = max(s.Window.Warmup, 0).Std() + s.Window.Measure.Std() + max(s.Window.Cooldown, 0).Std()
	if s.Window.Warmup < 0 {
		spec.Until += min(s.Window.Measure.Std()/8, 7*time.Second) // the default warm-up and cool-down
	} else {
		// The scenario sets the warm-up, so limit the tick of the ledger's clock to fit it. A longer tick would enlarge the
		// genesis state. Its sole benefit is a longer default warm-up, which does not apply here.
		e.MaxStep = max(e.MinLatency, s.Window.Warmup.Std()/warmupSteps)
	}
	if s.isWindowFromTrace() {
		spec.Until = max(spec.Until, w.trace.Length()+max(s.Window.Cooldown, 0).Std())
	}
	if s.Mode != Sim || s.Placement == "controller" { // a real run, or its simulation, which needs the same workload
		// Ledger time already advances while real processes start. Real processes are also slower than the estimates that
		// are computed from the links and CPU profiles.
		spec.Until += realStartupTime
		e.RealTime = true
		e.MinLatency, e.Interval = max(e.MinLatency, realMinLatency), max(e.Interval, realMinInterval)
	}
	e.Outages = len(s.Faults) > 0 || len(s.Adversaries) > 0 || s.Membership != nil
	e.Latency += spec.Gateways.BundleInterval
	values := spec.Derive(given, s.Spread(), s.entry.Outstanding, e)
	_, hasTick := given["tick"]
	if spec.Gateways.BundleInterval > 0 && values != nil && !hasTick && values["tick"] < int64(deployedTickPeriod) {
		// Clock ticks do not wait for the bundle interval, so more ticks than in a deployment would hide its effect.
		given["tick"] = int64(deployedTickPeriod)
		values = spec.Derive(given, s.Spread(), s.entry.Outstanding, e)
		values["tick"] = given["tick"]
	}
	if s.doc.HasKey("workload.keys") || w.Keys != Default().Workload.Keys {
		delete(values, "spare_devices")
	}
	return values
}

// derivesFailoverTimeout reports whether gateways.patience must be derived, because the scenario does not set it.
func (s *Scenario) derivesFailoverTimeout() bool {
	return s.Gateways != nil && !s.doc.HasKey("gateways.patience") && s.Gateways.Patience.Std() == gateway.DefaultPatience
}

// derivesTimeout reports whether workload.timeout must be derived, because the scenario does not set it.
func (s *Scenario) derivesTimeout() bool {
	return !s.doc.HasKey("workload.timeout") && s.Workload.Timeout == Default().Workload.Timeout
}

// raiseDuration sets *to to the needed duration, rounded up and capped at one hour, if the result exceeds the default
// def. It records the new value as derived, under the given key.
func (s *Scenario) raiseDuration(key string, to *strict.Duration, def, needed time.Duration) {
	if needed = min(roundUpToTwoDigits(needed), time.Hour); needed > def {
		*to = strict.Duration(needed)
		s.recordDerived(key, to.String())
	}
}

// deriveOptions applies values to the options that o does not set, clamps them to their bounds, and resolves o again.
func (s *Scenario) deriveOptions(o *Options, path string, values map[string]int64) error {
	set := map[string]string{}
	for _, d := range o.declarations {
		v, ok := values[d.Name]
		if _, given := o.Set[d.Name]; !ok || given {
			continue
		}
		if d.Kind != protocols.OptionBool && d.Kind != protocols.OptionChoice {
			v = min(max(v, d.Min), d.Max)
		}
		if v != d.Default {
			set[d.Name] = formatOption(d, v)
			s.recordDerived(path+"."+d.Name, set[d.Name])
		}
	}
	if len(set) == 0 {
		return nil
	}
	maps.Copy(set, o.Set) // o.Set may be shared with a copy of the scenario
	o.Set = set
	return o.resolve(o.declarations, s.doc, path)
}

func (s *Scenario) recordDerived(key, value string) {
	if s.derivedValues == nil {
		s.derivedValues = map[string]string{}
	}
	s.derivedValues[key] = value
}

// roundUpToTwoDigits rounds to whole milliseconds with two significant digits, which are easier to read.
func roundUpToTwoDigits(d time.Duration) time.Duration {
	unit := time.Millisecond
	for d > 100*unit {
		unit *= 10
	}
	return (d + unit - 1) / unit * unit
}
