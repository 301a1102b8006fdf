// SPDX-License-Identifier: Apache-2.0

package mix

import "time"

// latencyStats measures the latency of a shard's transactions over about two rounds of its users. Sessions with
// deadlines are planned by it, and none starts before it is known.
type latencyStats struct {
	mean, deviation int64 // in microseconds
	results         int64
	// firstRound counts the transactions that were sent before the first result.
	firstRound int64
	known      bool
}

func (l *latencyStats) sent() {
	if l.results == 0 {
		l.firstRound++
	}
}

func (l *latencyStats) add(d time.Duration, users int) {
	us := d.Microseconds()
	l.results++
	if !l.known {
		// The first round queues behind itself, so its later results count more.
		l.mean += (us - l.mean) * 3 / (l.results + 2)
		l.deviation = l.mean / 4
		// A few results may show only how the protocol starts, so few users take more than one round.
		l.known = l.results >= max(l.firstRound*3/4, min(2*l.firstRound+1, 9))
		return
	}
	weight := min(int64(max(16, 2*users)), l.results)
	l.deviation += (abs(us-l.mean) - l.deviation) / weight
	l.mean += (us - l.mean) / weight
}

// planned reports whether a timetable sends each step when it is due. Otherwise a step waits for an arrival or for a
// client of a closed loop.
func (g *Generator) planned() bool { return g.cfg.Day != 0 }

// canPlan reports whether sessions with deadlines may start.
func (g *Generator) canPlan() bool { return g.measured.known || g.planned() }

// gap is the mean time between two transactions of the shard, in microseconds; 0 under a timetable or script.
func (g *Generator) gap() int64 {
	if g.planned() || g.cfg.steady() {
		return 0
	}
	return (g.measured.mean + abs(g.idle)) / int64(len(g.open))
}

// allowance returns the time in ms within which the given number of ready transactions very likely reach the ledger.
// Each may wait for a client and for an earlier transaction of its account.
func (g *Generator) allowance(transactions int) int64 {
	if g.cfg.steady() {
		return g.cfg.horizonMS()
	}
	return (g.measured.mean+4*g.measured.deviation+int64(transactions*3/2+3)*g.gap())/1000 + 20
}

// reached returns the wall-clock time by which ledger time has very likely passed t.
func (g *Generator) reached(t int64) int64 {
	if g.cfg.steady() {
		return t + g.cfg.horizonMS()
	}
	// A tick is sent only after the reply to the previous tick, and has the latency of any other request.
	period := max(1000*g.tick, g.measured.mean)
	delay := max(g.cfg.TickDelay.Microseconds(), g.measured.mean+2*g.measured.deviation)
	return t + (period+delay)/1000 + 10
}

// calendar spaces the later steps of one family's sessions. A generator opens a session whenever it has nothing else to
// send, so it opens too many before the first of these steps are due. If all sessions took equally long, their later steps
// would come in waves and miss their deadlines. With the calendar the surplus sessions take longer, and the mix of
// transactions is stationary from the end of the first session on.
type calendar struct {
	last    int64 // the latest slot, in microseconds of wall clock
	pending int64 // sessions that are booked and have not taken the step yet
}

// next returns when a session may take the step, in ms of wall clock and not before earliest. It changes nothing.
func (c *calendar) next(g *Generator, f Family, earliest int64) int64 {
	return max(c.slot(g, f, earliest)/1000, earliest)
}

// book is like next, but reserves the slot for a session that is starting.
func (c *calendar) book(g *Generator, f Family, earliest int64) int64 {
	c.last = c.slot(g, f, earliest)
	c.pending++
	return max(c.last/1000, earliest)
}

// spread is like book, for a step that has no deadline. Only a closed loop needs it: open-loop arrivals do not come in
// rounds, and their bursts should not delay the step.
func (c *calendar) spread(g *Generator, f Family, earliest int64) int64 {
	if due := c.book(g, f, earliest); g.cfg.Rate == 0 {
		return due
	}
	return earliest
}

func (c *calendar) slot(g *Generator, f Family, earliest int64) int64 {
	if c.pending == 0 {
		return 1000 * earliest
	}
	ops := g.cfg.opsPerSession(f)
	if f == Service {
		ops = g.cfg.opsPerVote()
	}
	// Sessions end 5 % faster than the users can replace them, so that a surplus shrinks. The bound by the pending
	// sessions discards the long spacings that were measured during an outage.
	spacing := int64(ops) * g.gap() / 1050
	// The estimate of earliest is noisy, and one high value must not delay all later sessions.
	return min(max(500*(g.clock()+earliest), c.last+spacing), 1000*earliest+c.pending*spacing)
}

// pickUser returns a user that is drawn by popularity and not excluded. An account has one transaction under way at
// most, so a user is picked at most once in two latencies; when the popular users are taken, the others take turns.
func (g *Generator) pickUser(draw func() int, excluded func(user int) bool) int {
	now, users := g.clock(), g.c.users
	u := draw()
	for tries := 0; excluded(u) || tries < 32 && g.account(users, u).eligibleAt > now; tries++ {
		if tries < 2 {
			u = draw()
		} else {
			g.nextUser = (g.nextUser + 1) % users.n
			u = g.nextUser
		}
	}
	g.account(users, u).eligibleAt = now + 2*g.measured.mean/1000
	return u
}
