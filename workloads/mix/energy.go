// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// traders is the number of households in a neighbourhood. As in the workload table, each sends one order and one meter
// report per slot.
const traders = 24

// The minimum and maximum price of an order, per kWh.
const (
	floorKwh = 80
	capKwh   = 320
)

// slot is one slot of a neighbourhood's market, from its opening to the reports of the meters.
type slot struct {
	neighbourhood int
	number        uint64
	gate          int64
	scheduled     int            // households whose order has been scheduled or sent
	wh            [traders]int32 // energy that each household offers to feed in; negative to draw
}

const (
	stepSlotOpen uint8 = iota
	stepOrder
	stepClear
	stepMeter
)

// meterMS returns the maximum time from gate closure to a meter's report, excluding queueing.
func (c *Config) meterMS() int64 { return 4*c.Tick.Milliseconds() + c.slotMS()/15 }

// startEnergy opens a slot if the mix has a timetable. Otherwise it schedules the next household's order in an open
// slot. It opens slots ahead of demand, so that a client always has a transaction to send and no order targets a closed
// gate.
func (g *Generator) startEnergy() bool {
	if g.cfg.Day != 0 {
		return g.openSlot()
	}
	// Opening a slot takes one latency, during which each active user needs a transaction.
	lat := abs(g.lat) + 1
	if want := traders + int(2*int64(len(g.open))*lat/(lat+abs(g.idle))); g.orderCapacity < want && g.openSlot() {
		return true
	}
	for len(g.slotsOpen) > 0 {
		s := g.slotsOpen[0]
		if s.scheduled < traders && s.acceptsOrders(g) {
			g.after(0, s, s.household(g, s.scheduled), stepOrder, s.scheduled)
			s.scheduled++
			g.orderCapacity--
			return true
		}
		g.orderCapacity -= traders - s.scheduled
		g.slotsOpen[0], g.slotsOpen = nil, g.slotsOpen[1:]
	}
	return false
}

// openSlot opens a slot in the next neighbourhood, in round-robin order.
func (g *Generator) openSlot() bool {
	hood := g.free(g.c.operators, g.nextNeighbourhood%g.c.operators.n)
	if hood < 0 {
		return false
	}
	g.nextNeighbourhood = hood + 1
	if g.cfg.Day == 0 {
		g.orderCapacity += traders
	}
	g.after(0, &slot{neighbourhood: hood}, g.account(g.c.operators, hood), stepSlotOpen, 0)
	return true
}

func (s *slot) household(g *Generator, i int) *account {
	return g.account(g.c.households, s.neighbourhood*traders+i)
}

// acceptsOrders reports whether an order sent now arrives before the gate closes.
func (s *slot) acceptsOrders(g *Generator) bool { return g.clock()+2*g.latency() < s.gate }

func (s *slot) payload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	operator := &g.account(g.c.operators, s.neighbourhood).w
	place := uint32(operator.Account)
	switch step {
	case stepSlotOpen:
		// The nonce makes the slot number unique, even after an earlier load. The gate stays open long enough for the load
		// to send two slots' worth of this family's transactions.
		s.number = operator.Nonce
		s.gate = g.clock() + g.window() + 2*g.spacing(2000*traders*g.cfg.totalWeight()/uint64(*g.cfg.Weight(Energy)))/1000
		if length := g.cfg.slotMS(); length > 0 {
			s.gate = g.midnightMS + ((s.gate-g.midnightMS)/length+1)*length
		}
		return &market.SlotOpen{Market: place, Slot: s.number, Gate: uint64(s.gate), Floor: floorKwh, Cap: capKwh}, nil
	case stepOrder:
		if !s.acceptsOrders(g) {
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
	if g.clock()+2*g.latency() >= s.gate+g.cfg.retention() { // the ledger will have pruned the orders
		g.stats.GivenUp++
		return nil, nil
	}
	return &market.MeterDeliver{Market: place, Slot: s.number, Wh: s.wh[arg] * int32(90+g.uniform(21)) / 100}, nil
}

func (s *slot) result(g *Generator, j *job, code market.Code, _ []byte) {
	switch {
	case code == market.ErrCleared: // the ledger's queue cleared the slot first
	case code != market.OK && j.step >= stepClear: // ledger time has not reached the gate yet
		g.retry(j)
	case code != market.OK:
		g.stats.GivenUp++
		if j.step == stepSlotOpen && g.cfg.Day == 0 {
			g.orderCapacity -= traders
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

// opened lets the households place their orders. Under a timetable, half of them order in the last thirtieth of the
// slot, which is 30 s of a 15-minute slot.
func (s *slot) opened(g *Generator) {
	if g.cfg.Explicit {
		g.after(s.gate+g.lag(), s, g.account(g.c.operators, s.neighbourhood), stepClear, 0)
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
