// SPDX-License-Identifier: Apache-2.0

package mix

import "time"

// latencyStats holds moving averages of a shard's transaction latency. The averages span about two transactions per
// user. Sessions compute their deadlines from these values, so no session with deadlines starts until hasEstimate is
// true.
type latencyStats struct {
	meanMicros, deviationMicros int64 // in microseconds
	resultCount                 int64
	// sentBeforeFirstResult counts the transactions that were sent before the first result.
	sentBeforeFirstResult int64
	hasEstimate           bool
}

func (l *latencyStats) recordSend() {
	if l.resultCount == 0 {
		l.sentBeforeFirstResult++
	}
}

func (l *latencyStats) add(d time.Duration, users int) {
	us := d.Microseconds()
	l.resultCount++
	if !l.hasEstimate {
		// The first transactions are sent together and queue behind each other, so give later results more weight.
		l.meanMicros += (us - l.meanMicros) * 3 / (l.resultCount + 2)
		l.deviationMicros = l.meanMicros / 4
		// The first few results may reflect only the protocol's startup. If there are few users, the estimate therefore
		// needs more than one result per user.
		l.hasEstimate = l.resultCount >= max(l.sentBeforeFirstResult*3/4, min(2*l.sentBeforeFirstResult+1, 9))
		return
	}
	weight := min(int64(max(16, 2*users)), l.resultCount)
	l.deviationMicros += (abs(us-l.meanMicros) - l.deviationMicros) / weight
	l.meanMicros += (us - l.meanMicros) / weight
}

// hasTimetable reports whether Config.Day is set, so that each step is sent exactly when it is due. Otherwise a step
// waits for an open-loop arrival or for an idle closed-loop client.
func (g *Generator) hasTimetable() bool { return g.cfg.Day != 0 }

// canPlanDeadlines reports whether sessions with deadlines may start. That requires a latency estimate or a timetable.
func (g *Generator) canPlanDeadlines() bool { return g.measuredLatency.hasEstimate || g.hasTimetable() }

// sendGapMicros returns the mean time between two transactions of the shard. It is 0 with a timetable and in a steady
// mix.
func (g *Generator) sendGapMicros() int64 {
	if g.hasTimetable() || g.cfg.isSteady() {
		return 0
	}
	return (g.measuredLatency.meanMicros + abs(g.idleMicros)) / int64(len(g.inFlight))
}

// deliveryTimeMS returns the time within which the given number of ready transactions very likely reach the ledger.
// This includes the time that each transaction waits for a free client, and for an earlier transaction of the same
// account.
func (g *Generator) deliveryTimeMS(transactions int) int64 {
	if g.cfg.isSteady() {
		return g.cfg.horizonMS()
	}
	return (g.measuredLatency.meanMicros+4*g.measuredLatency.deviationMicros+int64(transactions*3/2+3)*g.sendGapMicros())/1000 + 20
}

// whenLedgerPasses returns the wall-clock time by which ledger time has very likely passed t.
func (g *Generator) whenLedgerPasses(t int64) int64 {
	if g.cfg.isSteady() {
		return t + g.cfg.horizonMS()
	}
	// The time between two ticks is at least the request latency, because each tick waits for the reply to the previous
	// tick.
	period := max(1000*g.tickMS, g.measuredLatency.meanMicros)
	delay := max(g.cfg.TickDelay.Microseconds(), g.measuredLatency.meanMicros+2*g.measuredLatency.deviationMicros)
	return t + (period+delay)/1000 + 10
}

// stepPacer spreads the later transactions (steps) of one family's sessions evenly over time.
//
// A generator opens a session whenever it has nothing else to send, so it opens too many sessions at the start. If all
// these sessions took equally long, their later steps would come in waves and miss their deadlines. The stepPacer makes
// the surplus sessions take longer. The transaction mix is then stationary once the first session has ended.
type stepPacer struct {
	lastReservedMicros int64 // the last reserved time, in microseconds of wall clock
	pendingSessions    int64 // sessions that have reserved a time but not yet sent their step
}

// peekFreeTime returns the next free time for a step, in ms of wall clock, without reserving it. The argument
// "earliest" is the time at which the step would be sent without pacing, and is a lower bound on the result.
func (c *stepPacer) peekFreeTime(g *Generator, f Family, earliest int64) int64 {
	return max(c.nextFreeMicros(g, f, earliest)/1000, earliest)
}

// reserveTime is like [stepPacer.peekFreeTime], but reserves the time for a session that is starting.
func (c *stepPacer) reserveTime(g *Generator, f Family, earliest int64) int64 {
	c.lastReservedMicros = c.nextFreeMicros(g, f, earliest)
	c.pendingSessions++
	return max(c.lastReservedMicros/1000, earliest)
}

// reserveTimeWithoutDeadline is like [stepPacer.reserveTime], but for a step that has no deadline. It delays the step
// only in a closed loop. An open loop needs no pacing, because its sessions do not start in synchronized waves.
func (c *stepPacer) reserveTimeWithoutDeadline(g *Generator, f Family, earliest int64) int64 {
	if due := c.reserveTime(g, f, earliest); g.cfg.Rate == 0 {
		return due
	}
	return earliest
}

func (c *stepPacer) nextFreeMicros(g *Generator, f Family, earliest int64) int64 {
	if c.pendingSessions == 0 {
		return 1000 * earliest
	}
	ops := g.cfg.milliOpsPerSession(f)
	if f == Service {
		ops = g.cfg.milliOpsPerVote()
	}
	// Space the steps so that sessions end 5 % faster than new sessions can start. A surplus of open sessions then
	// shrinks. The total delay is capped at pendingSessions times the current spacing, so that long spacings from an
	// outage have no lasting effect.
	spacing := int64(ops) * g.sendGapMicros() / 1050
	// The argument "earliest" is a noisy estimate. Use the midpoint between the current time and that estimate as the
	// lower bound, so that one outlier does not delay all later sessions.
	return min(max(500*(g.clockMS()+earliest), c.lastReservedMicros+spacing), 1000*earliest+c.pendingSessions*spacing)
}

// pickUser draws a user by popularity, skipping excluded users. An account can have only one transaction in flight, so
// a user is picked at most once within twice the request latency. If the popular users are unavailable, the other users
// are picked round-robin.
func (g *Generator) pickUser(draw func() int, excluded func(user int) bool) int {
	now, users := g.clockMS(), g.shard.users
	u := draw()
	for tries := 0; excluded(u) || tries < 32 && g.account(users, u).eligibleAt > now; tries++ {
		if tries < 2 {
			u = draw()
		} else {
			g.nextUser = (g.nextUser + 1) % users.n
			u = g.nextUser
		}
	}
	g.account(users, u).eligibleAt = now + 2*g.measuredLatency.meanMicros/1000
	return u
}
