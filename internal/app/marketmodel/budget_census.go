// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism sums do not depend on the order, and candidates for pruning are sorted

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// The bytes that objects count against the state budget; see docs/reference/ledger-rules.md.
const (
	accountSize = 512
	modelSize   = 512
	deviceSize  = 1280
	readingSize = 32
	topicSize   = 320
	linkSize    = 320
	featureSize = 256
	grantSize   = 512
	anchorSize  = 320
	auctionSize = 704
	bidSize     = 256
	channelSize = 576
	serviceSize = 1024
	offerSize   = 640
	verdictSize = 384
	seatSize    = 8
	voteSize    = 320
	beaconSize  = 192
	enclaveSize = 256
	packetSize  = 320
	parcelSize  = 640
	eventSize   = 448
	escrowSize  = 576
	sessionSize = 704
	slotSize    = 576
	orderSize   = 256
	policySize  = 576
)

// These kinds break ties between objects that ended at the same time.
const (
	kindGrant = 0x40 + iota
	kindAnchor
	kindEvent
	kindLink
	kindParcel
	// retired is added to the kind of an expiry that only records when its object ended.
	retired market.ExpiryKind = 0x80
)

type anchorKey struct{ gateway, slot uint64 }

// link is one transfer of a device.
type link struct{ to, time uint64 }

func (c *census) add(acct, bytes uint64) {
	c.used += bytes
	c.byAccount[acct] += bytes
}

func (c *census) addIf(isLive bool, acct, bytes uint64) {
	if isLive {
		c.add(acct, bytes)
	}
}

func (c *census) addHistory(p prunable) {
	c.add(p.account, p.bytes)
	c.history = append(c.history, p)
}

// takeCensus counts every object.
func (l *Ledger) takeCensus() *census {
	c := &census{byAccount: make(map[uint64]uint64)}
	c.used = uint64(len(l.accounts))*accountSize + uint64(len(l.enclaveCounters))*enclaveSize
	for _, p := range l.peers {
		c.used += uint64(len(p.unackedPackets)) * packetSize
	}
	l.countRegistry(c)
	l.countLiveObjects(c)
	for _, v := range l.parcels {
		l.countParcel(c, v)
	}
	for e := range l.expiryQueue {
		l.countEndedObject(c, e)
	}
	slices.SortFunc(c.history, comparePrunable)
	slices.SortFunc(c.retained, comparePrunable)
	return c
}

func (l *Ledger) countParcel(c *census, v *parcel) {
	escrow := l.shipments[v.id]
	isLocked := escrow != nil && escrow.state == market.ShipmentLocked
	c.add(v.custodian, parcelSize)
	for i, e := range v.events {
		if isLocked && i+1024 >= len(v.events) {
			c.add(e.party, eventSize)
			continue
		}
		number := v.prunedEventCount + uint64(i)
		c.addHistory(prunable{e.time, e.party, number, kindEvent, v.id, eventSize, func() { l.dropOldestEvent(v) }})
	}
	if len(v.events) > 0 {
		return
	}
	c.retained = append(c.retained, prunable{v.idleSince, v.custodian, 0, kindParcel, v.id, parcelSize, func() {
		if isLocked {
			v.idleSince = max(l.now+1, escrow.terms.Deadline)
		} else {
			delete(l.parcels, v.id)
		}
	}})
}

func (l *Ledger) countRegistry(c *census) {
	for _, maker := range l.makerByModel {
		c.add(maker, modelSize)
	}
	for _, t := range l.topics {
		c.add(l.devices[t.Device].owner, topicSize)
	}
	for _, d := range l.devices {
		c.add(d.owner, deviceSize+l.currentParam(market.ReadingsKept)*readingSize)
		for _, f := range d.features {
			c.addIf(f.Granted != 0, d.maker, featureSize)
			c.addIf(f.Granted == 0, d.owner, featureSize)
		}
		for hop := d.prunedLinkCount; hop < len(d.links); hop++ {
			if hop+16 >= len(d.links) {
				c.add(d.links[hop].to, linkSize)
				continue
			}
			prune := func() { d.prunedLinkCount++ }
			c.addHistory(prunable{d.links[hop+16].time, d.links[hop].to, uint64(hop), kindLink, d.id, linkSize, prune})
		}
	}
	for k, g := range l.grants {
		if g.end > l.now {
			c.add(k.consumer, grantSize)
			continue
		}
		c.addHistory(prunable{g.end, k.consumer, 0, kindGrant, k.object, grantSize, func() { delete(l.grants, k) }})
	}
	for k, time := range l.anchorTimes {
		prune := func() { delete(l.anchorTimes, k) }
		c.addHistory(prunable{time, k.gateway, k.slot, kindAnchor, market.ID{}, anchorSize, prune})
	}
}

func (l *Ledger) countLiveObjects(c *census) {
	for _, a := range l.auctions {
		c.addIf(a.isLive(), a.requester, auctionSize+grantSize)
		for bidder := range a.bids {
			c.addIf(a.isLive(), bidder, bidSize)
		}
	}
	for _, v := range l.channels {
		c.addIf(v.state != market.ChannelClosed, v.payer, channelSize)
	}
	for _, v := range l.services {
		c.addIf(v.state != market.ServiceEnded, v.client, l.runningServiceSize(v))
		for provider := range v.offers {
			c.add(provider, offerSize)
		}
	}
	for _, s := range l.shipments {
		c.addIf(s.state == market.ShipmentLocked, s.buyer, escrowSize+parcelSize+19*eventSize)
	}
	for _, s := range l.sessions {
		c.addIf(s.isLive(), s.driver, sessionSize)
	}
	for _, s := range l.slots {
		c.add(s.operator, slotSize)
		for trader := range s.traders {
			c.add(trader, orderSize)
		}
	}
	for _, p := range l.policies {
		c.addIf(p.isLive(), p.insurer, policySize)
	}
}

func (l *Ledger) epochSize(v *service) uint64 {
	if v.terms.Mechanism == market.Voting {
		return verdictSize + anchorSize + l.paramAt(market.PanelSize, v.openPosition)*seatSize
	}
	return verdictSize + anchorSize
}

func (l *Ledger) runningServiceSize(v *service) uint64 {
	epochs, panel := uint64(v.terms.Epochs), l.paramAt(market.PanelSize, v.openPosition)
	unjudged := min(l.paramAt(market.FinalTenths, v.openPosition)/10+2, epochs)
	size := serviceSize + min(64+unjudged, epochs)*l.epochSize(v)
	if v.terms.Mechanism == market.Sampling {
		size += unjudged * beaconSize
	}
	if v.terms.Mechanism == market.Voting {
		voters := max(uint64(len(v.seats)), panel)
		size += unjudged*voters*voteSize + (64+unjudged)*(voters-panel)*seatSize
	}
	return size
}

// countEndedObject counts the object of an expiry, if the expiry's action is to prune it.
func (l *Ledger) countEndedObject(c *census, e expiry) {
	p := prunable{ended: e.deadline, number: e.deadline, kind: uint8(e.kind), id: e.id}
	p.prune = func() { l.pruneEnded(e) }
	if e.kind&retired == 0 {
		retention := l.budget.shortestRetention
		if a := l.auctions[e.id]; e.kind == market.ExpirePrune && a != nil && len(a.bids) > 0 {
			retention = min(retention, bidRetentionMS)
		}
		p.ended = min(e.deadline-min(e.deadline, retention), l.budget.time)
	}
	add := func(hasEnded bool, acct, bytes uint64) {
		c.addIf(hasEnded && p.ended > l.now, acct, bytes) // a service that still holds stake
		if hasEnded && p.ended <= l.now {
			p.account, p.bytes = acct, bytes
			c.addHistory(p)
		}
	}
	switch e.kind &^ retired {
	case market.ExpirePrune:
		if v := l.channels[e.id]; v != nil {
			add(true, v.payer, channelSize)
		}
		if a := l.auctions[e.id]; a != nil {
			add(true, a.requester, auctionSize+uint64(len(a.bids))*bidSize)
		}
		if v := l.services[e.id]; v != nil {
			add(true, v.client, serviceSize+uint64(min(v.epoch, 64))*l.epochSize(v))
		}
	case market.ExpireSession:
		add(!l.sessions[e.id].isLive(), l.sessions[e.id].driver, sessionSize)
	case market.ExpirePurchaseOrder:
		add(l.shipments[e.id].state != market.ShipmentLocked, l.shipments[e.id].buyer, escrowSize)
	case market.ExpireCover:
		add(!l.policies[e.id].isLive(), l.policies[e.id].insurer, policySize)
	case market.ExpireSlot:
		if s := l.slots[e.id]; s.state == market.SlotArchived && len(s.traders) == 0 {
			c.retained = append(c.retained, p)
		}
	}
}

// pruneEnded deletes the object of an expiry, unless locked money still depends on the object.
func (l *Ledger) pruneEnded(e expiry) {
	delete(l.expiryQueue, e)
	kind := e.kind &^ retired
	v := l.services[e.id]
	switch {
	case kind == market.ExpirePrune && v != nil && len(v.offers) > 0:
		l.scheduleExpiry(max(l.now+1, l.lastStakeRelease(v)), kind|retired, e.id)
	case kind == market.ExpirePrune:
		delete(l.auctions, e.id)
		delete(l.channels, e.id)
		delete(l.services, e.id)
	default:
		l.expire(expiry{e.deadline, kind, e.id})
	}
}

// schedulePruning schedules the pruning of an object that ends now. With a budget, it only records the end.
func (l *Ledger) schedulePruning(deadline uint64, kind market.ExpiryKind, id market.ID) {
	if l.budget.hasStarted {
		deadline, kind = l.now, kind|retired
	}
	l.scheduleExpiry(deadline, kind, id)
}

// cancelAllExpiries removes an object's expiries of one kind, whether or not they are retired.
func (l *Ledger) cancelAllExpiries(kind market.ExpiryKind, id market.ID) {
	for e := range l.expiryQueue {
		if e.kind&^retired == kind && e.id == id {
			delete(l.expiryQueue, e)
		}
	}
}
