// SPDX-License-Identifier: Apache-2.0

package market

// Watcher holds one callback per table. before is nil for a new row, and now is nil for a deleted row. A callback must
// not modify or retain the rows. Nil callbacks are skipped.
type Watcher struct {
	Account   func(id uint64, before, now *Account)
	Model     func(id ID, before, now *Model)
	Device    func(id ID, before, now *Device)
	Auction   func(id ID, before, now *Auction)
	Bid       func(auction ID, bidder uint64, before, now *Bid)
	Grant     func(object ID, consumer uint64, before, now *Grant)
	Topic     func(id ID, before, now *Topic)
	Service   func(id ID, before, now *Service)
	Offer     func(service ID, provider uint64, before, now *Offer)
	Judgement func(service ID, epoch uint32, before, now *Judgement)
	Channel   func(id ID, before, now *Channel)

	Announced   func(model ID, before, now *Firmware)
	Installed   func(device ID, before, now *Firmware)
	Feature     func(device ID, number uint64, before, now *Feature)
	Parcel      func(id ID, before, now *Parcel)
	ParcelEvent func(parcel ID, number uint64, before, now *ParcelEvent)
	Shipment    func(parcel ID, before, now *Shipment)
	Tariff      func(station ID, before, now *Tariff)
	Session     func(id ID, before, now *Session)
	Slot        func(id ID, before, now *Slot)
	Order       func(slot ID, account uint64, before, now *Order)
	Cover       func(id ID, before, now *Cover)
}

// Changes calls w for the rows that changed after version since, table by table, in the order of their first change. It
// lets an observer see the effects of a ClockTick, most of which have no transaction of their own. The version must not
// have been released.
func (s *State) Changes(since uint64, w *Watcher) { s.changesAfter(lastStep(since), w) }

// LastChanges is Changes for the last transaction alone. Call it from the callback of ApplyEach.
func (s *State) LastChanges(w *Watcher) { s.changesAfter(s.step-s.step%stepsPerTransaction-1, w) }

func (s *State) changesAfter(step uint64, w *Watcher) {
	reportChanges(s.accounts, step, w.Account)
	reportChanges(s.models, step, w.Model)
	reportChanges(s.devices, step, w.Device)
	reportChanges(s.auctions, step, w.Auction)
	reportChanges(s.bids, step, parties(w.Bid))
	reportChanges(s.grants, step, parties(w.Grant))
	reportChanges(s.topics, step, w.Topic)
	reportChanges(s.services, step, w.Service)
	reportChanges(s.offers, step, parties(w.Offer))
	reportChanges(s.verdicts, step, epochs(w.Judgement))
	reportChanges(s.channels, step, w.Channel)
	reportChanges(s.announced, step, w.Announced)
	reportChanges(s.installed, step, w.Installed)
	reportChanges(s.features, step, parties(w.Feature))
	reportChanges(s.parcels, step, w.Parcel)
	reportChanges(s.events, step, parties(w.ParcelEvent))
	reportChanges(s.shipments, step, w.Shipment)
	reportChanges(s.tariffs, step, w.Tariff)
	reportChanges(s.sessions, step, w.Session)
	reportChanges(s.slots, step, w.Slot)
	reportChanges(s.orders, step, parties(w.Order))
	reportChanges(s.covers, step, w.Cover)
}

// Rows calls w for every row as if it were new, table by table, by ascending key.
func (s *State) Rows(w *Watcher) {
	eachRow(s.accounts, w.Account)
	eachRow(s.models, w.Model)
	eachRow(s.devices, w.Device)
	eachRow(s.auctions, w.Auction)
	eachRow(s.bids, parties(w.Bid))
	eachRow(s.grants, parties(w.Grant))
	eachRow(s.topics, w.Topic)
	eachRow(s.services, w.Service)
	eachRow(s.offers, parties(w.Offer))
	eachRow(s.verdicts, epochs(w.Judgement))
	eachRow(s.channels, w.Channel)
	eachRow(s.announced, w.Announced)
	eachRow(s.installed, w.Installed)
	eachRow(s.features, parties(w.Feature))
	eachRow(s.parcels, w.Parcel)
	eachRow(s.events, parties(w.ParcelEvent))
	eachRow(s.shipments, w.Shipment)
	eachRow(s.tariffs, w.Tariff)
	eachRow(s.sessions, w.Session)
	eachRow(s.slots, w.Slot)
	eachRow(s.orders, parties(w.Order))
	eachRow(s.covers, w.Cover)
}

func parties[V any](f func(ID, uint64, *V, *V)) func(partyKey, *V, *V) {
	if f == nil {
		return nil
	}
	return func(k partyKey, before, now *V) { f(k.object, k.party, before, now) }
}

func epochs[V any](f func(ID, uint32, *V, *V)) func(epochKey, *V, *V) {
	if f == nil {
		return nil
	}
	return func(k epochKey, before, now *V) { f(k.service, k.epoch, before, now) }
}

// reportChanges calls f for every row with a journal entry after step. The first such entry holds the old value.
func reportChanges[K comparable, V any](t *table[K, V], step uint64, f func(K, *V, *V)) {
	from := len(t.undo)
	for from > t.head && t.undo[from-1].step > step {
		from--
	}
	if f == nil || from == len(t.undo) {
		return
	}
	var seen map[K]bool
	if from+1 < len(t.undo) {
		seen = make(map[K]bool, len(t.undo)-from)
	}
	for i := from; i < len(t.undo); i++ {
		u := &t.undo[i]
		if seen[u.key] {
			continue
		}
		if seen != nil {
			seen[u.key] = true
		}
		var before *V
		if u.kind != created {
			before = &u.old
		}
		if now := t.get(u.key); before != nil || now != nil {
			f(u.key, before, now)
		}
	}
}

func eachRow[K comparable, V any](t *table[K, V], f func(K, *V, *V)) {
	if f == nil {
		return
	}
	for _, r := range sortedRows(t) {
		f(r.key, nil, &r.val)
	}
}
