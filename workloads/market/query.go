// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"slices"
)

// QueryKind is the type of a query.
type QueryKind uint8

// Query kinds. The comment on each kind lists its arguments.
//
// Adding QueryProof to a kind that reads a single record also requests a proof against the root. The single-record
// kinds are those up to QueryBid, from QueryModel to QueryReadings, and from QueryAnnounced on. As ordered reads (see
// NewRead), the kinds after QuerySample need version 2 of the rules, and the kinds after QueryAccountOf need version 4.
const (
	QueryAccount     QueryKind = iota + 1 // account u64
	QueryDevice                           // id
	QueryAuction                          // id
	QueryService                          // id
	QueryVerdict                          // service id, epoch u32
	QueryChannel                          // id
	QueryTopic                            // id
	QueryGrant                            // device or topic id, consumer u64
	QueryAnchor                           // site u32, slot u64
	QueryBid                              // auction id, bidder u64
	QueryOwnerChain                       // device id
	QueryDevices                          // DeviceFilter
	QueryBids                             // auction id, cursor (last bidder seen) u64
	QueryGrants                           // consumer u64, cursor (last object id seen)
	QueryAccess                           // topic id, consumer u64, time u64
	QueryParams                           // no arguments
	QueryTotals                           // no arguments
	QueryRoot                             // no arguments
	QuerySample                           // service id, epoch u32
	QueryModel                            // id
	QueryOffer                            // service id, provider u64
	QueryClock                            // no arguments
	QueryReadings                         // device id; the last readings
	QueryAccountOf                        // key; the answer is the account's handle and the account
	QueryAnnounced                        // model id
	QueryInstalled                        // device id
	QueryFeature                          // device id, number u64
	QueryParcel                           // id
	QueryParcelEvent                      // parcel id, number u64
	QueryShipment                         // parcel id
	QueryTariff                           // station id
	QuerySession                          // id
	QuerySlot                             // SlotID
	QueryOrder                            // SlotID, account u64
	QueryCover                            // id

	QueryProof QueryKind = 0x80
)

// Status codes of an answer to a query. An answer has a status instead of a transaction's result code.
const (
	queryFound     = 0
	queryAbsent    = 1
	queryMalformed = 2
)

// answerHeader is the header of every answer: its status and the version of the state that was read.
type answerHeader struct {
	status  uint8
	version uint64
}

func (r *answerHeader) encodeOrDecode(c *codec) {
	enum8(c, &r.status, queryFound, queryMalformed)
	c.u64(&r.version)
}

// BBox is a box of coordinates in 1/1000 degree, bounds included.
type BBox struct{ MinLat, MaxLat, MinLon, MaxLon int32 }

// AttrRange is a filter condition: the device must have the attribute, with a value in [Min, Max].
type AttrRange struct {
	Key      uint16
	Min, Max uint32
}

// DeviceFilter selects devices of a class. Conditions that are nil or zero are ignored. A device that lacks an
// attribute listed in Attrs never matches.
type DeviceFilter struct {
	Class     uint16
	Box       *BBox
	Attrs     []AttrRange // at most MaxAttrs
	MaxPrice  uint64      // upper limit on the device's minimum price; 0 means no limit
	CheckedIn bool        // only checked-in devices
	After     ID          // cursor: only greater ids
	Limit     uint16      // maximum rows, capped by QueryLimit; 0 means QueryLimit
}

func (f *DeviceFilter) encodeOrDecode(c *codec) {
	c.u16(&f.Class)
	boxed := f.Box != nil
	c.flag(&boxed)
	if boxed {
		if f.Box == nil {
			f.Box = new(BBox)
		}
		f.Box.encodeOrDecode(c)
	}
	list(c, &f.Attrs, MaxAttrs, 10, func(c *codec, a *AttrRange) {
		c.u16(&a.Key)
		c.u32(&a.Min)
		c.u32(&a.Max)
	})
	c.u64(&f.MaxPrice)
	c.flag(&f.CheckedIn)
	c.id(&f.After)
	c.u16(&f.Limit)
}

func (f *DeviceFilter) matches(d *Device) bool {
	if f.CheckedIn && (!d.CheckedIn || d.Revoked) || f.MaxPrice != 0 && d.MinPrice > f.MaxPrice {
		return false
	}
	if f.Box != nil && !f.Box.contains(d) {
		return false
	}
	for _, want := range f.Attrs {
		i := slices.IndexFunc(d.Attrs, func(a Attr) bool { return a.Key == want.Key })
		if i < 0 || d.Attrs[i].Value < want.Min || d.Attrs[i].Value > want.Max {
			return false
		}
	}
	return true
}

// maxScannedDevices bounds how many devices one query looks at.
const maxScannedDevices = 1 << 14

// DevicesByFilter returns the ids of the matching devices in ascending order. To continue the query, set f.After to the
// second result, which is zero once all devices have been scanned.
func (s *State) DevicesByFilter(f *DeviceFilter) (matching []ID, next ID) {
	limit := int(s.param(QueryLimit))
	if f.Limit != 0 {
		limit = min(limit, int(f.Limit))
	}
	set := s.index.devicesByClass[f.Class]
	if set == nil {
		return nil, ID{}
	}
	last, scanned := f.After, 0
	set.Ascend(f.After, func(id ID) bool {
		if id == f.After {
			return true
		}
		if len(matching) == limit || scanned == maxScannedDevices {
			next = last
			return false
		}
		if last, scanned = id, scanned+1; f.matches(s.devices.get(id)) {
			matching = append(matching, id)
		}
		return true
	})
	return matching, next
}

// domainRead is the prefix of an ordered read. Its first byte is not a valid envelope version.
const domainRead = "BFTMKT/read/v1"

// NewRead wraps a query in an operation. All correct replicas answer it identically, from the state at the operation's
// position in the total order. The operation needs no account, costs no fee and changes only the number of applied
// operations. QueryTotals is rejected because it scans every account.
func NewRead(query []byte) []byte { return append([]byte(domainRead), query...) }

// read answers an operation made by NewRead.
func (s *State) read(query []byte) []byte {
	if len(query) > 0 {
		kind := QueryKind(query[0])
		if kind == QueryTotals || kind&^QueryProof > QuerySample && s.rulesVersion() < 2 ||
			kind&^QueryProof > QueryAccountOf && s.rulesVersion() < tier2RulesVersion {
			query = nil
		}
	}
	return s.Query(query)
}

// Query implements protocols.Application; use NewRead for an ordered read. A query is a kind and its arguments. An
// answer is a status byte, the version, and the requested data in the records' encoding. Equal states at equal versions
// give equal bytes.
func (s *State) Query(q []byte) []byte {
	c := codec{b: q}
	var kind QueryKind
	enum8(&c, &kind, 0, 255)
	out := codec{isEncoding: true}
	head := answerHeader{status: queryFound, version: s.version}
	head.encodeOrDecode(&out)
	status := uint8(queryMalformed)
	if s.restoreErr == nil {
		status = s.answerQuery(kind, &c, &out)
	}
	if status != queryFound && kind&QueryProof == 0 || status == queryMalformed {
		out.b = out.b[:9]
	}
	out.b[0] = status
	return out.b
}

func (s *State) answerQuery(kind QueryKind, in, out *codec) uint8 {
	if k := kind &^ QueryProof; k.table() != 0 {
		return s.answerRecord(k, kind&QueryProof != 0, in, out)
	}
	var id ID
	var a, b uint64
	switch kind {
	case QueryOwnerChain:
		in.id(&id)
		if d := s.devices.get(id); in.isFullyDecoded() && d != nil {
			o := s.OwnerChain(id)
			o.encodeOrDecode(out)
			return queryFound
		}
	case QueryDevices:
		var f DeviceFilter
		f.encodeOrDecode(in)
		if in.isFullyDecoded() {
			ids, next := s.DevicesByFilter(&f)
			out.id(&next)
			list(out, &ids, 1<<16-1, 16, func(c *codec, v *ID) { c.id(v) })
			return queryFound
		}
	case QueryBids:
		in.id(&id)
		in.u64(&a)
		if in.isFullyDecoded() && s.auctions.get(id) != nil {
			bidders := pageAfter(s, s.index.biddersByAuction[id], a, cmp.Compare[uint64])
			list(out, &bidders, 1<<16-1, 57, func(c *codec, v *uint64) {
				c.u64(v)
				s.bids.get(partyKey{id, *v}).encodeOrDecode(c)
			})
			return queryFound
		}
	case QueryGrants:
		in.u64(&a)
		in.id(&id)
		if in.isFullyDecoded() && s.accounts.get(a) != nil {
			ids := pageAfter(s, s.index.grantsByConsumer[a], id, compareID)
			list(out, &ids, 1<<16-1, 81, func(c *codec, v *ID) {
				c.id(v)
				s.grants.get(partyKey{*v, a}).encodeOrDecode(c)
			})
			return queryFound
		}
	case QueryAccess:
		in.id(&id)
		in.u64(&a)
		in.u64(&b)
		if in.isFullyDecoded() {
			ok := s.AccessCheck(id, a, b)
			out.flag(&ok)
			return queryFound
		}
	case QueryParams:
		if in.isFullyDecoded() {
			rules := s.rulesVersion()
			for _, p := range paramTable {
				if p.key.Since() > rules {
					continue
				}
				k, v := uint16(p.key), s.param(p.key)
				out.u16(&k)
				out.u64(&v)
			}
			return queryFound
		}
	case QueryTotals:
		if in.isFullyDecoded() {
			t := s.Totals()
			t.encodeOrDecode(out)
			return queryFound
		}
	case QueryRoot:
		if in.isFullyDecoded() {
			root := Hash(s.Root())
			out.hash(&root)
			return queryFound
		}
	case QuerySample:
		var e uint32
		in.id(&id)
		in.u32(&e)
		if units, ok := s.SampleOf(id, e); in.isFullyDecoded() && ok {
			list(out, &units, 1<<16-1, 4, func(c *codec, v *uint32) { c.u32(v) })
			return queryFound
		}
	case QueryAccountOf:
		var key Key
		in.key(&key)
		if handle := s.AccountOf(key); in.isFullyDecoded() && handle != 0 {
			out.u64(&handle)
			s.accounts.get(handle).encodeOrDecode(out)
			return queryFound
		}
	default:
		return queryMalformed
	}
	if in.isFullyDecoded() {
		return queryAbsent
	}
	return queryMalformed
}

// indexAfter returns the index of the first element of a sorted list that is greater than cursor.
func indexAfter[T any](list []T, cursor T, compare func(a, b T) int) int {
	i, found := slices.BinarySearchFunc(list, cursor, compare)
	if found {
		i++
	}
	return i
}

// pageAfter returns up to QueryLimit elements of a sorted list, starting after cursor.
func pageAfter[T any](s *State, list []T, cursor T, compare func(a, b T) int) []T {
	list = list[indexAfter(list, cursor, compare):]
	return list[:min(len(list), int(s.param(QueryLimit)))]
}

// answerRecord answers a query for a single record, and includes a proof if prove is set. If the status is queryAbsent,
// the proof shows that the record does not exist.
func (s *State) answerRecord(kind QueryKind, prove bool, in, out *codec) uint8 {
	var id ID
	var a uint64
	var e uint32
	var table byte
	var val func(*codec)
	from := in.off
	switch kind {
	case QueryAccount:
		in.u64(&a)
		table, val = findRecord(s.accounts, a, (*Account).encodeOrDecode)
	case QueryDevice:
		in.id(&id)
		table, val = findRecord(s.devices, id, (*Device).encodeOrDecode)
	case QueryAuction:
		in.id(&id)
		table, val = findRecord(s.auctions, id, (*Auction).encodeOrDecode)
	case QueryService:
		in.id(&id)
		table, val = findRecord(s.services, id, (*Service).encodeOrDecode)
	case QueryVerdict:
		in.id(&id)
		in.u32(&e)
		table, val = findRecord(s.judgements, epochKey{id, e}, (*Judgement).encodeOrDecode)
	case QueryChannel:
		in.id(&id)
		table, val = findRecord(s.channels, id, (*Channel).encodeOrDecode)
	case QueryTopic:
		in.id(&id)
		table, val = findRecord(s.topics, id, (*Topic).encodeOrDecode)
	case QueryGrant:
		in.id(&id)
		in.u64(&a)
		table, val = findRecord(s.grants, partyKey{id, a}, (*Grant).encodeOrDecode)
	case QueryAnchor:
		in.u32(&e)
		in.u64(&a)
		table, val = findRecord(s.anchors, anchorKey{e, a}, (*Anchor).encodeOrDecode)
	case QueryBid:
		in.id(&id)
		in.u64(&a)
		table, val = findRecord(s.bids, partyKey{id, a}, (*Bid).encodeOrDecode)
	case QueryModel:
		in.id(&id)
		table, val = findRecord(s.models, id, (*Model).encodeOrDecode)
	case QueryOffer:
		in.id(&id)
		in.u64(&a)
		table, val = findRecord(s.offers, partyKey{id, a}, (*Offer).encodeOrDecode)
	case QueryClock:
		table, val = findRecord(s.clock, 0, (*Clock).encodeOrDecode)
	case QueryReadings:
		in.id(&id)
		table, val = findRecord(s.readings, id, (*Readings).encodeOrDecode)
	case QueryAnnounced:
		in.id(&id)
		table, val = findRecord(s.announcedFirmware, id, (*Firmware).encodeOrDecode)
	case QueryInstalled:
		in.id(&id)
		table, val = findRecord(s.installedFirmware, id, (*Firmware).encodeOrDecode)
	case QueryFeature:
		in.id(&id)
		in.u64(&a)
		table, val = findRecord(s.features, partyKey{id, a}, (*Feature).encodeOrDecode)
	case QueryParcel:
		in.id(&id)
		table, val = findRecord(s.parcels, id, (*Parcel).encodeOrDecode)
	case QueryParcelEvent:
		in.id(&id)
		in.u64(&a)
		table, val = findRecord(s.events, partyKey{id, a}, (*ParcelEvent).encodeOrDecode)
	case QueryShipment:
		in.id(&id)
		table, val = findRecord(s.shipments, id, (*Shipment).encodeOrDecode)
	case QueryTariff:
		in.id(&id)
		table, val = findRecord(s.tariffs, id, (*Tariff).encodeOrDecode)
	case QuerySession:
		in.id(&id)
		table, val = findRecord(s.sessions, id, (*Session).encodeOrDecode)
	case QuerySlot:
		in.id(&id)
		table, val = findRecord(s.slots, id, (*Slot).encodeOrDecode)
	case QueryOrder:
		in.id(&id)
		in.u64(&a)
		table, val = findRecord(s.orders, partyKey{id, a}, (*Order).encodeOrDecode)
	case QueryCover:
		in.id(&id)
		table, val = findRecord(s.insurancePolicies, id, (*Cover).encodeOrDecode)
	default:
		return queryMalformed
	}
	if !in.isFullyDecoded() {
		return queryMalformed
	}
	status := uint8(queryAbsent)
	if val != nil {
		status = queryFound
	}
	if prove {
		tree := s.currentTree()
		root := Hash(tree.Root())
		proof := newProof(tree, Path(table, kind.key(in.b[from:])))
		out.hash(&root)
		proof.encodeOrDecode(out)
	}
	if val != nil {
		val(out)
	}
	return status
}

// findRecord looks up a record. It returns the table's number and val, a function that encodes the record. val is nil
// if the record does not exist.
func findRecord[K comparable, V any](t *table[K, V], k K, fields func(*V, *codec)) (id byte, val func(*codec)) {
	v := t.get(k)
	if v == nil {
		return t.id, nil
	}
	return t.id, func(c *codec) { fields(v, c) }
}

// Totals is a breakdown of the money supply.
type Totals struct {
	Supply   uint64 // excludes the money that backs a federation's sites, and unclaimed money
	Balances uint64
	Stakes   uint64 // free and unbonding
	Pots     [numTier1Pots]uint64
	Accounts uint64
	Devices  uint64
	Now      uint64
	// Tier2 holds the balances of PotSessions and the later pots. It is encoded only if a balance is nonzero.
	Tier2 [numAllPots - numTier1Pots]uint64
}

// Pot returns the balance of a pot of either tier.
func (t *Totals) Pot(p Pot) uint64 {
	if p < numTier1Pots {
		return t.Pots[p]
	}
	return t.Tier2[p-numTier1Pots]
}

func (t *Totals) encodeOrDecode(c *codec) {
	c.u64(&t.Supply)
	c.u64(&t.Balances)
	c.u64(&t.Stakes)
	for i := range t.Pots {
		c.u64(&t.Pots[i])
	}
	c.u64(&t.Accounts)
	c.u64(&t.Devices)
	c.u64(&t.Now)
	var none [len(t.Tier2)]uint64
	if !c.isEncoding {
		t.Tier2 = none
	}
	if c.isEncoding && t.Tier2 != none || !c.isEncoding && c.off < len(c.b) {
		for i := range t.Tier2 {
			c.u64(&t.Tier2[i])
		}
		if t.Tier2 == none {
			c.fail()
		}
	}
}

// Totals computes the totals by scanning every account.
func (s *State) Totals() Totals {
	t := Totals{Supply: s.supply(), Accounts: uint64(len(s.accounts.rows)), Devices: uint64(len(s.devices.rows)), Now: s.Now()}
	for _, r := range allRows(s.accounts) {
		t.Balances += r.val.Balance
		t.Stakes += r.val.FreeStake
		for _, u := range r.val.Unbonding {
			t.Stakes += u.Amount
		}
	}
	for p := range numTier1Pots {
		t.Pots[p] = s.Pot(p)
	}
	for i := range t.Tier2 {
		t.Tier2[i] = s.Pot(numTier1Pots + Pot(i))
	}
	return t
}

// OwnerChain exports a device's ownership chain; the chain of an unknown device is empty.
func (s *State) OwnerChain(device ID) Ownership {
	o := Ownership{Chain: s.config.currentChainID, Device: device}
	d := s.devices.get(device)
	if d == nil {
		return o
	}
	o.Chain, o.OEM = s.registrationChainID(device, d), d.OEM
	o.Pruned = s.prunedLinks(device, d)
	for i := range min(d.Hops-o.Pruned, 1<<16-1) {
		o.Links = append(o.Links, *s.ownershipLinks.get(linkKey{device, o.Pruned + i}))
	}
	return o
}
