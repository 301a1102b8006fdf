// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// monitor dispatches ready requests to the instances, counts and times what they order, and
// leaves a master primary that does worse than the others.
type monitor struct {
	cfg       *protocols.Config
	env       protocols.Env
	instances int
	limits    limits
	votes     votes

	requests map[protocols.RequestKey]*timed
	pending  []protocols.RequestKey // not ordered by the master, oldest first; may hold some that are
	open     int                    // of them, those that are not
	served   []protocols.RequestKey // ordered by the master in this period, and not by all yet
	earlier  []protocols.RequestKey // likewise in the one before
	done     marks
	// master is what the master has ordered, and what it passes over: the clients are a window past that.
	master marks

	counts  []uint64 // requests that each instance has ordered in this period
	ahead   []int    // of those known, how many each has ordered that the master has not
	blocked bool     // at the end of the last period, one was ahead by most
	most    int
	batch   int // the largest batch of the period
	began   protocols.Time
	short   protocols.Time // when the master was last found short of Δ; see mayCatchUp
	// Latencies of everybody's requests, and of each client's.
	everybody *latencies
	clients   map[protocols.NodeID]*latencies

	// The pauses between the decisions of each instance, and of all together, while requests wait.
	paces []pace
	any   pace
	// lag is the longest delay of the own link during a silence. A decision lowers it to the usual pause.
	lag time.Duration

	tick     protocols.TimerID
	looked   protocols.Time // when it judged last
	doubted  protocols.Time // up to when it had a reason to leave the master
	grace    protocols.Time // no verdicts before
	changing bool           // the master has not begun the present view
	changed  protocols.Time // when this node left the previous view
	beginBy  protocols.Time // deadline for the master to begin the view; 0 until a backup has begun it
	idle     protocols.Time // since when the master has ordered nothing although it could
	silent   protocols.Time // likewise all instances
	received protocols.Time // when copies of open requests last arrived
	fresh    bool           // the master has ordered something in this view
	failed   uint           // views in a row in which it has not

	// While the execution is behind, clients wait: so slow operations slow all instances
	// alike, and not the master alone, whose checkpoints need the state.
	ordered, executed uint64 // last slots
	allowed           uint64 // most between them
	throttled         bool
}

// limits are what a master primary is judged by.
type limits struct {
	delta                uint64 // least throughput, in thousandths of the best backup's
	lambda, omega        time.Duration
	ratio                time.Duration // most latency, in thousandths of the best backup's
	period, grace, stall time.Duration
}

// timed is a request that instances order.
type timed struct {
	at     protocols.Time // when the instances got it, or the first of them had ordered it
	given  bool           // they got it
	by     uint64         // the instances that have ordered it, a bit each
	master protocols.Time // when the master did
	limit  time.Duration  // how long the master may take; 0 until a backup has ordered it
}

// Bounds of the monitor.
const (
	// leastSample is the smallest number of requests per period that says anything about
	// throughput.
	leastSample  = 72
	clientsMax   = 1 << 14
	timerTick    = uint32(0x0510)
	timerVote    = uint32(0x0511)
	timerSupport = uint32(0x0512)
)

func newMonitor(c *protocols.Config) *monitor {
	o := c.Options
	n := instances(c)
	return &monitor{
		cfg: c, instances: n,
		limits: limits{
			delta: uint64(o.Int("delta")), lambda: o.Duration("lambda"), omega: o.Duration("omega"), ratio: time.Duration(o.Int("omega_ratio")),
			period: o.Duration("period"), grace: o.Duration("grace"), stall: o.Duration("new_view_timeout"),
		},
		votes:    newVotes(c),
		requests: make(map[protocols.RequestKey]*timed), done: make(marks), master: make(marks), counts: make([]uint64, n), clients: make(map[protocols.NodeID]*latencies),
		paces: make([]pace, n), ahead: make([]int, n), most: o.Int("pending_max") / 2,
		allowed: uint64(max(1, o.Int("checkpoint")*(o.Int("windows")-1)/2)),
	}
}

// Start implements protocols.Node.
func (x *monitor) Start(env protocols.Env, boot protocols.Boot) {
	x.env = env
	x.everybody = newLatencies(x.instances, env.Now())
	x.votes.start(env, boot.For(env.Path()))
	x.began, x.idle, x.silent = env.Now(), env.Now(), env.Now()
	x.fresh = true
	if boot.Kind != protocols.Fresh {
		x.grace = env.Now().Add(x.limits.grace) // the instances repeat what they had ordered
		x.follow()
	}
}

// Receive implements protocols.Node.
func (x *monitor) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if e.Path != x.env.Path() {
		return
	}
	switch m := m.(type) {
	case *InstanceChange:
		if e.From.IsReplica() && int(e.From) < x.cfg.N && e.From != x.cfg.Self {
			x.onInstanceChange(int(e.From), m)
		}
	case *ready:
		x.onReady(m.idents)
	case *receiving:
		x.received = x.env.Now()
	case *ordered:
		x.onOrdered(m)
	case *executed:
		x.executed = m.slot
		x.throttle()
	case *entered:
		x.onEntered(m)
	case *lostPrimary:
		x.onLostPrimary(m)
	case *known:
		x.done.merge(m.done)
		x.master.merge(m.done)
	case *released:
		for _, id := range m.idents {
			x.forget(id.key())
		}
	}
}

// Timeout implements protocols.Node.
func (x *monitor) Timeout(t protocols.Timer) {
	switch t.Kind {
	case timerTick:
		x.tick = 0
		x.onTick()
	case timerVote:
		x.votes.again()
	case timerSupport:
		if x.votes.follow() {
			x.vote("f+1 nodes have wanted to leave for long")
		}
	}
}

// onReady gives requests of which the node has f+1 copies to the instances.
func (x *monitor) onReady(idents []Ident) {
	now := x.env.Now()
	for _, id := range idents {
		k := id.key()
		t := x.requests[k]
		if t == nil && !x.done.has(k) {
			t = &timed{}
			x.requests[k] = t
		}
		if t == nil || t.given {
			continue
		}
		t.at, t.given = now, true
		if t.by&1 == 0 {
			if x.open == 0 {
				x.idle, x.silent = now, now
			}
			x.pending = append(x.pending, k)
			x.open++
		}
	}
	m := dispatch(idents)
	for k := range x.instances {
		x.env.Post(laneInstances+k, m)
	}
	x.watch()
}

// throttle stops the intake while too many ordered slots wait to be executed.
func (x *monitor) throttle() {
	if on := x.ordered > x.executed+x.allowed; on != x.throttled {
		x.throttled = on
		x.env.Post(lanePropagation, &throttle{on})
	}
}

// onOrdered counts and times what an instance has ordered: each request once, whatever its body
// is and its execution makes of it.
func (x *monitor) onOrdered(m *ordered) {
	now, bit := x.env.Now(), uint64(1)<<m.instance
	x.measurePause(m, now)
	x.silent = now
	if m.instance == 0 {
		x.ordered = m.slot
		x.throttle()
	}
	x.batch = max(x.batch, len(m.idents))
	for _, id := range m.idents {
		k := id.key()
		t := x.requests[k]
		if t == nil {
			if x.done.has(k) {
				continue
			}
			t = &timed{at: now} // before this node had its copies of it
			x.requests[k] = t
		}
		if t.by&bit != 0 {
			continue
		}
		if m.instance == 0 && t.given {
			x.open--
		}
		t.by |= bit
		took := now.Sub(t.at)
		if m.instance == 0 {
			x.caughtUp(t)
			x.master.add(k)
			x.counts[0]++
			t.master = now
			x.idle, x.fresh, x.failed = now, true, 0
			x.served = append(x.served, k)
			if t.limit > 0 && took > t.limit {
				x.suspect("a request took the master longer than lambda")
			}
		} else {
			if t.by&1 == 0 {
				x.ahead[m.instance]++
			}
			if limit := x.lambda(m.instance, took); t.limit == 0 || limit < t.limit {
				t.limit = limit
			}
			if t.by&1 == 0 || t.master >= x.began { // no backlog of what the master did long ago
				x.counts[m.instance]++
			}
		}
		if t.given { // before, no clock ran
			x.timeRequest(id.Client, m.instance, took, now)
		}
		if t.by == 1<<x.instances-1 {
			x.forget(k)
		}
	}
	x.watch()
}

// caughtUp notes that no instance is ahead of the master by this request any more.
func (x *monitor) caughtUp(t *timed) {
	for k := range x.ahead {
		if k > 0 && t.by&(1<<k) != 0 {
			x.ahead[k]--
		}
	}
}

// forget drops a request that all instances have ordered, or that they will never order.
func (x *monitor) forget(k protocols.RequestKey) {
	if t := x.requests[k]; t != nil {
		if t.by&1 == 0 {
			x.caughtUp(t)
			if t.given {
				x.open--
			}
		}
		delete(x.requests, k)
	}
	x.done.add(k)
}

// watch keeps the timer running while there is something to judge.
func (x *monitor) watch() {
	if x.tick == 0 && (x.open > 0 || len(x.requests) > 0) {
		x.tick = x.env.SetTimer(min(x.limits.period, max(x.limits.lambda/4, time.Millisecond)), timerTick, 0)
	}
}

func (x *monitor) onTick() {
	now := x.env.Now()
	x.looked = now
	x.votes.period = x.votePeriod(now)
	x.checkAges(now)
	x.checkSilence(now)
	if now.Sub(x.began) >= max(x.limits.period, periodPauses*x.backupPause()) {
		x.endPeriod(now)
	}
	x.watch()
}

// checkAges looks for requests that the master passes over although a backup had no trouble
// with them.
func (x *monitor) checkAges(now protocols.Time) {
	keep := x.pending[:0]
	for i, k := range x.pending {
		t := x.requests[k]
		if t == nil || t.by&1 != 0 {
			continue
		}
		if x.master.has(k) { // its client is past it
			x.forget(k)
			continue
		}
		if now.Sub(t.at) <= x.limits.lambda {
			keep = append(keep, x.pending[i:]...)
			break
		}
		if t.overdue(now) {
			x.suspect("the master passes over a request")
		}
		keep = append(keep, k)
	}
	x.pending = keep
}

// checkSilence blames a new master primary that orders nothing, and after a long time of
// nobody ordering anything the view itself. The wait doubles with each view that fails.
func (x *monitor) checkSilence(now protocols.Time) {
	if x.open > 0 && now.Sub(x.silent) >= x.limits.stall/2 {
		x.lag = max(x.lag, congestion(x.env, x.cfg))
	}
	if x.changing && x.open > 0 && x.beginBy > 0 && now >= x.beginBy {
		x.vote("the master does not begin a view that a backup has begun")
		return
	}
	wait := x.silenceTimeout()
	if x.open == 0 || now.Sub(x.idle) < wait || x.fresh && now.Sub(x.silent) < wait || x.congested(now) {
		return
	}
	for _, k := range x.pending {
		if t := x.requests[k]; t != nil && t.by&1 == 0 && x.master.has(k) {
			x.forget(k)
		}
	}
	if x.open > 0 {
		x.vote("the master orders nothing")
	}
}

// endPeriod compares the throughput of the master with that of the best backup (Δ).
func (x *monitor) endPeriod(now protocols.Time) {
	reference := uint64(0)
	for _, n := range x.counts[1:] {
		reference = max(reference, n)
	}
	if reference >= leastSample {
		limit := x.limit(reference)
		if x.counts[0]*1000 < limit*reference && x.mayCatchUp(now, reference) {
			return
		}
		x.env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, View: x.votes.cpi, Seq: x.counts[0], Index: reference, Timestamp: limit, Note: NoteRatio,
			Numbers: protocols.InstancesCompared{View: x.votes.cpi, Master: x.counts[0], Backup: reference, Limit: limit},
		})
		if x.counts[0]*1000 < limit*reference {
			x.suspect("the master orders less than the best backup")
		} else {
			x.masterDoesWell(now)
		}
	}
	// A master that falls behind slowly fills the nodes with requests that it has not ordered. Then
	// they take no new ones, no backup can be faster, and the comparison would never end the view.
	blocked := slices.Max(x.ahead) > x.most
	if blocked && x.blocked {
		x.suspect("the master keeps nodes from taking new requests")
	}
	x.blocked = blocked
	for _, k := range x.earlier {
		if t := x.requests[k]; t != nil && t.by&1 != 0 {
			x.forget(k)
		}
	}
	x.earlier, x.served = x.served, x.earlier[:0]
	clear(x.counts)
	x.batch, x.began = 0, now
}

// limit is the least ratio, in thousandths, that a correct master shows when the best backup
// has ordered n requests in the period: Δ, or less where chance and the batches at the edges
// of the period allow it.
func (x *monitor) limit(n uint64) uint64 {
	slack := root(18_000_000/n) + uint64(x.batch)*1000/n
	return min(x.limits.delta, 1000-min(slack, 1000))
}

// root is the largest whole number whose square is at most n, for n below 2^32.
func root(n uint64) (r uint64) {
	for bit := uint64(1 << 15); bit > 0; bit >>= 1 {
		if (r+bit)*(r+bit) <= n {
			r += bit
		}
	}
	return r
}

// suspect votes for a change, unless the view is too young to be judged.
func (x *monitor) suspect(why string) {
	if !x.changing && x.env.Now() >= x.grace {
		x.vote(why)
	}
}

// Notes of the events of the monitor: the ratio at the end of a period, with what the master
// ordered in Seq, the best backup in Index and the limit in thousandths in Timestamp, and a change of all instances to View.
const (
	NoteRatio  = "master against the best backup"
	NoteChange = "instance change"

	noteSlow   = "the master takes much longer than a backup"
	noteUnfair = "the master keeps a client waiting longer than others"
)
