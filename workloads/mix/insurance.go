// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// policy is an insurance policy on a device. An insurer offers it, and the device's owner pays for it. It is then
// closed or, in one case out of ten, paid out because of a reading.
type policy struct {
	id      market.ID
	device  int
	insurer *account
}

const (
	stepCoverOpen uint8 = iota
	stepCoverPay
	stepCoverClose
	stepDamage
)

// damageUnit is the unit of the readings that trigger a payout.
const damageUnit = 2

func (g *Generator) startCover() bool {
	insurer := g.free(g.c.users, g.uniform(g.c.users.n))
	d := g.idleSeries()
	if insurer < 0 || d < 0 {
		return false
	}
	g.series[d].busy = true
	s := &policy{device: d, insurer: g.account(g.c.users, insurer)}
	g.after(0, s, s.insurer, stepCoverOpen, 0)
	return true
}

func (s *policy) payload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	d := &g.c.devices[s.device]
	switch step {
	case stepCoverOpen:
		return &market.CoverOpen{
			Insured: g.c.account(g.c.users, d.owner), Device: d.id, Unit: damageUnit, Threshold: 1, Sum: 1_000, MinutePrice: 10,
			Gateway: g.w.ifRulesV5(g.c.gatewayOf(s.device)),
		}, nil
	case stepCoverPay:
		return &market.CoverPay{Cover: s.id, Minutes: uint32(1 + 4*g.window()/60_000)}, nil
	case stepCoverClose:
		return &market.CoverClose{Cover: s.id}, nil
	}
	x := &g.series[s.device]
	x.time = max(x.time+1, uint64(max(g.clock()-g.lag(), 0)))
	return &market.ReadingAppend{Device: d.id, Seq: x.seq + 1, Time: x.time, Value: 1, Unit: damageUnit}, nil
}

func (s *policy) result(g *Generator, j *job, code market.Code, result []byte) {
	x := &g.series[s.device]
	switch {
	case code != market.OK || j.step == stepCoverOpen && len(result) < 18:
		g.stats.GivenUp++
	case j.step == stepCoverOpen:
		s.id = market.ID(result[2:18])
		g.after(0, s, g.account(g.c.users, g.c.devices[s.device].owner), stepCoverPay, 0)
		return
	case j.step == stepCoverPay:
		acc, step := s.insurer, stepCoverClose
		if g.chance(100) {
			acc, step = g.account(g.c.gateways, s.device%g.c.gateways.n), stepDamage
		}
		g.after(g.clock()+g.pause(), s, acc, step, 0)
		return
	case j.step == stepDamage:
		x.seq++
	}
	x.busy = false
}
