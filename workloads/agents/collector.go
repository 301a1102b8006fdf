// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"cmp"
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
	// Agents are the clocks; the clock at index i belongs to replica i, whose application key is Keys[i].
	Agents protocols.Group
	Keys   [][32]byte
	// Quorum is how many readings a tick needs: 2f+1, or f+1 where the ledger
	// takes the minimum (n = 2f+1).
	Quorum int
	// Weak is f+1, the smallest number of clocks that is certain to include a correct clock.
	Weak int
	// Median is the index of the reading that becomes ledger time, among a quorum's readings in ascending order: f for
	// the lower median, 0 for the minimum.
	Median int
	// Period is the time between ticks, 1 ms to 1 h.
	Period time.Duration
	// Retry is how long to wait for a quorum before repeating the request. 0 means Period, capped at 1 s.
	Retry time.Duration
	// MaxSpread, if set, is the maximum difference between the readings of a quorum. If the readings differ by more, the
	// collector waits for the other clocks until its next retry, and then submits the highest readings.
	//
	// This matters if the ledger takes the minimum reading: one clock could otherwise stop ledger time by answering first
	// with an old reading.
	MaxSpread time.Duration
	// Genesis is the ledger time at genesis in ms.
	Genesis uint64
	// Present, if set, returns the clocks of the current epoch, or nil to use the fields above. It returns the same
	// pointer until the clocks change.
	Present func() *Clocks
	// Source, if set, returns a lower bound for the readings, in ms of ledger time. The collector sends this bound with
	// its requests, so that clocks in other processes can follow a ClockConfig.Source.
	Source func() uint64
}

// Clocks describes the clocks of one epoch's replicas. Its fields override the CollectorConfig fields of the same
// names. Replicas is in ascending order, and Agents[i] belongs to Replicas[i].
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

// Collector advances ledger time. It wraps the protocol's client and runs as that client's node. Operations passed to
// Invoke go to the wrapped client one at a time, after any tick in flight. Collector implements protocols.Client.
type Collector struct {
	cfg      CollectorConfig
	clocks   *Clocks // the clocks last copied into cfg; initially nil
	inner    protocols.Client
	outerEnv protocols.Env // the node's environment
	env      protocols.Env // outerEnv.Sub(Path), for the agents' own messages and timers

	tick         uint64 // the tick that is being collected or is in flight
	ledgerTimeMS uint64 // the last known ledger time
	reports      []*Report
	// lastReports holds the latest valid report from each clock.
	lastReports     []ClockReport
	collecting      bool
	timeNotAdvanced bool // the readings of this tick did not advance time
	spreadExceeded  bool // the readings of this tick exceeded MaxSpread
	// triesLowestReadings alternates with each query for the last tick. Ledger.Answer overstates the last reading while
	// the clocks are behind ledger time, so that the readings alone do not show whether a rewind is needed.
	triesLowestReadings bool
	alreadyAppliedTicks int         // consecutive ticks that had already been applied
	isQueryingLastTick  bool        // a query for the ledger's last tick is in progress
	search              *tickSearch // searches for the last tick if the ledger cannot be queried (Ledger.Ask is nil)
	collectingSince     protocols.Time
	sentPreviousTick    bool // the previous tick was sent by this collector, and applied
	timer               protocols.TimerID
	appliedTickCount    uint64
	reserve             reserveCollectorState
	standby             portalStandby
	pauses              pauseBudget

	answeredClocks []int // the clocks that have sent any report since this tick began
	lacksQuorum    atomic.Bool
	// lacksUsableQuorum is set until the next tick if a quorum has answered only by counting clocks that are set back.
	lacksUsableQuorum atomic.Bool

	isInnerClientBusy bool // the inner client has an operation
	ownOpCount        uint64
	pendingOwnOp      []byte // a tick that waits for the inner client
	queue             []invocation
}

type invocation struct {
	id uint64
	op []byte
}

// Kinds of timer.
const (
	timerTick uint32 = iota + 1
	timerRetry
	timerPoll
)

// ownOpIDBit is set in the IDs of the collector's own operations.
const ownOpIDBit = 1 << 63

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
		cfg: cfg, inner: inner, tick: 1, ledgerTimeMS: cfg.Genesis,
		reports: make([]*Report, len(cfg.Agents)), lastReports: make([]ClockReport, len(cfg.Agents)),
	}
}

// Applied counts the ticks of this collector that were applied.
func (c *Collector) Applied() uint64 { return c.appliedTickCount }

// LedgerTime returns the last known ledger time in ms.
func (c *Collector) LedgerTime() uint64 { return c.ledgerTimeMS }

// Unanswered reports whether the collector is repeating a request because fewer than a quorum of clocks have answered
// with a usable reading. Any goroutine may call it.
func (c *Collector) Unanswered() bool { return c.lacksQuorum.Load() || c.lacksUsableQuorum.Load() }

// Start implements protocols.Node.
func (c *Collector) Start(env protocols.Env, boot protocols.Boot) {
	c.outerEnv, c.env = env, env.Sub(Path)
	for _, r := range boot.For(c.env.Path()).Records {
		if p, ok := r.Message.(*ClockProgress); ok {
			c.tick, c.ledgerTimeMS = p.Tick, p.Now
		}
	}
	c.inner.Start(&innerEnv{env, c}, boot)
	if c.reserve.timeout > 0 {
		c.deactivate()
		return
	}
	c.standby.waitingSince = env.Now()
	c.resetTimer(0, timerTick)
}

// Receive implements protocols.Node.
func (c *Collector) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Local || e.Path != c.env.Path() {
		c.inner.Receive(e, m, v)
		return
	}
	if r, ok := m.(*ClockReport); ok {
		if i := c.cfg.Agents.Index(e.From); i >= 0 {
			c.onReport(i, r)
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
		if !c.tryPostponeTick() {
			c.startCollecting()
		}
	case timerRetry:
		if c.spreadExceeded && !c.timeNotAdvanced {
			c.submitTick()
		} else {
			c.requestMissingReadings()
		}
	case timerPoll:
		c.pollClocks()
	}
}

// Invoke implements protocols.Client.
func (c *Collector) Invoke(id uint64, op []byte) {
	c.queue = append(c.queue, invocation{id, op})
	c.invokeNext()
}

// refreshClocks switches to the clocks of the current replicas, and reports whether they have changed.
func (c *Collector) refreshClocks() bool {
	if c.cfg.Present == nil {
		return false
	}
	k := c.cfg.Present()
	if k == nil || k == c.clocks {
		return false
	}
	c.clocks, c.reserve.reportedPausesMS = k, nil
	c.cfg.Agents, c.cfg.Keys, c.cfg.Quorum, c.cfg.Weak, c.cfg.Median = k.Agents, k.Keys, k.Quorum, k.Weak, k.Median
	c.reports, c.lastReports = make([]*Report, len(k.Agents)), make([]ClockReport, len(k.Agents))
	return true
}

// startCollecting starts collecting the clocks' readings for the current tick.
func (c *Collector) startCollecting() {
	c.refreshClocks()
	c.collecting, c.timeNotAdvanced, c.spreadExceeded, c.collectingSince = true, false, false, c.env.Now()
	clear(c.reports)
	c.answeredClocks = c.answeredClocks[:0]
	c.env.Multicast(c.cfg.Agents, c.newRequest())
	c.resetTimer(c.cfg.Retry, timerRetry)
}

func (c *Collector) newRequest() *ClockRequest {
	r := &ClockRequest{Tick: c.tick, After: c.ledgerTimeMS, Synced: c.sentPreviousTick}
	if c.cfg.Source != nil {
		r.After = max(r.After+1, c.cfg.Source()) - 1
	}
	return r
}

// requestMissingReadings requests the readings that are still missing.
func (c *Collector) requestMissingReadings() {
	if c.refreshClocks() {
		c.startCollecting()
		return
	}
	timeout := max(disagreementTimeout, c.cfg.Retry)
	if c.timeNotAdvanced { // allow the missing readings time to arrive
		timeout *= 2
	}
	overdue := c.env.Now().Sub(c.collectingSince) >= timeout
	if len(c.answeredClocks) < c.cfg.Quorum {
		c.lacksQuorum.Store(true)
	} else if overdue {
		if c.hasLowReading() && len(c.usableReports()) < c.cfg.Quorum {
			c.lacksUsableQuorum.Store(true)
		}
		c.lookUpNextTick()
		c.invokeNext()
		return
	}
	r := c.newRequest()
	for i, a := range c.cfg.Agents {
		if c.reports[i] == nil || overdue {
			// If the tick is overdue, ask every clock, so that all validators can report that a collector is waiting.
			c.env.Send(a, r)
		}
	}
	c.resetTimer(c.cfg.Retry, timerRetry)
}

func (c *Collector) resetTimer(d time.Duration, kind uint32) {
	c.env.CancelTimer(c.timer)
	c.timer = c.env.SetTimer(max(d, 1), kind, 0)
}

func (c *Collector) onReport(i int, r *ClockReport) {
	if !slices.Contains(c.answeredClocks, i) {
		if c.answeredClocks = append(c.answeredClocks, i); len(c.answeredClocks) >= c.cfg.Quorum {
			c.lacksQuorum.Store(false)
		}
	}
	if r.Tick == 0 {
		c.onPauseReport(i, r.Time)
		return
	}
	if c.reserve.idle {
		c.onIdleReport(i, r)
		return
	}
	known := c.reports[i] != nil
	if r.Tick != c.tick {
		known = r.Tick < c.tick || r.Tick <= c.lastReports[i].Tick
	}
	if !c.collecting || known || !c.verifyReport(i, r) {
		return
	}
	if r.Tick > c.lastReports[i].Tick {
		c.lastReports[i] = *r
	}
	if r.Tick > c.tick {
		if synced := c.sentPreviousTick; c.catchUp() && !c.tryYieldTick(synced) {
			c.startCollecting()
		}
		return
	}
	c.reports[i] = &Report{Replica: i, Time: r.Time, Signature: [64]byte(r.Signature)}
	if c.clocks != nil {
		c.reports[i].Replica = c.clocks.Replicas[i]
	}
	if c.exceedsMaxSpread() {
		if c.spreadExceeded = true; !c.timeNotAdvanced && slices.Contains(c.reports, nil) {
			return
		}
	}
	c.submitTick()
}

// exceedsMaxSpread reports whether a quorum of readings has arrived, and these readings differ by more than MaxSpread.
func (c *Collector) exceedsMaxSpread() bool {
	if c.cfg.MaxSpread <= 0 {
		return false
	}
	reports, low, high := c.selectQuorum(), uint64(math.MaxUint64), uint64(0)
	for _, r := range reports {
		low, high = min(low, r.Time), max(high, r.Time)
	}
	return len(reports) == c.cfg.Quorum && high-low > uint64(c.cfg.MaxSpread.Milliseconds())
}

// verifyReport reports whether r is signed by the clock at index i.
func (c *Collector) verifyReport(i int, r *ClockReport) bool {
	return len(r.Signature) == 64 && c.env.Auth().VerifyApp(protocols.SigCheck{
		Key: c.cfg.Keys[i], Message: c.cfg.Ledger.Message(r.Tick, r.Time), Signature: r.Signature,
	})
}

// confirmedTick returns the highest tick that f+1 clocks, and thus at least one correct clock, have reached.
func (c *Collector) confirmedTick() uint64 {
	ticks := make([]uint64, len(c.lastReports))
	for i := range c.lastReports {
		ticks[i] = c.lastReports[i].Tick
	}
	slices.Sort(ticks)
	return ticks[len(ticks)-c.cfg.Weak]
}

// catchUp skips ahead if f+1 clocks have reported a later tick, and reports whether it did. catchUp also estimates
// ledger time as just below the lowest of the f+1 highest readings. This works because a clock signs only readings that
// are ahead of ledger time.
func (c *Collector) catchUp() bool {
	t, heard := c.confirmedTick(), c.lastReports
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
	c.ledgerTimeMS = max(c.ledgerTimeMS, times[len(times)-c.cfg.Weak]-1)
	c.tick, c.sentPreviousTick = t, false
	return true
}

// tryYieldTick reports whether this collector leaves the next tick to another collector, and if so sets its timer. Only
// standby collectors yield. tryYieldTick is called when the clocks report a later tick than this collector expected.
// wasActive is true if this collector sent the last known tick.
func (c *Collector) tryYieldTick(wasActive bool) bool {
	switch {
	case c.isPauseBudgetExceeded():
		return false
	case c.standby.observeLedger != nil:
		c.collecting, c.standby.isWaitingForOtherPortal, c.standby.waitingSince = false, true, c.env.Now()
		c.resetTimer(c.cfg.Period/pollsPerPeriod, timerTick)
	case c.reserve.timeout > 0 && wasActive:
		c.deactivate()
	default:
		return false
	}
	return true
}

// selectQuorum returns up to a quorum of readings, in ascending order of replica. It normally takes the lowest-numbered
// replicas. It takes the highest readings instead if an earlier selection did not advance time or exceeded MaxSpread.
func (c *Collector) selectQuorum() []Report {
	reports := c.usableReports()
	if c.timeNotAdvanced || c.spreadExceeded {
		sort.SliceStable(reports, func(i, j int) bool { return reports[i].Time > reports[j].Time })
	}
	reports = reports[:min(len(reports), c.cfg.Quorum)]
	sort.Slice(reports, func(i, j int) bool { return reports[i].Replica < reports[j].Replica })
	return reports
}

// usableReports returns the readings that can make a successful tick. A rewind must contain only clocks that have been
// set back. Any other tick fails if such a clock determines its time.
func (c *Collector) usableReports() []Report {
	var advancing, low []Report
	for _, r := range c.reports {
		if r == nil {
			continue
		}
		if isSetBack(r.Time, c.ledgerTimeMS) {
			low = append(low, *r)
			if len(low) > c.cfg.Median {
				continue
			}
		}
		advancing = append(advancing, *r)
	}
	switch {
	case len(low) < c.cfg.Quorum:
		return advancing
	case c.timeNotAdvanced && c.triesLowestReadings:
		slices.SortStableFunc(low, func(a, b Report) int { return cmp.Compare(a.Time, b.Time) })
		return low[:c.cfg.Quorum]
	}
	return low
}

func (c *Collector) hasLowReading() bool {
	return slices.ContainsFunc(c.reports, func(r *Report) bool { return r != nil && isSetBack(r.Time, c.ledgerTimeMS) })
}

// isSetBack reports whether a reading is further below an earlier reading than the skew of correct clocks can explain.
func isSetBack(reading, earlier uint64) bool {
	const minDistanceMS = 5000
	return reading < earlier && earlier-reading > minDistanceMS
}

// submitTick builds the tick once a quorum has answered.
func (c *Collector) submitTick() {
	reports := c.selectQuorum()
	if len(reports) < c.cfg.Quorum {
		return
	}
	op, err := c.cfg.Ledger.Tick(c.tick, reports)
	if err != nil { // a wrong configuration: more reports than fit into a tick
		c.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: c.tick, Note: "clock tick: " + err.Error()})
		return
	}
	c.collecting = false
	c.env.CancelTimer(c.timer)
	c.timer = 0
	c.pendingOwnOp = op
	c.invokeNext()
}

// invokeNext passes the next operation to the inner client, if that client is idle. The collector's own operations go
// first.
func (c *Collector) invokeNext() {
	switch {
	case c.isInnerClientBusy:
	case c.pendingOwnOp != nil:
		op := c.pendingOwnOp
		c.isInnerClientBusy, c.pendingOwnOp = true, nil
		c.ownOpCount++
		c.inner.Invoke(ownOpIDBit|c.ownOpCount, op)
	case len(c.queue) > 0:
		inv := c.queue[0]
		c.queue = append(c.queue[:0], c.queue[1:]...)
		c.isInnerClientBusy = true
		c.inner.Invoke(inv.id, inv.op)
	}
}

// onCompletion handles a result of the inner client.
func (c *Collector) onCompletion(r protocols.Completion) {
	c.isInnerClientBusy = false
	if r.ID != ownOpIDBit|c.ownOpCount {
		c.outerEnv.Complete(r)
	} else {
		switch {
		case c.isQueryingLastTick:
			c.onQueryResult(r.Result)
		case c.search != nil:
			c.onProbeVerdict(c.cfg.Ledger.Verdict(r.Result))
		default:
			c.onTickVerdict(c.cfg.Ledger.Verdict(r.Result))
		}
	}
	c.invokeNext()
}

// maxAlreadyAppliedTicks is the number of consecutive ticks with the verdict [Passed] (already applied) after which the
// collector looks up the ledger's last tick.
const maxAlreadyAppliedTicks = 3

func (c *Collector) onTickVerdict(v Verdict) {
	if c.alreadyAppliedTicks++; v != Passed {
		c.alreadyAppliedTicks = 0
	}
	switch v {
	case Applied:
		c.appliedTickCount++
		c.reserve.alreadyAppliedTicks = 0
		reading := c.medianReading()
		c.recordAppliedReading(reading)
		c.tick++
		c.sentPreviousTick = true
		c.standby.estimateReadingTime(reading, c.env.Now())
		// A portal's collector skips this disk write, which would delay the portal's requests. After a restart, that
		// collector recovers from the portal's ledger instead.
		if c.standby.observeLedger == nil {
			c.env.Compact(&ClockProgress{Tick: c.tick, Now: c.ledgerTimeMS})
		}
	case Passed:
		if c.recordAlreadyAppliedTick() {
			c.deactivate()
			return
		}
		c.sentPreviousTick, c.standby.isWaitingForOtherPortal, c.standby.waitingSince = false, true, c.env.Now()
		// Estimate the time of the other collector's tick from this collector's readings.
		c.ledgerTimeMS = max(c.ledgerTimeMS, c.medianReading())
		c.tick++
		if c.alreadyAppliedTicks >= maxAlreadyAppliedTicks {
			c.lookUpNextTick()
			return
		}
		if c.standby.observeLedger != nil && c.isPauseBudgetExceeded() {
			// Check again soon, because the other collector's tick may have carried an old time.
			c.resetTimer(c.cfg.Period/pollsPerPeriod, timerTick)
			return
		}
	case Early:
		c.sentPreviousTick = false
		c.tick = max(c.tick-1, 1)
	case NotAhead, Short:
		// Keep collecting, because the missing readings may still make the tick succeed. If they do not,
		// requestMissingReadings restarts the collection.
		c.timeNotAdvanced = true
		c.collecting, c.collectingSince = true, c.env.Now()
		c.resetTimer(c.cfg.Retry, timerRetry)
		return
	}
	c.resetTimer(c.cfg.Period-c.env.Now().Sub(c.collectingSince), timerTick)
}

// recordAppliedReading records the reading of a tick that the ledger has applied.
func (c *Collector) recordAppliedReading(ms uint64) {
	if ms > c.ledgerTimeMS || isSetBack(ms, c.ledgerTimeMS) {
		c.ledgerTimeMS = ms
	}
	c.lacksUsableQuorum.Store(false)
}

// medianReading returns the ledger time that results from the submitted readings.
func (c *Collector) medianReading() uint64 {
	reports := c.selectQuorum()
	sort.Slice(reports, func(i, j int) bool { return reports[i].Time < reports[j].Time })
	return reports[c.cfg.Median].Time
}

// innerEnv is the inner client's Env. It routes results through the collector.
type innerEnv struct {
	protocols.Env
	c *Collector
}

func (t *innerEnv) Complete(r protocols.Completion) { t.c.onCompletion(r) }

func (t *innerEnv) Sub(label string) protocols.Env { return &innerEnv{t.Env.Sub(label), t.c} }

// Admit implements protocols.PeerEnv.
func (t *innerEnv) Admit(peers []protocols.Peer) { protocols.Admit(t.Env, peers) }

// QueueDelay implements protocols.QueueEnv.
func (t *innerEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(t.Env, to)
}
