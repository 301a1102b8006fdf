// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/tidwall/btree"

	"github.com/edgebft/edgebft/internal/app/federation"
)

// index holds secondary indexes over the tables. It tracks every insertion and removal, including during rollback and
// restore. Roots and snapshots do not include it.
type index struct {
	accountByKey       map[Key]uint64
	rekeyedDevices     map[Key]ID // devices whose key was replaced, by current key
	voters             []uint64   // ascending
	devicesByClass     map[uint16]orderedSet[ID]
	biddersByAuction   map[ID][]uint64     // by auction, ascending
	providersByService map[ID][]uint64     // providers with an offer, by service, ascending
	servicesByDevice   map[ID][]ID         // one entry for each offer that names the device, ascending
	grantsByConsumer   map[uint64][]ID     // ids of the granted devices and topics, ascending
	servicesBySite     map[uint32][]ID     // services by their ServiceSite, ascending
	anchoredSlots      map[uint32][]uint64 // by site, ascending
	paramPositions     [][]uint64          // positions where a value takes effect, ascending; see Param.tableIndex
	beaconEpochs       []uint32            // epochs that have a beacon, ascending
	seatedReplicas     []uint16            // the replicas in the current committee, ascending
	expiryQueue        orderedSet[expiryKey]
	auditors           []uint64        // ascending
	topicsByDevice     map[ID][]ID     // by device, ascending
	granteesByObject   map[ID][]uint64 // consumers with a grant, by device or topic, ascending

	parcelEvents       map[eventKey]bool   // set of retained parcel events
	sessionByConnector map[partyKey]ID     // the key is a station and a connector number
	tradersBySlot      map[ID][]uint64     // accounts with orders, by energy slot, ascending
	operatorsByMarket  map[uint32][]uint64 // by energy market, ascending, with one entry per slot
	policiesByDevice   map[ID][]ID         // insurance policies that watch a device's readings, ascending
	// ungrantedFeatureCounts counts, by device, the features that only an owner has set.
	ungrantedFeatureCounts map[ID]uint64

	peers []federation.Pair // ascending
}

// reset empties the index.
func (x *index) reset() {
	x.voters, x.beaconEpochs, x.seatedReplicas, x.expiryQueue = nil, nil, nil, newOrderedSet(lessExpiry)
	x.auditors, x.peers = nil, nil
	x.topicsByDevice = make(map[ID][]ID)
	x.granteesByObject = make(map[ID][]uint64)
	x.operatorsByMarket = make(map[uint32][]uint64)
	x.accountByKey = make(map[Key]uint64)
	x.rekeyedDevices = make(map[Key]ID)
	x.devicesByClass = make(map[uint16]orderedSet[ID])
	x.biddersByAuction = make(map[ID][]uint64)
	x.providersByService = make(map[ID][]uint64)
	x.servicesByDevice = make(map[ID][]ID)
	x.grantsByConsumer = make(map[uint64][]ID)
	x.servicesBySite = make(map[uint32][]ID)
	x.anchoredSlots = make(map[uint32][]uint64)
	x.paramPositions = make([][]uint64, len(paramTable))
	x.parcelEvents = make(map[eventKey]bool)
	x.sessionByConnector = make(map[partyKey]ID)
	x.tradersBySlot = make(map[ID][]uint64)
	x.policiesByDevice = make(map[ID][]ID)
	x.ungrantedFeatureCounts = make(map[ID]uint64)
}

// attach registers the table callbacks that maintain the index.
func (x *index) attach(s *State) {
	x.reset()
	s.accounts.onAdd = func(k uint64, a *Account) {
		x.accountByKey[a.Key] = k
		if a.Has(Auditor) {
			x.auditors = insertSorted(x.auditors, k)
		}
		if a.Has(Voter) {
			x.voters = insertSorted(x.voters, k)
		}
	}
	s.accounts.onRemove = func(k uint64, a *Account) {
		delete(x.accountByKey, a.Key)
		if a.Has(Auditor) {
			x.auditors = removeSorted(x.auditors, k)
		}
		if a.Has(Voter) {
			x.voters = removeSorted(x.voters, k)
		}
	}
	s.devices.onAdd = func(k ID, d *Device) {
		set := x.devicesByClass[d.Class]
		if set == nil {
			set = newOrderedSet(lessID)
			x.devicesByClass[d.Class] = set
		}
		set.Load(k)
		if d.Rekeyed != 0 {
			x.rekeyedDevices[d.Key] = k
		}
	}
	s.devices.onRemove = func(k ID, d *Device) {
		x.devicesByClass[d.Class].Delete(k)
		delete(x.rekeyedDevices, d.Key)
	}
	s.bids.onAdd = func(k partyKey, _ *Bid) { addChild(x.biddersByAuction, k.object, k.party, cmp.Compare[uint64]) }
	s.bids.onRemove = func(k partyKey, _ *Bid) { removeChild(x.biddersByAuction, k.object, k.party, cmp.Compare[uint64]) }
	s.offers.onAdd = func(k partyKey, o *Offer) {
		addChild(x.providersByService, k.object, k.party, cmp.Compare[uint64])
		if o.Device != (ID{}) {
			addChild(x.servicesByDevice, o.Device, k.object, compareID)
		}
	}
	s.offers.onRemove = func(k partyKey, o *Offer) {
		removeChild(x.providersByService, k.object, k.party, cmp.Compare[uint64])
		if o.Device != (ID{}) {
			removeChild(x.servicesByDevice, o.Device, k.object, compareID)
		}
	}
	s.grants.onAdd = func(k partyKey, _ *Grant) {
		addChild(x.grantsByConsumer, k.party, k.object, compareID)
		addChild(x.granteesByObject, k.object, k.party, cmp.Compare[uint64])
	}
	s.grants.onRemove = func(k partyKey, _ *Grant) {
		removeChild(x.grantsByConsumer, k.party, k.object, compareID)
		removeChild(x.granteesByObject, k.object, k.party, cmp.Compare[uint64])
	}
	s.topics.onAdd = func(k ID, t *Topic) {
		addChild(x.topicsByDevice, t.Device, k, compareID)
		remeasure(s.devices, t.Device)
	}
	s.topics.onRemove = func(k ID, t *Topic) {
		removeChild(x.topicsByDevice, t.Device, k, compareID)
		remeasure(s.devices, t.Device)
	}
	s.ownershipLinks.onAdd = func(k linkKey, _ *Link) { remeasure(s.ownershipLinks, linkKey{k.device, k.hop - linksKept}) }
	s.ownershipLinks.onRemove = s.ownershipLinks.onAdd
	s.budget.onRemove = func(uint8, *budgetRecord) { s.detachMeter() }
	s.services.onAdd = func(k ID, _ *Service) { addChild(x.servicesBySite, ServiceSite(k), k, compareID) }
	s.services.onRemove = func(k ID, _ *Service) { removeChild(x.servicesBySite, ServiceSite(k), k, compareID) }
	s.anchors.onAdd = func(k anchorKey, _ *Anchor) { addChild(x.anchoredSlots, k.site, k.slot, cmp.Compare[uint64]) }
	s.anchors.onRemove = func(k anchorKey, _ *Anchor) { removeChild(x.anchoredSlots, k.site, k.slot, cmp.Compare[uint64]) }
	s.params.onAdd = func(k paramKey, _ *uint64) {
		x.paramPositions[k.key.tableIndex()] = insertSorted(x.paramPositions[k.key.tableIndex()], k.position)
	}
	s.params.onRemove = func(k paramKey, _ *uint64) {
		x.paramPositions[k.key.tableIndex()] = removeSorted(x.paramPositions[k.key.tableIndex()], k.position)
	}
	s.beacons.onAdd = func(k uint32, _ *Beacon) { x.beaconEpochs = insertSorted(x.beaconEpochs, k) }
	s.beacons.onRemove = func(k uint32, _ *Beacon) { x.beaconEpochs = removeSorted(x.beaconEpochs, k) }
	s.validatorSeats.onAdd = func(k uint16, _ *Seat) { x.seatedReplicas = insertSorted(x.seatedReplicas, k) }
	s.validatorSeats.onRemove = func(k uint16, _ *Seat) { x.seatedReplicas = removeSorted(x.seatedReplicas, k) }
	s.expiryEntries.onAdd = func(k expiryKey, _ *struct{}) {
		if k.kind&retiredFlag == 0 {
			x.expiryQueue.Load(k)
		}
		s.remeasureParts(k)
	}
	s.expiryEntries.onRemove = func(k expiryKey, _ *struct{}) {
		x.expiryQueue.Delete(k)
		s.remeasureParts(k)
	}
	x.attachTier2(s)
}

// attachTier2 registers the index callbacks for the tables of tier 2. The callbacks do not run when a row is modified
// in place. A row must therefore be replaced when a session releases its connector, when an insurance policy is first
// paid or ends, and when a feature changes.
func (x *index) attachTier2(s *State) {
	s.events.onAdd = func(k partyKey, e *ParcelEvent) {
		x.parcelEvents[eventKey{k.object, e.EventHash}] = true
		remeasure(s.events, partyKey{k.object, k.party - escrowEventsKept})
	}
	s.events.onRemove = func(k partyKey, e *ParcelEvent) {
		delete(x.parcelEvents, eventKey{k.object, e.EventHash})
		remeasure(s.events, partyKey{k.object, k.party - escrowEventsKept})
	}
	s.features.onAdd = func(k partyKey, v *Feature) {
		if v.Granted == 0 {
			x.ungrantedFeatureCounts[k.object]++
			remeasure(s.devices, k.object)
		}
	}
	s.features.onRemove = func(k partyKey, v *Feature) {
		if v.Granted == 0 {
			x.ungrantedFeatureCounts[k.object]--
			remeasure(s.devices, k.object)
		}
	}
	s.orders.onAdd = func(k partyKey, _ *Order) { addChild(x.tradersBySlot, k.object, k.party, cmp.Compare[uint64]) }
	s.orders.onRemove = func(k partyKey, _ *Order) { removeChild(x.tradersBySlot, k.object, k.party, cmp.Compare[uint64]) }
	s.slots.onAdd = func(k ID, v *Slot) {
		market, _ := SlotOf(k)
		addChild(x.operatorsByMarket, market, v.Operator, cmp.Compare[uint64])
	}
	s.slots.onRemove = func(k ID, v *Slot) {
		market, _ := SlotOf(k)
		removeChild(x.operatorsByMarket, market, v.Operator, cmp.Compare[uint64])
	}
	s.sessions.onAdd = func(k ID, v *Session) {
		if v.occupiesConnector() {
			x.sessionByConnector[partyKey{v.Station, uint64(v.Connector)}] = k
		}
	}
	s.sessions.onRemove = func(_ ID, v *Session) {
		if v.occupiesConnector() {
			delete(x.sessionByConnector, partyKey{v.Station, uint64(v.Connector)})
		}
	}
	s.insurancePolicies.onAdd = func(k ID, v *Cover) {
		if v.watchesReadings() {
			addChild(x.policiesByDevice, v.Device, k, compareID)
		}
	}
	s.insurancePolicies.onRemove = func(k ID, v *Cover) { removeChild(x.policiesByDevice, v.Device, k, compareID) }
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
