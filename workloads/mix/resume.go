// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// resumeState is the ledger state that earlier runs of the workload left behind for one shard's accounts and devices.
// The zero value is the genesis state.
type resumeState struct {
	nonces         []uint64        // by account of the population
	readingCursors []readingCursor // by device
	hasAuction     []bool          // indexed by device
	channelSettled []bool          // by channel
	settledEpochs  []uint32        // the number of settled epochs of each audited service
	stations       []station
	pallets        []pallet
}

// Due returns a query that checks whether the ledger has caught up with the given clock, or nil if the mix has no
// time-driven state.
//
// Ledger time stops between loads. When ledger time resumes, the ends of all missed epochs wait in the ledger's expiry
// queue, and each tick processes only some of them. Until all are processed, the ledger rejects votes and reports on
// current epochs. The queue is processed in time order, so it is enough to query one service. A tier 2 mix without
// services only waits for the first tick.
func (w *World) Due(clock func() protocols.Time) []market.Question {
	var id market.ID
	switch k := &w.shards[0]; {
	case len(k.services) > 0:
		id = k.services[0]
	case len(k.auditedServices) > 0:
		id = k.auditedServices[0]
	case w.cfg.hasTier2():
		return []market.Question{market.Ask(market.QueryClock, func(c *market.Clock) error { return w.checkCaughtUp(clock(), c.Now) })}
	default:
		return nil
	}
	return []market.Question{market.Ask(market.QueryService, func(v *market.Service) error {
		if v.State == market.ServiceEnded || v.Epoch == v.Epochs {
			return nil
		}
		return w.checkCaughtUp(clock(), v.NextEdge)
	}, id)}
}

// checkCaughtUp returns an error if the wall clock is more than two ticks ahead of the given ledger time.
func (w *World) checkCaughtUp(clock protocols.Time, ms uint64) error {
	if late := clock.Sub(w.cfg.Origin) - time.Duration(ms)*time.Millisecond; late > 2*w.cfg.Tick {
		return &market.Behind{By: late}
	}
	return nil
}

// Questions returns the queries that read the state of a previously used ledger, so that new generators can continue
// from that state. Without the answers, generators would reuse nonces, slots and sequence numbers, and the ledger would
// reject nearly everything.
//
// There is one query for each account of the shard, and for each device, channel, service or pallet whose state matters
// to the mix.
func (w *World) Questions() []market.Question {
	k := &w.shards[w.cfg.Shard]
	w.resumeFrom = &resumeState{nonces: make([]uint64, k.accountCount())}
	p := w.resumeFrom
	var list []market.Question
	for i := range p.nonces {
		list = append(list, market.Ask(market.QueryAccount, func(a *market.Account) error {
			p.nonces[i] = a.Nonce
			return nil
		}, k.firstAccount+uint64(i)))
	}
	if w.cfg.hasFamily(Reading) || w.cfg.hasFamily(Cover) || w.cfg.hasLingeringAuctions() {
		p.readingCursors, p.hasAuction = make([]readingCursor, len(k.devices)), make([]bool, len(k.devices))
		for i, d := range k.devices {
			list = append(list, market.Ask(market.QueryDevice, func(d *market.Device) error {
				p.readingCursors[i], p.hasAuction[i] = readingCursor{seq: d.ReadSeq, timeMS: d.ReadTime}, d.LiveAuction != market.ID{}
				return nil
			}, d.id))
		}
	}
	if w.cfg.Weights[Uptime] > 0 {
		p.settledEpochs = make([]uint32, len(k.auditedServices))
		for i, id := range k.auditedServices {
			list = append(list, market.Ask(market.QueryService, func(v *market.Service) error {
				p.settledEpochs[i] = v.Judged
				return nil
			}, id))
		}
	}
	if w.cfg.Weights[Crash] > 0 {
		p.channelSettled = make([]bool, len(k.channels))
		for i, c := range k.channels {
			id := market.ChannelID(w.cluster.Chain, k.accountID(k.users, c.payer), k.accountID(k.users, c.payee), 0)
			list = append(list, market.Ask(market.QueryChannel, func(c *market.Channel) error {
				p.channelSettled[i] = c.State != market.ChannelOpened
				return nil
			}, id))
		}
	}
	if w.cfg.hasFamily(Charging) {
		p.stations = make([]station, len(k.devices))
		for i, d := range k.devices {
			list = append(list, market.Ask(market.QueryTariff, func(t *market.Tariff) error {
				p.stations[i].tariffChanges = t.Revision - 1
				return nil
			}, d.id))
		}
	}
	if w.cfg.hasFamily(Supply) {
		p.pallets = make([]pallet, len(k.devices))
		for i, d := range k.devices {
			list = append(list, allowMissing(market.Ask(market.QueryParcel, func(v *market.Parcel) error {
				p.pallets[i].custodian, p.pallets[i].receiver = v.Custodian, v.Receiver
				return nil
			}, d.id)), allowMissing(market.Ask(market.QueryShipment, func(v *market.Shipment) error {
				if p.pallets[i].escrowPrunedAt = int64(v.Due); v.State == market.ShipmentLocked {
					p.pallets[i].escrowPrunedAt += w.cfg.retentionMS() + w.cfg.Tick.Milliseconds()
				}
				return nil
			}, d.id)))
		}
	}
	return list
}

// allowMissing wraps a query so that a missing record is not an error.
func allowMissing(q market.Question) market.Question {
	return market.Question{Op: q.Op, Answer: func(result []byte) error {
		if a, err := market.DecodeAnswer(result); err == nil && !a.Found {
			return nil
		}
		return q.Answer(result)
	}}
}

// hasLingeringAuctions reports whether this mix can leave unfinished auctions that block their devices far into the
// next run. If it returns false, unfinished auctions end within a few ticks, or are too few to matter.
func (c *Config) hasLingeringAuctions() bool {
	return c.Weights[English] > 0 || c.Weights[Auction] > 0 && c.Explicit
}

// accountCount returns the number of accounts in the shard.
func (k *population) accountCount() (n int) {
	for _, g := range k.groups() {
		n += g.n
	}
	return n
}

// resume lets a new generator continue from the ledger state that an earlier run left behind.
func (g *Generator) resume(p *resumeState) {
	for i := range g.accounts {
		g.accounts[i].wallet.Nonce = p.nonces[i]
	}
	copy(g.readingCursors, p.readingCursors)
	if g.cfg.hasLingeringAuctions() {
		g.excludeAuctionedDevices(p.hasAuction)
	}
	copy(g.isChannelSettling, p.channelSettled)
	copy(g.stations, p.stations)
	copy(g.pallets, p.pallets)
	// New slot and device numbers must exceed all numbers that earlier runs used. Derive them from the account's nonce,
	// which increased whenever a number was used. One run uses fewer than maxSlotsPerRun slots per site.
	const maxSlotsPerRun = 1 << 20
	for i := range g.lastAnchorSlots {
		g.lastAnchorSlots[i] = g.account(g.shard.gateways, i).wallet.Nonce * maxSlotsPerRun
	}
	for i := range g.shard.oems.n {
		g.devicesFromEarlierRuns += g.account(g.shard.oems, i).wallet.Nonce
	}
	for i := 0; g.cfg.Stories && i < g.shard.users.n; i++ { // owners register devices too
		g.devicesFromEarlierRuns += g.account(g.shard.users, i).wallet.Nonce
	}
}

// excludeAuctionedDevices marks each device that has an open auction as unavailable. It also spreads these devices
// evenly over the popularity ranks, because they would otherwise fill the top ranks. The search for a free device tries
// only a few neighbouring ranks, and would fail if they were all unavailable.
func (g *Generator) excludeAuctionedDevices(live []bool) {
	var taken, free []device
	for i, d := range g.devices {
		switch {
		case !live[i]:
			free = append(free, d)
			continue
		case g.cfg.Explicit: // the device stays busy, because the run that would have closed its auction has ended
			d.busy = true
		default:
			d.freeAt = g.clockMS() + (englishAuctionTicks+englishMaxExtensionTicks)*g.tickMS + g.ledgerLagMS()
		}
		taken = append(taken, d)
	}
	n, t := len(g.devices), len(taken)
	for i := range g.devices {
		from := &free
		if (i+1)*t/n > i*t/n {
			from = &taken
		}
		g.devices[i], *from = (*from)[0], (*from)[1:]
	}
}
