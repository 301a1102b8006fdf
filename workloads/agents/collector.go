// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"sync/atomic" //lint:allow determinism only monitoring reads the flag
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// CollectorConfig configures a collector.
type CollectorConfig struct {
	Ledger Ledger
	// Agents are the clocks; the one at index i belongs to replica i, whose
	// application key is Keys[i].
	Agents protocols.Group
	Keys   [][32]byte
	// Quorum is how many readings a tick needs: 2f+1, or f+1 where the ledger
	// takes the minimum (n = 2f+1).
	Quorum int
	// Weak is f+1: so many clocks include a correct one.
	Weak int
	// Median is the index, in the ascending readings of a quorum, of the one that
	// becomes ledger time: f for the lower median, 0 for the minimum.
	Median int
	// Period is the time between ticks, 1 ms to 1 h.
	Period time.Duration
	// Retry is how long to wait for a quorum before asking again; 0 stands for
	// the period, but at most 1 s.
	Retry time.Duration
	// MaxSpread, if set, is how far the readings of a quorum may differ. Beyond it, the collector waits for the other
	// clocks until its next retry, and submits the latest readings. Where the ledger takes the minimum, one clock could
	// otherwise stop ledger time by answering first with an old reading.
	MaxSpread time.Duration
	// Genesis is the ledger time at genesis in ms.
	Genesis uint64
	// Present, if not nil, returns the clocks that count now, or nil for those above. It returns the same pointer until they change.
	Present func() *Clocks
	// Source, if set, returns a ledger time in ms that the readings must reach. It passes the time of a
	// ClockConfig.Source on to clocks in other processes.
	Source func() uint64
}

// Clocks are those of the replicas of one epoch. The fields take the place of those of CollectorConfig; the agent at index i belongs to
// Replicas[i], which ascend.
type Clocks struct {
	Replicas             []int
	Agents               protocols.Group
	Keys                 [][32]byte
	Quorum, Weak, Median int
}

// Check returns an error if the configuration is wrong.
func (c CollectorConfig) Check() error {
	n := len(c.Agents)
	switch {
	case n < 1 || len(c.Keys) != n:
		return fmt.Errorf("agents: %d clocks with %d keys; every clock needs its replica's key", n, len(c.Keys))
	case c.Quorum < 1 || c.Quorum > n:
		return fmt.Errorf("agents: clock quorum of %d; allowed is 1 to %d", c.Quorum, n)
	case c.Weak < 1 || c.Weak > n:
		return fmt.Errorf("agents: weak clock quorum of %d; allowed is 1 to %d", c.Weak, n)
	case c.Median < 0 || c.Median >= c.Quorum:
		return fmt.Errorf("agents: median at index %d; allowed is 0 to %d", c.Median, c.Quorum-1)
	case c.Period < time.Millisecond || c.Period > time.Hour:
		return fmt.Errorf("agents: tick period of %v; allowed is 1ms to 1h", c.Period)
	case c.Retry < 0 || c.Retry > time.Hour:
		return fmt.Errorf("agents: retry after %v; allowed is 0s to 1h", c.Retry)
	}
	return nil
}

// Collector makes ledger time advance. It wraps the protocol's client, whose
// node it is: operations invoked from outside pass through it, one at a time and
// after the tick that may be under way. It implements protocols.Client.
type Collector struct {
	cfg   CollectorConfig
	since *Clocks // that cfg has, nil at first
	inner protocols.Client
	outer protocols.Env // the node's
	env   protocols.Env // of the path of the agents

	tick    uint64 // being collected or under way
	now     uint64 // ledger time as far as known
	reports []*Report
	// heard is the last report that each clock was heard to have signed.
	heard   []ClockReport
	asking  bool
	stuck   bool    // the readings of this tick did not advance time
	doubted bool    // the readings of this tick exceeded MaxSpread
	passed  int     // ticks in a row that were applied before
	reading bool    // the ledger is asked how far it is
	search  *search // for the same, where it cannot be asked
	began   protocols.Time
	synced  bool // the tick before was sent by this collector, and applied
	timer   protocols.TimerID
	applied uint64
	reserve reserve
	standby standby
	pauses  pauseBudget

	answered   []int // the clocks that have sent any report since this tick began
	unanswered atomic.Bool

	busy  bool // the inner client has an operation
	ours  uint64
	ready []byte // a tick that waits for the inner client
	queue []invocation
}

type invocation struct {
	id uint64
	op []byte
}

// Kinds of timer.
const (
	timerTick uint32 = iota + 1
	timerRetry
	timerListen
)

// ownID marks the ids of the collector's own operations.
const ownID = 1 << 63

var _ protocols.Client = (*Collector)(nil)

// NewCollector wraps a protocol's client. It panics if the configuration fails
// its Check.
func NewCollector(cfg CollectorConfig, inner protocols.Client) *Collector {
	if err := cfg.Check(); err != nil {
		panic(err.Error())
	}
	if cfg.Retry == 0 {
		cfg.Retry = min(cfg.Period, time.Second)
	}
	return &Collector{
		cfg: cfg, inner: inner, tick: 1, now: cfg.Genesis,
		reports: make([]*Report, len(cfg.Agents)), heard: make([]ClockReport, len(cfg.Agents)),
	}
}

// Applied counts the ticks of this collector that were applied.
func (c *Collector) Applied() uint64 { return c.applied }

// LedgerTime returns the last ledger time in ms that the collector knows.
func (c *Collector) LedgerTime() uint64 { return c.now }

// Unanswered reports whether the collector is repeating a request because fewer than a quorum of clocks have answered.
// Any goroutine may call it.
func (c *Collector) Unanswered() bool { return c.unanswered.Load() }

// Start implements protocols.Node.
func (c *Collector) Start(env protocols.Env, boot protocols.Boot) {
	c.outer, c.env = env, env.Sub(Path)
	for _, r := range boot.For(c.env.Path()).Records {
		if p, ok := r.Message.(*ClockProgress); ok {
			c.tick, c.now = p.Tick, p.Now
		}
	}
	c.inner.Start(&tap{env, c}, boot)
	if c.reserve.patience > 0 {
		c.rest()
		return
	}
	c.standby.since = env.Now()
	c.arm(0, timerTick)
}

// Receive implements protocols.Node.
func (c *Collector) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Local || e.Path != c.env.Path() {
		c.inner.Receive(e, m, v)
		return
	}
	if r, ok := m.(*ClockReport); ok {
		if i := c.cfg.Agents.Index(e.From); i >= 0 {
			c.report(i, r)
		}
	}
}

// Timeout implements protocols.Node.
func (c *Collector) Timeout(t protocols.Timer) {
	if t.Path != c.env.Path() {
		c.inner.Timeout(t)
		return
	}
	if t.ID != c.timer {
		return
	}
	c.timer = 0
	switch t.Kind {
	case timerTick:
		if !c.leavesTickToOthers() {
			c.collect()
		}
	case timerRetry:
		if c.doubted && !c.stuck {
			c.submit()
		} else {
			c.ask()
		}
	case timerListen:
		c.listen()
	}
}

// Invoke implements protocols.Client.
func (c *Collector) Invoke(id uint64, op []byte) {
	c.queue = append(c.queue, invocation{id, op})
	c.pump()
}

// follow turns to the clocks of the present replicas, and reports whether they are others.
func (c *Collector) follow() bool {
	if c.cfg.Present == nil {
		return false
	}
	k := c.cfg.Present()
	if k == nil || k == c.since {
		return false
	}
	c.since, c.reserve.paused = k, nil
	c.cfg.Agents, c.cfg.Keys, c.cfg.Quorum, c.cfg.Weak, c.cfg.Median = k.Agents, k.Keys, k.Quorum, k.Weak, k.Median
	c.reports, c.heard = make([]*Report, len(k.Agents)), make([]ClockReport, len(k.Agents))
	return true
}

// collect begins a tick.
func (c *Collector) collect() {
	c.follow()
	c.asking, c.stuck, c.doubted, c.began = true, false, false, c.env.Now()
	clear(c.reports)
	c.answered = c.answered[:0]
	c.env.Multicast(c.cfg.Agents, c.request())
	c.arm(c.cfg.Retry, timerRetry)
}

func (c *Collector) request() *ClockRequest {
	r := &ClockRequest{Tick: c.tick, After: c.now, Synced: c.synced}
	if c.cfg.Source != nil {
		r.After = max(r.After+1, c.cfg.Source()) - 1
	}
	return r
}

// ask requests the readings that are missing.
func (c *Collector) ask() {
	if c.follow() {
		c.collect()
		return
	}
	timeout := max(splitTimeout, c.cfg.Retry)
	if c.stuck { // the missing readings come first
		timeout *= 2
	}
	overdue := c.env.Now().Sub(c.began) >= timeout
	if len(c.answered) < c.cfg.Quorum {
		c.unanswered.Store(true)
	} else if overdue {
		c.locate()
		c.pump()
		return
	}
	r := c.request()
	for i, a := range c.cfg.Agents {
		if c.reports[i] == nil || overdue { // all validators then show that a collector is waiting
			c.env.Send(a, r)
		}
	}
	c.arm(c.cfg.Retry, timerRetry)
}

func (c *Collector) arm(d time.Duration, kind uint32) {
	c.env.CancelTimer(c.timer)
	c.timer = c.env.SetTimer(max(d, 1), kind, 0)
}

func (c *Collector) report(i int, r *ClockReport) {
	if !slices.Contains(c.answered, i) {
		if c.answered = append(c.answered, i); len(c.answered) >= c.cfg.Quorum {
			c.unanswered.Store(false)
		}
	}
	if r.Tick == 0 {
		c.overhearPauses(i, r.Time)
		return
	}
	if c.reserve.resting {
		c.overhear(i, r)
		return
	}
	known := c.reports[i] != nil
	if r.Tick != c.tick {
		known = r.Tick < c.tick || r.Tick <= c.heard[i].Tick
	}
	if !c.asking || known || !c.signed(i, r) {
		return
	}
	if r.Tick > c.heard[i].Tick {
		c.heard[i] = *r
	}
	if r.Tick > c.tick {
		if synced := c.synced; c.catchUp() && !c.yields(synced) {
			c.collect()
		}
		return
	}
	c.reports[i] = &Report{Replica: i, Time: r.Time, Signature: [64]byte(r.Signature)}
	if c.since != nil {
		c.reports[i].Replica = c.since.Replicas[i]
	}
	if c.disagree() {
		if c.doubted = true; !c.stuck && slices.Contains(c.reports, nil) {
			return
		}
	}
	c.submit()
}

// disagree reports whether there is a quorum whose readings exceed MaxSpread.
func (c *Collector) disagree() bool {
	if c.cfg.MaxSpread <= 0 {
		return false
	}
	reports, low, high := c.chosen(), uint64(math.MaxUint64), uint64(0)
	for _, r := range reports {
		low, high = min(low, r.Time), max(high, r.Time)
	}
	return len(reports) == c.cfg.Quorum && high-low > uint64(c.cfg.MaxSpread.Milliseconds())
}

// signed checks that a report is of the clock at an index.
func (c *Collector) signed(i int, r *ClockReport) bool {
	return len(r.Signature) == 64 && c.env.Auth().VerifyApp(protocols.SigCheck{
		Key: c.cfg.Keys[i], Message: c.cfg.Ledger.Message(r.Tick, r.Time), Signature: r.Signature,
	})
}

// reached is the last tick that a correct clock was heard to have signed.
func (c *Collector) reached() uint64 {
	ticks := make([]uint64, len(c.heard))
	for i := range c.heard {
		ticks[i] = c.heard[i].Tick
	}
	slices.Sort(ticks)
	return ticks[len(ticks)-c.cfg.Weak]
}

// catchUp joins a correct clock that is ahead. The readings there lie past the
// ledger time that they were asked for, so the lowest of them stands in for it.
// It reports whether there is such a clock.
func (c *Collector) catchUp() bool {
	t, heard := c.reached(), c.heard
	if t <= c.tick {
		return false
	}
	var times []uint64
	for i := range heard {
		if heard[i].Tick >= t {
			times = append(times, heard[i].Time)
		}
	}
	slices.Sort(times)
	c.now = max(c.now, times[len(times)-c.cfg.Weak]-1)
	c.tick, c.synced = t, false
	return true
}

// yields reports whether a standby that the clocks have overtaken leaves the next tick to others, and then sets the timer.
// wasActive is true if the last tick that it knew was its own.
func (c *Collector) yields(wasActive bool) bool {
	switch {
	case c.distrustsOthers():
		return false
	case c.standby.observe != nil:
		c.asking, c.standby.waiting, c.standby.since = false, true, c.env.Now()
		c.arm(c.cfg.Period/pollsPerPeriod, timerTick)
	case c.reserve.patience > 0 && wasActive:
		c.rest()
	default:
		return false
	}
	return true
}

// chosen returns a quorum of the readings in ascending order of replica, or fewer:
// the first replicas' normally, the latest readings if others did not move time.
func (c *Collector) chosen() []Report {
	var reports []Report
	for _, r := range c.reports {
		if r != nil {
			reports = append(reports, *r)
		}
	}
	if c.stuck || c.doubted {
		sort.SliceStable(reports, func(i, j int) bool { return reports[i].Time > reports[j].Time })
	}
	reports = reports[:min(len(reports), c.cfg.Quorum)]
	sort.Slice(reports, func(i, j int) bool { return reports[i].Replica < reports[j].Replica })
	return reports
}

// submit builds the tick once a quorum has answered.
func (c *Collector) submit() {
	reports := c.chosen()
	if len(reports) < c.cfg.Quorum {
		return
	}
	op, err := c.cfg.Ledger.Tick(c.tick, reports)
	if err != nil { // a wrong configuration: more reports than fit into a tick
		c.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: c.tick, Note: "clock tick: " + err.Error()})
		return
	}
	c.asking = false
	c.env.CancelTimer(c.timer)
	c.timer = 0
	c.ready = op
	c.pump()
}

// pump gives the inner client its next operation.
func (c *Collector) pump() {
	switch {
	case c.busy:
	case c.ready != nil:
		op := c.ready
		c.busy, c.ready = true, nil
		c.ours++
		c.inner.Invoke(ownID|c.ours, op)
	case len(c.queue) > 0:
		inv := c.queue[0]
		c.queue = append(c.queue[:0], c.queue[1:]...)
		c.busy = true
		c.inner.Invoke(inv.id, inv.op)
	}
}

// complete takes the inner client's results.
func (c *Collector) complete(r protocols.Completion) {
	c.busy = false
	if r.ID != ownID|c.ours {
		c.outer.Complete(r)
	} else {
		switch {
		case c.reading:
			c.learn(r.Result)
		case c.search != nil:
			c.probed(c.cfg.Ledger.Verdict(r.Result))
		default:
			c.decided(c.cfg.Ledger.Verdict(r.Result))
		}
	}
	c.pump()
}

// behind is from how many ticks in a row on that were applied before the ledger is asked how far it is.
const behind = 3

func (c *Collector) decided(v Verdict) {
	if c.passed++; v != Passed {
		c.passed = 0
	}
	switch v {
	case Applied:
		c.applied++
		c.reserve.passed = 0
		c.now = max(c.now, c.median())
		c.tick++
		c.synced = true
		c.standby.dateReading(c.median(), c.env.Now())
		if c.standby.observe == nil { // a portal resumes from its ledger, and its requests must not wait for a disk
			c.env.Compact(&ClockProgress{Tick: c.tick, Now: c.now})
		}
	case Passed:
		if c.overtaken() {
			c.rest()
			return
		}
		c.synced, c.standby.waiting, c.standby.since = false, true, c.env.Now()
		c.now = max(c.now, c.median()) // another collector got it applied with similar readings
		c.tick++
		if c.passed >= behind {
			c.locate()
			return
		}
		if c.standby.observe != nil && c.distrustsOthers() { // the other tick may have been stale
			c.arm(c.cfg.Period/pollsPerPeriod, timerTick)
			return
		}
	case Early:
		c.synced = false
		c.tick = max(c.tick-1, 1)
	case NotAhead, Short:
		// Readings that are still missing may help. Otherwise, ask starts over.
		c.stuck = true
		c.asking, c.began = true, c.env.Now()
		c.arm(c.cfg.Retry, timerRetry)
		return
	}
	c.arm(c.cfg.Period-c.env.Now().Sub(c.began), timerTick)
}

// median is the ledger time that the submitted readings stand for.
func (c *Collector) median() uint64 {
	reports := c.chosen()
	sort.Slice(reports, func(i, j int) bool { return reports[i].Time < reports[j].Time })
	return reports[c.cfg.Median].Time
}

// tap is the Env of the inner client: the results pass through the collector.
type tap struct {
	protocols.Env
	c *Collector
}

func (t *tap) Complete(r protocols.Completion) { t.c.complete(r) }

func (t *tap) Sub(label string) protocols.Env { return &tap{t.Env.Sub(label), t.c} }

// Admit implements protocols.PeerEnv.
func (t *tap) Admit(peers []protocols.Peer) { protocols.Admit(t.Env, peers) }

// QueueDelay implements protocols.QueueEnv.
func (t *tap) QueueDelay(to protocols.NodeID) time.Duration { return protocols.QueueDelay(t.Env, to) }
