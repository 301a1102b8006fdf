// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
)

const (
	// slotsPerDay is the number of 15-minute slots in a day. A slot lasts at least minSlotTicks, so that orders and
	// reports fit into it.
	slotsPerDay  = 96
	minSlotTicks = 10
	// maxReadyJobs limits the transactions that wait for a client. At this limit, a timetable opens no new sessions.
	maxReadyJobs = 1 << 16

	never = protocols.Time(1<<63 - 1)
)

// slotMS returns the length of a timetable slot, or 0 without a timetable.
func (c *Config) slotMS() int64 { return c.Day.Milliseconds() / slotsPerDay }

// timetable holds the times at which the sessions of each family begin. The load starts at midnight of the simulated
// day.
type timetable struct {
	schedules  []familySchedule
	midnight   protocols.Time
	midnightMS int64 // midnight in ms of wall clock
	// now is the time of the event being handled. lastDueTime is the due time of the last transaction sent.
	now, lastDueTime protocols.Time
}

// familySchedule is one family's part of the timetable.
type familySchedule struct {
	family    Family
	process   arrival.Process
	nextStart protocols.Time
}

// arrivalConfig returns the arrival process of a family's sessions, across all shards.
func (c *Config) arrivalConfig(f Family) arrival.Config {
	// Rounding in the two divisions loses less than one session per million seconds.
	share := uint64(*c.Weight(f))
	rate := uint64(c.Rate)/c.totalWeight()*share + uint64(c.Rate)%c.totalWeight()*share/c.totalWeight()
	a := arrival.Config{Kind: arrival.Poisson, Rate: arrival.Rate(rate * 1000 / c.milliOpsPerSession(f))}
	slot := time.Duration(c.slotMS()) * time.Millisecond
	switch f {
	case Register: // two registration storms per hour, of 10 s each
		a.Kind, a.Every, a.Over, a.Start = arrival.Beta, 2*slot, slot/90, slot/2
	case Anchor, Reading, Energy: // sessions start in the first minute of each 15-minute slot
		a.Kind, a.Period, a.Jitter = arrival.Aligned, slot, slot/15
	case Auction, Access, Cover:
		a.Kind, a.Day = arrival.Diurnal, c.Day
	case Charging:
		a.Kind, a.Day = arrival.Workday, c.Day
	case Channel, Supply: // 110 s of quiet and 10 s of burst
		a.Kind, a.Quiet, a.Burst, a.Background = arrival.MMPP, slot/90*11, slot/90, c.Seed<<8|uint64(f)
	case Service, Uptime: // service epochs end at constant intervals
		a.Kind = arrival.Constant
	}
	return a
}

func (g *Generator) makeTimetable() {
	g.midnight, g.midnightMS = g.env.Now(), g.clockMS()
	for f := range numAllFamilies {
		a := g.cfg.arrivalConfig(f)
		if a.Check() != nil { // the rate is too low for one session per wave, so use Poisson arrivals
			a = arrival.Config{Kind: arrival.Poisson, Rate: a.Rate}
		}
		s1, s2 := g.env.Stream("arrivals of " + f.String())
		// arrival.New fails if this shard's share contains no sessions.
		if p, err := arrival.New(a.Share(g.cfg.Shard, g.cfg.Shards), s1, s2); err == nil {
			g.schedules = append(g.schedules, familySchedule{family: f, process: p})
			g.schedules[len(g.schedules)-1].advance(g.midnight)
		}
	}
}

func (l *familySchedule) advance(midnight protocols.Time) {
	l.nextStart = never
	if at, ok := l.process.Next(); ok && at < never.Sub(midnight) {
		l.nextStart = midnight.Add(at)
	}
}

// Plan implements load.Planner if Config.Day is set. A session that cannot be opened at its due time is skipped and
// counted as missed.
func (g *Generator) Plan(now protocols.Time) (next protocols.Time, missed int) {
	next = never
	for i := range g.schedules {
		l := &g.schedules[i]
		for ; l.nextStart <= now; l.advance(g.midnight) {
			if g.now = l.nextStart; len(g.readyJobs)-g.readyHead >= maxReadyJobs || !g.startSession(l.family) {
				missed++
			}
		}
		next = min(next, l.nextStart)
	}
	zero := g.env.Now() - (g.env.Clock() - g.cfg.Origin) // the host time at which clockMS is 0
	for len(g.futureJobs) > 0 {
		at := zero.Add(time.Duration(g.futureJobs[0].dueMS) * time.Millisecond)
		if at > now {
			return min(next, at), missed
		}
		j := g.futureJobs.Pop()
		j.queuedAt = max(j.queuedAt, at)
		g.readyJobs = append(g.readyJobs, j)
	}
	return next, missed
}

// Ready implements load.Planner.
func (g *Generator) Ready() (n int, since protocols.Time) {
	if n = len(g.readyJobs) - g.readyHead; n > 0 {
		since = g.readyJobs[g.readyHead].queuedAt
	}
	return n, since
}

// Intended implements load.Planner.
func (g *Generator) Intended() protocols.Time { return g.lastDueTime }
