// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// insurancePolicy is an insurance policy on a device. An insurer offers it, and the device's owner pays for it. The
// policy is then closed or, in one case out of ten, paid out because a reading reaches its threshold.
type insurancePolicy struct {
	id      market.ID
	device  int
	insurer *account
}

const (
	stepCoverOpen uint8 = iota
	stepCoverPay
	stepCoverClose
	stepReportDamage
)

// damageReadingUnit is the unit of the readings that trigger a payout.
const damageReadingUnit = 2

func (g *Generator) startInsurance() bool {
	insurer := g.findIdleAccount(g.shard.users, g.uniform(g.shard.users.n))
	d := g.drawIdleDevice()
	if insurer < 0 || d < 0 {
		return false
	}
	g.readingCursors[d].busy = true
	s := &insurancePolicy{device: d, insurer: g.account(g.shard.users, insurer)}
	g.schedule(0, s, s.insurer, stepCoverOpen, 0)
	return true
}

func (s *insurancePolicy) buildPayload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	d := &g.shard.devices[s.device]
	switch step {
	case stepCoverOpen:
		return &market.CoverOpen{
			Insured: g.shard.accountID(g.shard.users, d.owner), Device: d.id, Unit: damageReadingUnit, Threshold: 1, Sum: 1_000, MinutePrice: 10,
			Gateway: g.w.zeroBeforeV5(g.shard.gatewayOf(s.device)),
		}, nil
	case stepCoverPay:
		return &market.CoverPay{Cover: s.id, Minutes: uint32(1 + 4*g.windowMS()/60_000)}, nil
	case stepCoverClose:
		return &market.CoverClose{Cover: s.id}, nil
	}
	x := &g.readingCursors[s.device]
	x.timeMS = max(x.timeMS+1, uint64(max(g.clockMS()-g.ledgerLagMS(), 0)))
	return &market.ReadingAppend{Device: d.id, Seq: x.seq + 1, Time: x.timeMS, Value: 1, Unit: damageReadingUnit}, nil
}

func (s *insurancePolicy) onResult(g *Generator, j *job, code market.Code, result []byte) {
	x := &g.readingCursors[s.device]
	switch {
	case code != market.OK || j.step == stepCoverOpen && len(result) < 18:
		g.stats.GivenUp++
	case j.step == stepCoverOpen:
		s.id = market.ID(result[2:18])
		g.schedule(0, s, g.account(g.shard.users, g.shard.devices[s.device].owner), stepCoverPay, 0)
		return
	case j.step == stepCoverPay:
		acc, step := s.insurer, stepCoverClose
		if g.chance(100) {
			acc, step = g.account(g.shard.gateways, s.device%g.shard.gateways.n), stepReportDamage
		}
		g.schedule(g.clockMS()+g.randomDelayMS(), s, acc, step, 0)
		return
	case j.step == stepReportDamage:
		x.seq++
	}
	x.busy = false
}
