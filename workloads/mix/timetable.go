// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
)

const (
	// slotsOfDay is the number of 15-minute slots in a day. A slot lasts at least minSlotTicks, so that orders and
	// reports fit into it.
	slotsOfDay   = 96
	minSlotTicks = 10
	// maxReady is how many transactions may wait for a client while a timetable still opens sessions.
	maxReady = 1 << 16

	never = protocols.Time(1<<63 - 1)
)

// slotMS returns the length of a timetable slot, or 0 without a timetable.
func (c *Config) slotMS() int64 { return c.Day.Milliseconds() / slotsOfDay }

// timetable has the times at which the sessions of each family begin. The day begins with the load.
type timetable struct {
	schedules  []familySchedule
	midnight   protocols.Time
	midnightMS int64 // midnight in ms of wall clock
	// now is the time of the event being handled. intended is the due time of the last transaction sent.
	now, intended protocols.Time
}

// familySchedule is one family's part of the timetable.
type familySchedule struct {
	family  Family
	process arrival.Process
	next    protocols.Time
}

// arrivalConfig returns the arrival process of a family's sessions, across all shards.
func (c *Config) arrivalConfig(f Family) arrival.Config {
	// Both divisions lose less than a session in a million seconds.
	share := uint64(*c.Weight(f))
	rate := uint64(c.Rate)/c.totalWeight()*share + uint64(c.Rate)%c.totalWeight()*share/c.totalWeight()
	a := arrival.Config{Kind: arrival.Poisson, Rate: arrival.Rate(rate * 1000 / c.opsPerSession(f))}
	slot := time.Duration(c.slotMS()) * time.Millisecond
	switch f {
	case Register: // two storms of 10 s in an hour
		a.Kind, a.Every, a.Over, a.Start = arrival.Beta, 2*slot, slot/90, slot/2
	case Anchor, Reading, Energy: // in the first minute of a slot
		a.Kind, a.Period, a.Jitter = arrival.Aligned, slot, slot/15
	case Auction, Access, Cover:
		a.Kind, a.Day = arrival.Diurnal, c.Day
	case Charging:
		a.Kind, a.Day = arrival.Workday, c.Day
	case Channel, Supply: // 110 s of quiet and 10 s of burst
		a.Kind, a.Quiet, a.Burst, a.Background = arrival.MMPP, slot/90*11, slot/90, c.Seed<<8|uint64(f)
	case Service, Uptime: // as their epochs end
		a.Kind = arrival.Constant
	}
	return a
}

func (g *Generator) makeTimetable() {
	g.midnight, g.midnightMS = g.env.Now(), g.clock()
	for f := range allFamilies {
		a := g.cfg.arrivalConfig(f)
		if a.Check() != nil { // less than one session in a wave
			a = arrival.Config{Kind: arrival.Poisson, Rate: a.Rate}
		}
		s1, s2 := g.env.Stream("arrivals of " + f.String())
		// New fails if this shard's share contains no sessions.
		if p, err := arrival.New(a.Share(g.cfg.Shard, g.cfg.Shards), s1, s2); err == nil {
			g.schedules = append(g.schedules, familySchedule{family: f, process: p})
			g.schedules[len(g.schedules)-1].advance(g.midnight)
		}
	}
}

func (l *familySchedule) advance(midnight protocols.Time) {
	l.next = never
	if at, ok := l.process.Next(); ok && at < never.Sub(midnight) {
		l.next = midnight.Add(at)
	}
}

// Plan implements load.Planner, for a configuration with a Day. It leaves out a session that its family
// cannot open when it is due.
func (g *Generator) Plan(now protocols.Time) (next protocols.Time, missed int) {
	next = never
	for i := range g.schedules {
		l := &g.schedules[i]
		for ; l.next <= now; l.advance(g.midnight) {
			if g.now = l.next; len(g.ready)-g.readyAt >= maxReady || !g.begin(l.family) {
				missed++
			}
		}
		next = min(next, l.next)
	}
	zero := g.env.Now() - (g.env.Clock() - g.cfg.Origin) // of the wall clock
	for len(g.timed) > 0 {
		at := zero.Add(time.Duration(g.timed[0].due) * time.Millisecond)
		if at > now {
			return min(next, at), missed
		}
		j := g.timed.pop()
		j.since = max(j.since, at)
		g.ready = append(g.ready, j)
	}
	return next, missed
}

// Ready implements load.Planner.
func (g *Generator) Ready() (n int, since protocols.Time) {
	if n = len(g.ready) - g.readyAt; n > 0 {
		since = g.ready[g.readyAt].since
	}
	return n, since
}

// Intended implements load.Planner.
func (g *Generator) Intended() protocols.Time { return g.intended }
