// SPDX-License-Identifier: Apache-2.0

package market

// Watcher is told of rows: before is nil for a new one, and now for one that is gone. Rows must neither be
// changed nor kept beyond the call. A nil function is told nothing.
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

// Changes tells w of the rows that operations after a version changed, table by table, in the order
// of their first change. Most of what a ClockTick does has no transaction of its own: this is how somebody who follows the
// ledger hears of it. The version must not be released yet.
func (s *State) Changes(since uint64, w *Watcher) { s.changesAfter(lastStep(since), w) }

// LastChanges is Changes for the last transaction alone. Call it from the callback of ApplyEach.
func (s *State) LastChanges(w *Watcher) { s.changesAfter(s.step-s.step%stepsPerTransaction-1, w) }

func (s *State) changesAfter(step uint64, w *Watcher) {
	tell(s.accounts, step, w.Account)
	tell(s.models, step, w.Model)
	tell(s.devices, step, w.Device)
	tell(s.auctions, step, w.Auction)
	tell(s.bids, step, parties(w.Bid))
	tell(s.grants, step, parties(w.Grant))
	tell(s.topics, step, w.Topic)
	tell(s.services, step, w.Service)
	tell(s.offers, step, parties(w.Offer))
	tell(s.verdicts, step, epochs(w.Judgement))
	tell(s.channels, step, w.Channel)
	tell(s.announced, step, w.Announced)
	tell(s.installed, step, w.Installed)
	tell(s.features, step, parties(w.Feature))
	tell(s.parcels, step, w.Parcel)
	tell(s.events, step, parties(w.ParcelEvent))
	tell(s.shipments, step, w.Shipment)
	tell(s.tariffs, step, w.Tariff)
	tell(s.sessions, step, w.Session)
	tell(s.slots, step, w.Slot)
	tell(s.orders, step, parties(w.Order))
	tell(s.covers, step, w.Cover)
}

// Rows tells w of all rows as new ones, table by table, by ascending key.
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

// tell calls f for every row with an entry above step in the journal. The first such entry has the row as it was before.
func tell[K comparable, V any](t *table[K, V], step uint64, f func(K, *V, *V)) {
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
