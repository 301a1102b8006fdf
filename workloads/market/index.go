// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/tidwall/btree"

	"github.com/edgebft/edgebft/internal/federation"
)

// index holds secondary indexes over the tables. It tracks every insertion and removal, including during rollback and
// restore. Roots and snapshots do not include it.
type index struct {
	byKey    map[Key]uint64
	rekeyed  map[Key]ID // devices whose key was replaced, by current key
	voters   []uint64   // ascending
	classes  map[uint16]orderedSet[ID]
	bidders  map[ID][]uint64     // of an auction, ascending
	offerers map[ID][]uint64     // of a service, ascending
	offered  map[ID][]ID         // services, once for each offer of a device, ascending
	granted  map[uint64][]ID     // to a consumer, ascending
	sites    map[uint32][]ID     // services that a site number belongs to, ascending
	anchored map[uint32][]uint64 // slots of a site that have an anchor, ascending
	params   [][]uint64          // by slot: positions, ascending
	fixed    []uint32            // epochs that have a beacon, ascending
	seated   []uint16            // replicas that have a seat, ascending
	queue    orderedSet[expiryKey]
	auditors []uint64        // ascending
	topics   map[ID][]ID     // of a device, ascending
	grantees map[ID][]uint64 // of a device or topic, ascending

	events    map[eventKey]bool   // of parcels, by their hashes
	occupied  map[partyKey]ID     // the session that has a connector of a station
	traders   map[ID][]uint64     // of a slot, ascending
	operators map[uint32][]uint64 // of a market, ascending, once for each slot
	covers    map[ID][]ID         // insurance policies that watch a device's readings, ascending

	peers []federation.Pair // ascending
}

// reset empties the index.
func (x *index) reset() {
	x.voters, x.fixed, x.seated, x.queue = nil, nil, nil, newOrderedSet(lessExpiry)
	x.auditors, x.peers = nil, nil
	x.topics = make(map[ID][]ID)
	x.grantees = make(map[ID][]uint64)
	x.operators = make(map[uint32][]uint64)
	x.byKey = make(map[Key]uint64)
	x.rekeyed = make(map[Key]ID)
	x.classes = make(map[uint16]orderedSet[ID])
	x.bidders = make(map[ID][]uint64)
	x.offerers = make(map[ID][]uint64)
	x.offered = make(map[ID][]ID)
	x.granted = make(map[uint64][]ID)
	x.sites = make(map[uint32][]ID)
	x.anchored = make(map[uint32][]uint64)
	x.params = make([][]uint64, len(paramTable))
	x.events = make(map[eventKey]bool)
	x.occupied = make(map[partyKey]ID)
	x.traders = make(map[ID][]uint64)
	x.covers = make(map[ID][]ID)
}

// attach registers the table callbacks that maintain the index.
func (x *index) attach(s *State) {
	x.reset()
	s.accounts.added = func(k uint64, a *Account) {
		x.byKey[a.Key] = k
		if a.Has(Auditor) {
			x.auditors = insertSorted(x.auditors, k)
		}
		if a.Has(Voter) {
			x.voters = insertSorted(x.voters, k)
		}
	}
	s.accounts.removed = func(k uint64, a *Account) {
		delete(x.byKey, a.Key)
		if a.Has(Auditor) {
			x.auditors = removeSorted(x.auditors, k)
		}
		if a.Has(Voter) {
			x.voters = removeSorted(x.voters, k)
		}
	}
	s.devices.added = func(k ID, d *Device) {
		set := x.classes[d.Class]
		if set == nil {
			set = newOrderedSet(lessID)
			x.classes[d.Class] = set
		}
		set.Load(k)
		if d.Rekeyed != 0 {
			x.rekeyed[d.Key] = k
		}
	}
	s.devices.removed = func(k ID, d *Device) {
		x.classes[d.Class].Delete(k)
		delete(x.rekeyed, d.Key)
	}
	s.bids.added = func(k partyKey, _ *Bid) { addChild(x.bidders, k.object, k.party, cmp.Compare[uint64]) }
	s.bids.removed = func(k partyKey, _ *Bid) { removeChild(x.bidders, k.object, k.party, cmp.Compare[uint64]) }
	s.offers.added = func(k partyKey, o *Offer) {
		addChild(x.offerers, k.object, k.party, cmp.Compare[uint64])
		if o.Device != (ID{}) {
			addChild(x.offered, o.Device, k.object, compareID)
		}
	}
	s.offers.removed = func(k partyKey, o *Offer) {
		removeChild(x.offerers, k.object, k.party, cmp.Compare[uint64])
		if o.Device != (ID{}) {
			removeChild(x.offered, o.Device, k.object, compareID)
		}
	}
	s.grants.added = func(k partyKey, _ *Grant) {
		addChild(x.granted, k.party, k.object, compareID)
		addChild(x.grantees, k.object, k.party, cmp.Compare[uint64])
	}
	s.grants.removed = func(k partyKey, _ *Grant) {
		removeChild(x.granted, k.party, k.object, compareID)
		removeChild(x.grantees, k.object, k.party, cmp.Compare[uint64])
	}
	s.topics.added = func(k ID, t *Topic) { addChild(x.topics, t.Device, k, compareID) }
	s.topics.removed = func(k ID, t *Topic) { removeChild(x.topics, t.Device, k, compareID) }
	s.services.added = func(k ID, _ *Service) { addChild(x.sites, ServiceSite(k), k, compareID) }
	s.services.removed = func(k ID, _ *Service) { removeChild(x.sites, ServiceSite(k), k, compareID) }
	s.anchors.added = func(k anchorKey, _ *Anchor) { addChild(x.anchored, k.site, k.slot, cmp.Compare[uint64]) }
	s.anchors.removed = func(k anchorKey, _ *Anchor) { removeChild(x.anchored, k.site, k.slot, cmp.Compare[uint64]) }
	s.params.added = func(k paramKey, _ *uint64) {
		x.params[k.key.slot()] = insertSorted(x.params[k.key.slot()], k.at)
	}
	s.params.removed = func(k paramKey, _ *uint64) {
		x.params[k.key.slot()] = removeSorted(x.params[k.key.slot()], k.at)
	}
	s.beacons.added = func(k uint32, _ *Beacon) { x.fixed = insertSorted(x.fixed, k) }
	s.beacons.removed = func(k uint32, _ *Beacon) { x.fixed = removeSorted(x.fixed, k) }
	s.seats.added = func(k uint16, _ *Seat) { x.seated = insertSorted(x.seated, k) }
	s.seats.removed = func(k uint16, _ *Seat) { x.seated = removeSorted(x.seated, k) }
	s.expiry.added = func(k expiryKey, _ *struct{}) { x.queue.Load(k) }
	s.expiry.removed = func(k expiryKey, _ *struct{}) { x.queue.Delete(k) }
	x.attachTier2(s)
}

// attachTier2 is attach for the tables of tier 2. To trigger the callbacks, a row must be replaced rather than modified
// when a session releases its connector, and when an insurance policy is first paid or ends.
func (x *index) attachTier2(s *State) {
	s.events.added = func(k partyKey, e *ParcelEvent) { x.events[eventKey{k.object, e.EventHash}] = true }
	s.events.removed = func(k partyKey, e *ParcelEvent) { delete(x.events, eventKey{k.object, e.EventHash}) }
	s.orders.added = func(k partyKey, _ *Order) { addChild(x.traders, k.object, k.party, cmp.Compare[uint64]) }
	s.orders.removed = func(k partyKey, _ *Order) { removeChild(x.traders, k.object, k.party, cmp.Compare[uint64]) }
	s.slots.added = func(k ID, v *Slot) {
		market, _ := SlotOf(k)
		addChild(x.operators, market, v.Operator, cmp.Compare[uint64])
	}
	s.slots.removed = func(k ID, v *Slot) {
		market, _ := SlotOf(k)
		removeChild(x.operators, market, v.Operator, cmp.Compare[uint64])
	}
	s.sessions.added = func(k ID, v *Session) {
		if v.occupies() {
			x.occupied[partyKey{v.Station, uint64(v.Connector)}] = k
		}
	}
	s.sessions.removed = func(_ ID, v *Session) {
		if v.occupies() {
			delete(x.occupied, partyKey{v.Station, uint64(v.Connector)})
		}
	}
	s.covers.added = func(k ID, v *Cover) {
		if v.watches() {
			addChild(x.covers, v.Device, k, compareID)
		}
	}
	s.covers.removed = func(k ID, v *Cover) { removeChild(x.covers, v.Device, k, compareID) }
}

func compareID(a, b ID) int { return bytes.Compare(a[:], b[:]) }

func insertSorted[T cmp.Ordered](list []T, v T) []T {
	i, _ := slices.BinarySearch(list, v)
	return slices.Insert(list, i, v)
}

func removeSorted[T cmp.Ordered](list []T, v T) []T {
	if i, ok := slices.BinarySearch(list, v); ok {
		return slices.Delete(list, i, i+1)
	}
	return list
}

func addChild[P, C comparable](m map[P][]C, parent P, child C, compare func(a, b C) int) {
	list := m[parent]
	i, _ := slices.BinarySearchFunc(list, child, compare)
	m[parent] = slices.Insert(list, i, child)
}

func removeChild[P, C comparable](m map[P][]C, parent P, child C, compare func(a, b C) int) {
	list := m[parent]
	if i, ok := slices.BinarySearchFunc(list, child, compare); ok && i == 0 { // fast path: pruning removes from the front
		list = list[1:]
	} else if ok {
		list = slices.Delete(list, i, i+1)
	}
	if len(list) == 0 {
		delete(m, parent)
	} else {
		m[parent] = list
	}
}

// orderedSet is a B-tree. The interface keeps its generic methods out of the packages that use State; see tableStore.
type orderedSet[T any] interface {
	Load(T) (T, bool) // inserts, fastest in ascending order
	Delete(T) (T, bool)
	Min() (T, bool)
	Ascend(from T, yield func(T) bool)
	Items() []T
}

func newOrderedSet[T any](less func(a, b T) bool) orderedSet[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

func lessID(a, b ID) bool {
	if x, y := binary.BigEndian.Uint64(a[:]), binary.BigEndian.Uint64(b[:]); x != y {
		return x < y
	}
	return compareID(a, b) < 0
}

func lessExpiry(a, b expiryKey) bool {
	if a.deadline != b.deadline {
		return a.deadline < b.deadline
	}
	if a.kind != b.kind {
		return a.kind < b.kind
	}
	return lessID(a.id, b.id)
}
