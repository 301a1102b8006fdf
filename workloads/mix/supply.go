// SPDX-License-Identifier: Apache-2.0

package mix

import "github.com/edgebft/edgebft/workloads/market"

// supplySessionsPerCycle is the length of the repeating cycle of supply chain sessions. One session per cycle is a paid
// shipment with an escrow and three events; its shipping and receiving events update the escrow. Each other session
// records a single event.
const supplySessionsPerCycle = 97

// maxTempTenthsC is the temperature limit of a paid shipment, in tenths of °C.
const maxTempTenthsC = 80

// pallet is a parcel that circulates between sites indefinitely, so that the ledger does not grow. Each site is
// represented by a user's account. Pallet i has the ID of device i.
type pallet struct {
	custodian, receiver uint64 // accounts; both are 0 before commissioning, and receiver is 0 unless in transit
	escrowPrunedAt      int64  // ledger time by which the pallet's last escrow has been pruned
	busy                bool
}

// shipment is a pallet's next event or, with an escrow, its whole trip to the next site.
type shipment struct {
	palletIndex int
	hasEscrow   bool
	nextSite    uint64 // the next site
}

// stepEscrow creates a shipment's escrow. All other steps of a shipment are market.BizStep values.
const stepEscrow uint8 = 0

// siteAccount returns the generator's state for the site (a user) with the given account handle.
func (g *Generator) siteAccount(account uint64) *account {
	return &g.accounts[account-g.shard.firstAccount]
}

// startSupplyChainSession starts a session on a popular pallet or, if that pallet is unavailable, on one of the next
// few.
func (g *Generator) startSupplyChainSession() bool {
	if len(g.pallets) == 0 {
		return false
	}
	users, past := g.shard.users, g.clockMS()-g.ledgerLagMS()
	paid, first := *g.stats.sessionCounter(Supply)%supplySessionsPerCycle == supplySessionsPerCycle-1, g.shard.stationZipf.Key(g.r.Uint64())
	site := g.uniform(users.n)
	for i := range 256 {
		s := shipment{palletIndex: (first + i) % len(g.pallets), hasEscrow: paid &&
			i < 192, nextSite: g.shard.accountID(users, (site+i)%users.n)}
		x := &g.pallets[s.palletIndex]
		step, sender := market.Shipping, x.custodian
		switch {
		case x.busy || s.nextSite == x.custodian:
			continue
		case s.hasEscrow:
			if x.custodian == 0 || x.receiver != 0 || x.escrowPrunedAt > max(past, 0) {
				continue
			}
			step, sender = market.BizStep(stepEscrow), s.nextSite
		case x.custodian == 0:
			step, sender = market.Commissioning, s.nextSite
		case g.chance(500):
			step = market.SensorReporting
		case x.receiver != 0:
			step, sender = market.Receiving, x.receiver
		}
		if a := g.siteAccount(sender); len(a.waitingJobs) == 0 {
			x.busy = true
			g.schedule(0, new(s), a, uint8(step), 0)
			return true
		}
	}
	return false
}

func (s *shipment) buildPayload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	id, x, now := g.shard.devices[s.palletIndex].id, &g.pallets[s.palletIndex], g.clockMS()
	if step == stepEscrow {
		deadline := now + 100*g.windowMS()
		x.escrowPrunedAt = deadline + g.cfg.retentionMS() + g.ledgerLagMS()
		return &market.ShipmentEscrow{
			Parcel: id, Consignee: s.nextSite, Amount: 5_000, Deadline: uint64(deadline), MaxTemp: maxTempTenthsC, PenaltyBps: 2_000,
			Payee: g.w.zeroBeforeV5(x.custodian),
		}, nil
	}
	p := &market.EpcisAnchor{
		EventType: market.ObjectEvent, Action: market.ActionObserve, BizStep: market.BizStep(step), Parent: id,
		EpcRoot: deriveSalt(g.firstUserSeed(), id, 0), EpcCount: 48, EventTime: uint64(now), ZoneMin: 60,
	}
	sender := x.custodian
	switch p.BizStep {
	case market.Commissioning:
		p.Action, sender = market.ActionAdd, s.nextSite
	case market.Shipping:
		p.ReadPoint = s.nextSite
	case market.SensorReporting: // one reading in twenty is too warm
		p.Disposition = uint16(market.TempOffset + maxTempTenthsC - 37 + g.uniform(40))
	default:
		sender = x.receiver
	}
	w := &g.siteAccount(sender).wallet
	p.EventHash = deriveSalt(w.Seed, id, w.Nonce) // the nonce makes the hash unique across runs
	return p, nil
}

func (s *shipment) onResult(g *Generator, j *job, code market.Code, _ []byte) {
	x := &g.pallets[s.palletIndex]
	if code != market.OK {
		g.stats.GivenUp++
		x.busy = false
		return
	}
	step := market.BizStep(j.step)
	switch step {
	case market.Commissioning:
		x.custodian = s.nextSite
	case market.Shipping:
		x.receiver = s.nextSite
	case market.Receiving:
		x.custodian, x.receiver = x.receiver, 0
	}
	switch {
	case !s.hasEscrow:
		x.busy = false
	case step == market.Receiving:
		x.busy, x.escrowPrunedAt = false, g.clockMS()+g.cfg.retentionMS()
	case step == market.SensorReporting:
		g.schedule(0, s, g.siteAccount(x.receiver), uint8(market.Receiving), 0)
	default:
		g.schedule(0, s, g.siteAccount(x.custodian), uint8(max(step+1, market.Shipping)), 0)
	}
}
