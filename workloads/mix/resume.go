// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// resumeState is a shard's ledger state after earlier loads. The zero value is genesis.
type resumeState struct {
	nonces   []uint64 // by account of the population
	series   []series // by device
	live     []bool   // by device: it has an auction
	settled  []bool   // by channel
	judged   []uint32 // by watched service: epochs below this one are settled
	stations []station
	pallets  []pallet
}

// Due returns a query that checks whether the ledger has caught up with clock, or nil if the mix has no time-driven
// state. Ledger time stops between loads. When it resumes, the ends of all missed epochs wait in the ledger's queue,
// and each tick processes only some of them. Until they are done, the ledger rejects votes and reports on current
// epochs. The queue is processed in time order, so a single service shows its progress. Without services, tier 2 waits
// for the first tick.
func (w *World) Due(clock func() protocols.Time) []market.Question {
	var id market.ID
	switch k := &w.shards[0]; {
	case len(k.services) > 0:
		id = k.services[0]
	case len(k.watched) > 0:
		id = k.watched[0]
	case w.cfg.tier2():
		return []market.Question{market.Ask(market.QueryClock, func(c *market.Clock) error { return w.behind(clock(), c.Now) })}
	default:
		return nil
	}
	return []market.Question{market.Ask(market.QueryService, func(v *market.Service) error {
		if v.State == market.ServiceEnded || v.Epoch == v.Epochs {
			return nil
		}
		return w.behind(clock(), v.NextEdge)
	}, id)}
}

// behind returns an error if the wall clock is more than two ticks past a time of the ledger.
func (w *World) behind(clock protocols.Time, ms uint64) error {
	if late := clock.Sub(w.cfg.Origin) - time.Duration(ms)*time.Millisecond; late > 2*w.cfg.Tick {
		return &market.Behind{By: late}
	}
	return nil
}

// Questions returns the queries for a ledger that was loaded before, so that new generators continue from its
// state: otherwise they repeat nonces, slots and sequence numbers, and nearly everything is refused. There is
// one query for each account of the shard, and for each device, channel, service or pallet whose state matters to the
// mix.
func (w *World) Questions() []market.Question {
	k := &w.shards[w.cfg.Shard]
	w.past = &resumeState{nonces: make([]uint64, k.accounts())}
	p := w.past
	var list []market.Question
	for i := range p.nonces {
		list = append(list, market.Ask(market.QueryAccount, func(a *market.Account) error {
			p.nonces[i] = a.Nonce
			return nil
		}, k.first+uint64(i)))
	}
	if w.cfg.has(Reading) || w.cfg.has(Cover) || w.cfg.lingering() {
		p.series, p.live = make([]series, len(k.devices)), make([]bool, len(k.devices))
		for i, d := range k.devices {
			list = append(list, market.Ask(market.QueryDevice, func(d *market.Device) error {
				p.series[i], p.live[i] = series{seq: d.ReadSeq, time: d.ReadTime}, d.LiveAuction != market.ID{}
				return nil
			}, d.id))
		}
	}
	if w.cfg.Weights[Uptime] > 0 {
		p.judged = make([]uint32, len(k.watched))
		for i, id := range k.watched {
			list = append(list, market.Ask(market.QueryService, func(v *market.Service) error {
				p.judged[i] = v.Judged
				return nil
			}, id))
		}
	}
	if w.cfg.Weights[Crash] > 0 {
		p.settled = make([]bool, len(k.channels))
		for i, c := range k.channels {
			id := market.ChannelID(w.cluster.Chain, k.account(k.users, c.payer), k.account(k.users, c.payee), 0)
			list = append(list, market.Ask(market.QueryChannel, func(c *market.Channel) error {
				p.settled[i] = c.State != market.ChannelOpened
				return nil
			}, id))
		}
	}
	if w.cfg.has(Charging) {
		p.stations = make([]station, len(k.devices))
		for i, d := range k.devices {
			list = append(list, market.Ask(market.QueryTariff, func(t *market.Tariff) error {
				p.stations[i].changes = t.Revision - 1
				return nil
			}, d.id))
		}
	}
	if w.cfg.has(Supply) {
		p.pallets = make([]pallet, len(k.devices))
		for i, d := range k.devices {
			list = append(list, allowMissing(market.Ask(market.QueryParcel, func(v *market.Parcel) error {
				p.pallets[i].custodian, p.pallets[i].receiver = v.Custodian, v.Receiver
				return nil
			}, d.id)), allowMissing(market.Ask(market.QueryShipment, func(v *market.Shipment) error {
				if p.pallets[i].prunedAt = int64(v.Due); v.State == market.ShipmentLocked {
					p.pallets[i].prunedAt += w.cfg.retention() + w.cfg.Tick.Milliseconds()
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

// lingering reports whether a load's unfinished auctions interfere with the next load for long. In other mixes they end
// within the first ticks, or are too few to matter.
func (c *Config) lingering() bool {
	return c.Weights[English] > 0 || c.Weights[Auction] > 0 && c.Explicit
}

// accounts returns the number of accounts in the shard.
func (k *population) accounts() (n int) {
	for _, g := range k.groups() {
		n += g.n
	}
	return n
}

// resume lets a new generator continue from the state of an earlier load.
func (g *Generator) resume(p *resumeState) {
	for i := range g.accounts {
		g.accounts[i].w.Nonce = p.nonces[i]
	}
	copy(g.series, p.series)
	if g.cfg.lingering() {
		g.avoid(p.live)
	}
	copy(g.settling, p.settled)
	copy(g.stations, p.stations)
	copy(g.pallets, p.pallets)
	// Numbers that the generator chooses itself must start above any that earlier loads used. They are derived from
	// nonces, because using a number has raised the account's nonce. A load uses fewer than slotsOfLoad slots per site.
	const slotsOfLoad = 1 << 20
	for i := range g.slots {
		g.slots[i] = g.account(g.c.gateways, i).w.Nonce * slotsOfLoad
	}
	for i := range g.c.oems.n {
		g.earlierDevices += g.account(g.c.oems, i).w.Nonce
	}
	for i := 0; g.cfg.Stories && i < g.c.users.n; i++ { // owners register devices too
		g.earlierDevices += g.account(g.c.users, i).w.Nonce
	}
}

// avoid excludes the devices that have an auction. It spreads them evenly over the ranks of popularity: they
// were the most popular ones, and the search for a free device tries only a few neighbours.
func (g *Generator) avoid(live []bool) {
	var taken, free []device
	for i, d := range g.devices {
		switch {
		case !live[i]:
			free = append(free, d)
			continue
		case g.cfg.Explicit: // no generator is left that would close it
			d.busy = true
		default:
			d.free = g.clock() + (englishTicks+englishOvertime)*g.tick + g.lag()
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
