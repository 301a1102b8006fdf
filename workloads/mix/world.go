// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/market"
)

// Cluster holds the properties of the replicated ledger that a World depends on.
type Cluster struct {
	// Chain is the ledger's original chain ID, and Successors are its later IDs; see market.Genesis.
	Chain      uint32
	Successors []uint32
	// N is the number of replicas, of which F may fail. Minimum selects the ledger's mode for protocols with n = 2f+1.
	N, F    int
	Minimum bool
	// Cofactored is passed on to market.Genesis.Cofactored.
	Cofactored bool
	// Rules is the minimum version of the ledger's rules. Workloads need version 1, or 4 for tier 2.
	Rules uint8
	// CopyGenesis makes World.Application return copies of a market.Template, for use by one goroutine.
	CopyGenesis bool
	// Seed returns the seed of a replica's application key.
	Seed func(replica int) [32]byte
	// AmendGenesis, if set, may append accounts to the genesis, or change its parameters, before its state is built.
	AmendGenesis func(*market.Genesis)
}

// DerivedSeed derives the seeds of the replicas' application keys, for clusters without seeds of their own. These seeds
// are not secret.
func DerivedSeed(chain uint32) func(replica int) [32]byte {
	return func(replica int) [32]byte { return seedOf(chain, "replica", 0, replica) }
}

// seedOf derives the private key of a member of the population.
func seedOf(chain uint32, kind string, shard, i int) [32]byte {
	b := binary.BigEndian.AppendUint32([]byte("edgebft/mix/"+kind+"/"), chain)
	b = binary.BigEndian.AppendUint32(b, uint32(shard))
	return sha256.Sum256(binary.BigEndian.AppendUint64(b, uint64(i)))
}

// device is a device that can be auctioned.
type device struct {
	id    market.ID
	owner int // index of the user
	// freeAt is the time by which the device's last auction has certainly ended, in ms of wall clock.
	freeAt int64
	busy   bool
}

// population holds the accounts of one shard. They are numbered consecutively, group by group.
type population struct {
	firstAccount                             uint64
	users, oems, providers, voters, auditors accountGroup
	devices                                  []device
	deviceZipf                               *arrival.Zipf // popularity of devices; nil if there are none
	stationZipf                              *arrival.Zipf // popularity of charging stations and pallets
	payeeZipf                                *arrival.Zipf // popularity of the users as payees
	cameras                                  []market.ID   // by provider
	services                                 []market.ID
	// Each of the following fields is used only by certain session families. The gateways' sites are numbered from
	// firstSite. auditedServices lists the services that get uptime reports. channels lists the payment channels that are
	// open at genesis.
	gateways        accountGroup
	firstSite       uint32
	auditedServices []market.ID
	channels        []channelParties
	// Used by tier 2: households that trade energy, their market operators, and the accounts of the first devices.
	households, operators, deviceAccounts accountGroup
	// sensors are the device accounts that are the payees of payment channels if Config.Stories is set. User i owns
	// sensor i.
	sensors accountGroup
}

// groups returns all groups in the order of their accounts.
func (k *population) groups() []accountGroup {
	return []accountGroup{
		k.users, k.oems, k.providers, k.auditors, k.voters, k.gateways, k.households, k.operators, k.deviceAccounts, k.sensors,
	}
}

// channelParties identifies the two users of a channel.
type channelParties struct{ payer, payee int }

// accountGroup is a range of accounts in a population.
type accountGroup struct {
	kind  string
	first int // offset from population.firstAccount
	n     int
}

// World is the population of all shards.
type World struct {
	cfg            Config
	cluster        Cluster
	scheme         protocols.AppScheme
	shards         []population
	genesis        *market.Genesis
	template       *market.Template // nil without Cluster.CopyGenesis
	bidderZipf     *arrival.Zipf    // popularity of the shard's users as bidders
	payeeZipf      *arrival.Zipf    // popularity of all users as payees
	lateBidSampler arrival.Sniper
	resumeFrom     *resumeState // the shard's ledger state after earlier runs; nil at genesis
	script         *script      // the virtual-time scheduler; nil unless Config.Horizon is set
}

// Amounts, in base units. All accounts are rich: no session fails for lack of money.
const (
	floorPrice         = 1_000
	bidBond            = 500
	servicePrice       = 100
	panelFee           = 20
	minStake           = 1_000
	voterStake         = 50
	sampleSize         = 10
	sampleFailureCount = 2 // the number of failures in the sample of a failed epoch
	devicePrice        = 50
	voterScore         = 30
)

// NewWorld builds the population and checks that the marketplace accepts it as genesis.
func NewWorld(cfg Config, cluster Cluster, scheme protocols.AppScheme) (*World, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	if cfg.Stories && cluster.Rules < minStoryRulesVersion {
		return nil, fmt.Errorf("mix: stories need version %d of the ledger's rules, but this ledger began with version %d; "+
			"set stories to false, or create a new cluster", minStoryRulesVersion, max(cluster.Rules, 1))
	}
	cfg.setDefaults()
	cfg.hasHirings = cluster.Rules >= 6 && cfg.hasFamily(Service) && cfg.Panel > 1
	if cfg.isSteady() {
		cfg.configureSteadyMix()
	}
	if cluster.Seed == nil {
		cluster.Seed = DerivedSeed(cluster.Chain)
	}
	w := &World{cfg: cfg, cluster: cluster, scheme: scheme}
	var err error
	if w.bidderZipf, err = arrival.NewZipf(cfg.Users, cfg.BidderTheta); err != nil {
		return nil, err
	}
	if w.payeeZipf, err = arrival.NewZipf(cfg.payeeCount(), cfg.Theta); err != nil {
		return nil, err
	}
	if w.lateBidSampler, err = arrival.NewSniper(cfg.Alpha); err != nil {
		return nil, err
	}
	w.buildGenesis()
	if cluster.AmendGenesis != nil {
		cluster.AmendGenesis(w.genesis)
	}
	for s := range w.shards {
		k := &w.shards[s]
		if k.payeeZipf, err = arrival.NewZipfPart(cfg.payeeCount(), cfg.Theta, s, cfg.Shards); err != nil {
			return nil, err
		}
		if len(k.devices) == 0 {
			continue
		}
		if k.deviceZipf, err = arrival.NewZipfPart(cfg.Devices, cfg.Theta, s, cfg.Shards); err != nil {
			return nil, err
		}
		if k.stationZipf = k.deviceZipf; cfg.hasTier2() && cfg.StationTheta != 0 {
			if k.stationZipf, err = arrival.NewZipfPart(cfg.Devices, cfg.StationTheta, s, cfg.Shards); err != nil {
				return nil, err
			}
		}
	}
	var prelude market.Prelude
	if cfg.isSteady() {
		w.script = newScript(w)
		prelude = w.script.runPrelude
	}
	if cluster.CopyGenesis {
		w.template, err = market.NewTemplateAfter(w.genesis, prelude)
	} else { // skip the validation of idle devices, which are copies of active devices
		active := *w.genesis
		active.Devices = active.Devices[:len(active.Devices)-cfg.IdleDevices]
		_, err = market.NewAfter(&active, prelude)
	}
	if err != nil {
		return nil, fmt.Errorf("mix: %w", err)
	}
	return w, w.checkBudget()
}

// checkBudget returns an error if the initial state alone fills the budget, so that the ledger would reject the load.
func (w *World) checkBudget() error {
	budget := w.cfg.param(market.StateBudget)
	if budget == 0 {
		return nil
	}
	r := w.Application().(*market.State).StateUsage()
	if current := r.Used - r.History; current >= budget {
		return fmt.Errorf("mix: the initial state takes %d bytes, but state_budget is %d; raise the budget, "+
			"or use fewer users and devices", current, budget)
	}
	return nil
}

// Application returns a marketplace at the world's genesis.
func (w *World) Application() protocols.Application {
	if w.template != nil {
		return w.template.New()
	}
	var prelude market.Prelude
	if w.script != nil {
		prelude = w.script.replayPrelude
	}
	s, err := market.NewAfter(w.genesis, prelude)
	if err != nil {
		panic("mix: checked genesis: " + err.Error())
	}
	return s
}

// Shard returns a copy of the world that generates the load of shard i.
func (w *World) Shard(i int) *World {
	other := *w
	other.cfg.Shard = i
	return &other
}

// Genesis returns the description of the replicas' initial state. It excludes the transactions that a steady mix
// executes before the load. The caller must not modify the result.
func (w *World) Genesis() *market.Genesis { return w.genesis }

// ReplicaKeys returns the public application keys of the replicas.
func (w *World) ReplicaKeys() [][32]byte {
	keys := make([][32]byte, w.cluster.N)
	for i := range keys {
		keys[i] = w.scheme.Public(w.cluster.Seed(i))
	}
	return keys
}

func (w *World) buildGenesis() {
	c := &w.cfg
	g := &market.Genesis{Chain: w.cluster.Chain, Successors: w.cluster.Successors, F: w.cluster.F, Minimum: w.cluster.Minimum, Kitty: 1_000_000}
	w.genesis, g.Cofactored = g, w.cluster.Cofactored
	for i, key := range w.ReplicaKeys() {
		g.Replicas = append(g.Replicas, uint64(i+1))
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: uint64(i + 1), Key: key})
	}
	tick := uint64(c.Tick.Milliseconds())
	queue := uint64(max(256, 4*c.Services*c.Shards))
	if c.hasTier2() { // nearly every tier 2 session leaves a record to prune
		queue = 1 << 16
	}
	if c.Explicit {
		queue = 1
	}
	if c.ExpiryBatch > 0 {
		queue = uint64(c.ExpiryBatch)
	}
	g.Params = []market.GenesisParam{
		{Key: market.TickPeriod, Value: tick},
		{Key: market.ExpiryBatch, Value: queue},
		{Key: market.WMin, Value: 0},
		{Key: market.SMin, Value: 0},
		{Key: market.KeyMS, Value: 1000 * tick},
		{Key: market.OpenObjects, Value: 1 << 20},
		{Key: market.VoterStake, Value: voterStake},
		{Key: market.PanelSize, Value: uint64(c.Panel)},
	}
	for _, p := range []market.GenesisParam{
		{Key: market.CommitTenths, Value: uint64(c.CommitTenths)},
		{Key: market.RevealTenths, Value: uint64(c.RevealTenths)},
		{Key: market.FinalTenths, Value: uint64(c.verdictDeadlineTenths())},
	} {
		if p.Value != p.Key.Default() { // storing a default value as a row would change the root of existing ledgers
			g.Params = append(g.Params, p)
		}
	}
	if c.Weights[English] > 0 {
		g.Params = append(g.Params,
			market.GenesisParam{Key: market.EnglishWindow, Value: englishMaxExtensionTicks * tick},
			market.GenesisParam{Key: market.EnglishExtension, Value: englishMaxExtensionTicks * tick})
	}
	if c.hasTier2() {
		g.Rules = 4
		g.Params = append(g.Params,
			market.GenesisParam{Key: market.ReserveMS, Value: 1 << 40},
			market.GenesisParam{Key: market.AuctionMS, Value: 1 << 40},
			market.GenesisParam{Key: market.SessionMS, Value: maxChargingMS + 16*tick},
			market.GenesisParam{Key: market.EVDispute, Value: 0})
	}
	if g.Rules = max(g.Rules, w.cluster.Rules); w.hasRulesV5() {
		// Lift the duration limits, because the deadlines grow with the measured latency.
		g.Params = append(g.Params, market.GenesisParam{Key: market.AuctionMS, Value: 1 << 40}, market.GenesisParam{Key: market.EscrowMS, Value: 1 << 40})
	}
	if uint64(g.Rules) >= market.MaxTickMS.Since() {
		// Never pause ledger time. Generators cannot read ledger time, so they plan by the wall clock.
		g.Params = append(g.Params, market.GenesisParam{Key: market.MaxTickMS, Value: 0})
	}
	g.Params = append(g.Params, c.Params...)
	next := uint64(w.cluster.N + 1)
	for s := range c.Shards {
		next = w.buildShard(s, next)
	}
	if c.Persistent {
		w.buildInstaller(next)
	}
	g.Devices = slices.Grow(g.Devices, c.IdleDevices)
	for i := range c.IdleDevices {
		d := g.Devices[i%c.Devices]
		d.Key = seedOf(g.Chain, "idle", 0, i)
		g.Devices = append(g.Devices, d)
	}
}

// hasRulesV5 reports whether transactions name their auditors, gateways and payees, as version 5 of the rules requires.
func (w *World) hasRulesV5() bool { return w.cluster.Rules >= 5 }

// zeroBeforeV5 returns v for a field that version 5 of the rules added, or 0 under earlier rules.
func (w *World) zeroBeforeV5(v uint64) uint64 {
	if !w.hasRulesV5() {
		return 0
	}
	return v
}

// gatewayOf returns the account of a device's gateway, or 0 if the workload has no gateways.
func (k *population) gatewayOf(device int) uint64 {
	if k.gateways.n == 0 {
		return 0
	}
	return k.accountID(k.gateways, device%k.gateways.n)
}

// Organisation IDs. Roles that verify each other's work belong to different organisations.
const (
	orgUsers = 1 + iota
	orgOEMs
	firstDynamicOrg
)

func (w *World) buildShard(shard int, next uint64) uint64 {
	c, g := &w.cfg, w.genesis
	k := population{firstAccount: next}
	size := 0
	baseSize := max(8, c.Users/16)
	add := func(kind string, n int, change func(i int, a *market.GenesisAccount)) accountGroup {
		gr := accountGroup{kind: kind, first: size, n: n}
		for i := range n {
			a := market.GenesisAccount{
				ID: k.firstAccount + uint64(size), Key: w.scheme.Public(seedOf(g.Chain, kind, shard, i)),
				Balance: 1_000_000_000, Org: orgUsers,
			}
			change(i, &a)
			g.Accounts = append(g.Accounts, a)
			size++
		}
		return gr
	}
	org := func() uint32 { return uint32(firstDynamicOrg + len(g.Accounts)) }
	k.users = add("user", c.Users, func(int, *market.GenesisAccount) {})
	k.oems = add("oem", max(baseSize, c.Makers), func(_ int, a *market.GenesisAccount) { a.Roles, a.Org = market.OEM, orgOEMs })
	if c.hasServices() {
		k.providers = add("provider", max(4*baseSize, c.Services, c.Voters/2), func(_ int, a *market.GenesisAccount) {
			a.Roles, a.Org, a.FreeStake = market.Provider, org(), 1_000_000_000
		})
		k.auditors = add("auditor", max(2*baseSize, c.Voters/4), func(_ int, a *market.GenesisAccount) { a.Roles, a.Org = market.Auditor, org() })
		k.voters = add("voter", max(2*baseSize, c.Panel, c.Voters), func(_ int, a *market.GenesisAccount) {
			a.Roles, a.Org, a.FreeStake, a.Score = market.Voter, org(), 1_000_000, voterScore
		})
	}
	devices := (c.Devices - shard + c.Shards - 1) / c.Shards
	if c.hasFamily(Anchor) || c.hasFamily(Reading) || c.hasFamily(Cover) {
		n := 2 * baseSize
		switch {
		case c.hasTier2(): // create enough gateways to keep all clients busy
			n = max(n, c.Users/2, devices/devicesPerSite)
		case c.hasFamily(Anchor): // each gateway is a site, so this gives one site per device
			n = max(n, devices)
		}
		k.firstSite = org()
		k.gateways = add("gateway", n, func(i int, a *market.GenesisAccount) { a.Roles, a.Org = market.Gateway, k.firstSite+uint32(i) })
	}
	if c.hasFamily(Energy) { // create one household per five devices, and at least enough to keep all clients busy
		n := (max(devices/5, c.Users) + tradersPerMarket - 1) / tradersPerMarket
		k.households = add("household", n*tradersPerMarket,
			func(_ int, a *market.GenesisAccount) { a.Roles = market.Meter })
		k.operators = add("operator", n, func(_ int, a *market.GenesisAccount) { a.Roles = market.MarketOp })
	}
	if c.hasFamily(Firmware) { // the device accounts use the devices' keys
		k.deviceAccounts = add("device", min(devices, devicesPerRollout*k.oems.n), func(int, *market.GenesisAccount) {})
	}
	for i := range k.oems.n {
		g.Models = append(g.Models, market.GenesisModel{ID: modelID(shard, i), Model: market.Model{OEM: k.accountID(k.oems, i), Class: uint16(i % 16)}})
	}
	for i := range devices {
		key := w.scheme.Public(seedOf(g.Chain, "device", shard, i))
		owner := c.Users - 1 - i%c.Users // the most frequent bidders own the least popular devices
		k.devices = append(k.devices, device{id: market.DeviceID(key), owner: owner})
		g.Devices = append(g.Devices, market.GenesisDevice{
			Key: key, Model: modelID(shard, i%k.oems.n), Owner: k.accountID(k.users, owner), CheckedIn: true, MinPrice: floorPrice,
			Gateway: w.zeroBeforeV5(k.gatewayOf(i)),
		})
	}
	if c.Stories && c.hasFamily(Channel) {
		k.sensors = add("sensor", c.Users, func(i int, a *market.GenesisAccount) {
			a.Balance = 0
			owner := k.accountID(k.users, i)
			g.Devices = append(g.Devices, market.GenesisDevice{Key: a.Key, Model: modelID(shard, 0), Owner: owner})
		})
	}
	if c.Weights[Service] > 0 {
		if w.hasRulesV6() {
			w.buildCameras(&k, shard)
		}
		for i := range c.Services {
			w.buildService(&k, shard, i)
		}
	}
	if c.Weights[Uptime] > 0 {
		for i := range c.Services {
			w.buildAuditedService(&k, shard, i)
		}
	}
	if c.Weights[Access] > 0 {
		for _, d := range k.devices {
			g.Topics = append(g.Topics, market.GenesisTopic{Device: d.id, Name: topicName, Topic: market.Topic{Kind: market.Live, UnitPrice: topicPrice, UnitMS: topicAccessMS, MinUnits: 1}})
		}
	}
	if c.hasFamily(Charging) {
		for _, d := range k.devices {
			g.Tariffs = append(g.Tariffs, tariffOf(d.id, kwhPrice))
		}
	}
	if c.Weights[Crash] > 0 {
		n := k.users.n
		for i := range min(len(k.devices), n*(n-1)) {
			p := channelParties{payer: i % n, payee: (i%n + 1 + i/n) % n}
			k.channels = append(k.channels, p)
			g.Channels = append(g.Channels, market.GenesisChannel{
				Payer: k.accountID(k.users, p.payer), Payee: k.accountID(k.users, p.payee), Deposit: abandonedDeposit, Settle: abandonedSettleMS,
			})
		}
	}
	w.shards = append(w.shards, k)
	return next + uint64(size)
}

func (w *World) buildService(k *population, shard, i int) {
	c, g := &w.cfg, w.genesis
	seed := seedOf(g.Chain, "service", shard, i)
	id := market.ID(seed[:16])
	k.services = append(k.services, id)
	g.Services = append(g.Services, market.GenesisService{
		ID: id, Client: k.accountID(k.users, i%k.users.n), Provider: k.accountID(k.providers, i), Price: servicePrice, Stake: 100 * minStake, Q: 9000,
		Post: *w.addCameraRequirements(&market.ServicePost{
			PriceMax: servicePrice, EpochMS: w.epochMS(), Epochs: uint32(c.Epochs), Mechanism: market.Voting, Trust: 100, PanelFee: panelFee,
		}),
		Start: uint64(w.serviceStartMS(shard, i)), Device: k.camera(i),
	})
	if c.isSteady() {
		g.StandingPanels = append(g.StandingPanels, market.GenesisPanel{Service: id, Voters: w.panel(k, i, 0)})
		return
	}
	g.Panels = slices.Grow(g.Panels, c.Epochs*(c.Services-i)) // room for all remaining services
	panels := make([][]uint64, k.voters.n)                    // indexed by the voter in seat 0
	for e := range c.Epochs {
		first := w.voterInSeat(k, i, e, 0)
		if panels[first] == nil {
			panels[first] = w.panel(k, i, e)
		}
		g.Panels = append(g.Panels, market.GenesisPanel{Service: id, Epoch: uint32(e), Voters: panels[first]})
	}
}

// panel returns the accounts that vote on an epoch of a service.
func (w *World) panel(k *population, service, epoch int) []uint64 {
	voters := make([]uint64, w.cfg.Panel)
	for j := range voters {
		voters[j] = k.accountID(k.voters, w.voterInSeat(k, service, epoch, j))
	}
	return voters
}

// buildAuditedService adds a genesis service whose uptime an auditor reports.
func (w *World) buildAuditedService(k *population, shard, i int) {
	c, g := &w.cfg, w.genesis
	seed := seedOf(g.Chain, "watched", shard, i)
	k.auditedServices = append(k.auditedServices, market.ID(seed[:16]))
	g.Services = append(g.Services, market.GenesisService{
		ID: k.auditedServices[i], Client: k.accountID(k.users, i%k.users.n), Provider: k.accountID(k.providers, i), Price: servicePrice, Stake: 100 * minStake, Q: 9000,
		Post: market.ServicePost{
			PriceMax: servicePrice, EpochMS: w.epochMS(), Epochs: uint32(c.Epochs), Mechanism: market.Uptime, UptimeBps: 9900, PanelFee: panelFee,
			Auditor: w.zeroBeforeV5(k.accountID(k.auditors, i%k.auditors.n)),
		},
		Start: uint64(w.serviceStartMS(shard, i)),
	})
}

// voterInSeat returns the voter in seat j of a service's panel in an epoch. Seats rotate, except in a steady mix.
func (w *World) voterInSeat(k *population, service, epoch, j int) int {
	if w.cfg.isSteady() {
		epoch = 0
	}
	return ((service+epoch*7)*w.cfg.Panel + j) % k.voters.n
}

// serviceStartMS returns a service's start time, in ms of ledger time. Start times are staggered evenly, so that the
// services' epochs do not all end at once.
func (w *World) serviceStartMS(shard, service int) int64 {
	c := &w.cfg
	return c.genesisServiceDelayMS() + int64(w.epochMS())*int64(service*c.Shards+shard)/int64(c.Services*c.Shards)
}

// epochMS is the length of an epoch; Config.Check bounds it.
func (w *World) epochMS() uint32 {
	return uint32(w.cfg.Tick.Milliseconds()) * uint32(w.cfg.EpochTicks)
}

// epochTenthsMS returns n tenths of an epoch in ms, with the ledger's rounding.
func (w *World) epochTenthsMS(n int) int64 { return int64(w.epochMS()) * int64(n) / 10 }

func modelID(shard, i int) (id market.ID) {
	binary.BigEndian.PutUint32(id[:], uint32(shard)+1)
	binary.BigEndian.PutUint32(id[4:], uint32(i)+1)
	return id
}

func (k *population) accountID(g accountGroup, i int) uint64 {
	return k.firstAccount + uint64(g.first+i)
}
