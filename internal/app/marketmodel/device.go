// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

type device struct {
	id              market.ID
	key             market.Key
	rekeyPosition   uint64 // ledger position of the last key change
	model           market.ID
	maker           uint64
	owner           uint64
	ownerChainHead  market.Hash // head of the chain of owners
	links           []link
	prunedLinkCount int
	floorPrice      uint64
	hourlyPrice     uint64 // minimum price per hour
	maxTermMS       uint64 // longest access term in an auction, in ms; 0 for the default
	minBiddingMS    uint64 // minimum bidding time in ms; 0 for the default
	gateway         uint64
	metadata        metadata
	isCheckedIn     bool
	revoked         bool
	liveAuction     market.ID // the live auction, if any
	readingCount    uint64
	lastReadingAt   uint64
	firmware        market.Firmware
	features        map[uint16]market.Feature
	tariff          market.Tariff // revision 0 means that no tariff is set
}

// metadata is the published description of a device.
type metadata struct {
	descriptionHash market.Hash
	lat, lon        int32
	capabilities    uint32
	attrs           []market.Attr
}

func (l *Ledger) modelPut(p *market.ModelPut) market.Code {
	if !l.sender().hasRole(market.OEM) {
		return market.ErrRole
	}
	if oem, known := l.makerByModel[p.Model]; known && oem != l.tx.Sender {
		return market.ErrModel
	}
	l.makerByModel[p.Model] = l.tx.Sender
	return market.OK
}

func (l *Ledger) deviceRegister(p *market.DeviceRegister) market.Code {
	oem, known := l.makerByModel[p.Model]
	id := deriveID("", p.DeviceKey)
	switch {
	case !l.sender().hasRole(market.OEM):
		return market.ErrRole
	case !known:
		return market.ErrModel
	case oem != l.tx.Sender:
		return market.ErrOEMMismatch
	case l.devices[id] != nil, l.deviceWithKey(p.DeviceKey) != nil:
		return market.ErrDeviceExists
	}
	l.addDevice(p.DeviceKey, p.Model, l.tx.Signatures[1].Signer).metadata = metadata{p.TDHash, p.Lat, p.Lon, p.Caps, p.Attrs}
	l.resultBody = id[:]
	return market.OK
}

// addDevice adds a device. Its chain of owners starts with the maker, followed by the given owner if the owner is not
// the maker.
func (l *Ledger) addDevice(key market.Key, model market.ID, owner uint64) *device {
	oem := l.makerByModel[model]
	d := &device{id: deriveID("", key), key: key, model: model, maker: oem, owner: oem, features: make(map[uint16]market.Feature)}
	d.ownerChainHead = hash("BFTMKT/link/v1", l.ownChainID, d.id, oem)
	if owner != oem {
		l.transferDevice(d, owner)
	}
	l.devices[d.id] = d
	return d
}

// transferDevice changes a device's owner and extends its chain of owners.
func (l *Ledger) transferDevice(d *device, to uint64) {
	d.ownerChainHead = hash("", d.ownerChainHead, d.owner, to, l.now)
	d.owner, d.isCheckedIn = to, false
	d.links = append(d.links, link{to, l.now})
}

func (l *Ledger) deviceCheckIn(p *market.DeviceCheckIn) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.owner != l.tx.Sender:
		return market.ErrNotOwner
	case d.revoked:
		return market.ErrRevoked
	}
	d.isCheckedIn, d.floorPrice, d.hourlyPrice, d.maxTermMS, d.minBiddingMS = true, p.MinPrice, p.HourPrice, p.Term, p.WindowMS
	return market.OK
}

func (l *Ledger) deviceCheckOut(p *market.DeviceCheckOut) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.owner != l.tx.Sender:
		return market.ErrNotOwner
	}
	if a := l.auctions[d.liveAuction]; a != nil {
		if l.rulesVersion == 1 || len(a.bids) > 0 {
			return market.ErrBusy
		}
		l.abandonAuction(a)
	}
	d.isCheckedIn = false
	return market.OK
}

func (l *Ledger) deviceDescribe(p *market.DeviceDescribe) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.owner != l.tx.Sender:
		return market.ErrNotOwner
	case d.revoked:
		return market.ErrRevoked
	case d.liveAuction != market.ID{}:
		return market.ErrBusy
	}
	d.metadata = metadata{p.TDHash, p.Lat, p.Lon, p.Caps, p.Attrs}
	return market.OK
}

func (l *Ledger) ownershipTransfer(p *market.OwnershipTransfer) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.ownerChainHead != p.PrevLink: // precedes the owner check, so that selling twice gives ErrStaleLink
		return market.ErrStaleLink
	case d.owner != l.tx.Sender:
		return market.ErrNotOwner
	case d.revoked:
		return market.ErrRevoked
	case d.liveAuction != market.ID{}, len(l.servicesUsingDevice(d)) > 0, l.rulesVersion >= 6 && l.accountWithKey(d.key) == d.owner:
		return market.ErrBusy
	case l.accounts[p.To].balance < p.Price:
		return market.ErrFunds
	case l.hasRulesVersion5() && l.isEncumbered(d, p):
		return market.ErrTermsChanged
	}
	if l.hasRulesVersion5() {
		l.revokeSellerRights(d)
	}
	l.accounts[p.To].balance -= p.Price
	l.sender().balance += p.Price
	l.transferDevice(d, p.To)
	return market.OK
}

// topicsOf returns the IDs of a device's topics.
func (l *Ledger) topicsOf(d *device) []market.ID {
	all := slices.SortedFunc(maps.Keys(l.topics), compareIDs)
	return slices.DeleteFunc(all, func(id market.ID) bool { return l.topics[id].Device != d.id })
}

// isEncumbered reports whether a third party holds an access grant that lasts longer than the buyer is willing to
// accept. The grant may be for the device or for one of its topics.
func (l *Ledger) isEncumbered(d *device, p *market.OwnershipTransfer) bool {
	limit := max(l.now, cmp.Or(p.GrantsUntil, satAdd(l.now, l.currentParam(market.GrantTerm))))
	for _, object := range append(l.topicsOf(d), d.id) {
		for _, acct := range slices.Sorted(maps.Keys(l.accounts)) {
			if acct != d.owner && acct != p.To && l.grants[grantKey{object, acct}].end > limit {
				return true
			}
		}
	}
	return false
}

// revokeSellerRights is called when a device is sold. It ends the seller's access to the device and to the device's
// topics, removes the device's gateway, and invalidates the prices that the seller has set.
func (l *Ledger) revokeSellerRights(d *device) {
	for _, object := range append(l.topicsOf(d), d.id) {
		if g := l.grants[grantKey{object, d.owner}]; g.end > l.now {
			g.end = l.now
			l.grants[grantKey{object, d.owner}] = g
		}
		if t := l.topics[object]; t.Kind == market.Live {
			t.Suspended = l.appliedCount
			l.topics[object] = t
		}
	}
	d.gateway = 0
	if d.tariff.Revision != 0 {
		d.tariff.Revision++
	}
}

func (l *Ledger) gatewaySet(p *market.GatewaySet) market.Code {
	d, gateway := l.devices[p.Device], l.accounts[p.Gateway]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.owner != l.tx.Sender:
		return market.ErrNotOwner
	case p.Gateway != 0 && (gateway == nil || !gateway.hasRole(market.Gateway)):
		return market.ErrRole
	}
	d.gateway = p.Gateway
	return market.OK
}

func (l *Ledger) deviceRevoke(p *market.DeviceRevoke) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.owner == l.tx.Sender && len(l.servicesUsingDevice(d)) > 0:
		return market.ErrBusy
	case d.maker == l.tx.Sender:
	case l.hasRulesVersion5() && d.owner != l.tx.Sender, !l.hasRulesVersion5() && !l.sender().hasRole(market.Registrar):
		return market.ErrRole
	case l.hasRulesVersion5() && d.liveAuction != market.ID{}:
		return market.ErrBusy
	}
	if a := l.auctions[d.liveAuction]; a != nil && !d.revoked {
		l.abandonAuction(a)
	}
	for _, v := range l.servicesUsingDevice(d) {
		v.paidUntil = max(v.paidFrom, min(v.paidUntil, l.now))
	}
	d.revoked, d.isCheckedIn = true, false
	return market.OK
}

func (l *Ledger) anchorReadings(p *market.AnchorReadings) market.Code {
	reserved := l.hasRulesVersion5() && slices.ContainsFunc(sortedByID(l.services), func(v *service) bool {
		return binary.BigEndian.Uint32(v.id[:]) == p.Site
	})
	if a := l.sender(); reserved || !a.hasRole(market.Gateway) || a.org != p.Site {
		// The sender is not authorised as this site's gateway. It may still record the readings if it is the provider of
		// the service whose ID matches the site, and if the readings belong to that service's current epoch.
		provides, present := false, false
		for _, v := range sortedByID(l.services) {
			if binary.BigEndian.Uint32(v.id[:]) == p.Site && v.state == market.ServiceActive &&
				v.provider == l.tx.Sender {
				provides = true
				present = present || uint64(v.epoch) == p.Slot
			}
		}
		if !provides {
			return market.ErrRole
		}
		if !present {
			return market.ErrSlotReplay
		}
	}
	if last, begun := l.lastSlotBySite[p.Site]; begun && p.Slot <= last {
		return market.ErrSlotReplay
	}
	l.lastSlotBySite[p.Site] = p.Slot
	if a := l.sender(); a.hasRole(market.Gateway) && a.org == p.Site {
		l.storeGatewayAnchor(p)
	}
	return market.OK
}

// storeGatewayAnchor records an anchor. Without a budget, it also prunes up to 64 old anchors of the site.
func (l *Ledger) storeGatewayAnchor(p *market.AnchorReadings) {
	l.anchorTimes[anchorKey{l.tx.Sender, p.Slot}] = l.now
	if l.rulesVersion < 3 || l.budget.hasStarted {
		return
	}
	bySlot := func(a, b anchorKey) int { return cmp.Compare(a.slot, b.slot) }
	old := slices.DeleteFunc(slices.SortedFunc(maps.Keys(l.anchorTimes), bySlot), func(k anchorKey) bool {
		return l.accounts[k.gateway].org != p.Site || satAdd(l.anchorTimes[k], l.currentParam(market.TRetain)) > l.now
	})
	for _, k := range old[:min(len(old), 64)] {
		delete(l.anchorTimes, k)
	}
}

func (l *Ledger) readingAppend(p *market.ReadingAppend) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case l.sender().key != d.key && (!l.sender().hasRole(market.Gateway) ||
		l.hasRulesVersion5() && d.gateway != l.tx.Sender):
		return market.ErrRole
	case d.revoked:
		return market.ErrRevoked
	case p.Seq != d.readingCount+1:
		return market.ErrSequence
	}
	horizon := satAdd(max(l.wallClockMS, l.now), l.currentParam(market.ReadingDrift))
	previousCounts := d.readingCount > 0 && (d.lastReadingAt <= horizon || !l.clocksWereSetBack)
	if p.Time > horizon || previousCounts && p.Time <= d.lastReadingAt {
		return market.ErrTimestamp
	}
	d.readingCount, d.lastReadingAt = p.Seq, p.Time
	if l.rulesVersion > 1 {
		all := append(l.readings[d.id], market.Reading{Seq: p.Seq, Time: p.Time, Value: p.Value, Unit: p.Unit})
		l.readings[d.id] = all[len(all)-min(len(all), int(l.currentParam(market.ReadingsKept))):]
	}
	l.payTriggeredPolicies(p)
	return market.OK
}

func (l *Ledger) topicPut(p *market.TopicPut) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.owner != l.tx.Sender:
		return market.ErrNotOwner
	case p.Kind != market.Public && p.Kind != market.Live:
		return market.ErrTopicKind
	case l.hasRulesVersion5() && p.Kind == market.Live && p.UnitMS == 0:
		return market.ErrUnits
	}
	id := deriveID("BFTMKT/topic/v1", l.ownChainID, p.Device, p.Topic)
	old, known := l.topics[id]
	if l.hasRulesVersion5() && !known && len(l.topicsOf(d)) >= 256 {
		return market.ErrLimit
	}
	t := market.Topic{Device: p.Device, Kind: p.Kind, UnitPrice: p.UnitPrice, UnitMS: p.UnitMS, MinUnits: p.MinUnits}
	if longest := max(old.LongestMS, old.UnitMS); l.hasRulesVersion5() && longest > t.UnitMS {
		t.LongestMS = longest
	}
	l.topics[id] = t
	l.resultBody = id[:]
	return market.OK
}

func (l *Ledger) accessBuy(p *market.AccessBuy) market.Code {
	t, known := l.topics[p.Topic]
	if !known || t.Kind != market.Live {
		return market.ErrTopicKind
	}
	d := l.devices[t.Device]
	price, time := mulDiv(t.UnitPrice, uint64(p.Units), 1), mulDiv(t.UnitMS, uint64(p.Units), 1)
	g := l.currentGrant(p.Topic, l.tx.Sender)
	switch {
	case d.revoked:
		return market.ErrRevoked
	case t.Suspended != 0, p.Payee != 0 && p.Payee != d.owner, l.hasRulesVersion5() &&
		t.UnitMS < cmp.Or(p.UnitMS, t.LongestMS, 1):
		return market.ErrTermsChanged
	case p.Units == 0 || p.Units < uint32(t.MinUnits):
		return market.ErrUnits
	case !productFitsUint64(t.UnitPrice, uint64(p.Units)) || price > p.MaxTotal:
		return market.ErrMaximumTotal
	case l.sender().balance < price:
		return market.ErrFunds
	case l.rulesVersion > 1 && len(p.Cred) != 0 && len(p.Cred) != 80:
		return market.ErrSealed
	case !productFitsUint64(t.UnitMS, uint64(p.Units)) || g.end+time < g.end:
		return market.ErrOverflow
	}
	l.sender().balance -= price
	l.accounts[d.owner].balance += price
	g.end += time
	if l.rulesVersion > 1 && len(p.Cred) > 0 {
		g.sealedKey = string(p.Cred)
	}
	l.grants[grantKey{p.Topic, l.tx.Sender}] = g
	return market.OK
}

// currentGrant returns a consumer's access grant. If the grant is missing or has expired, the result is an empty period
// that starts and ends now.
func (l *Ledger) currentGrant(object market.ID, consumer uint64) grant {
	g := l.grants[grantKey{object, consumer}]
	if g.end > l.now {
		return g
	}
	return grant{l.now, l.now, g.sealedKey}
}

func productFitsUint64(a, b uint64) bool { return b == 0 || a <= ^uint64(0)/b }
