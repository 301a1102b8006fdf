// SPDX-License-Identifier: Apache-2.0

package market

// Watcher receives changed rows, with one callback per table. Each callback gets the row's old value ("before"), which
// is nil for a new row, and its current value ("now"), which is nil for a deleted row. A callback must not modify or
// retain the rows. Nil callbacks are skipped.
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

// Changes calls w for each row that changed after the given version, which must not have been released. Rows are
// reported table by table, in the order of their first change. An observer can thus see the effects of a ClockTick.
// Most of these effects, such as expiries, have no transaction of their own.
func (s *State) Changes(since uint64, w *Watcher) { s.changesAfter(lastJournalStep(since), w) }

// LastChanges is like [State.Changes], but covers only the last transaction. Call it from the callback of ApplyEach.
func (s *State) LastChanges(w *Watcher) {
	s.changesAfter(s.journalStep-s.journalStep%stepsPerTransaction-1, w)
}

func (s *State) changesAfter(step uint64, w *Watcher) {
	reportChanges(s.accounts, step, w.Account)
	reportChanges(s.models, step, w.Model)
	reportChanges(s.devices, step, w.Device)
	reportChanges(s.auctions, step, w.Auction)
	reportChanges(s.bids, step, partyKeyCallback(w.Bid))
	reportChanges(s.grants, step, partyKeyCallback(w.Grant))
	reportChanges(s.topics, step, w.Topic)
	reportChanges(s.services, step, w.Service)
	reportChanges(s.offers, step, partyKeyCallback(w.Offer))
	reportChanges(s.judgements, step, epochKeyCallback(w.Judgement))
	reportChanges(s.channels, step, w.Channel)
	reportChanges(s.announcedFirmware, step, w.Announced)
	reportChanges(s.installedFirmware, step, w.Installed)
	reportChanges(s.features, step, partyKeyCallback(w.Feature))
	reportChanges(s.parcels, step, w.Parcel)
	reportChanges(s.events, step, partyKeyCallback(w.ParcelEvent))
	reportChanges(s.shipments, step, w.Shipment)
	reportChanges(s.tariffs, step, w.Tariff)
	reportChanges(s.sessions, step, w.Session)
	reportChanges(s.slots, step, w.Slot)
	reportChanges(s.orders, step, partyKeyCallback(w.Order))
	reportChanges(s.insurancePolicies, step, w.Cover)
}

// Rows calls w for every row as if it were new, table by table, by ascending key.
func (s *State) Rows(w *Watcher) {
	eachRow(s.accounts, w.Account)
	eachRow(s.models, w.Model)
	eachRow(s.devices, w.Device)
	eachRow(s.auctions, w.Auction)
	eachRow(s.bids, partyKeyCallback(w.Bid))
	eachRow(s.grants, partyKeyCallback(w.Grant))
	eachRow(s.topics, w.Topic)
	eachRow(s.services, w.Service)
	eachRow(s.offers, partyKeyCallback(w.Offer))
	eachRow(s.judgements, epochKeyCallback(w.Judgement))
	eachRow(s.channels, w.Channel)
	eachRow(s.announcedFirmware, w.Announced)
	eachRow(s.installedFirmware, w.Installed)
	eachRow(s.features, partyKeyCallback(w.Feature))
	eachRow(s.parcels, w.Parcel)
	eachRow(s.events, partyKeyCallback(w.ParcelEvent))
	eachRow(s.shipments, w.Shipment)
	eachRow(s.tariffs, w.Tariff)
	eachRow(s.sessions, w.Session)
	eachRow(s.slots, w.Slot)
	eachRow(s.orders, partyKeyCallback(w.Order))
	eachRow(s.insurancePolicies, w.Cover)
}

func partyKeyCallback[V any](f func(ID, uint64, *V, *V)) func(partyKey, *V, *V) {
	if f == nil {
		return nil
	}
	return func(k partyKey, before, now *V) { f(k.object, k.party, before, now) }
}

func epochKeyCallback[V any](f func(ID, uint32, *V, *V)) func(epochKey, *V, *V) {
	if f == nil {
		return nil
	}
	return func(k epochKey, before, now *V) { f(k.service, k.epoch, before, now) }
}

// reportChanges calls f for every row with a journal entry after step. The first such entry holds the old value.
func reportChanges[K comparable, V any](t *table[K, V], step uint64, f func(K, *V, *V)) {
	from := len(t.undo)
	for from > t.undoStart && t.undo[from-1].step > step {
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
		if u.kind != rowCreated {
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
