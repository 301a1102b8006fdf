// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
)

// MaxSupply bounds the money supply, so that no sum of amounts overflows.
const MaxSupply = federation.MaxSupply

// Genesis describes the state before the first transaction. It can create accounts, devices and other objects directly.
// The package "stories" uses this to predetermine ids and voting panels.
type Genesis struct {
	Chain uint32
	// Successors are the ledger's later chain ids, one for each restore from a backup. The last is the current id.
	Successors []uint32
	// Rules is the version of the rules that the ledger uses, 1 to MaxRules; 0 means 1.
	Rules uint8
	// Cofactored selects the cofactored signature verification (ZIP-215) of version 5, even under earlier rules. It is
	// meant for generated workloads. Roots and snapshots do not cover this field, so it must be the same on all replicas
	// and never change.
	Cofactored bool
	// Replicas lists the validators' accounts, indexed by replica. These accounts sign the clock reports and get a
	// share of the fees.
	Replicas []uint64
	F        int
	// Minimum is for clusters of 2f+1 replicas. A tick then needs only f+1 clock reports, and uses their minimum.
	Minimum bool
	// AdminQuorum is how many administrators must sign a ParamSet, at least 1.
	AdminQuorum int
	// FirstAccount is the first handle that AccountOpen assigns. If it is 0, the first handle is one above the highest
	// handle in the genesis.
	FirstAccount uint64
	Accounts     []GenesisAccount
	Params       []GenesisParam
	Kitty        uint64

	Brokers      []GenesisBroker
	Measurements []GenesisMeasurement
	Models       []GenesisModel
	Devices      []GenesisDevice
	Services     []GenesisService
	Panels       []GenesisPanel
	Auctions     []GenesisAuction
	Topics       []GenesisTopic
	Channels     []GenesisChannel
	// Tariffs are applied as if each charging station's owner had sent them. They need version 4 of the rules.
	Tariffs []TariffPut
	// StandingPanels is a shorthand for Panels in generated workloads. Each entry applies to every epoch of its
	// service, and its Epoch is ignored. Roots and snapshots do not cover this field, so it must be the same on all
	// replicas.
	StandingPanels []GenesisPanel
}

// GenesisAccount is an account that exists from the start.
type GenesisAccount struct {
	ID        uint64
	Key       Key
	Balance   uint64
	FreeStake uint64
	Roles     uint16
	Org       uint32
	Score     uint32
	Rep       uint16 // reputation; 0 selects the ledger's initial reputation
}

// GenesisParam sets a parameter before the first transaction.
type GenesisParam struct {
	Key   Param
	Value uint64
}

// GenesisBroker is an account that is trusted to vouch for enclave (TEE) keys during [From, Until).
type GenesisBroker struct {
	Account     uint64
	From, Until uint64
}

// GenesisMeasurement allows enclaves with the given code measurement to attest a service.
type GenesisMeasurement struct {
	Service     ID
	Measurement Hash
}

// GenesisModel is a device model that exists from the start.
type GenesisModel struct {
	ID    ID
	Model Model
}

// GenesisDevice is a device that exists from the start. If its owner is not its maker (OEM), its ownership chain begins
// with a transfer from the maker to the owner.
type GenesisDevice struct {
	Key       Key
	Model     ID
	Owner     uint64
	TDHash    Hash
	Lat, Lon  int32
	Caps      uint32
	Attrs     []Attr
	CheckedIn bool
	MinPrice  uint64
	Gateway   uint64 // as in GatewaySet; needs version 5 of the rules
}

// GenesisService is a service that is already running at genesis. Provider serves the first epoch and has locked Stake.
// The budget is Epochs times the sum of PriceMax and PanelFee.
type GenesisService struct {
	ID       ID
	Client   uint64
	Post     ServicePost // its Budget is ignored
	Provider uint64
	Price    uint64
	Stake    uint64
	Q        uint16
	// Start of the first epoch, in ms of ledger time, at most 2^62.
	Start uint64
	// Device is the provider's device if Post.Hire is set.
	Device ID
}

// GenesisPanel predetermines the voting panel for one epoch of a service. Unlike a drawn panel, it may have several
// voters of one organisation, and any number of voters with a low score. It is still limited to 64 voters. Its voters
// need not enrol, and cannot lose their seats.
type GenesisPanel struct {
	Service ID
	Epoch   uint32
	Voters  []uint64
}

// GenesisAuction is an auction that is open from the start, as if the device's owner had opened it. The device must be
// checked in. The auction's id is AuctionID(chain, device, 0, 0).
type GenesisAuction struct {
	Device                   ID
	Kind                     AuctionKind
	Reserve                  uint64
	CommitUntil, RevealUntil uint64
}

// GenesisTopic is a data topic of a device that exists from the start.
type GenesisTopic struct {
	Device ID
	Name   Hash
	Topic  Topic // its Device is ignored
}

// GenesisChannel is a payment channel that is open from the start. Its deposit is part of the supply. Its id is
// ChannelID(chain, payer, payee, 0).
type GenesisChannel struct {
	Payer, Payee uint64
	Deposit      uint64
	Settle       uint64 // ms
}

// New builds the initial state from a genesis. It returns an error if the genesis is invalid.
func New(g *Genesis) (*State, error) { return NewAfter(g, nil) }

// NewAfter is like New, but the state at version 0 includes the effects of prelude, if that is not nil.
func NewAfter(g *Genesis, prelude Prelude) (*State, error) {
	cfg, err := g.config()
	if err != nil {
		return nil, err
	}
	s := newState(cfg)
	if err := g.addToState(s); err != nil {
		return nil, err
	}
	if prelude != nil {
		if err := prelude(s.applyPreludeTx); err != nil {
			return nil, err
		}
	}
	s.releaseAll()
	s.tree.Load(s.flush)
	invalid := Check(s) // runs while the Merkle tree is built in the background
	s.computeGenesisDigest()
	for _, chain := range g.Successors {
		if err := s.config.switchChainID(chain); err != nil {
			return nil, err
		}
	}
	if invalid != nil {
		return nil, fmt.Errorf("genesis: %w", invalid)
	}
	return s, nil
}

// releaseAll discards the undo journal, so that the current state cannot be rolled back.
func (s *State) releaseAll() {
	for _, t := range s.tables {
		t.release(math.MaxUint64)
	}
	s.releasedVersion = s.version
	s.journalStep = lastJournalStep(s.version)
}

func (g *Genesis) config() (config, error) {
	cfg := config{
		usesCofactoredVerification: g.Cofactored,
		currentChainID:             g.Chain, replicaAccounts: slices.Clone(g.Replicas), f: g.F, usesMinimumReport: g.Minimum, adminQuorum: max(g.AdminQuorum, 1),
		supply: g.Kitty,
	}
	n := len(g.Replicas)
	switch need := 3*g.F + 1; {
	case g.F < 0:
		return cfg, fmt.Errorf("genesis: f = %d, at least 0 needed", g.F)
	case g.Minimum && n < 2*g.F+1:
		return cfg, fmt.Errorf("genesis: %d replicas with f = %d, the 2f+1 mode needs %d", n, g.F, 2*g.F+1)
	case !g.Minimum && n < need:
		return cfg, fmt.Errorf("genesis: %d replicas with f = %d, at least %d needed; or choose the 2f+1 mode", n, g.F, need)
	case n > MaxReports:
		return cfg, fmt.Errorf("genesis: %d replicas, a ClockTick holds at most %d reports", n, MaxReports)
	}
	seen := make(map[uint64]bool, len(g.Accounts))
	keys := make(map[Key]uint64, len(g.Accounts))
	add := func(v uint64, what string, id uint64) error {
		if v > MaxSupply || cfg.supply > MaxSupply-v {
			return fmt.Errorf("genesis: %s of account %d brings the supply over %d", what, id, uint64(MaxSupply))
		}
		cfg.supply += v
		return nil
	}
	if g.Kitty > MaxSupply {
		return cfg, fmt.Errorf("genesis: treasury (Kitty) %d, at most %d", g.Kitty, uint64(MaxSupply))
	}
	for i := range g.Accounts {
		a := &g.Accounts[i]
		switch {
		case a.ID == 0 || a.ID == math.MaxUint64:
			return cfg, fmt.Errorf("genesis: account %d at index %d; handles are 1 to 2^64-2", a.ID, i)
		case seen[a.ID]:
			return cfg, fmt.Errorf("genesis: account %d is listed twice", a.ID)
		case keys[a.Key] != 0:
			return cfg, fmt.Errorf("genesis: accounts %d and %d have the same key", keys[a.Key], a.ID)
		case a.Roles&^allRoles != 0:
			return cfg, fmt.Errorf("genesis: account %d has unknown roles %#x", a.ID, a.Roles&^allRoles)
		case a.Rep > maxRating:
			return cfg, fmt.Errorf("genesis: account %d has reputation %d, at most %d", a.ID, a.Rep, maxRating)
		}
		seen[a.ID], keys[a.Key] = true, a.ID
		if a.Roles&Admin != 0 {
			cfg.adminCount++
		}
		if err := add(a.Balance, "balance", a.ID); err != nil {
			return cfg, err
		}
		if err := add(a.FreeStake, "stake", a.ID); err != nil {
			return cfg, err
		}
		if g.FirstAccount != 0 && a.ID >= g.FirstAccount {
			return cfg, fmt.Errorf("genesis: account %d is not below the first handle %d", a.ID, g.FirstAccount)
		}
	}
	for i, r := range g.Replicas {
		if !seen[r] || slices.Contains(g.Replicas[:i], r) {
			return cfg, fmt.Errorf("genesis: replica %d has account %d, which does not exist or belongs to another replica", i, r)
		}
	}
	for i := range g.Services {
		v := &g.Services[i]
		per := v.Post.PriceMax + v.Post.PanelFee
		budget, ok := mulChecked(per, uint64(v.Post.Epochs))
		if !ok || per < v.Post.PriceMax {
			return cfg, fmt.Errorf("genesis: service %x has a budget over 2^64", v.ID)
		}
		for _, amount := range []uint64{budget, v.Stake} {
			if err := add(amount, "service escrow", v.Client); err != nil {
				return cfg, err
			}
		}
	}
	for i := range g.Channels {
		if err := add(g.Channels[i].Deposit, "channel", g.Channels[i].Payer); err != nil {
			return cfg, err
		}
	}
	for _, b := range g.Brokers {
		cfg.brokers = append(cfg.brokers, b.Account)
	}
	slices.Sort(cfg.brokers)
	cfg.standingPanels = make(map[ID]*Judgement, len(g.StandingPanels))
	for _, p := range g.StandingPanels {
		voters := slices.Compact(slices.Sorted(slices.Values(p.Voters)))
		if len(voters) > maxPanelSize || slices.ContainsFunc(voters, func(v uint64) bool { return !seen[v] }) {
			return cfg, fmt.Errorf("genesis: the panel of service %x must have at most %d existing accounts", p.Service, maxPanelSize)
		}
		cfg.standingPanels[p.Service] = &Judgement{State: JudgementPlanned, Panel: voters}
	}
	return cfg, nil
}

func (g *Genesis) addToState(s *State) error {
	for p := range numTier1Pots {
		s.pots.put(p, 0)
	}
	s.creditPot(Kitty, g.Kitty)
	if g.Rules > maxRulesVersion {
		return fmt.Errorf("genesis: unsupported rules version %d; must be 1 to %d", g.Rules, maxRulesVersion)
	}
	if g.Rules > 1 { // a ledger of version 1 has no such row
		s.params.put(paramKey{RulesVersion, 0}, uint64(g.Rules))
	}
	if g.Rules >= 4 {
		s.params.put(paramKey{Tier, 0}, 2)
	}
	for _, p := range g.Params {
		switch err := p.Key.Check(p.Value); {
		case err != nil:
			return fmt.Errorf("genesis: %w", err)
		case p.Key == RulesVersion:
			return fmt.Errorf("genesis: parameter %s: set Rules instead", p.Key)
		case p.Key.Since() > s.rulesVersion():
			return fmt.Errorf("genesis: parameter %s needs rules of version %d, but the ledger has version %d", p.Key, p.Key.Since(), s.rulesVersion())
		}
		s.params.put(paramKey{p.Key, 0}, p.Value)
	}
	next := g.FirstAccount
	for i := range g.Accounts {
		a := &g.Accounts[i]
		rep := a.Rep
		if rep == 0 {
			rep = uint16(s.param(RepInit))
		}
		s.accounts.put(a.ID, Account{Key: a.Key, Balance: a.Balance, FreeStake: a.FreeStake, Roles: a.Roles, Org: a.Org, Score: a.Score, Rep: rep})
		if g.FirstAccount == 0 {
			next = max(next, a.ID+1)
		}
	}
	next = max(next, 1)
	length := s.param(BeaconEpoch)
	s.clock.put(0, Clock{NextAccount: next, EpochAt: length})
	s.scheduleExpiry(length, ExpireBeaconEpoch, ID{})
	s.startBudget(0)
	for _, r := range g.Replicas {
		s.accounts.mut(r).Roles |= Replica
	}
	known := func(acc uint64, what string) error {
		if s.accounts.get(acc) == nil {
			return fmt.Errorf("genesis: %s names account %d, which does not exist", what, acc)
		}
		return nil
	}
	for _, b := range g.Brokers {
		if err := known(b.Account, "broker"); err != nil {
			return err
		}
		if s.brokers.get(b.Account) != nil {
			return fmt.Errorf("genesis: broker %d is listed twice", b.Account)
		}
		if !s.accounts.get(b.Account).Has(TEEBroker) {
			return fmt.Errorf("genesis: broker %d lacks the role TEE_BROKER; assign it", b.Account)
		}
		s.brokers.put(b.Account, Broker{Key: s.accounts.get(b.Account).Key, From: b.From, Until: b.Until})
	}
	for _, m := range g.Measurements {
		s.measurements.put(measurementKey{m.Service, m.Measurement}, struct{}{})
	}
	for _, m := range g.Models {
		if err := known(m.Model.OEM, "model"); err != nil {
			return err
		}
		if s.models.get(m.ID) != nil {
			return fmt.Errorf("genesis: model %x is listed twice", m.ID)
		}
		s.models.put(m.ID, m.Model)
	}
	for i := range g.Devices {
		if err := g.Devices[i].addToState(s, known); err != nil {
			return err
		}
	}
	for i := range g.Services {
		if err := g.Services[i].addToState(s, known); err != nil {
			return err
		}
	}
	// Equal panels share one slice to save memory, because ten thousand epochs may have the same few voters.
	panels := make(map[string][]uint64)
	var key []byte
	for _, p := range g.Panels {
		key = key[:0]
		for _, v := range p.Voters {
			key = binary.BigEndian.AppendUint64(key, v)
		}
		voters, ok := panels[string(key)]
		if !ok {
			voters = slices.Clone(p.Voters)
			slices.Sort(voters)
			voters = slices.Compact(voters)
			panels[string(key)] = voters
		}
		if len(voters) > maxPanelSize {
			return fmt.Errorf("genesis: panel of %d voters, at most %d", len(voters), maxPanelSize)
		}
		for _, v := range voters {
			if err := known(v, "panel"); err != nil {
				return err
			}
		}
		s.judgements.put(epochKey{p.Service, p.Epoch}, Judgement{State: JudgementPlanned, Panel: voters})
	}
	for i := range g.Auctions {
		if err := g.Auctions[i].addToState(s); err != nil {
			return err
		}
	}
	for i := range g.Topics {
		t := &g.Topics[i]
		if s.devices.get(t.Device) == nil {
			return fmt.Errorf("genesis: topic of device %x, which does not exist", t.Device)
		}
		if t.Topic.Kind != Public && t.Topic.Kind != Live {
			return fmt.Errorf("genesis: topic of device %x has the unknown kind %d", t.Device, t.Topic.Kind)
		}
		topic := t.Topic
		topic.Device = t.Device
		s.topics.put(TopicID(s.config.currentChainID, t.Device, t.Name), topic)
	}
	for i := range g.Channels {
		if err := g.Channels[i].addToState(s, known); err != nil {
			return err
		}
	}
	for i := range g.Tariffs {
		p := &g.Tariffs[i]
		d := s.devices.get(p.Station)
		if d == nil || s.param(Tier) < 2 {
			return fmt.Errorf("genesis: tariff of station %x; it needs that device, and tier 2", p.Station)
		}
		s.tx.Sender = d.Owner
		s.tariffPut(p)
	}
	return nil
}

func (a *GenesisAuction) addToState(s *State) error {
	if code := s.checkAuctionable(a.Device); code != OK {
		return fmt.Errorf("genesis: auction of device %x: %v", a.Device, code)
	}
	if a.Kind < FirstPrice || a.Kind > English || a.CommitUntil == 0 || a.RevealUntil <= a.CommitUntil {
		return fmt.Errorf("genesis: auction of device %x: a known kind needed, and 0 < commit_until < reveal_until", a.Device)
	}
	d := s.devices.get(a.Device)
	term, _, _ := s.termAndMinPrice(d, 0)
	s.tx.Sender, s.tx.Nonce = 0, 0
	s.startAuctionFor(d.Owner, &AuctionOpen{Device: a.Device, Kind: a.Kind, Mode: Full, Reserve: a.Reserve, Term: term, CommitUntil: a.CommitUntil, RevealUntil: a.RevealUntil})
	return nil
}

func (c *GenesisChannel) addToState(s *State, known func(uint64, string) error) error {
	for _, acc := range []uint64{c.Payer, c.Payee} {
		if err := known(acc, "channel"); err != nil {
			return err
		}
	}
	id := ChannelID(s.config.currentChainID, c.Payer, c.Payee, 0)
	if c.Payer == c.Payee || s.channels.get(id) != nil {
		return fmt.Errorf("genesis: channel from %d to %d: it needs two parties, and each pair may have only one", c.Payer, c.Payee)
	}
	s.creditPot(PotChannels, c.Deposit)
	s.addOpenObject(c.Payer)
	s.channels.put(id, Channel{Payer: c.Payer, Payee: c.Payee, Deposit: c.Deposit, SettleMS: c.Settle, State: ChannelOpened})
	return nil
}

func (d *GenesisDevice) addToState(s *State, known func(uint64, string) error) error {
	m := s.models.get(d.Model)
	id := DeviceID(d.Key)
	if m == nil {
		return fmt.Errorf("genesis: device %x is of model %x, which does not exist", id, d.Model)
	}
	if err := known(d.Owner, "device"); err != nil {
		return err
	}
	if s.devices.get(id) != nil {
		return fmt.Errorf("genesis: device %x is listed twice", id)
	}
	if len(d.Attrs) > MaxAttrs {
		return fmt.Errorf("genesis: device %x has %d attributes, at most %d", id, len(d.Attrs), MaxAttrs)
	}
	for i := 1; i < len(d.Attrs); i++ {
		if d.Attrs[i].Key <= d.Attrs[i-1].Key {
			return fmt.Errorf("genesis: device %x: attribute %d follows %d; keys must ascend, each once", id, d.Attrs[i].Key, d.Attrs[i-1].Key)
		}
	}
	v := s.devices.put(id, Device{
		Key: d.Key, Model: d.Model, Class: m.Class, OEM: m.OEM, Owner: m.OEM, TDHash: d.TDHash, Lat: d.Lat, Lon: d.Lon,
		Caps: d.Caps, Attrs: slices.Clone(d.Attrs), MinPrice: d.MinPrice, Head: LinkGenesis(s.config.currentChainID, id, m.OEM),
	})
	if d.Owner != m.OEM {
		s.transferDevice(id, v, d.Owner, 0)
	}
	v.CheckedIn = d.CheckedIn
	if s.tx.Sender = d.Owner; d.Gateway != 0 && (!s.usesRulesV5() || s.gatewaySet(&GatewaySet{id, d.Gateway}) != OK) {
		return fmt.Errorf("genesis: gateway %d of device %x needs the gateway role and rules version %d", d.Gateway, id, rulesV5)
	}
	return nil
}

func (v *GenesisService) addToState(s *State, known func(uint64, string) error) error {
	for _, acc := range []uint64{v.Client, v.Provider} {
		if err := known(acc, "service"); err != nil {
			return err
		}
	}
	if s.services.get(v.ID) != nil {
		return fmt.Errorf("genesis: service %x is listed twice", v.ID)
	}
	if acc, ok := accountOfExpiryID(v.ID); ok {
		return fmt.Errorf("genesis: service %x has the id that the queue gives account %d; one of the first 8 bytes must not be 0", v.ID, acc)
	}
	p := &v.Post
	if p.EpochMS < 10 || p.Epochs == 0 || v.Price > p.PriceMax || v.Q > maxRating || p.Mechanism < Sampling || p.Mechanism > Uptime {
		return fmt.Errorf("genesis: service %x: epochs of at least 10 ms, at least one, price up to price_max, quality up to %d and a known mechanism needed", v.ID, maxRating)
	}
	if v.Start > MaxSupply {
		return fmt.Errorf("genesis: service %x starts at %d ms; at most 2^62 are allowed", v.ID, v.Start)
	}
	auditor, ok := s.auditorFor(v.Client, p)
	if !ok || p.IntervalMS != 0 && !s.usesRulesV5() {
		return fmt.Errorf("genesis: service %x needs an auditor outside the client's organisation; naming an auditor or interval needs rules version %d", v.ID, rulesV5)
	}
	edge := v.Start + uint64(p.EpochMS)
	budget := (p.PriceMax + p.PanelFee) * uint64(p.Epochs)
	s.creditPot(PotBudgets, budget)
	s.creditPot(PotOffers, v.Stake)
	s.addOpenObject(v.Client)
	s.addOpenObject(v.Provider)
	service := s.services.put(v.ID, Service{
		Client: v.Client, SpecHash: p.SpecHash, QMin: p.QMin, DelayMS: p.DelayMS, UptimeBps: p.UptimeBps, PriceMax: p.PriceMax,
		EpochMS: p.EpochMS, Epochs: p.Epochs, Mechanism: p.Mechanism, Trust: p.Trust, SampleK: p.SampleK, MinStake: p.MinStake,
		HystBps: p.HystBps, PanelFee: p.PanelFee, State: ServiceActive, Budget: budget, Active: v.Provider, Start: v.Start, NextEdge: edge,
		Auditor: auditor, IntervalMS: p.IntervalMS,
		Hire: p.Hire, Resolution: p.Resolution, District: p.District, Quorum: s.quorumFor(v.Client, p),
		Device: p.Device,
	})
	if p.usesV6Fields() && !s.usesRulesV6() || !p.hasValidRequirements() {
		return fmt.Errorf("genesis: service %x: requirements must be valid, and need rules version %d", v.ID, rulesV6)
	}
	if code := s.checkOfferedDevice(service, v.Provider, v.Device); code != OK {
		return fmt.Errorf("genesis: service %x does not accept device %x: %v", v.ID, v.Device, code)
	}
	s.offers.put(partyKey{v.ID, v.Provider}, Offer{
		Price: v.Price, Stake: v.Stake, State: OfferActive, LastTill: p.Epochs, Qs: 1, Q: [maxQualitySamples]uint16{v.Q},
		Device: v.Device,
	})
	s.scheduleExpiry(edge, ExpireServiceEpoch, v.ID)
	return nil
}

// computeGenesisDigest computes the digest that identifies the genesis in snapshots.
func (s *State) computeGenesisDigest() {
	for _, t := range s.tables {
		t.trim()
	}
	root := s.tree.Root()
	h := sha256.New()
	h.Write([]byte(snapshotMagic))
	c := codec{isEncoding: true}
	c.u32(&s.config.currentChainID)
	f := uint32(s.config.f)
	c.u32(&f)
	c.flag(&s.config.usesMinimumReport)
	m := uint32(s.config.adminQuorum)
	c.u32(&m)
	c.u64(&s.config.supply)
	for i := range s.config.replicaAccounts {
		c.u64(&s.config.replicaAccounts[i])
	}
	h.Write(c.b)
	h.Write(root[:])
	s.config.genesisDigest = Hash(h.Sum(nil))
}
