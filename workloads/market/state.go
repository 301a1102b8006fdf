// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/app/merkle"
	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/protocols"
)

// Composite keys of tables.
type (
	linkKey struct {
		device ID
		hop    uint32
	}
	// partyKey identifies an account's bid, grant, offer or order within an object. For parcel events and device
	// features, party is their number.
	partyKey struct {
		object ID
		party  uint64
	}
	epochKey struct {
		service ID
		epoch   uint32
	}
	voteKey struct {
		service ID
		epoch   uint32
		voter   uint64
	}
	anchorKey struct {
		site uint32
		slot uint64
	}
	expiryKey struct {
		deadline uint64
		kind     ExpiryKind
		id       ID
	}
	paramKey struct {
		key Param
		at  uint64
	}
	eventKey struct {
		parcel ID
		event  Hash
	}
	measureKey struct {
		service     ID
		measurement Hash
	}
)

// State is the marketplace: it implements protocols.Application. It is not safe
// for concurrent use. Make one with New.
type State struct {
	config  config
	version uint64 // operations applied
	floor   uint64 // last released version
	step    uint64
	broken  error // set by a failed Restore

	tables   []anyTable
	accounts *table[uint64, Account]
	models   *table[ID, Model]
	devices  *table[ID, Device]
	links    *table[linkKey, Link]
	auctions *table[ID, Auction]
	bids     *table[partyKey, Bid]
	grants   *table[partyKey, Grant]
	topics   *table[ID, Topic]
	services *table[ID, Service]
	offers   *table[partyKey, Offer]
	verdicts *table[epochKey, Judgement]
	votes    *table[voteKey, Vote]
	channels *table[ID, Channel]
	anchors  *table[anchorKey, Anchor]
	sites    *table[uint32, uint64]
	pots     *table[Pot, uint64]
	expiry   *table[expiryKey, struct{}]
	shares   *table[uint16, Share]
	beacons  *table[uint32, Beacon]
	params   *table[paramKey, uint64]
	brokers  *table[uint64, Broker]
	measures *table[measureKey, struct{}]
	enclaves *table[Key, uint64]
	clock    *table[uint8, Clock]
	readings *table[ID, Readings]

	announced *table[ID, Firmware]
	installed *table[ID, Firmware]
	features  *table[partyKey, Feature]
	parcels   *table[ID, Parcel]
	events    *table[partyKey, ParcelEvent]
	shipments *table[ID, Shipment]
	tariffs   *table[ID, Tariff]
	sessions  *table[ID, Session]
	slots     *table[ID, Slot]
	orders    *table[partyKey, Order]
	covers    *table[ID, Cover]

	seating *table[uint8, seating]
	seats   *table[uint16, Seat]
	// bundled has one row after the first bundle: the number of transactions that were not the first of their bundle.
	bundled *table[uint8, uint64]
	peers   *table[federation.Pair, federation.Peer]
	packets *table[federation.RowKey, federation.Row]

	committee *Committee // set by the host; not part of the replicated state

	index index
	tree  *merkle.Tree
	// A copy of a Template uses shared instead of tree; root is then its last root.
	shared *sharedTree
	root   Hash
	// unflushed counts the transactions since the last flush. rareRoots disables hashAhead for a workingCopy.
	unflushed uint64
	rareRoots bool

	// Scratch space, meaningless between calls.
	tx        Tx
	in        codec
	scratch   [256]Payload
	buf       []byte
	body      []byte // of the result under construction
	createdID ID     // the id in that result
	verify    protocols.Verify
}

// config holds the immutable settings from the genesis.
type config struct {
	chain     uint32
	replicas  []uint64 // accounts, by replica; replicas and f apply until a Committee is installed
	f         int
	minimum   bool // 2f+1 mode: f+1 reports and their minimum
	adminsMin int
	admins    int // number of administrators, which never grows
	supply    uint64
	brokers   []uint64 // ascending
	digest    Hash
	// cofactored is Genesis.Cofactored.
	cofactored bool
	// standing is Genesis.StandingPanels, by service.
	standing map[ID]*Judgement
	// For a ledger restored from a backup: its earlier chain ids, newest first, and their genesis digests.
	former        []uint32
	formerDigests []Hash
}

func newState(cfg config) *State {
	s := &State{config: cfg, tree: new(merkle.Tree)}
	u64Key := func(c *codec, k *uint64) { c.u64(k) }
	idKey := func(c *codec, k *ID) { c.id(k) }
	party := func(c *codec, k *partyKey) {
		c.id(&k.object)
		c.u64(&k.party)
	}
	nothing := func(*codec, *struct{}) {}
	s.accounts = newTable(s, 0x01, u64Key, func(c *codec, v *Account) { v.fields(c) })
	s.models = newTable(s, 0x02, idKey, func(c *codec, v *Model) { v.fields(c) })
	s.devices = newTable(s, 0x03, idKey, func(c *codec, v *Device) { v.fields(c) })
	s.links = newTable(s, 0x04, func(c *codec, k *linkKey) {
		c.id(&k.device)
		c.u32(&k.hop)
	}, func(c *codec, v *Link) { v.fields(c) })
	s.auctions = newTable(s, 0x05, idKey, func(c *codec, v *Auction) { v.fields(c) })
	s.bids = newTable(s, 0x06, party, func(c *codec, v *Bid) { v.fields(c) })
	s.grants = newTable(s, 0x07, party, func(c *codec, v *Grant) { v.fields(c) })
	s.topics = newTable(s, 0x08, idKey, func(c *codec, v *Topic) { v.fields(c) })
	s.services = newTable(s, 0x09, idKey, func(c *codec, v *Service) { v.fields(c) })
	s.offers = newTable(s, 0x0A, party, func(c *codec, v *Offer) { v.fields(c) })
	s.verdicts = newTable(s, 0x0B, func(c *codec, k *epochKey) {
		c.id(&k.service)
		c.u32(&k.epoch)
	}, func(c *codec, v *Judgement) { v.fields(c) })
	s.votes = newTable(s, 0x0C, func(c *codec, k *voteKey) {
		c.id(&k.service)
		c.u32(&k.epoch)
		c.u64(&k.voter)
	}, func(c *codec, v *Vote) { v.fields(c) })
	s.channels = newTable(s, 0x0D, idKey, func(c *codec, v *Channel) { v.fields(c) })
	s.anchors = newTable(s, 0x0E, func(c *codec, k *anchorKey) {
		c.u32(&k.site)
		c.u64(&k.slot)
	}, func(c *codec, v *Anchor) { v.fields(c) })
	// Tables that share a number have keys of different lengths.
	s.sites = newTable(s, 0x0E, func(c *codec, k *uint32) { c.u32(k) }, func(c *codec, v *uint64) { c.u64(v) })
	s.pots = newTable(s, 0x15, func(c *codec, k *Pot) { potKey(c, k) }, func(c *codec, v *uint64) { c.u64(v) })
	s.expiry = newTable(s, 0x16, func(c *codec, k *expiryKey) {
		c.u64(&k.deadline)
		enum8(c, &k.kind, ExpireAuctionClose, ExpireCover)
		c.id(&k.id)
	}, nothing)
	s.shares = newTable(s, 0x17, func(c *codec, k *uint16) { c.u16(k) }, func(c *codec, v *Share) { v.fields(c) })
	s.beacons = newTable(s, 0x17, func(c *codec, k *uint32) { c.u32(k) }, func(c *codec, v *Beacon) { v.fields(c) })
	s.params = newTable(s, 0x18, func(c *codec, k *paramKey) {
		u := uint16(k.key)
		c.u16(&u)
		decoded(c, &k.key, Param(u))
		c.u64(&k.at)
		if !c.enc && k.key.row() == nil {
			c.fail()
		}
	}, func(c *codec, v *uint64) { c.u64(v) })
	s.brokers = newTable(s, 0x18, u64Key, func(c *codec, v *Broker) { v.fields(c) })
	s.measures = newTable(s, 0x18, func(c *codec, k *measureKey) {
		c.id(&k.service)
		c.hash(&k.measurement)
	}, nothing)
	s.enclaves = newTable(s, 0x18, func(c *codec, k *Key) { c.key(k) }, func(c *codec, v *uint64) { c.u64(v) })
	s.clock = newTable(s, 0x19, func(c *codec, k *uint8) { enum8(c, k, 0, 0) }, func(c *codec, v *Clock) { v.fields(c) })
	// Since version 2 of the rules; see requiredTables.
	s.readings = newTable(s, 0x1A, idKey, func(c *codec, v *Readings) { v.fields(c) })
	// Since version 4.
	s.announced = newTable(s, 0x1C, idKey, func(c *codec, v *Firmware) { v.fields(c) })
	s.installed = newTable(s, 0x1D, idKey, func(c *codec, v *Firmware) { v.fields(c) })
	s.features = newTable(s, 0x1D, party, func(c *codec, v *Feature) { v.fields(c) })
	s.parcels = newTable(s, 0x0F, idKey, func(c *codec, v *Parcel) { v.fields(c) })
	s.events = newTable(s, 0x0F, party, func(c *codec, v *ParcelEvent) { v.fields(c) })
	s.shipments = newTable(s, 0x10, idKey, func(c *codec, v *Shipment) { v.fields(c) })
	s.tariffs = newTable(s, 0x11, idKey, func(c *codec, v *Tariff) { v.fields(c) })
	s.sessions = newTable(s, 0x12, idKey, func(c *codec, v *Session) { v.fields(c) })
	s.slots = newTable(s, 0x13, idKey, func(c *codec, v *Slot) { v.fields(c) })
	s.orders = newTable(s, 0x14, party, func(c *codec, v *Order) { v.fields(c) })
	s.covers = newTable(s, 0x1E, idKey, func(c *codec, v *Cover) { v.fields(c) })
	// In all versions.
	s.seating = newTable(s, 0x1B, func(c *codec, k *uint8) { enum8(c, k, 0, 0) }, func(c *codec, v *seating) { v.fields(c) })
	s.seats = newTable(s, 0x1B, func(c *codec, k *uint16) { c.u16(k) }, func(c *codec, v *Seat) { v.fields(c) })
	// Since version 7.
	s.bundled = newTable(s, 0x1F, func(c *codec, k *uint8) { enum8(c, k, 0, 0) }, u64Key)
	s.addFederationTables()
	s.index.attach(s)
	return s
}

// tablesOf1 and tablesOf2 are how many tables these versions of the rules have. The last optionalTables are empty at
// first: the seatTables until there is a Committee, the next until the first bundle, and the last two until a SiteOpen.
const (
	tablesOf1      = 24
	tablesOf2      = 25
	seatTables     = 2
	optionalTables = seatTables + 3
)

// requiredTables returns the tables that every snapshot has under the current rules. Tables of later versions are empty
// and omitted.
func (s *State) requiredTables() []anyTable {
	switch s.rules() {
	case 1:
		return s.tables[:tablesOf1]
	case 2, 3:
		return s.tables[:tablesOf2]
	}
	return s.tables[:len(s.tables)-optionalTables]
}

// optional returns the tables that follow the required ones in a snapshot: all up to the last that has rows.
func (s *State) optional() []anyTable {
	all := s.tables[len(s.tables)-optionalTables:]
	switch {
	case len(s.index.peers) > 0:
		return all
	case s.bundled.get(0) != nil:
		return all[:seatTables+1]
	case s.Seated():
		return all[:seatTables]
	}
	return nil
}

// Version implements protocols.Application.
func (s *State) Version() uint64 { return s.version }

// Rollback implements protocols.Application.
func (s *State) Rollback(v uint64) error {
	if s.broken != nil {
		return s.broken
	}
	if err := checkRollback(v, s.floor, s.version); err != nil {
		return err
	}
	s.revertTo(v)
	return nil
}

func checkRollback(v, floor, current uint64) error {
	if v < floor || v > current {
		return fmt.Errorf("cannot roll back to version %d: must be between %d (released) and %d (current)", v, floor, current)
	}
	return nil
}

func (s *State) revertTo(v uint64) {
	s.step = lastStep(v)
	for _, t := range s.tables {
		t.revert(s.step)
	}
	s.version = v
}

// Release implements protocols.Application. v is capped at the current version.
func (s *State) Release(v uint64) {
	v = min(v, s.version)
	if v <= s.floor {
		return
	}
	s.floor = v
	for _, t := range s.tables {
		t.release(lastStep(v))
	}
}

// Root implements protocols.Application: the root of the state tree. The number
// of applied operations is not part of it.
func (s *State) Root() protocols.Digest {
	if s.shared != nil && s.sharedRoot() {
		return protocols.Digest(s.root)
	}
	s.flush()
	return protocols.Digest(s.tree.Root())
}

// flushInterval is the number of transactions after which a large state passes its changes to the tree.
const flushInterval = 256

// hashAhead lets the tree of a large state prepare the next root in the background.
func (s *State) hashAhead() {
	if s.unflushed >= flushInterval && !s.rareRoots && s.tree.Large() {
		s.flush()
		s.tree.Advance()
	}
	s.unflushed++
}

func (s *State) flush() {
	s.unflushed = 0
	for _, t := range s.tables {
		s.buf = t.flush(s.tree, s.buf)
	}
}

// Journal is the number of undo entries kept for unreleased versions.
func (s *State) Journal() int {
	n := 0
	for _, t := range s.tables {
		n += t.unreleased()
	}
	return n
}

// Now is the ledger's time in ms.
func (s *State) Now() uint64 { return s.clock.get(0).Now }

// Chain is the chain id.
func (s *State) Chain() uint32 { return s.config.chain }

// param returns a parameter's value at the current position.
func (s *State) param(p Param) uint64 { return s.paramAt(p, s.Position()) }

// paramAt is a parameter's value as it was at a position: open objects keep the
// values they were opened with.
func (s *State) paramAt(p Param, position uint64) uint64 {
	h := s.index.params[p.slot()]
	for i := len(h) - 1; i >= 0; i-- {
		if h[i] <= position {
			return *s.params.get(paramKey{p, h[i]})
		}
	}
	return p.row().def
}

// rules is the version of the rules for the operation at this position.
func (s *State) rules() uint64 { return s.param(RulesVersion) }

// loseRep reduces an account's reputation, by a third with the default RepLossThirds.
func (s *State) loseRep(acc, opened uint64) {
	a := s.accounts.mut(acc)
	a.Rep = uint16(uint64(a.Rep) * s.paramAt(RepLossThirds, opened) / 3)
}
