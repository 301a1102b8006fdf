// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/mix"
)

// Estimate is the expected performance of a cluster.
type Estimate struct {
	// Latency is the typical latency of the slowest clients in an idle cluster, MinLatency a lower bound for the
	// fastest clients.
	Latency, MinLatency time.Duration
	// Stall is the maximum time by which a rare delay or packet loss holds up a request.
	Stall time.Duration
	// Interval is a lower bound on the time per transaction in a saturated cluster.
	Interval time.Duration
	// MaxStep is set if the load overrides the default warm-up. It bounds the expected duration of a session step, and
	// therefore the tick.
	MaxStep time.Duration
	// Outages is set if the cluster may stop answering for a time, for example after an injected fault.
	Outages bool
	// RealTime is set for a run on real processes and for its simulation. A longer tick does not shorten such a run.
	RealTime bool
}

const (
	// minTransactionInterval caps the rate that a genesis is sized for at 100,000 transactions per second.
	minTransactionInterval = 10 * time.Microsecond
	// Derived votes have epochs of voteEpochTicks. The commit and reveal windows are long enough that the generator can
	// fit the length of a vote to the measured latency, and that no reveal is late.
	voteEpochTicks, voteCommitTenths, voteRevealTenths = 10, 100, 300
	// spareTicks is the number of ticks by which the services' epochs outlast the load. They are needed because a vote
	// uses an epoch whose commit window ends in the future.
	spareTicks = 20
	// maxDerivedPanels is the maximum number of voting panels in a genesis, which bounds its size. A load that needs more
	// panels uses services verified by sampling instead.
	maxDerivedPanels = 1 << 18
	// defaultExpiryBatch is the minimum number of expired objects that the ledger processes per tick, unless
	// mix.Config.Explicit is set.
	defaultExpiryBatch = 256
)

// Derive returns option values for a marketplace workload that suit the load and the cluster. They set the tick period,
// and provide enough accounts, devices and services to keep all clients busy.
//
// The parameter given holds the options that the user set, which keep their values. The parameters clients and
// outstanding are as for [Spec.CheckFor]. s.Until is the length of the load without its default warm-up. The result is
// empty for other workloads and for timetable arrivals.
func (s *Spec) Derive(given map[string]int64, clients []int, outstanding int, e Estimate) map[string]int64 {
	app, err := s.application()
	if err != nil || s.Own != nil || !app.Ledger || s.Arrivals.Kind == arrival.Timetable || len(clients) == 0 {
		return nil
	}
	if s.Kind == Closed || s.Gateways.Count > 0 || s.Trace != nil {
		outstanding = s.Outstanding
	}
	d := derivation{Spec: s, app: app, givenOptions: given, derivedOptions: map[string]int64{}, shards: int64(len(clients))}
	o, err := protocols.ResolveOptions(app.Options, given)
	if err != nil {
		return nil // Spec.Check reports this error
	}
	d.cfg, _ = s.mixConfig(app, clients, max(outstanding, 1), o) // Check also reports an error about epochs.
	if d.cfg.Persistent {
		d.shards = 1
	}
	d.estimateLoad(e)
	if d.cfg.Horizon > 0 {
		d.sizeSteadyStart(e)
	} else {
		d.sizeColdStart(e)
	}
	maps.DeleteFunc(d.derivedOptions, func(name string, _ int64) bool { return d.isGiven(name) || !d.appHasOption(name) })
	return d.derivedOptions
}

// derivation is the state of Spec.Derive.
type derivation struct {
	*Spec
	app                          *App
	givenOptions, derivedOptions map[string]int64
	cfg                          mix.Config
	shards                       int64
	// rate is an upper bound on the transactions per second, and inFlight on the concurrent transactions.
	rate, inFlight int64
	// stepDuration is the expected time from one transaction of a session to the next.
	stepDuration time.Duration
	// warmupTicks is the number of warm-up ticks, which Until does not include.
	warmupTicks int
}

// sizeColdStart derives the options of a mix that starts without open sessions, and whose sessions follow the wall
// clock.
func (d *derivation) sizeColdStart(e Estimate) {
	if d.warmupTicks = d.app.coldStartWarmupTicks(d.cfg.Stories); e.MaxStep > 0 {
		d.stepDuration, d.warmupTicks = min(d.stepDuration, e.MaxStep), 0
	}
	d.deriveTick(e.Stall)
	d.sizeRegistrations()
	d.sizeAuctions()
	d.sizeVotes()
	d.sizeUptimeReports()
}

// latenciesPerHorizon is the length of mix.Config.Horizon in mean latencies. The horizon must cover the lag of ledger
// time, which is up to two ticks. Each tick takes a round trip to the clocks plus one request.
const latenciesPerHorizon = 6

// sizeSteadyStart derives the options of a steady mix (see mix.Config.Horizon). Without outages, no value depends on
// the length of the load or its warm-up.
func (d *derivation) sizeSteadyStart(e Estimate) {
	if d.stepDuration = e.Latency; !e.Outages && !e.RealTime { // a lost tick would take too long to replace
		d.stepDuration = max(d.stepDuration, d.sparseTraceTick())
	}
	d.deriveTick(0)
	inFlight := d.inFlight // by Little's law, also the number of transactions per mean latency
	lag := d.cfg.Tick + e.Stall
	switch {
	case d.Kind == Open && e.Outages:
		// After an outage of any length, each client has at most one request in flight, and the arrivals that have not
		// timed out are queued. These arrivals overtake the requests and the tick that still await a retransmission, so
		// they add to the lag.
		lag += min(cmp.Or(d.Timeout, d.Until), d.Until)
	case d.Kind == Open:
		inFlight = min(inFlight, countIn(d.rate, max(time.Second, 4*e.Latency)))
	}
	d.raiseOption("horizon", max(latenciesPerHorizon*inFlight, countIn(d.rate, lag)), mix.MinHorizon)
}

func (d *derivation) isGiven(name string) bool {
	_, ok := d.givenOptions[name]
	return ok
}

func (d *derivation) appHasOption(name string) bool {
	return slices.ContainsFunc(d.app.Options, func(o protocols.Option) bool { return o.Name == name })
}

// raiseOption sets an option to value if that exceeds baseline. The parameter baseline is the amount that the mix has
// without the option.
func (d *derivation) raiseOption(name string, value, baseline int64) {
	if value > baseline {
		d.derivedOptions[name] = value
	}
}

// familyShare returns a family's share of n transactions, rounded up.
func (d *derivation) familyShare(f mix.Family, n int64) int64 {
	var whole int64
	for i := range mix.AllFamilies() {
		whole += int64(*d.cfg.Weight(mix.Family(i)))
	}
	return ceilDiv(n*int64(*d.cfg.Weight(f)), max(whole, 1))
}

func ceilDiv(a, b int64) int64 { return (a + b - 1) / b }

// countIn returns the number of events in d at the given rate per second, rounded up.
func countIn(rate int64, d time.Duration) int64 { return ceilDiv(rate*d.Milliseconds(), 1000) }

func (d *derivation) estimateLoad(e Estimate) {
	users, interval := int64(d.cfg.Clients), max(e.Interval, minTransactionInterval)
	d.rate = min(int64(time.Second/interval), ceilDiv(users*int64(time.Second), int64(max(e.MinLatency+d.Think, interval))))
	d.inFlight = users
	if d.Kind == Closed {
		// Requests queue in the cluster only to the extent that serving all users takes longer than the think time.
		d.stepDuration = e.Latency + max(time.Duration(users)*interval-d.Think, 0)
		// With few clients per process, the transactions of a session are sent sequentially.
		d.stepDuration += (e.Latency + d.Think) * time.Duration(d.shards) / time.Duration(users)
		return
	}
	d.stepDuration = e.Latency
	if mean := ceilDiv(int64(d.meanRate()), int64(arrival.PerSecond)); mean > 0 {
		d.stepDuration += time.Duration(d.shards) * time.Second / time.Duration(mean) * 3 / 2
		peak := 2 * mean
		if d.Trace != nil {
			peak = max(peak, int64(d.Trace.Peak(time.Second)))
		}
		d.rate = min(d.rate, peak)
	}
}

// deriveTick sets the tick period so that ledger time advances once per session step. A shorter period gains nothing,
// because a tick is itself a request. The period also scales the warm-up and the lifetimes of sessions, which are
// counted in ticks.
func (d *derivation) deriveTick(stall time.Duration) {
	timed := false
	for _, f := range []mix.Family{mix.Register, mix.Auction, mix.English, mix.Batch, mix.Service, mix.Uptime, mix.Channel} {
		timed = timed || *d.cfg.Weight(f) > 0
	}
	if tick := min(d.stepDuration.Round(10*time.Millisecond), time.Minute); timed && !d.isGiven("tick") &&
		tick > d.cfg.Tick {
		d.derivedOptions["tick"], d.cfg.Tick = int64(tick), tick
	}
	if stall = min(stall.Round(10*time.Millisecond), time.Minute); !d.isGiven("tick_delay") && stall > d.cfg.Tick {
		d.derivedOptions["tick_delay"], d.cfg.TickDelay = int64(stall), stall
	}
}

// accountsNeeded returns how many accounts of a shard a family needs for its transactions in flight.
func (d *derivation) accountsNeeded(f mix.Family) int64 {
	return ceilDiv(d.familyShare(f, d.inFlight), d.shards)
}

// minRoleAccounts is the minimum number of accounts per role in a mix.
const minRoleAccounts = 8

func (d *derivation) sizeRegistrations() {
	d.raiseOption("makers", d.accountsNeeded(mix.Register)*5/4, minRoleAccounts)
}

func (d *derivation) sizeAuctions() {
	if d.cfg.Weights[mix.Auction] == 0 {
		return
	}
	// An auction lasts about 20 latencies plus 6 ticks, and has 13 transactions.
	perTick := countIn(d.familyShare(mix.Auction, d.rate), d.cfg.Tick)
	devices := 2*d.familyShare(mix.Auction, d.inFlight) + perTick/2
	if d.cfg.Stories { // batch requests and payment defaults take longer
		devices += devices / 2
	}
	d.raiseOption("spare_devices", min(devices, mix.MaxDevices)-int64(d.Keys), 0)
	if d.cfg.Explicit && d.isGiven("closing") {
		return
	}
	// Disable explicit closing. At low rates, the ledger's expiry queue closes every auction before the closing
	// transaction arrives, so 7 % of the load would be rejected.
	d.derivedOptions["closing"] = 0
	d.raiseOption("expiry_batch", perTick, max(defaultExpiryBatch, 4*int64(d.cfg.Services)*d.shards))
}

// sizeVotes derives enough voters, services and epochs for the highest rate of votes that the load can reach.
func (d *derivation) sizeVotes() {
	if d.cfg.Weights[mix.Service] == 0 {
		return
	}
	d.raiseOption("voters", 2*d.accountsNeeded(mix.Service), 2*minRoleAccounts)
	if d.isGiven("epoch_ticks") || d.cfg.Weights[mix.Uptime] > 0 { // uptime is reported within one epoch
		return
	}
	d.derivedOptions["epoch_ticks"], d.derivedOptions["commit_tenths"], d.derivedOptions["reveal_tenths"] = voteEpochTicks, voteCommitTenths, voteRevealTenths
	epoch := voteEpochTicks * d.cfg.Tick
	load := d.Until + time.Duration(d.warmupTicks+spareTicks)*d.cfg.Tick + 4*d.cfg.TickDelay
	epochs := min(ceilDiv(int64(load), int64(epoch)), mix.MaxEpochs)
	if v := d.givenOptions["epochs"]; v > 0 {
		epochs = v
	}
	services := ceilDiv(countIn(d.familyShare(mix.Service, d.rate), epoch), int64(2*d.cfg.Panel+1)*d.shards)
	d.derivedOptions["epochs"] = epochs
	// Use at least one service per tick of an epoch, so that no vote waits long for a commit window to end.
	d.derivedOptions["services"] = min(max(services, voteEpochTicks), mix.MaxServices,
		max(maxDerivedPanels/(epochs*d.shards), 1))
	if v, ok := d.derivedOptions["expiry_batch"]; ok && !d.isGiven("services") {
		d.derivedOptions["expiry_batch"] = v + 4*d.derivedOptions["services"]*d.shards
	}
}

// sizeUptimeReports derives enough services for the rate of uptime reports. Each epoch of a service takes one report.
func (d *derivation) sizeUptimeReports() {
	if d.cfg.Weights[mix.Uptime] > 0 && d.cfg.Weights[mix.Service] == 0 {
		if ticks := int(4 + 4*d.cfg.TickDelay/d.cfg.Tick); !d.isGiven("epoch_ticks") && ticks > d.cfg.EpochTicks {
			d.derivedOptions["epoch_ticks"], d.cfg.EpochTicks = int64(ticks), ticks // reports are sent in the first half
		}
		epoch := time.Duration(d.cfg.EpochTicks) * d.cfg.Tick
		d.raiseOption("services", min(ceilDiv(countIn(d.familyShare(mix.Uptime, d.rate), epoch), d.shards), mix.MaxServices), int64(d.cfg.Services))
	}
}
