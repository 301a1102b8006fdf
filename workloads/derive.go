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
	// minInterval caps the rate that a genesis is sized for at 100,000 transactions per second.
	minInterval = 10 * time.Microsecond
	// Derived votes have epochs of voteEpochTicks. The commit and reveal windows are long enough that the generator can
	// fit the length of a vote to the measured latency, and that no reveal is late.
	voteEpochTicks, voteCommitTenths, voteRevealTenths = 10, 100, 300
	// The epochs last spareTicks longer than the load, because a vote takes a commit window that ends in the future.
	spareTicks = 20
	// maxDerivedPanels bounds the size of a genesis. A load that needs more panels uses services verified by sampling
	// instead.
	maxDerivedPanels = 1 << 18
	// defaultExpiryBatch is the minimum number of expiry queue entries processed per tick in a mix without explicit
	// closing.
	defaultExpiryBatch = 256
)

// Derive returns values for the options of a marketplace workload that suit the load and the cluster: the period of
// ledger time, and enough accounts, devices and services to keep all clients busy. given holds the options that the
// user set, which keep their values. s.Until is the length of the load without its default warm-up. clients and
// outstanding are as for CheckFor. The result is empty for other workloads and for a timetable.
func (s *Spec) Derive(given map[string]int64, clients []int, outstanding int, e Estimate) map[string]int64 {
	app, err := s.application()
	if err != nil || s.Own != nil || !app.Ledger || s.Arrivals.Kind == arrival.Timetable || len(clients) == 0 {
		return nil
	}
	if s.Kind == Closed || s.Gateways.Count > 0 || s.Trace != nil {
		outstanding = s.Outstanding
	}
	d := derivation{Spec: s, app: app, given: given, values: map[string]int64{}, shards: int64(len(clients))}
	o, err := protocols.ResolveOptions(app.Options, given)
	if err != nil {
		return nil // Check reports it
	}
	d.cfg, _ = s.mix(app, clients, max(outstanding, 1), o) // Check also reports an error about epochs.
	if d.cfg.Persistent {
		d.shards = 1
	}
	d.estimate(e)
	if d.cfg.Horizon > 0 {
		d.steady(e)
	} else {
		d.cold(e)
	}
	maps.DeleteFunc(d.values, func(name string, _ int64) bool { return d.isGiven(name) || !d.declares(name) })
	return d.values
}

// derivation is the state of Spec.Derive.
type derivation struct {
	*Spec
	app           *App
	given, values map[string]int64
	cfg           mix.Config
	shards        int64
	// rate is an upper bound on the transactions per second, and inFlight on the concurrent transactions.
	rate, inFlight int64
	// step is the expected time from one transaction of a session to the next.
	step time.Duration
	// warmTicks is the number of warm-up ticks, which Until does not include.
	warmTicks int
}

// cold sizes a mix whose sessions follow the wall clock.
func (d *derivation) cold(e Estimate) {
	if d.warmTicks = d.app.coldWarmTicks(d.cfg.Stories); e.MaxStep > 0 {
		d.step, d.warmTicks = min(d.step, e.MaxStep), 0
	}
	d.tick(e.Stall)
	d.registrations()
	d.auctions()
	d.votes()
	d.uptime()
}

// horizonLatencies is the horizon of a steady mix in mean latencies. Ledger time lags by up to two ticks, each of which
// is a round trip to the clocks and a request.
const horizonLatencies = 6

// steady sizes a steady mix. Without outages, no value depends on the length of the load or its warm-up.
func (d *derivation) steady(e Estimate) {
	if d.step = e.Latency; !e.Outages && !e.RealTime { // a lost tick would take too long to replace
		d.step = max(d.step, d.sparseStep())
	}
	d.tick(0)
	inFlight := d.inFlight // by Little's law, also the number of transactions per mean latency
	lag := d.cfg.Tick + e.Stall
	switch {
	case d.Kind == Open && e.Outages:
		// However long an outage lasts, it ends with at most one request per client, and with a queue of the arrivals
		// that have not timed out. That queue overtakes the requests and the tick that await a retransmission.
		lag += min(cmp.Or(d.Timeout, d.Until), d.Until)
	case d.Kind == Open:
		inFlight = min(inFlight, countIn(d.rate, max(time.Second, 4*e.Latency)))
	}
	d.raise("horizon", max(horizonLatencies*inFlight, countIn(d.rate, lag)), mix.MinHorizon)
}

func (d *derivation) isGiven(name string) bool {
	_, ok := d.given[name]
	return ok
}

func (d *derivation) declares(name string) bool {
	return slices.ContainsFunc(d.app.Options, func(o protocols.Option) bool { return o.Name == name })
}

// raise sets an option if value exceeds baseline, which is the amount that the mix has without the option.
func (d *derivation) raise(name string, value, baseline int64) {
	if value > baseline {
		d.values[name] = value
	}
}

// share returns a family's share of n transactions, rounded up.
func (d *derivation) share(f mix.Family, n int64) int64 {
	var whole int64
	for i := range mix.AllFamilies() {
		whole += int64(*d.cfg.Weight(mix.Family(i)))
	}
	return ceilDiv(n*int64(*d.cfg.Weight(f)), max(whole, 1))
}

func ceilDiv(a, b int64) int64 { return (a + b - 1) / b }

// countIn returns the number of events in d at the given rate per second, rounded up.
func countIn(rate int64, d time.Duration) int64 { return ceilDiv(rate*d.Milliseconds(), 1000) }

func (d *derivation) estimate(e Estimate) {
	users, interval := int64(d.cfg.Clients), max(e.Interval, minInterval)
	d.rate = min(int64(time.Second/interval), ceilDiv(users*int64(time.Second), int64(max(e.MinLatency+d.Think, interval))))
	d.inFlight = users
	if d.Kind == Closed {
		// Clients that think between requests leave the cluster idle; the others queue.
		d.step = e.Latency + max(time.Duration(users)*interval-d.Think, 0)
		// With few clients per process, the transactions of a session are sent sequentially.
		d.step += (e.Latency + d.Think) * time.Duration(d.shards) / time.Duration(users)
		return
	}
	d.step = e.Latency
	if mean := ceilDiv(int64(d.meanRate()), int64(arrival.PerSecond)); mean > 0 {
		d.step += time.Duration(d.shards) * time.Second / time.Duration(mean) * 3 / 2
		peak := 2 * mean
		if d.Trace != nil {
			peak = max(peak, int64(d.Trace.Peak(time.Second)))
		}
		d.rate = min(d.rate, peak)
	}
}

// tick lets ledger time advance once per step. A tick is a request itself, so a shorter period gains nothing; the
// warm-up and the lifetimes of sessions are counted in ticks.
func (d *derivation) tick(stall time.Duration) {
	timed := false
	for _, f := range []mix.Family{mix.Register, mix.Auction, mix.English, mix.Batch, mix.Service, mix.Uptime, mix.Channel} {
		timed = timed || *d.cfg.Weight(f) > 0
	}
	if tick := min(d.step.Round(10*time.Millisecond), time.Minute); timed && !d.isGiven("tick") && tick > d.cfg.Tick {
		d.values["tick"], d.cfg.Tick = int64(tick), tick
	}
	if stall = min(stall.Round(10*time.Millisecond), time.Minute); !d.isGiven("tick_delay") && stall > d.cfg.Tick {
		d.values["tick_delay"], d.cfg.TickDelay = int64(stall), stall
	}
}

// accounts returns how many accounts of a shard a family needs for its transactions in flight.
func (d *derivation) accounts(f mix.Family) int64 { return ceilDiv(d.share(f, d.inFlight), d.shards) }

// minRoleAccounts is the minimum number of accounts per role in a mix.
const minRoleAccounts = 8

func (d *derivation) registrations() {
	d.raise("makers", d.accounts(mix.Register)*5/4, minRoleAccounts)
}

func (d *derivation) auctions() {
	if d.cfg.Weights[mix.Auction] == 0 {
		return
	}
	// An auction lasts about 20 latencies plus 6 ticks, and has 13 transactions.
	perTick := countIn(d.share(mix.Auction, d.rate), d.cfg.Tick)
	devices := 2*d.share(mix.Auction, d.inFlight) + perTick/2
	if d.cfg.Stories { // batch requests and payment defaults take longer
		devices += devices / 2
	}
	d.raise("spare_devices", min(devices, mix.MaxDevices)-int64(d.Keys), 0)
	if d.cfg.Explicit && d.isGiven("closing") {
		return
	}
	// At low rates the queue closes every auction before a transaction can, so that 7 % of the load would be rejected.
	d.values["closing"] = 0
	d.raise("expiry_batch", perTick, max(defaultExpiryBatch, 4*int64(d.cfg.Services)*d.shards))
}

// votes supplies epochs to vote on at the highest rate that the load can reach.
func (d *derivation) votes() {
	if d.cfg.Weights[mix.Service] == 0 {
		return
	}
	d.raise("voters", 2*d.accounts(mix.Service), 2*minRoleAccounts)
	if d.isGiven("epoch_ticks") || d.cfg.Weights[mix.Uptime] > 0 { // uptime is reported within one epoch
		return
	}
	d.values["epoch_ticks"], d.values["commit_tenths"], d.values["reveal_tenths"] = voteEpochTicks, voteCommitTenths, voteRevealTenths
	epoch := voteEpochTicks * d.cfg.Tick
	load := d.Until + time.Duration(d.warmTicks+spareTicks)*d.cfg.Tick + 4*d.cfg.TickDelay
	epochs := min(ceilDiv(int64(load), int64(epoch)), mix.MaxEpochs)
	if v := d.given["epochs"]; v > 0 {
		epochs = v
	}
	services := ceilDiv(countIn(d.share(mix.Service, d.rate), epoch), int64(2*d.cfg.Panel+1)*d.shards)
	d.values["epochs"] = epochs
	// With at least one service per tick no vote waits long for a commit window to end.
	d.values["services"] = min(max(services, voteEpochTicks), mix.MaxServices, max(maxDerivedPanels/(epochs*d.shards), 1))
	if v, ok := d.values["expiry_batch"]; ok && !d.isGiven("services") {
		d.values["expiry_batch"] = v + 4*d.values["services"]*d.shards
	}
}

// uptime supplies epochs to report on; each takes one transaction.
func (d *derivation) uptime() {
	if d.cfg.Weights[mix.Uptime] > 0 && d.cfg.Weights[mix.Service] == 0 {
		if ticks := int(4 + 4*d.cfg.TickDelay/d.cfg.Tick); !d.isGiven("epoch_ticks") && ticks > d.cfg.EpochTicks {
			d.values["epoch_ticks"], d.cfg.EpochTicks = int64(ticks), ticks // reports are sent in the first half
		}
		epoch := time.Duration(d.cfg.EpochTicks) * d.cfg.Tick
		d.raise("services", min(ceilDiv(countIn(d.share(mix.Uptime, d.rate), epoch), d.shards), mix.MaxServices), int64(d.cfg.Services))
	}
}
