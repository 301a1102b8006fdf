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
	// MaxStep is an upper bound on the expected time between two transactions of a session. It therefore also bounds the
	// derived tick period. MaxStep is set only if the load overrides the default warm-up.
	MaxStep time.Duration
	// Outages is set if the cluster may stop answering for a time, for example after an injected fault.
	Outages bool
	// RealTime is set for a run on real processes, and for a simulation of such a run. Fewer ticks would not make a
	// real run finish sooner, so the tick period is then not lengthened for a sparse trace.
	RealTime bool
}

const (
	// minTransactionInterval corresponds to 100,000 transactions per second, the highest rate for which a genesis is
	// sized.
	minTransactionInterval = 10 * time.Microsecond
	// The settings that Derive chooses for services verified by vote: the epoch length in ticks, and the commit and
	// reveal windows in tenths of an epoch. The windows are long, so that the generator can adapt a vote's duration to
	// the measured latency without missing the reveal deadline.
	voteEpochTicks, voteCommitTenths, voteRevealTenths = 10, 100, 300
	// ticksBeyondLoadEnd is the number of ticks by which the services' epochs outlast the load. These extra ticks are
	// needed because a vote uses an epoch whose commit window ends in the future.
	ticksBeyondLoadEnd = 20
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
// The map "given" holds the options that the user set; these options keep their values. The parameters clients and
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
	d := optionDeriver{Spec: s, app: app, givenOptions: given, derivedOptions: map[string]int64{}, shardCount: int64(len(clients))}
	o, err := protocols.ResolveOptions(app.Options, given)
	if err != nil {
		return nil // Spec.Check reports this error
	}
	d.cfg, _ = s.mixConfig(app, clients, max(outstanding, 1), o) // Spec.Check reports the ignored error
	if d.cfg.Persistent {
		d.shardCount = 1
	}
	d.estimateLoad(e)
	if d.cfg.Horizon > 0 {
		d.deriveSteadyStartOptions(e)
	} else {
		d.deriveColdStartOptions(e)
	}
	maps.DeleteFunc(d.derivedOptions, func(name string, _ int64) bool { return d.isGiven(name) || !d.appHasOption(name) })
	return d.derivedOptions
}

// optionDeriver is the state of Spec.Derive.
type optionDeriver struct {
	*Spec
	app                          *App
	givenOptions, derivedOptions map[string]int64
	cfg                          mix.Config
	shardCount                   int64
	// maxTxPerSecond is an upper bound on the transactions per second, and maxInFlight is an upper bound on the
	// concurrent transactions.
	maxTxPerSecond, maxInFlight int64
	// stepDuration is the expected time from one transaction of a session to the next.
	stepDuration time.Duration
	// warmupTicks is the number of warm-up ticks, which Spec.Until does not include.
	warmupTicks int
}

// deriveColdStartOptions derives the options of a mix that starts without open sessions, and whose sessions follow the
// wall clock.
func (d *optionDeriver) deriveColdStartOptions(e Estimate) {
	if d.warmupTicks = d.app.coldStartWarmupTicks(d.cfg.Stories); e.MaxStep > 0 {
		d.stepDuration, d.warmupTicks = min(d.stepDuration, e.MaxStep), 0
	}
	d.deriveTickPeriod(e.Stall)
	d.deriveRegistrationOptions()
	d.deriveAuctionOptions()
	d.deriveVoteOptions()
	d.deriveUptimeOptions()
}

// latenciesPerHorizon is the length of mix.Config.Horizon, as a multiple of the mean request latency. The horizon must
// be at least the lag of ledger time, which is up to two ticks. Each tick takes a round trip to the clocks plus one
// request.
const latenciesPerHorizon = 6

// deriveSteadyStartOptions derives the options of a steady mix (see mix.Config.Horizon). Without outages, no value
// depends on the length of the load or its warm-up.
func (d *optionDeriver) deriveSteadyStartOptions(e Estimate) {
	// Avoid a long tick period if there are outages, because a lost tick would take too long to replace.
	if d.stepDuration = e.Latency; !e.Outages && !e.RealTime {
		d.stepDuration = max(d.stepDuration, d.sparseTraceTickPeriod())
	}
	d.deriveTickPeriod(0)
	inFlight := d.maxInFlight // by Little's law, also the number of transactions per mean latency
	lag := d.cfg.Tick + e.Stall
	switch {
	case d.Kind == Open && e.Outages:
		// Arrivals queue up during an outage. Afterwards they overtake the requests and the tick that still await a
		// retransmission, so they add to the lag of ledger time. Only arrivals that have not timed out stay queued, so
		// the timeout bounds this extra lag however long the outage lasts.
		lag += min(cmp.Or(d.Timeout, d.Until), d.Until)
	case d.Kind == Open:
		inFlight = min(inFlight, eventCountAtRate(d.maxTxPerSecond, max(time.Second, 4*e.Latency)))
	}
	d.raiseOption("horizon", max(latenciesPerHorizon*inFlight, eventCountAtRate(d.maxTxPerSecond, lag)), mix.MinHorizon)
}

func (d *optionDeriver) isGiven(name string) bool {
	_, ok := d.givenOptions[name]
	return ok
}

func (d *optionDeriver) appHasOption(name string) bool {
	return slices.ContainsFunc(d.app.Options, func(o protocols.Option) bool { return o.Name == name })
}

// raiseOption sets an option to value if that exceeds baseline. The parameter baseline is the value that the mix uses
// if the option is not set.
func (d *optionDeriver) raiseOption(name string, value, baseline int64) {
	if value > baseline {
		d.derivedOptions[name] = value
	}
}

// familyShare returns how many of n transactions belong to the session family f, rounded up.
func (d *optionDeriver) familyShare(f mix.Family, n int64) int64 {
	var whole int64
	for i := range mix.AllFamilies() {
		whole += int64(*d.cfg.Weight(mix.Family(i)))
	}
	return ceilDiv(n*int64(*d.cfg.Weight(f)), max(whole, 1))
}

func ceilDiv(a, b int64) int64 { return (a + b - 1) / b }

// eventCountAtRate returns the number of events in d at the given rate per second, rounded up.
func eventCountAtRate(rate int64, d time.Duration) int64 { return ceilDiv(rate*d.Milliseconds(), 1000) }

func (d *optionDeriver) estimateLoad(e Estimate) {
	users, interval := int64(d.cfg.Clients), max(e.Interval, minTransactionInterval)
	d.maxTxPerSecond = min(int64(time.Second/interval), ceilDiv(users*int64(time.Second), int64(max(e.MinLatency+d.Think, interval))))
	d.maxInFlight = users
	if d.Kind == Closed {
		// Add the queueing delay in the cluster: the time to serve one request of every user, minus the think time.
		d.stepDuration = e.Latency + max(time.Duration(users)*interval-d.Think, 0)
		// Add the wait for a free client. With few clients per process, a session's transactions cannot be sent
		// concurrently.
		d.stepDuration += (e.Latency + d.Think) * time.Duration(d.shardCount) / time.Duration(users)
		return
	}
	d.stepDuration = e.Latency
	if mean := ceilDiv(int64(d.meanRate()), int64(arrival.PerSecond)); mean > 0 {
		d.stepDuration += time.Duration(d.shardCount) * time.Second / time.Duration(mean) * 3 / 2
		peak := 2 * mean
		if d.Trace != nil {
			peak = max(peak, int64(d.Trace.Peak(time.Second)))
		}
		d.maxTxPerSecond = min(d.maxTxPerSecond, peak)
	}
}

// deriveTickPeriod raises the tick period to the expected time between two transactions of a session. A shorter period
// gains nothing, because a tick is itself a request. The warm-up and the lifetimes of sessions are counted in ticks, so
// they grow with the period.
func (d *optionDeriver) deriveTickPeriod(stall time.Duration) {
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
func (d *optionDeriver) accountsNeeded(f mix.Family) int64 {
	return ceilDiv(d.familyShare(f, d.maxInFlight), d.shardCount)
}

// minRoleAccounts is the minimum number of accounts per role in a mix.
const minRoleAccounts = 8

func (d *optionDeriver) deriveRegistrationOptions() {
	d.raiseOption("makers", d.accountsNeeded(mix.Register)*5/4, minRoleAccounts)
}

func (d *optionDeriver) deriveAuctionOptions() {
	if d.cfg.Weights[mix.Auction] == 0 {
		return
	}
	// An auction lasts about 20 latencies plus 6 ticks, and has 13 transactions.
	perTick := eventCountAtRate(d.familyShare(mix.Auction, d.maxTxPerSecond), d.cfg.Tick)
	devices := 2*d.familyShare(mix.Auction, d.maxInFlight) + perTick/2
	if d.cfg.Stories { // batch auctions and unpaid auctions occupy their devices for longer
		devices += devices / 2
	}
	d.raiseOption("spare_devices", min(devices, mix.MaxDevices)-int64(d.Keys), 0)
	if d.cfg.Explicit && d.isGiven("closing") {
		return
	}
	// Disable explicit closing. At low rates, the ledger's expiry queue closes every auction before the closing
	// transaction arrives, so 7 % of the load would be rejected.
	d.derivedOptions["closing"] = 0
	d.raiseOption("expiry_batch", perTick, max(defaultExpiryBatch, 4*int64(d.cfg.Services)*d.shardCount))
}

// deriveVoteOptions derives enough voters, services and epochs for the highest rate of votes that the load can reach.
func (d *optionDeriver) deriveVoteOptions() {
	if d.cfg.Weights[mix.Service] == 0 {
		return
	}
	d.raiseOption("voters", 2*d.accountsNeeded(mix.Service), 2*minRoleAccounts)
	if d.isGiven("epoch_ticks") || d.cfg.Weights[mix.Uptime] > 0 {
		// Keep the default windows, because an uptime report is due within one epoch.
		return
	}
	d.derivedOptions["epoch_ticks"], d.derivedOptions["commit_tenths"], d.derivedOptions["reveal_tenths"] = voteEpochTicks, voteCommitTenths, voteRevealTenths
	epoch := voteEpochTicks * d.cfg.Tick
	load := d.Until + time.Duration(d.warmupTicks+ticksBeyondLoadEnd)*d.cfg.Tick + 4*d.cfg.TickDelay
	epochs := min(ceilDiv(int64(load), int64(epoch)), mix.MaxEpochs)
	if v := d.givenOptions["epochs"]; v > 0 {
		epochs = v
	}
	services := ceilDiv(eventCountAtRate(d.familyShare(mix.Service, d.maxTxPerSecond), epoch), int64(2*d.cfg.Panel+1)*d.shardCount)
	d.derivedOptions["epochs"] = epochs
	// Use at least one service per tick of an epoch, so that no vote waits long for a commit window to end.
	d.derivedOptions["services"] = min(max(services, voteEpochTicks), mix.MaxServices,
		max(maxDerivedPanels/(epochs*d.shardCount), 1))
	if v, ok := d.derivedOptions["expiry_batch"]; ok && !d.isGiven("services") {
		d.derivedOptions["expiry_batch"] = v + 4*d.derivedOptions["services"]*d.shardCount
	}
}

// deriveUptimeOptions derives enough services for the rate of uptime reports. A service accepts one report per epoch.
func (d *optionDeriver) deriveUptimeOptions() {
	if d.cfg.Weights[mix.Uptime] > 0 && d.cfg.Weights[mix.Service] == 0 {
		if ticks := int(4 + 4*d.cfg.TickDelay/d.cfg.Tick); !d.isGiven("epoch_ticks") && ticks > d.cfg.EpochTicks {
			// A report must fit into the first half of an epoch.
			d.derivedOptions["epoch_ticks"], d.cfg.EpochTicks = int64(ticks), ticks
		}
		epoch := time.Duration(d.cfg.EpochTicks) * d.cfg.Tick
		d.raiseOption("services", min(ceilDiv(eventCountAtRate(d.familyShare(mix.Uptime, d.maxTxPerSecond), epoch), d.shardCount), mix.MaxServices), int64(d.cfg.Services))
	}
}
