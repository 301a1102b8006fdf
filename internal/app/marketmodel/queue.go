// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// expiry is something that has to happen at a time.
type expiry struct {
	deadline uint64
	kind     market.ExpiryKind
	id       market.ID
}

func (l *Ledger) expect(deadline uint64, kind market.ExpiryKind, id market.ID) {
	l.queue[expiry{deadline, kind, id}] = true
}

func (l *Ledger) forget(deadline uint64, kind market.ExpiryKind, id market.ID) {
	delete(l.queue, expiry{deadline, kind, id})
}

// first is the earliest entry; of those with one deadline the one of the least kind, then id.
func (l *Ledger) first() (e expiry, ok bool) {
	all := slices.SortedFunc(maps.Keys(l.queue), func(a, b expiry) int {
		return cmp.Or(cmp.Compare(a.deadline, b.deadline), cmp.Compare(a.kind, b.kind), compare(a.id, b.id))
	})
	if len(all) == 0 {
		return e, false
	}
	return all[0], true
}

// clockTick sets the time that enough replicas vouch for, and handles the entries that are due then.
func (l *Ledger) clockTick(p *market.ClockTick) market.Code {
	var times []uint64
	for _, r := range p.Reports {
		if int(r.Replica) < len(l.replicas) && l.verify(protocols.SigCheck{
			Key: l.accounts[l.replicas[r.Replica]].first, Message: under("BFTMKT/clock/v1", l.chain, l.tx.Nonce, r.Time), Signature: slices.Clone(r.Sig[:]),
		}) {
			times = append(times, r.Time)
		}
	}
	slices.Sort(times)
	need, at := 2*l.f+1, (len(times)-1)/2
	if l.minimum {
		need, at = l.f+1, 0
	}
	if len(times) < need {
		return market.ErrClockQuorum
	}
	if times[at] <= l.wall {
		return market.ErrClockNotAhead
	}
	passed, saved := times[at]-l.wall, uint64(0)
	if limit := l.present(market.MaxTickMS); l.rules >= 6 && limit != 0 { // the excess is an outage
		limit = after(max(limit, 2*l.present(market.TickPeriod)), after(l.saved, min(p.IdleMS, l.present(market.IdleTickMS))))
		passed = min(passed, limit)
		if l.minimum && limit != market.Forever {
			saved = min(limit-passed, times[l.f]-times[0])
		}
	}
	l.now, l.wall, l.saved, l.tick = l.now+passed, times[at], saved, l.tx.Nonce
	for range l.present(market.ExpiryBatch) {
		e, ok := l.first()
		if !ok || e.deadline > l.now {
			break
		}
		delete(l.queue, e)
		l.expire(e)
	}
	return market.OK
}

// expire handles an entry. Objects that a transaction has ended have no entry any more.
func (l *Ledger) expire(e expiry) {
	switch e.kind {
	case market.ExpireAuctionClose:
		l.close(l.auctions[e.id])
	case market.ExpirePay:
		l.breach(l.auctions[e.id])
	case market.ExpireKey:
		l.cancel(l.auctions[e.id])
	case market.ExpireVerdict:
		l.lastCall(l.services[e.id], e.deadline)
	case market.ExpireServiceEpoch:
		l.edge(l.services[e.id], e.deadline)
	case market.ExpireChannelSettle:
		l.settleChannel(l.channels[e.id], 0)
	case market.ExpireUnbonding:
		if v := l.services[e.id]; v != nil {
			l.release(v, e.deadline)
		} else if a := l.accounts[binary.BigEndian.Uint64(e.id[8:])]; a != nil { // else the service was pruned
			l.unbond(a)
		}
	case market.ExpireBeaconEpoch:
		l.beaconEdge(e.deadline)
	case market.ExpireRekey:
		l.takeKey(l.accounts[binary.BigEndian.Uint64(e.id[8:])])
	case market.ExpireSession:
		l.expireSession(l.sessions[e.id])
	case market.ExpireSlot:
		l.expireSlot(l.slots[e.id])
	case market.ExpirePurchaseOrder:
		l.expireShipment(l.shipments[e.id])
	case market.ExpireParcel:
		l.forgetEvents(l.parcels[e.id])
	case market.ExpireCover:
		l.expireCover(l.covers[e.id])
	case market.ExpirePrune:
		if a := l.auctions[e.id]; a != nil {
			l.forgetAuction(a)
		}
		delete(l.channels, e.id)
		delete(l.services, e.id)
	}
}

// beacon is where the public randomness is.
type beacon struct {
	epoch   uint32
	value   market.Hash
	commits map[commitment]market.Hash
	reveals map[uint16]market.Hash // of this epoch
}

// commitment is that of a replica for an epoch.
type commitment struct {
	replica uint16
	epoch   uint32
}

func (l *Ledger) beaconReveal(p *market.BeaconReveal) market.Code {
	i := slices.Index(l.replicas, l.tx.Sender)
	b := &l.beacon
	switch {
	case i < 0:
		return market.ErrRole
	case p.Epoch != b.epoch:
		return market.ErrBeaconEpoch
	}
	r := uint16(i)
	promised, committed := b.commits[commitment{r, b.epoch}]
	_, again := b.commits[commitment{r, b.epoch + 1}]
	opens := p.Reveal == market.Hash{} // without a commitment there is nothing to reveal
	if committed {
		opens = hash("BFTMKT/beacon/v1", l.chain, b.epoch, r, p.Reveal) == promised
	}
	if again || !opens {
		return market.ErrBeaconReveal
	}
	b.commits[commitment{r, b.epoch + 1}] = p.CommitNext
	if !committed {
		return market.OK
	}
	b.reveals[r] = p.Reveal
	if len(b.reveals) == l.f+1 {
		var all []byte
		for _, r := range slices.Sorted(maps.Keys(b.reveals)) {
			all = append(all, under("", b.reveals[r])...)
		}
		b.value = hash("", all)
	}
	return market.OK
}

// beaconEdge ends a beacon epoch, or several that the clock has passed at once, and hands the fees to
// the validators.
func (l *Ledger) beaconEdge(deadline uint64) {
	length := l.present(market.BeaconEpoch)
	passed := (l.now-deadline)/length + 1
	l.beacon.epoch += uint32(passed)
	clear(l.beacon.reveals)
	l.expect(after(deadline, portion(length, passed, 1)), market.ExpireBeaconEpoch, market.ID{})
	if n := uint64(len(l.replicas)); n > 0 {
		for _, r := range l.replicas {
			l.accounts[r].balance += l.fees / n
		}
		l.kitty += l.fees % n
		l.fees = 0
	}
}
