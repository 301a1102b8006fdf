// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/base/merkle"
	"github.com/edgebft/edgebft/protocols"
)

// Composite keys of tables.
type (
	linkKey struct {
		device ID
		hop    uint32
	}
	// partyKey identifies an account's bid, grant, offer or order within an object. For a parcel event or a device
	// feature, the field party holds the event or feature number instead of an account.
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
		key      Param
		position uint64
	}
	eventKey struct {
		parcel ID
		event  Hash
	}
	measurementKey struct {
		service     ID
		measurement Hash
	}
)

// State is the marketplace: it implements protocols.Application. It is not safe for concurrent use. Create a State with
// New.
type State struct {
	config          config
	version         uint64 // operations applied
	releasedVersion uint64 // last released version
	journalStep     uint64
	restoreErr      error // set by a failed Restore

	tables          []anyTable
	accounts        *table[uint64, Account]
	models          *table[ID, Model]
	devices         *table[ID, Device]
	ownershipLinks  *table[linkKey, Link]
	auctions        *table[ID, Auction]
	bids            *table[partyKey, Bid]
	grants          *table[partyKey, Grant]
	topics          *table[ID, Topic]
	services        *table[ID, Service]
	offers          *table[partyKey, Offer]
	judgements      *table[epochKey, Judgement]
	votes           *table[voteKey, Vote]
	channels        *table[ID, Channel]
	anchors         *table[anchorKey, Anchor]
	lastSlotBySite  *table[uint32, uint64]
	pots            *table[Pot, uint64]
	expiryEntries   *table[expiryKey, struct{}]
	beaconShares    *table[uint16, Share]
	beacons         *table[uint32, Beacon]
	params          *table[paramKey, uint64]
	brokers         *table[uint64, Broker]
	measurements    *table[measurementKey, struct{}]
	enclaveCounters *table[Key, uint64]
	clock           *table[uint8, Clock]
	readings        *table[ID, Readings]

	announcedFirmware *table[ID, Firmware]
	installedFirmware *table[ID, Firmware]
	features          *table[partyKey, Feature]
	parcels           *table[ID, Parcel]
	events            *table[partyKey, ParcelEvent]
	shipments         *table[ID, Shipment]
	tariffs           *table[ID, Tariff]
	sessions          *table[ID, Session]
	slots             *table[ID, Slot]
	orders            *table[partyKey, Order]
	insurancePolicies *table[ID, Cover]

	committeeHeader *table[uint8, committeeHeader]
	validatorSeats  *table[uint16, Seat]
	// bundledTxCount has a single row, which the first bundle creates. The row counts all bundled transactions except
	// the first of each bundle, so it equals Position minus Version.
	bundledTxCount *table[uint8, uint64]
	peers          *table[federation.Pair, federation.Peer]
	packets        *table[federation.RowKey, federation.Row]
	budget         *table[uint8, budgetRecord]
	rewindTotals   *table[uint8, rewindRecord]

	committee *Committee // set by the host; not part of the replicated state

	index index
	meter *meter // nil until the budget needs it
	tree  *merkle.Tree
	// A state copied from a Template uses sharedTree instead of its own tree. root is then the last computed root.
	sharedTree *sharedTree
	root       Hash
	// unflushedTxs counts the transactions whose changes have not been passed to the Merkle tree. skipBackgroundHashing
	// is set for a workingCopy, which rarely needs a state root.
	unflushedTxs          uint64
	skipBackgroundHashing bool

	// Scratch space, meaningless between calls.
	tx            Tx
	decoder       codec
	payloadByType [256]Payload
	buf           []byte
	resultBody    []byte // the current transaction's result, without the code
	createdID     ID     // the id in resultBody, if any
	verify        protocols.Verify
	// usesReservedRoom is set by a handler whose new rows fit into room that an open object has reserved.
	usesReservedRoom bool
}

// config holds the immutable settings from the genesis.
type config struct {
	currentChainID    uint32
	replicaAccounts   []uint64 // accounts, by replica; replicas and f apply until a Committee is installed
	f                 int
	usesMinimumReport bool // see Genesis.Minimum
	adminQuorum       int
	adminCount        int // number of administrators, which never grows
	supply            uint64
	brokers           []uint64 // ascending
	genesisDigest     Hash
	// usesCofactoredVerification is Genesis.Cofactored.
	usesCofactoredVerification bool
	// standingPanels holds Genesis.StandingPanels, by service.
	standingPanels map[ID]*Judgement
	// For a ledger restored from a backup: its earlier chain ids, newest first, and their genesis digests.
	formerChainIDs []uint32
	formerDigests  []Hash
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
	s.accounts = newTable(s, 0x01, u64Key, func(c *codec, v *Account) { v.encodeOrDecode(c) })
	s.models = newTable(s, 0x02, idKey, func(c *codec, v *Model) { v.encodeOrDecode(c) })
	s.devices = newTable(s, 0x03, idKey, func(c *codec, v *Device) { v.encodeOrDecode(c) })
	s.ownershipLinks = newTable(s, 0x04, func(c *codec, k *linkKey) {
		c.id(&k.device)
		c.u32(&k.hop)
	}, func(c *codec, v *Link) { v.encodeOrDecode(c) })
	s.auctions = newTable(s, 0x05, idKey, func(c *codec, v *Auction) { v.encodeOrDecode(c) })
	s.bids = newTable(s, 0x06, party, func(c *codec, v *Bid) { v.encodeOrDecode(c) })
	s.grants = newTable(s, 0x07, party, func(c *codec, v *Grant) { v.encodeOrDecode(c) })
	s.topics = newTable(s, 0x08, idKey, func(c *codec, v *Topic) { v.encodeOrDecode(c) })
	s.services = newTable(s, 0x09, idKey, func(c *codec, v *Service) { v.encodeOrDecode(c) })
	s.offers = newTable(s, 0x0A, party, func(c *codec, v *Offer) { v.encodeOrDecode(c) })
	s.judgements = newTable(s, 0x0B, func(c *codec, k *epochKey) {
		c.id(&k.service)
		c.u32(&k.epoch)
	}, func(c *codec, v *Judgement) { v.encodeOrDecode(c) })
	s.votes = newTable(s, 0x0C, func(c *codec, k *voteKey) {
		c.id(&k.service)
		c.u32(&k.epoch)
		c.u64(&k.voter)
	}, func(c *codec, v *Vote) { v.encodeOrDecode(c) })
	s.channels = newTable(s, 0x0D, idKey, func(c *codec, v *Channel) { v.encodeOrDecode(c) })
	s.anchors = newTable(s, 0x0E, func(c *codec, k *anchorKey) {
		c.u32(&k.site)
		c.u64(&k.slot)
	}, func(c *codec, v *Anchor) { v.encodeOrDecode(c) })
	// Two tables may share a table number, because their keys differ in length and so cannot collide.
	s.lastSlotBySite = newTable(s, 0x0E, func(c *codec, k *uint32) { c.u32(k) }, func(c *codec, v *uint64) { c.u64(v) })
	s.pots = newTable(s, 0x15, func(c *codec, k *Pot) { encodeOrDecodePot(c, k) }, func(c *codec, v *uint64) { c.u64(v) })
	s.expiryEntries = newTable(s, 0x16, func(c *codec, k *expiryKey) {
		c.u64(&k.deadline)
		enum8(c, &k.kind, ExpireAuctionClose, ExpireCover|retiredFlag)
		if !c.isEncoding && !k.kind.isValid() {
			c.fail()
		}
		c.id(&k.id)
	}, nothing)
	s.beaconShares = newTable(s, 0x17, func(c *codec, k *uint16) { c.u16(k) },
		func(c *codec, v *Share) { v.encodeOrDecode(c) })
	s.beacons = newTable(s, 0x17, func(c *codec, k *uint32) { c.u32(k) },
		func(c *codec, v *Beacon) { v.encodeOrDecode(c) })
	s.params = newTable(s, 0x18, func(c *codec, k *paramKey) {
		u := uint16(k.key)
		c.u16(&u)
		setIfDecoding(c, &k.key, Param(u))
		c.u64(&k.position)
		if !c.isEncoding && k.key.row() == nil {
			c.fail()
		}
	}, func(c *codec, v *uint64) { c.u64(v) })
	s.brokers = newTable(s, 0x18, u64Key, func(c *codec, v *Broker) { v.encodeOrDecode(c) })
	s.measurements = newTable(s, 0x18, func(c *codec, k *measurementKey) {
		c.id(&k.service)
		c.hash(&k.measurement)
	}, nothing)
	s.enclaveCounters = newTable(s, 0x18, func(c *codec, k *Key) { c.key(k) }, func(c *codec, v *uint64) { c.u64(v) })
	s.clock = newTable(s, 0x19, func(c *codec, k *uint8) { enum8(c, k, 0, 0) }, func(c *codec, v *Clock) { v.encodeOrDecode(c) })
	// Since version 2 of the rules; see requiredTables.
	s.readings = newTable(s, 0x1A, idKey, func(c *codec, v *Readings) { v.encodeOrDecode(c) })
	// Since version 4.
	s.announcedFirmware = newTable(s, 0x1C, idKey, func(c *codec, v *Firmware) { v.encodeOrDecode(c) })
	s.installedFirmware = newTable(s, 0x1D, idKey, func(c *codec, v *Firmware) { v.encodeOrDecode(c) })
	s.features = newTable(s, 0x1D, party, func(c *codec, v *Feature) { v.encodeOrDecode(c) })
	s.parcels = newTable(s, 0x0F, idKey, func(c *codec, v *Parcel) { v.encodeOrDecode(c) })
	s.events = newTable(s, 0x0F, party, func(c *codec, v *ParcelEvent) { v.encodeOrDecode(c) })
	s.shipments = newTable(s, 0x10, idKey, func(c *codec, v *Shipment) { v.encodeOrDecode(c) })
	s.tariffs = newTable(s, 0x11, idKey, func(c *codec, v *Tariff) { v.encodeOrDecode(c) })
	s.sessions = newTable(s, 0x12, idKey, func(c *codec, v *Session) { v.encodeOrDecode(c) })
	s.slots = newTable(s, 0x13, idKey, func(c *codec, v *Slot) { v.encodeOrDecode(c) })
	s.orders = newTable(s, 0x14, party, func(c *codec, v *Order) { v.encodeOrDecode(c) })
	s.insurancePolicies = newTable(s, 0x1E, idKey, func(c *codec, v *Cover) { v.encodeOrDecode(c) })
	// In all versions.
	s.committeeHeader = newTable(s, 0x1B, func(c *codec, k *uint8) { enum8(c, k, 0, 0) }, func(c *codec, v *committeeHeader) { v.encodeOrDecode(c) })
	s.validatorSeats = newTable(s, 0x1B, func(c *codec, k *uint16) { c.u16(k) }, func(c *codec, v *Seat) { v.encodeOrDecode(c) })
	// Since version 7.
	s.bundledTxCount = newTable(s, 0x1F, func(c *codec, k *uint8) { enum8(c, k, 0, 0) }, u64Key)
	s.addFederationTables()
	// Since version 8.
	s.budget = newTable(s, 0x21, func(c *codec, k *uint8) { enum8(c, k, 0, 0) }, func(c *codec, v *budgetRecord) { v.encodeOrDecode(c) })
	s.rewindTotals = newTable(s, 0x22, func(c *codec, k *uint8) { enum8(c, k, 0, 0) }, func(c *codec, v *rewindRecord) {
		v.encodeOrDecode(c)
	})
	s.index.attach(s)
	return s
}

// tableCountV1 and tableCountV2 are the numbers of tables under versions 1 and 2 of the rules. Seven optional tables
// come last and start empty. The first Committee fills the first two, and the first bundle fills the third. The next two
// are used after a SiteOpen, the next with a budget, and the last after a rewind.
const (
	tableCountV1        = 24
	tableCountV2        = 25
	committeeTableCount = 2
	optionalTableCount  = committeeTableCount + 5
)

// requiredTables returns the tables that every snapshot has under the current rules. Tables of later versions are empty
// and omitted.
func (s *State) requiredTables() []anyTable {
	switch s.rulesVersion() {
	case 1:
		return s.tables[:tableCountV1]
	case 2, 3:
		return s.tables[:tableCountV2]
	}
	return s.tables[:len(s.tables)-optionalTableCount]
}

// optionalTablesInUse returns the optional tables that a snapshot must include. Unused tables at the end are omitted.
func (s *State) optionalTablesInUse() []anyTable {
	all := s.tables[len(s.tables)-optionalTableCount:]
	switch {
	case s.hasRewound():
		return all
	case s.hasBudget():
		return all[:committeeTableCount+4]
	case len(s.index.peers) > 0:
		return all[:committeeTableCount+3]
	case s.bundledTxCount.get(0) != nil:
		return all[:committeeTableCount+1]
	case s.Seated():
		return all[:committeeTableCount]
	}
	return nil
}

// Version implements protocols.Application.
func (s *State) Version() uint64 { return s.version }

// Rollback implements protocols.Application.
func (s *State) Rollback(v uint64) error {
	if s.restoreErr != nil {
		return s.restoreErr
	}
	if err := checkRollback(v, s.releasedVersion, s.version); err != nil {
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
	s.journalStep = lastJournalStep(v)
	for _, t := range s.tables {
		t.revert(s.journalStep)
	}
	s.version = v
}

// Release implements protocols.Application. v is capped at the current version.
func (s *State) Release(v uint64) {
	v = min(v, s.version)
	if v <= s.releasedVersion {
		return
	}
	s.releasedVersion = v
	for _, t := range s.tables {
		t.release(lastJournalStep(v))
	}
}

// Root implements protocols.Application: the root of the state tree. The number
// of applied operations is not part of it.
func (s *State) Root() protocols.Digest {
	if s.sharedTree != nil && s.updateSharedRoot() {
		return protocols.Digest(s.root)
	}
	s.flush()
	return protocols.Digest(s.tree.Root())
}

// A large state passes its changes to the Merkle tree every txsPerFlush transactions.
const txsPerFlush = 256

// startBackgroundHashing lets the tree of a large state prepare the next root in the background.
func (s *State) startBackgroundHashing() {
	if s.unflushedTxs >= txsPerFlush && !s.skipBackgroundHashing && s.tree.Large() {
		s.flush()
		s.tree.Advance()
	}
	s.unflushedTxs++
}

func (s *State) flush() {
	s.unflushedTxs = 0
	for _, t := range s.tables {
		s.buf = t.flush(s.tree, s.buf)
	}
}

// Journal returns the number of undo entries kept for unreleased versions.
func (s *State) Journal() int {
	n := 0
	for _, t := range s.tables {
		n += t.unreleasedEntries()
	}
	return n
}

// Now is the ledger's time in ms.
func (s *State) Now() uint64 { return s.clock.get(0).Now }

// Chain is the chain id.
func (s *State) Chain() uint32 { return s.config.currentChainID }

// param returns a parameter's value at the current position.
func (s *State) param(p Param) uint64 { return s.paramAt(p, s.Position()) }

// paramAt returns a parameter's value at the given position. It lets open objects keep the values that applied when
// they were opened.
func (s *State) paramAt(p Param, position uint64) uint64 {
	h := s.index.paramPositions[p.tableIndex()]
	for i := len(h) - 1; i >= 0; i-- {
		if h[i] <= position {
			return *s.params.get(paramKey{p, h[i]})
		}
	}
	return p.row().defaultValue
}

// rulesVersion returns the version of the rules at the current position.
func (s *State) rulesVersion() uint64 { return s.param(RulesVersion) }

// reduceReputation multiplies an account's reputation by RepLossThirds/3. With the default value, the account loses a
// third of its reputation.
func (s *State) reduceReputation(acc, opened uint64) {
	a := s.accounts.mut(acc)
	a.Rep = uint16(uint64(a.Rep) * s.paramAt(RepLossThirds, opened) / 3)
}
