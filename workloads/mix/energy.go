// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// traders are the households of a neighbourhood. Each has one order in a slot, and one report of its meter:
// the mix of the workload table.
const traders = 24

// The prices of a kWh that orders lie between.
const (
	floorKwh = 80
	capKwh   = 320
)

// slot is one slot of a neighbourhood's market, from its opening to the reports of the meters.
type slot struct {
	hood   int
	number uint64
	gate   int64
	asked  int            // households that have their order, sent or not
	wh     [traders]int32 // that they want to feed in; less than 0 to draw
}

const (
	stepSlotOpen uint8 = iota
	stepOrder
	stepClear
	stepMeter
)

// meterMS is how long after a gate meters report, at most and if nothing is in their way.
func (c *Config) meterMS() int64 { return 4*c.Tick.Milliseconds() + c.slotMS()/15 }

// startEnergy opens a slot in a timetable. Otherwise it has the next household of an open slot order, and
// opens slots ahead of the demand, so that there is something to send whenever a client asks, and no
// order is made for a gate that has closed.
func (g *Generator) startEnergy() bool {
	if g.cfg.Day != 0 {
		return g.openSlot()
	}
	// Slots take a latency to open. Meanwhile each user that is not idle wants a transaction.
	lat := abs(g.lat) + 1
	if want := traders + int(2*int64(len(g.open))*lat/(lat+abs(g.idle))); g.stock < want && g.openSlot() {
		return true
	}
	for len(g.slotsOpen) > 0 {
		s := g.slotsOpen[0]
		if s.asked < traders && s.takes(g) {
			g.after(0, s, s.household(g, s.asked), stepOrder, s.asked)
			s.asked++
			g.stock--
			return true
		}
		g.stock -= traders - s.asked
		g.slotsOpen[0], g.slotsOpen = nil, g.slotsOpen[1:]
	}
	return false
}

// openSlot takes the neighbourhoods in turn.
func (g *Generator) openSlot() bool {
	hood := g.free(g.c.operators, g.hoods%g.c.operators.n)
	if hood < 0 {
		return false
	}
	g.hoods = hood + 1
	if g.cfg.Day == 0 {
		g.stock += traders
	}
	g.after(0, &slot{hood: hood}, g.account(g.c.operators, hood), stepSlotOpen, 0)
	return true
}

func (s *slot) household(g *Generator, i int) *account {
	return g.account(g.c.households, s.hood*traders+i)
}

// takes reports whether an order that is sent now comes before the gate.
func (s *slot) takes(g *Generator) bool { return g.clock()+2*g.latency() < s.gate }

func (s *slot) payload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	operator := &g.account(g.c.operators, s.hood).w
	place := uint32(operator.Account)
	switch step {
	case stepSlotOpen:
		// The nonce makes the number new, also after an earlier load. The gate leaves the time in which the
		// load has twice the transactions of a slot for this family.
		s.number = operator.Nonce
		s.gate = g.clock() + g.window() + 2*g.spacing(2000*traders*g.cfg.whole()/uint64(*g.cfg.Weight(Energy)))/1000
		if length := g.cfg.slotMS(); length > 0 {
			s.gate = g.dawn + ((s.gate-g.dawn)/length+1)*length
		}
		return &market.SlotOpen{Market: place, Slot: s.number, Gate: uint64(s.gate), Floor: floorKwh, Cap: capKwh}, nil
	case stepOrder:
		if !s.takes(g) {
			g.stats.GivenUp++
			return nil, nil
		}
		p := &market.EnergyOrder{Market: place, Slot: s.number, Side: market.Sell, Wh: uint32(50 + g.uniform(950)), Price: uint32(floorKwh + g.uniform(capKwh-floorKwh))}
		if s.wh[arg] = int32(p.Wh); g.chance(500) {
			p.Side, s.wh[arg] = market.Buy, -s.wh[arg]
		}
		return p, nil
	case stepClear:
		return &market.SlotClear{Market: place, Slot: s.number}, nil
	}
	if g.clock()+2*g.latency() >= s.gate+g.cfg.retention() { // the orders are forgotten
		g.stats.GivenUp++
		return nil, nil
	}
	return &market.MeterDeliver{Market: place, Slot: s.number, Wh: s.wh[arg] * int32(90+g.uniform(21)) / 100}, nil
}

func (s *slot) result(g *Generator, j *job, code market.Code, _ []byte) {
	switch {
	case code == market.ErrCleared: // the ledger's queue was first
	case code != market.OK && j.step >= stepClear: // ledger time is not there yet
		g.retry(j)
	case code != market.OK:
		g.stats.GivenUp++
		if j.step == stepSlotOpen && g.cfg.Day == 0 {
			g.stock -= traders
		}
	case j.step == stepSlotOpen:
		s.opened(g)
	case j.step == stepOrder:
		due := s.gate + g.lag() + int64(g.uniform(int(g.tick+g.cfg.slotMS()/15)))
		if g.cfg.Explicit {
			due += 2 * g.latency()
		}
		g.after(due, s, j.acc, stepMeter, j.arg)
	}
}

// opened lets the households order. In a timetable half of them do so in the last thirtieth of the slot, which
// is 30 s of a quarter of an hour.
func (s *slot) opened(g *Generator) {
	if g.cfg.Explicit {
		g.after(s.gate+g.lag(), s, g.account(g.c.operators, s.hood), stepClear, 0)
	}
	if g.cfg.Day == 0 {
		g.slotsOpen = append(g.slotsOpen, s)
		return
	}
	now := g.clock()
	last := max(s.gate-4*g.latency()-g.late, now)
	rush := max(last-g.cfg.slotMS()/30, now)
	for i := range traders {
		from, to := now, rush
		if g.chance(500) {
			from, to = rush, last
		}
		g.after(from+int64(g.uniform(int(to-from))), s, s.household(g, i), stepOrder, i)
	}
}
