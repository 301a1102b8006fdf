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

// expiry is an entry of the expiry queue: an action that is due at a deadline.
type expiry struct {
	deadline uint64
	kind     market.ExpiryKind
	id       market.ID
}

func (l *Ledger) scheduleExpiry(deadline uint64, kind market.ExpiryKind, id market.ID) {
	l.expiryQueue[expiry{deadline, kind, id}] = true
}

func (l *Ledger) cancelExpiry(deadline uint64, kind market.ExpiryKind, id market.ID) {
	delete(l.expiryQueue, expiry{deadline, kind, id})
}

// nextExpiry returns the entry with the earliest deadline. Ties are broken by kind, then by ID.
func (l *Ledger) nextExpiry() (e expiry, ok bool) {
	all := slices.SortedFunc(maps.Keys(l.expiryQueue), func(a, b expiry) int {
		return cmp.Or(cmp.Compare(a.deadline, b.deadline), cmp.Compare(a.kind, b.kind), compareIDs(a.id, b.id))
	})
	i := slices.IndexFunc(all, func(e expiry) bool { return e.kind&retired == 0 })
	if i < 0 {
		return e, false
	}
	return all[i], true
}

// clockTick advances ledger time according to a quorum of clock reports, and handles the expiries that are then due.
func (l *Ledger) clockTick(p *market.ClockTick) market.Code {
	var times []uint64
	for _, r := range p.Reports {
		if int(r.Replica) < len(l.replicaAccounts) && l.verify(protocols.SigCheck{
			Key: l.accounts[l.replicaAccounts[r.Replica]].firstKey, Message: encodeFields("BFTMKT/clock/v1", l.ownChainID, l.tx.Nonce, r.Time), Signature: slices.Clone(r.Sig[:]),
		}) {
			times = append(times, r.Time)
		}
	}
	slices.Sort(times)
	need, at := 2*l.f+1, (len(times)-1)/2
	if l.usesMinClockReport {
		need, at = l.f+1, 0
	}
	if len(times) < need {
		return market.ErrClockQuorum
	}
	// A quorum of clocks that are all more than five seconds behind have been set back. No time passes in such a tick.
	if l.rulesVersion >= 8 && l.currentParam(market.MaxTickMS) != 0 && satAdd(slices.Max(times), 5000) < l.wallClockMS {
		l.wallClockMS, l.possibleClockLagMS, l.tickNumber, l.clocksWereSetBack = times[at], 0, l.tx.Nonce, true
		return market.OK
	}
	if times[at] <= l.wallClockMS {
		return market.ErrClockNotAhead
	}
	passed, saved := times[at]-l.wallClockMS, uint64(0)
	// cap the step; any excess counts as an outage
	if limit := l.currentParam(market.MaxTickMS); l.rulesVersion >= 6 && limit != 0 {
		limit = satAdd(max(limit, 2*l.currentParam(market.TickPeriod)), satAdd(l.possibleClockLagMS, min(p.IdleMS, l.currentParam(market.IdleTickMS))))
		passed = min(passed, limit)
		if l.usesMinClockReport && limit != market.Forever {
			saved = min(limit-passed, times[l.f]-times[0])
		}
	}
	l.now, l.wallClockMS, l.possibleClockLagMS, l.tickNumber = l.now+passed, times[at], saved, l.tx.Nonce
	for range l.currentParam(market.ExpiryBatch) {
		e, ok := l.nextExpiry()
		if !ok || e.deadline > l.now {
			break
		}
		delete(l.expiryQueue, e)
		l.expire(e)
	}
	l.pruneAfterTick()
	return market.OK
}

// expire runs the action of an expiry entry that is due. A transaction that ends an object early removes the object's
// entry from the queue, so expire is never called for that entry.
func (l *Ledger) expire(e expiry) {
	switch e.kind {
	case market.ExpireAuctionClose:
		l.closeBidding(l.auctions[e.id])
	case market.ExpirePay:
		l.forfeitBond(l.auctions[e.id])
	case market.ExpireKey:
		l.cancelAward(l.auctions[e.id])
	case market.ExpireVerdict:
		l.expireVerdict(l.services[e.id], e.deadline)
	case market.ExpireServiceEpoch:
		l.advanceEpoch(l.services[e.id], e.deadline)
	case market.ExpireChannelSettle:
		l.settleChannel(l.channels[e.id], 0)
	case market.ExpireUnbonding:
		if v := l.services[e.id]; v != nil {
			l.releaseStakes(v, e.deadline)
		} else if a := l.accounts[binary.BigEndian.Uint64(e.id[8:])]; a != nil { // else the service was pruned
			l.payOutUnbondedStake(a)
		}
	case market.ExpireBeaconEpoch:
		l.endBeaconEpoch(e.deadline)
	case market.ExpireRekey:
		l.applyPendingKey(l.accounts[binary.BigEndian.Uint64(e.id[8:])])
	case market.ExpireSession:
		l.expireSession(l.sessions[e.id])
	case market.ExpireSlot:
		l.expireSlot(l.slots[e.id])
	case market.ExpirePurchaseOrder:
		l.expireShipment(l.shipments[e.id])
	case market.ExpireParcel:
		l.parcels[e.id].idleSince = e.deadline
		l.pruneEvents(l.parcels[e.id])
	case market.ExpireCover:
		l.expirePolicy(l.policies[e.id])
	case market.ExpirePrune:
		if a := l.auctions[e.id]; a != nil {
			l.pruneAuction(a)
		}
		delete(l.channels, e.id)
		delete(l.services, e.id)
	}
}

// beacon is the state of the public randomness beacon.
type beacon struct {
	epoch   uint32
	value   market.Hash
	commits map[beaconCommitmentKey]market.Hash
	reveals map[uint16]market.Hash // values revealed in this epoch, by replica
}

// beaconCommitmentKey identifies a replica's beacon commitment for an epoch.
type beaconCommitmentKey struct {
	replica uint16
	epoch   uint32
}

func (l *Ledger) beaconReveal(p *market.BeaconReveal) market.Code {
	i := slices.Index(l.replicaAccounts, l.tx.Sender)
	b := &l.beacon
	switch {
	case i < 0:
		return market.ErrRole
	case p.Epoch != b.epoch:
		return market.ErrBeaconEpoch
	}
	r := uint16(i)
	promised, committed := b.commits[beaconCommitmentKey{r, b.epoch}]
	_, again := b.commits[beaconCommitmentKey{r, b.epoch + 1}]
	opens := p.Reveal == market.Hash{} // a replica that has made no commitment must reveal the zero hash
	if committed {
		opens = hash("BFTMKT/beacon/v1", l.ownChainID, b.epoch, r, p.Reveal) == promised
	}
	if again || !opens {
		return market.ErrBeaconReveal
	}
	b.commits[beaconCommitmentKey{r, b.epoch + 1}] = p.CommitNext
	if !committed {
		return market.OK
	}
	b.reveals[r] = p.Reveal
	if len(b.reveals) == l.f+1 {
		var all []byte
		for _, r := range slices.Sorted(maps.Keys(b.reveals)) {
			all = append(all, encodeFields("", b.reveals[r])...)
		}
		b.value = hash("", all)
	}
	return market.OK
}

// endBeaconEpoch ends a beacon epoch, or several if the clock has jumped past them, and distributes the fees to the
// validators.
func (l *Ledger) endBeaconEpoch(deadline uint64) {
	length := l.currentParam(market.BeaconEpoch)
	passed := (l.now-deadline)/length + 1
	l.beacon.epoch += uint32(passed)
	clear(l.beacon.reveals)
	l.scheduleExpiry(satAdd(deadline, mulDiv(length, passed, 1)), market.ExpireBeaconEpoch, market.ID{})
	if n := uint64(len(l.replicaAccounts)); n > 0 {
		for _, r := range l.replicaAccounts {
			l.accounts[r].balance += l.fees / n
		}
		l.treasury += l.fees % n
		l.fees = 0
	}
}
