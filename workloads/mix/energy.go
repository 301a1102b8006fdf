// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// tradersPerMarket is the number of households in a neighbourhood's energy market. Each household sends one order and
// one meter report per trading period.
const tradersPerMarket = 24

// The minimum and maximum price of an order, per kWh.
const (
	minKwhPrice = 80
	maxKwhPrice = 320
)

// tradingSlot is one trading period of a neighbourhood's energy market, from its opening to the meter reports.
type tradingSlot struct {
	neighbourhood   int
	number          uint64
	orderDeadline   int64
	scheduledOrders int                     // households whose order has been scheduled or sent
	offeredWh       [tradersPerMarket]int32 // energy that each household offers to feed in; negative if it buys
}

const (
	stepSlotOpen uint8 = iota
	stepOrder
	stepClear
	stepReportMeter
)

// maxMeterDelayMS returns the maximum time from gate closure (the deadline for orders) to a meter's report, excluding
// queueing.
func (c *Config) maxMeterDelayMS() int64 { return 4*c.Tick.Milliseconds() + c.slotMS()/15 }

// startEnergySession opens a trading slot if the mix has a timetable. Otherwise it schedules the next household's order
// in an open slot. It opens slots ahead of demand, so that a client always has a transaction to send and no order
// misses its slot's deadline.
func (g *Generator) startEnergySession() bool {
	if g.cfg.Day != 0 {
		return g.openSlot()
	}
	// Open the next slot before the open slots are full. Opening takes one request latency, and the active users need
	// room for their orders in the meantime.
	lat := abs(g.latencyMicros) + 1
	if want := tradersPerMarket + int(2*int64(len(g.inFlight))*lat/(lat+abs(g.idleMicros))); g.orderCapacity < want &&
		g.openSlot() {
		return true
	}
	for len(g.openSlots) > 0 {
		s := g.openSlots[0]
		if s.scheduledOrders < tradersPerMarket && s.acceptsOrders(g) {
			g.schedule(0, s, s.household(g, s.scheduledOrders), stepOrder, s.scheduledOrders)
			s.scheduledOrders++
			g.orderCapacity--
			return true
		}
		g.orderCapacity -= tradersPerMarket - s.scheduledOrders
		g.openSlots[0], g.openSlots = nil, g.openSlots[1:]
	}
	return false
}

// openSlot opens a slot in the next neighbourhood, in round-robin order.
func (g *Generator) openSlot() bool {
	hood := g.findIdleAccount(g.shard.operators, g.nextNeighbourhood%g.shard.operators.n)
	if hood < 0 {
		return false
	}
	g.nextNeighbourhood = hood + 1
	if g.cfg.Day == 0 {
		g.orderCapacity += tradersPerMarket
	}
	g.schedule(0, &tradingSlot{neighbourhood: hood}, g.account(g.shard.operators, hood), stepSlotOpen, 0)
	return true
}

func (s *tradingSlot) household(g *Generator, i int) *account {
	return g.account(g.shard.households, s.neighbourhood*tradersPerMarket+i)
}

// acceptsOrders reports whether an order sent now arrives before the slot's order deadline.
func (s *tradingSlot) acceptsOrders(g *Generator) bool {
	return g.clockMS()+2*g.latencyMS() < s.orderDeadline
}

func (s *tradingSlot) buildPayload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	operator := &g.account(g.shard.operators, s.neighbourhood).wallet
	place := uint32(operator.Account)
	switch step {
	case stepSlotOpen:
		// Use the nonce as the slot number, which is then unique across runs. Set the order deadline late enough that
		// the clients could send the transactions of two slots before it.
		s.number = operator.Nonce
		s.orderDeadline = g.clockMS() + g.windowMS() + 2*g.sendTimeMicros(2000*tradersPerMarket*g.cfg.totalWeight()/uint64(*g.cfg.Weight(Energy)))/1000
		if length := g.cfg.slotMS(); length > 0 {
			s.orderDeadline = g.midnightMS + ((s.orderDeadline-g.midnightMS)/length+1)*length
		}
		return &market.SlotOpen{Market: place, Slot: s.number, Gate: uint64(s.orderDeadline), Floor: minKwhPrice, Cap: maxKwhPrice}, nil
	case stepOrder:
		if !s.acceptsOrders(g) {
			g.stats.GivenUp++
			return nil, nil
		}
		p := &market.EnergyOrder{Market: place, Slot: s.number, Side: market.Sell, Wh: uint32(50 + g.uniform(950)), Price: uint32(minKwhPrice + g.uniform(maxKwhPrice-minKwhPrice))}
		if s.offeredWh[arg] = int32(p.Wh); g.chance(500) {
			p.Side, s.offeredWh[arg] = market.Buy, -s.offeredWh[arg]
		}
		return p, nil
	case stepClear:
		return &market.SlotClear{Market: place, Slot: s.number}, nil
	}
	if g.clockMS()+2*g.latencyMS() >= s.orderDeadline+g.cfg.retentionMS() { // the ledger will have pruned the orders
		g.stats.GivenUp++
		return nil, nil
	}
	return &market.MeterDeliver{Market: place, Slot: s.number, Wh: s.offeredWh[arg] * int32(90+g.uniform(21)) / 100}, nil
}

func (s *tradingSlot) onResult(g *Generator, j *job, code market.Code, _ []byte) {
	switch {
	case code == market.ErrCleared: // the ledger's expiry queue cleared the slot first
	case code != market.OK && j.step >= stepClear: // retry, because ledger time has not reached the order deadline yet
		g.retry(j)
	case code != market.OK:
		g.stats.GivenUp++
		if j.step == stepSlotOpen && g.cfg.Day == 0 {
			g.orderCapacity -= tradersPerMarket
		}
	case j.step == stepSlotOpen:
		s.onOpened(g)
	case j.step == stepOrder:
		due := s.orderDeadline + g.ledgerLagMS() + int64(g.uniform(int(g.tickMS+g.cfg.slotMS()/15)))
		if g.cfg.Explicit {
			due += 2 * g.latencyMS()
		}
		g.schedule(due, s, j.acc, stepReportMeter, j.arg)
	}
}

// onOpened lets the households place their orders. Under a timetable, half of the households order in the last
// thirtieth of the slot, which is 30 s of a 15-minute slot.
func (s *tradingSlot) onOpened(g *Generator) {
	if g.cfg.Explicit {
		g.schedule(s.orderDeadline+g.ledgerLagMS(), s, g.account(g.shard.operators, s.neighbourhood), stepClear, 0)
	}
	if g.cfg.Day == 0 {
		g.openSlots = append(g.openSlots, s)
		return
	}
	now := g.clockMS()
	last := max(s.orderDeadline-4*g.latencyMS()-g.sendDelayMS, now)
	rush := max(last-g.cfg.slotMS()/30, now)
	for i := range tradersPerMarket {
		from, to := now, rush
		if g.chance(500) {
			from, to = rush, last
		}
		g.schedule(from+int64(g.uniform(int(to-from))), s, s.household(g, i), stepOrder, i)
	}
}
