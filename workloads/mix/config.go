// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/market"
)

// Family is a kind of session. A session is a sequence of related transactions, such as an auction or a payment
// channel.
type Family uint8

// Families.
const (
	Register Family = iota
	Auction
	Service
	Channel
	Transfer
	Anchor
	Reading
	Access
	English
	Batch
	Uptime
	Crash
	numTier1Families
)

// The families of tier 2, the ledger's sector-specific markets.
const (
	Charging Family = numTier1Families + iota
	Supply
	Energy
	Cover
	Firmware
	numAllFamilies
)

var familyNames = [numAllFamilies]string{
	"register", "auction", "service", "channel", "transfer", "anchor", "reading", "access", "english", "batch", "uptime", "crash",
	"charging", "supply-chain", "energy", "cover", "firmware",
}

// Weights holds each family's relative share of the transactions, indexed by Family.
type Weights [numTier1Families]int

func (f Family) String() string { return familyNames[f] }

// Families returns the names of the families of tier 1 in the order of their values.
func Families() []string { return familyNames[:numTier1Families:numTier1Families] }

// AllFamilies returns the names of the families of both tiers in the order of their values.
func AllFamilies() []string { return familyNames[:] }

// Config describes a mix. A zero field takes its documented default, unless 0 is a valid value.
type Config struct {
	// Weights holds each family's relative share of the transactions that the replicas order. At least one must be
	// positive.
	Weights Weights
	// Tier2 holds the weights of Charging and the later families; see Weight. If any is positive, the ledger uses version
	// 4 of the rules, otherwise version 1.
	Tier2 [numAllFamilies - numTier1Families]int
	// Classes names the operation classes. Each is a transaction type or a family, except the last, "unsent", which
	// collects all other operations. The default is Classes(), or all families with tier 2.
	Classes []string
	// Day, if not 0, selects timetable mode and is the length of the simulated day. Each family then starts its sessions
	// by its own arrival process, and the transaction rates of all families add up to Rate. The generator is a
	// load.Planner in this mode.
	Day time.Duration
	// Seed determines the random choices that are common to the timetables of all shards.
	Seed uint64
	// Tick is the time between two ticks of ledger time, 10 ms to 1 h, default 250 ms.
	Tick time.Duration
	// TickDelay is the minimum time that a generator allows for a tick to reach the ledger, 0 to 1 h. Set it for lossy
	// links, whose rare long delays stop ledger time, but do not show in the measured latency.
	TickDelay time.Duration
	// Origin is the wall clock at ledger time 0; the replicas' clocks subtract Origin from the times that they report to
	// the ledger.
	Origin protocols.Time
	// Devices is the number of devices that are registered and checked in at genesis, across all shards: 1..MaxDevices,
	// default 1,000. Device d belongs to shard d%Shards and has popularity rank d. Registrations during the run add more.
	Devices int
	// IdleDevices is the number of additional devices that no session uses, 0..MaxDevices. They have no private keys,
	// which makes a large genesis much faster to build.
	IdleDevices int
	// Persistent adds an account that can enrol real devices; see [InstallerSeed]. All processes then share a single
	// shard through [World.SharedGenerators].
	Persistent bool
	// Users is the number of ordinary accounts per shard, 8..MaxUsers. They act as owners, bidders, payers and clients of
	// services. The default is 64 plus twice the number of clients per shard.
	Users int
	// Makers is the number of OEM accounts per shard, and Voters is the number of accounts that sit on voting panels;
	// each is 0..MaxUsers. Makers is raised to at least Users/16, and Voters to at least Users/8. The numbers of
	// providers and auditors grow with Voters.
	Makers, Voters int
	// Clients is the number of clients across all shards. The population grows with it.
	Clients int
	// Rate is the transaction rate across all shards if it is known (in an open loop), and otherwise 0. Generators use it
	// as their initial estimate, and then adapt.
	Rate arrival.Rate
	// Theta is the Zipf exponent for devices and payees, and BidderTheta the exponent for bidders.
	//
	// All signers of a session belong to one shard, so a shard draws only from its own members. These members keep the
	// weights that they have in the global distribution. The payee of a transfer need not sign, and is drawn from the
	// users of all shards.
	Theta, BidderTheta arrival.Milli
	// StationTheta, if not 0, takes the place of Theta for charging stations and pallets.
	StationTheta arrival.Milli
	// Alpha is the exponent of the power law that determines how late bids are sent (see arrival.Sniper), default 0.2.
	Alpha arrival.Milli
	// Bidders is the number of bidders per auction, 1..16, default 5.
	Bidders int
	// Hot is the number of concurrent English auctions per shard, 1..64, default 10. Crowd is the number of bidders in
	// each, 1..1024, default 48.
	Hot, Crowd int
	// BondPermille is the share of auctions in bond mode, in which bidders lock only a bond and pay after winning. Half
	// of the other auctions are second-price.
	BondPermille int
	// DefaultPermille is the share of winners in bond mode that do not pay. UnrevealedPermille is the share of bids that
	// are not revealed. FailPermille is the share of service verdicts that are FAIL.
	DefaultPermille, UnrevealedPermille, FailPermille int
	// Services is the number of genesis services per shard that are verified by vote, 0..MaxServices. Their start times
	// are staggered evenly over one epoch, beginning one epoch before the load; see [Config.Lead].
	//
	// Epochs is the number of epochs per service, 1..MaxEpochs, default 32. EpochTicks is the length of an epoch in
	// ticks, 10..10,000, default 10, and at most 2^32 ms. Panel is the number of voters per epoch, 1..64, default 5.
	Services, Epochs, EpochTicks, Panel int
	// CommitTenths and RevealTenths are the windows of a vote in tenths of an epoch, each 1..MaxTenths, default 7 and
	// 2. They may be longer than an epoch.
	CommitTenths, RevealTenths int
	// These fields control the services that are posted during the run and verified by sampling. NoSampling removes such
	// services from the mix. SampleSurplus posts such services whenever the generator has nothing else to send.
	NoSampling, SampleSurplus bool
	// ExpiryBatch, if not 0, is the number of expiry queue entries that the ledger processes per tick, up to 2^20.
	ExpiryBatch int
	// Explicit makes the generator send transactions to close auctions, settle channels, clear energy slots and end
	// reservations. Otherwise the ledger's expiry queue does this. Explicit cannot be combined with services, which need
	// that queue.
	Explicit bool
	// Params sets marketplace parameters at genesis. Only those in Tunable are allowed.
	Params []market.GenesisParam
	// Shard is this process's index among the Shards processes that share a ledger. Each process simulates a different
	// part of the population. Shards is 1..ShardLimit, default 1.
	Shard, Shards int
	// Horizon, if not 0, selects a steady mix. Such a mix runs on a virtual clock that advances with each transaction;
	// see the package comment.
	//
	// The value is the number of transactions that may be sent while one request or clock tick is in flight,
	// MinHorizon..MaxHorizon. Setting Horizon overrides Tick, TickDelay, Explicit, ExpiryBatch, the shards, and the
	// number and periods of services.
	Horizon int
	// Stories adds fixed shares of the less common use cases, such as device sales, unpaid auctions and provider
	// replacements; see the package comment. It needs version 6 of the ledger's rules. FailPermille then applies only to
	// the family Uptime.
	Stories bool

	hasHirings bool // the mix includes sessions of type hiringSession; set by NewWorld
}

// Bounds of a configuration.
const (
	MaxDevices  = 1 << 20
	MaxUsers    = 1 << 18
	MaxServices = 4096
	MaxEpochs   = 4096
	// ShardLimit is the maximum of Config.Shards. It is high enough to run a separate client process for each station on
	// a Wi-Fi channel.
	ShardLimit = 2048
	// Deprecated: MaxShards is no longer enforced; use ShardLimit.
	MaxShards = 256
	MaxTenths = 400
	maxPanels = 1 << 20
)

func setDefault[T comparable](v *T, def T) {
	var zero T
	if *v == zero {
		*v = def
	}
}

func (c *Config) setDefaults() {
	setDefault(&c.Tick, 250*time.Millisecond)
	setDefault(&c.Devices, 1000)
	setDefault(&c.Shards, 1)
	setDefault(&c.Users, min(64+2*(c.Clients+c.Shards-1)/c.Shards, MaxUsers))
	setDefault(&c.Alpha, 200)
	setDefault(&c.Bidders, 5)
	setDefault(&c.Hot, 10)
	setDefault(&c.Crowd, 48)
	setDefault(&c.Epochs, 32)
	setDefault(&c.EpochTicks, 10)
	setDefault(&c.Panel, 5)
	setDefault(&c.CommitTenths, int(market.CommitTenths.Default()))
	setDefault(&c.RevealTenths, int(market.RevealTenths.Default()))
	switch {
	case c.Classes != nil:
	case c.hasTier2():
		c.Classes = append(AllFamilies(), "unsent")
	default:
		c.Classes = Classes()
	}
}

// Weight returns a pointer to a family's weight.
func (c *Config) Weight(f Family) *int {
	if f < numTier1Families {
		return &c.Weights[f]
	}
	return &c.Tier2[f-numTier1Families]
}

func (c *Config) hasFamily(f Family) bool { return *c.Weight(f) > 0 }

func (c *Config) hasTier2() bool { return c.Tier2 != [len(c.Tier2)]int{} }

// totalWeight returns the sum of all weights.
func (c *Config) totalWeight() (sum uint64) {
	for f := range numAllFamilies {
		sum += uint64(*c.Weight(f))
	}
	return sum
}

// accessTermMS returns the duration of device access, in ms, that is requested when an auction is opened. For tier 2
// mixes it returns 0, which selects the owner's maximum. These mixes use newer ledger rules, which would reject a
// longer duration.
func (c *Config) accessTermMS() uint64 {
	if c.hasTier2() {
		return 0
	}
	return c.param(market.GrantTerm)
}

// retentionMS returns how long the ledger retains finished records, in ms, capped far beyond the length of any load.
func (c *Config) retentionMS() int64 { return int64(min(c.param(market.TRetain), 1<<50)) }

// tunableParams lists the marketplace parameters that Config.Params may set. Every other parameter is excluded for one
// of these reasons:
//   - another field sets it (tick, panel);
//   - the sessions rely on its value (windows, fees);
//   - it affects only transactions that no mix sends.
var tunableParams = []market.Param{
	market.BeaconEpoch, market.MarketFeeBps, market.NoRevealBps, market.BondOwnerBps, market.Cascade, market.GrantTerm,
	market.SlashBps, market.RepInit, market.RepGainDivisor, market.RepLossThirds, market.KittyBps, market.KittyMin,
	market.DefaultHystBps, market.CooldownEpochs, market.SampleC, market.StakeRef, market.TUnbond, market.TRetain, market.QMode,
	market.StateBudget, market.MinRetain,
}

// Tunable returns the parameters of the marketplace that Config.Params may set.
func Tunable() []market.Param { return slices.Clone(tunableParams) }

// param is the value of a parameter in genesis.
func (c *Config) param(p market.Param) uint64 {
	for _, x := range c.Params {
		if x.Key == p {
			return x.Value
		}
	}
	return p.Default()
}

// payeeCount is the number of users of all shards that are drawn as payees.
func (c *Config) payeeCount() int { return min(c.Users*c.Shards, arrival.MaxKeys) }

// Check returns an error if the configuration is wrong.
func (c Config) Check() error {
	c.setDefaults()
	sum := 0
	for f := range numAllFamilies {
		w := *c.Weight(f)
		if w < 0 || w > 1_000_000 {
			return fmt.Errorf("mix: weight of %v is %d; allowed is 0 to 1000000", f, w)
		}
		sum += w
	}
	if sum == 0 {
		return fmt.Errorf("mix: all weights are 0; give at least one of %v", AllFamilies())
	}
	if c.Tick < 10*time.Millisecond || c.Tick > time.Hour || c.Tick%time.Millisecond != 0 {
		return fmt.Errorf("mix: tick of %v; allowed is 10ms to 1h in whole milliseconds", c.Tick)
	}
	if c.TickDelay < 0 || c.TickDelay > time.Hour {
		return fmt.Errorf("mix: tick delay of %v; allowed is 0s to 1h", c.TickDelay)
	}
	for _, b := range []struct {
		name     string
		v        int
		min, max int
	}{
		{"devices", c.Devices, 1, MaxDevices},
		{"idle devices", c.IdleDevices, 0, MaxDevices},
		{"users", c.Users, 8, MaxUsers},
		{"clients", c.Clients, 0, 1 << 24},
		{"alpha", int(c.Alpha), 50, 1000},
		{"theta", int(c.Theta), 0, int(arrival.MaxTheta)},
		{"bidder theta", int(c.BidderTheta), 0, int(arrival.MaxTheta)},
		{"station theta", int(c.StationTheta), 0, int(arrival.MaxTheta)},
		{"bidders", c.Bidders, 1, 16},
		{"hot auctions", c.Hot, 1, 64},
		{"crowd", c.Crowd, 1, 1024},
		{"bonds", c.BondPermille, 0, 1000},
		{"defaults", c.DefaultPermille, 0, 1000},
		{"unrevealed", c.UnrevealedPermille, 0, 1000},
		{"fails", c.FailPermille, 0, 1000},
		{"services", c.Services, 0, MaxServices},
		{"epochs", c.Epochs, 1, MaxEpochs},
		{"epoch ticks", c.EpochTicks, 10, 10_000},
		{"panel", c.Panel, 1, 64},
		{"commit tenths", c.CommitTenths, 1, MaxTenths},
		{"reveal tenths", c.RevealTenths, 1, MaxTenths},
		{"makers", c.Makers, 0, MaxUsers},
		{"voters", c.Voters, 0, MaxUsers},
		{"expiry batch", c.ExpiryBatch, 0, 1 << 20},
		{"shards", c.Shards, 1, ShardLimit},
		{"shard", c.Shard, 0, c.Shards - 1},
	} {
		if b.v < b.min || b.v > b.max {
			return fmt.Errorf("mix: %s is %d; allowed is %d to %d", b.name, b.v, b.min, b.max)
		}
	}
	if ms := c.Tick.Milliseconds() * int64(c.EpochTicks); ms > math.MaxUint32 {
		return fmt.Errorf("mix: an epoch of %d ticks of %v is %d ms; at most %d ms are allowed: shorten the tick or the epoch", c.EpochTicks, c.Tick, ms, uint32(math.MaxUint32))
	}
	if err := c.checkStories(); err != nil {
		return err
	}
	if c.Horizon != 0 {
		if err := c.checkSteady(); err != nil {
			return err
		}
	} else if n := int64(c.Services) * int64(c.Epochs) * int64(c.Shards); c.Weights[Service] > 0 && n > maxPanels {
		return fmt.Errorf("mix: %d services of each of %d processes run %d epochs, which is %d panels; at most %d are allowed: use fewer services or longer epochs", c.Services, c.Shards, c.Epochs, n, maxPanels)
	}
	for _, p := range c.Params {
		if !slices.Contains(tunableParams, p.Key) {
			return fmt.Errorf("mix: parameter %v cannot be set; the sessions rely on its value, or never use it", p.Key)
		}
		if err := p.Key.Check(p.Value); err != nil {
			return fmt.Errorf("mix: %w", err)
		}
	}
	if len(c.Classes) < 1 || len(c.Classes) > 256 {
		return fmt.Errorf("mix: %d classes; allowed is 1 to 256", len(c.Classes))
	}
	if c.Day != 0 && (c.Rate == 0 || c.Day < slotsPerDay*minSlotTicks*c.Tick) {
		return fmt.Errorf("mix: a timetable needs a rate, and a day of %d ticks or more, which is %v, not %v; give a longer day or a shorter tick", slotsPerDay*minSlotTicks, slotsPerDay*minSlotTicks*c.Tick, c.Day)
	}
	if least := c.maxMeterDelayMS(); c.hasFamily(Energy) && c.retentionMS() < least {
		return fmt.Errorf("mix: the ledger prunes orders after t_retain_ms = %d, before meters have reported on them; give %d or more", c.retentionMS(), least)
	}
	if c.Explicit && c.hasServices() {
		return fmt.Errorf("mix: explicit closing excludes services; set the weight of service to 0")
	}
	if c.NoSampling && c.Services == 0 && c.Weights[Service] > 0 {
		return fmt.Errorf("mix: no voted or sampled services are configured; set services to 1 or more")
	}
	return nil
}

// hasServices reports whether the mix includes votes or uptime reports on services.
func (c *Config) hasServices() bool { return c.Weights[Service] > 0 || c.Weights[Uptime] > 0 }

// verdictDeadlineTenths returns how long after the end of an epoch the ledger stops waiting for a verdict, in tenths of
// an epoch.
func (c *Config) verdictDeadlineTenths() int { return c.CommitTenths + c.RevealTenths + 1 }

// Lead returns the ledger time at which the load begins, or 0 if no service is verified by vote. The wall clock at the
// start of the load is Origin plus Lead.
//
// By that time the first service has finished its first epoch, so verdicts are due from the start. If commit windows
// are longer than an epoch, the load begins when the first window ends. The generator can then choose among open
// windows with any remaining time.
func (c Config) Lead() time.Duration {
	c.setDefaults()
	if !c.hasServices() || c.Services == 0 || c.isSteady() {
		return 0
	}
	if c.CommitTenths > 10 {
		return c.epochLength() + c.epochLength()*time.Duration(c.CommitTenths)/10
	}
	return c.epochLength()
}

func (c Config) epochLength() time.Duration {
	c.setDefaults()
	return c.Tick * time.Duration(c.EpochTicks)
}

// ResolveEpochs sets Epochs, if it is 0, so that the services last as long as the load. If the load's duration is
// unbounded (load <= 0), Epochs is left unchanged. ResolveEpochs returns an error if the epochs end before the load
// does and the mix would have nothing left to send.
func (c *Config) ResolveEpochs(load time.Duration) error {
	if c.Lead() == 0 || load <= 0 {
		return nil
	}
	epoch := c.epochLength()
	need := int((load + epoch - 1) / epoch)
	if c.Epochs == 0 {
		c.Epochs = need
	}
	if !c.hasFamily(Uptime) && (c.SampleSurplus || c.totalWeight() > uint64(c.Weights[Service])) {
		c.Epochs = min(c.Epochs, MaxEpochs)
		return nil
	}
	if c.Epochs < need || c.Epochs > MaxEpochs {
		return fmt.Errorf("%d epochs of %v for a load of %v; the load needs %d and at most %d are allowed: leave epochs out, or give longer epochs (epoch_ticks, tick)", c.Epochs, epoch, load, need, MaxEpochs)
	}
	return nil
}

// milliOpsPerVote and milliOpsPerSampledService count the transactions of the two kinds of service session, in
// thousandths. A vote has commits, reveals and the finalization. A sampled service has the post, offers, anchors and
// reports.
func (c *Config) milliOpsPerVote() uint64 { return uint64(2000*c.Panel + 1000) }

const milliOpsPerSampledService = 3000 + 2000*sampledEpochs

// milliOpsPerSession is how many transactions a session of the family makes on
// average, in thousandths.
func (c *Config) milliOpsPerSession(f Family) uint64 {
	switch f {
	case Register:
		if c.Stories {
			// One device in each cycle of registrationRoutes also needs a sale transaction.
			return 2000 + 1000/uint64(len(registrationRoutes))
		}
		return 2000
	case Auction: // opening, commits, reveals, key delivery, and a payment in bond mode
		n := 2000 + 2000*c.Bidders + c.BondPermille
		if c.Stories { // average over a cycle: a batch has one opening; a defaulting winner adds the runner-up's payment
			n += (plainAuctionsPerCycle*c.BondPermille+1000-(lotsPerBatch-1)*1000)/auctionsPerCycle - c.BondPermille
		}
		if c.Explicit {
			n += 1000
		}
		return uint64(n)
	case Service: // the initial estimate, before any session has been opened
		switch {
		case c.NoSampling && c.hasHirings:
			votes := uint64(c.votesPerHiring())
			return (votes*c.milliOpsPerVote() + c.milliOpsPerHiring()) / (votes + 1)
		case c.NoSampling:
			return c.milliOpsPerVote()
		case c.Services == 0:
			return milliOpsPerSampledService
		}
		return (c.milliOpsPerVote() + milliOpsPerSampledService) / 2
	case Channel:
		return 2083 // four of every 48 channels need a third transaction
	case English: // open, bids, key
		return uint64(2000 + 1000*c.Crowd)
	case Charging:
		if c.Explicit {
			return 100_000 / chargingSessionsPerCycle
		}
		return 98_000 / chargingSessionsPerCycle
	case Supply:
		return 100_000 / supplySessionsPerCycle
	case Energy: // an order and a meter report; with a timetable, a session is a whole slot
		n := uint64(2000*tradersPerMarket + 1000)
		if c.Explicit {
			n += 1000
		}
		if c.Day == 0 {
			n /= tradersPerMarket + 1
		}
		return n
	case Cover:
		return 3000
	case Firmware:
		return 2000 + 1000*devicesPerRollout
	default:
		return 1000
	}
}
