// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/agents"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/commute"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/kv"
	"github.com/edgebft/edgebft/workloads/ladder"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/mix"
)

// App describes an application with its clients.
type App struct {
	Name, Doc string
	// Weights lists the valid keys of Spec.Mix.
	Weights []string
	// Options lists the options that the application accepts.
	Options []protocols.Option
	// Classes names the operation classes, indexed by a sample's class.
	Classes []string
	// Touches returns the keys that an operation accesses, which determine whether two operations commute.
	Touches commute.Func
	// Replays describes the traces that the application can replay; the zero value means none. The marketplace workloads
	// take only the times from a trace.
	Replays Replays
	// Ledger is true if the application has its own ledger time and needs the clock agents.
	Ledger bool
	// Contended is true if users compete by design. The application may then reject most requests, which is part of the
	// measurement.
	Contended bool
	// Zipf is the workload's standard Zipf exponent, and Arrivals its open-loop arrival process ("" means poisson).
	Zipf     arrival.Milli
	Arrivals string
	// NewApplication and NewGenerator define a custom application. NewApplication returns its genesis state, which must
	// be the same on all nodes. NewGenerator creates the request generator for one client process, whose users are
	// numbered from first. An open-loop arrival that finds no free client is counted in the first entry of Classes.
	NewApplication func(s *Spec, env *Env, o protocols.Options) protocols.Application
	NewGenerator   func(s *Spec, env *Env, o protocols.Options, le protocols.LoadEnv, first, users int) load.Generator
	// MaxRules is the newest version of a custom application's behaviour, at most 255; 0 means 1. See [Versioned].
	MaxRules int
	// warmupTicks is the number of ledger ticks until the steady state. In that state, sessions of every kind end at the
	// same rate as they begin.
	warmupTicks int
}

// Versioned is implemented by a custom application, or an edgebft.StateMachine, whose behaviour has several versions. A
// cluster begins with version 1, and "cluster upgrade --rules" raises the version at the same position of the total
// order on all replicas and followers. Simulations use App.MaxRules.
type Versioned interface {
	// SetRules selects the version for the following operations and queries. The version is not part of the state: it
	// must not affect a snapshot or root, and a protocols.Application must keep the selected version across Restore and
	// Rollback.
	SetRules(rules int)
}

// Replays describes the operations that a trace may contain. A trace may use only the application's first few classes.
// The field Classes is the number of these classes. Keys and Sizes are true if the operations have keys and sizes,
// respectively.
type Replays struct {
	Classes     int
	Keys, Sizes bool
}

// Warmup returns the time that a load needs to reach steady state. Before then, sessions have started but none has
// ended, so the shares of the operation classes differ from the weights of the mix.
func (a *App) Warmup(o protocols.Options) time.Duration {
	if a.warmupTicks == 0 {
		return 0
	}
	ticks, delay := a.warmupTicks, time.Duration(0)
	for i := range a.Options {
		switch name := a.Options[i].Name; name {
		case "epoch_ticks":
			ticks = max(ticks, o.Int(name))
		case "start":
			if o.Int(name) == steadyStartMode {
				return steadyWarmupTicks * o.Duration("tick")
			}
		case "stories":
			ticks = max(ticks, a.coldStartWarmupTicks(o.Int(name) == 1))
		case "tick_delay":
			delay = o.Duration(name)
		}
	}
	// Extend the warm-up by the part of the tick delay that exceeds two ticks; the rest is already included. Count this
	// part twice, because a session has up to two steps that wait for ledger time to advance.
	tick := o.Duration("tick")
	return time.Duration(ticks)*tick + 2*max(delay-2*tick, 0)
}

// coldStartWarmupTicks returns the number of warm-up ticks for a load that starts without open sessions. If the
// parameter stories is set, the result includes time for unpaid auctions and provider replacements, which take longer
// than other sessions.
func (a *App) coldStartWarmupTicks(stories bool) int {
	if w := marketMixes[a.Name].Weights; stories && w[mix.Auction]+w[mix.Service] > 0 {
		return 40
	}
	return a.warmupTicks
}

// Messages returns the message types of the application's agents, for the cluster's message table.
func (a *App) Messages() []protocols.MessageType {
	if a.Ledger {
		return agents.Messages()
	}
	return nil
}

// Table returns the combined message table of a protocol, the application's agents and, if used, gateways.
func (a *App) Table(e *protocols.Entry, gateways bool) *protocols.MessageTable {
	t := e.Messages()
	more := a.Messages()
	if gateways {
		more = append(more, gateway.Messages()...)
	}
	if len(more) == 0 {
		return t
	}
	var types []protocols.MessageType
	for _, mt := range t.Types() {
		types = append(types, *mt)
	}
	return protocols.NewMessageTable(types, more)
}

// defaultKVMix is the default mix of the kv workload: half of the operations are reads.
var defaultKVMix = map[string]int{"get": 50, "put": 40, "cas": 10}

const (
	// steadyStartMode is the value of the option "start" that selects a steady mix, whose genesis already has open
	// sessions.
	steadyStartMode = 1
	// steadyWarmupTicks is the default warm-up of a steady mix, which only has to fill the protocol's queues.
	steadyWarmupTicks = 4
)

// paramPrefix is the name prefix of options that set marketplace parameters.
const paramPrefix = "param."

func ledgerOptions(defaults mix.Config) []protocols.Option {
	count := func(name string, def, low, high int, doc string) protocols.Option {
		return protocols.Option{Name: name, Kind: protocols.OptionInt, Default: int64(def), Min: int64(low), Max: int64(high), Doc: doc}
	}
	options := []protocols.Option{
		{Name: "tick", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond), Min: int64(10 * time.Millisecond), Max: int64(time.Hour), Doc: "interval between ledger clock ticks; all deadlines scale with it"},
		count("users", 0, 0, mix.MaxUsers, "accounts without a role per process; 0 means 64 plus twice the clients"),
		{
			Name: "persistent", Kind: protocols.OptionBool,
			Doc: "as in a test cluster with portals: all client hosts count as one process, and an account can enrol devices",
		},
	}
	for _, p := range mix.Tunable() {
		low, high := p.Bounds()
		def := p.Default()
		for _, own := range defaults.Params {
			if own.Key == p {
				def = own.Value
			}
		}
		options = append(options, protocols.Option{
			Name: paramPrefix + p.String(), Kind: protocols.OptionInt, Default: int64(def), Min: int64(low), Max: int64(min(high, math.MaxInt64)),
			Doc: "parameter of the marketplace in genesis",
		})
	}
	if defaults.Weights[mix.Auction] > 0 || defaults.Weights[mix.Service] > 0 || defaults.Weights[mix.Uptime] > 0 {
		options = append(options, protocols.Option{
			Name: "tick_delay", Kind: protocols.OptionDuration, Max: int64(time.Hour),
			Doc: "minimum time that auctions and services allow for a tick to commit; the measured latency is used if longer",
		})
	}
	if defaults.Weights[mix.Register] > 0 {
		options = append(options,
			count("makers", 0, 0, mix.MaxUsers, "accounts that register devices, per process; at least a sixteenth of the users"),
			count("idle_devices", 0, 0, mix.MaxDevices, "devices in addition to keys that only enlarge the initial state"),
		)
	}
	if defaults.Weights[mix.Auction] > 0 {
		options = append(options,
			count("spare_devices", 0, 0, mix.MaxDevices, "devices in addition to keys, of all processes together"),
			count("expiry_batch", 0, 0, 1<<20, "expiry queue entries processed per tick; 0 chooses a value from the mix"),
			protocols.Option{Name: "alpha", Kind: protocols.OptionInt, Default: 200, Min: 50, Max: 1000, Doc: "exponent of the power law of late bids, in thousandths"},
			count("bidders", 5, 1, 16, "bidders per auction"),
			count("bidder_zipf", 600, 0, int(arrival.MaxTheta), "Zipf exponent of bidder popularity, in thousandths"),
			count("bond", defaults.BondPermille, 0, 1000, "auctions in bond mode, per thousand"),
			count("default", defaults.DefaultPermille, 0, 1000, "candidates of bond auctions who do not pay, per thousand"),
			count("unrevealed", defaults.UnrevealedPermille, 0, 1000, "bids that are never revealed, per thousand"),
		)
	}
	if defaults.Weights[mix.Auction] > 0 && defaults.Explicit {
		options = append(options, protocols.Option{
			Name: "closing", Kind: protocols.OptionChoice, Choices: []string{"queue", "explicit"}, Default: 1,
			Doc: "how auctions close: by the expiry queue, or by transactions, which are rejected if the queue (one entry per tick) closes the auction first",
		})
	}
	if defaults.Weights == (mix.Weights{}) && *defaults.Weight(mix.Supply) == 0 {
		options = append(options, protocols.Option{
			Name: "closing", Kind: protocols.OptionChoice, Choices: []string{"queue", "explicit"},
			Doc: "how slots clear and reservations expire: by the expiry queue, or by transactions that race with a queue limited to one entry per tick, which then prunes almost nothing",
		})
	}
	if defaults.Weights[mix.English] > 0 {
		options = append(options,
			protocols.Option{Name: "alpha", Kind: protocols.OptionInt, Default: 200, Min: 50, Max: 1000, Doc: "exponent of the power law of late bids, in thousandths"},
			count("hot", 10, 1, 64, "concurrent auctions per process"),
			count("crowd", 48, 1, 1024, "bids per auction"),
		)
	}
	if defaults.Weights[mix.Service] > 0 || defaults.Weights[mix.Uptime] > 0 {
		options = append(options,
			count("services", defaults.Services, 1, mix.MaxServices, "initial services verified by panel vote, per process"),
			count("epochs", 0, 0, mix.MaxEpochs, "epochs per service; 0 covers the whole load"),
			count("epoch_ticks", defaults.EpochTicks, 10, 10_000, "length of an epoch in ticks"),
			count("panel", 5, 1, 64, "voters per panel"),
			count("fail", defaults.FailPermille, 0, 1000, "verdicts that are FAIL, per thousand"),
		)
	}
	if defaults.Weights[mix.Service] > 0 {
		options = append(options,
			count("voters", 0, 0, mix.MaxUsers, "accounts that sit on panels, per process; at least an eighth of the users"),
			count("commit_tenths", int(market.CommitTenths.Default()), 1, mix.MaxTenths, "commit window of a vote, in tenths of an epoch"),
			count("reveal_tenths", int(market.RevealTenths.Default()), 1, mix.MaxTenths, "reveal window of a vote, in tenths of an epoch"),
		)
	}
	if slices.Max(defaults.Weights[:mix.Anchor]) > 0 && slices.Max(defaults.Weights[mix.Anchor:]) == 0 {
		options = append(options,
			protocols.Option{
				Name: "start", Kind: protocols.OptionChoice, Choices: []string{"cold", steadyStartMode: "steady"},
				Doc: "start without sessions, or with sessions at every stage and deadlines counted in transactions",
			},
			count("horizon", mix.MinHorizon, mix.MinHorizon, mix.MaxHorizon, "with start: steady, the transactions that may overtake a step before it misses its deadline"),
			protocols.Option{
				Name: "stories", Kind: protocols.OptionBool,
				Doc: "add and count certified registrations, device sales, batch requests, defaults, provider replacements " +
					"and payments to device owners",
			},
		)
	}
	return options
}

// The marketplace applications and their mixes.
var marketMixes = map[string]mix.Config{
	"market": {
		Weights:      mix.Weights{mix.Register: 10, mix.Auction: 30, mix.Service: 25, mix.Channel: 25, mix.Transfer: 10},
		BondPermille: 400, DefaultPermille: 200, UnrevealedPermille: 20, FailPermille: 50, Services: 16, EpochTicks: 10,
	},
	"registrations": registrationMix, "w1": registrationMix,
	"auctions": auctionMix, "w3": auctionMix,
	"savs": serviceMix, "w4": serviceMix,
	"channels": channelMix, "w5": channelMix,

	"w2":  {Weights: mix.Weights{mix.Anchor: 1}},
	"w2d": {Weights: mix.Weights{mix.Reading: 1}},
	"w3b": {Weights: mix.Weights{mix.English: 1}},
	"w3c": {Weights: mix.Weights{mix.Batch: 1}},
	"w4u": {Weights: mix.Weights{mix.Uptime: 1}, Services: 200, EpochTicks: 20, FailPermille: 50},
	"w5x": {Weights: mix.Weights{mix.Crash: 1}},
	"w8":  {Weights: mix.Weights{mix.Access: 1}},
	// w10 has only the tier 1 session families of the city workload, with the same weights as in that workload.
	"w10": {
		Weights:  mix.Weights{mix.Anchor: 40, mix.Channel: 20, mix.Service: 15, mix.Access: 5, mix.Auction: 5, mix.Register: 1},
		Services: 200, EpochTicks: 20, NoSampling: true, BondPermille: 1000, FailPermille: 50,
	},

	"charging": chargingMix, "w6": chargingMix,
	"supply-chain": supplyChainMix, "w7": supplyChainMix,
	"energy": energyMix, "w9": energyMix,
	"city": {
		Weights: mix.Weights{mix.Anchor: 40, mix.Channel: 20, mix.Service: 15, mix.Access: 5, mix.Auction: 5, mix.Register: 1},
		Tier2:   [...]int{3, 1, 10, 0, 0}, StationTheta: 600, Params: retentionParams(time.Minute),
		Services: 200, EpochTicks: 20, NoSampling: true, BondPermille: 1000, FailPermille: 50,
		Classes: []string{"anchor", "channel", "service", "energy", "access", "auction", "charging", "supply-chain", "register", "cover", "firmware", "unsent"},
	},
}

// The four workloads of the marketplace benchmark.
var (
	registrationMix = mix.Config{Weights: mix.Weights{mix.Register: 1}}
	auctionMix      = mix.Config{Weights: mix.Weights{mix.Auction: 1}, BondPermille: 1000, Explicit: true}
	serviceMix      = mix.Config{Weights: mix.Weights{mix.Service: 1}, NoSampling: true, SampleSurplus: true, Services: 200, EpochTicks: 20, FailPermille: 50}
	channelMix      = mix.Config{Weights: mix.Weights{mix.Channel: 1}, Explicit: true}
)

// The tier 2 workloads. The Tier2 weights are, in order: charging, supply chain, energy, insurance and firmware.
var (
	chargingMix = mix.Config{
		Tier2: [...]int{1, 0, 0, 0, 0}, Params: retentionParams(time.Minute),
		Classes: []string{"SessionReserve", "SessionStart", "SessionStop", "SessionExpire", "TariffPut", "unsent"},
	}
	// A pallet can have a new escrow only after its previous escrow has been pruned.
	supplyChainMix = mix.Config{Tier2: [...]int{0, 1, 0, 0, 0}, Params: retentionParams(2 * time.Second), Classes: []string{"EpcisAnchor", "ShipmentEscrow", "unsent"}}
	energyMix      = mix.Config{
		Tier2: [...]int{0, 0, 1, 0, 0}, Params: retentionParams(time.Minute),
		Classes: []string{"EnergyOrder", "MeterDeliver", "SlotOpen", "SlotClear", "unsent"},
	}
)

// retentionParams returns parameters that make the ledger prune finished objects after d, so that its state does not
// grow under a time-compressed load.
func retentionParams(d time.Duration) []market.GenesisParam {
	return []market.GenesisParam{{Key: market.TRetain, Value: uint64(d.Milliseconds())}}
}

// stormArrivals is an arrival process of back-to-back storms (synchronised waves of requests), so that a load of any
// length has arrivals.
const stormArrivals = arrival.Beta + ":every=10s"

// energyArrivals compresses the day so that a 15-minute trading slot lasts 15 s, as in workload w2.
const energyArrivals = arrival.Timetable + ":day=24m"

var apps = makeApps()

func makeApps() []App {
	list := []App{
		{
			Name: "micro", Doc: "no-op requests and replies of configurable size", Classes: []string{"op"}, Touches: commute.Nothing, Replays: Replays{Classes: 1, Sizes: true},
		},
		{
			Name: "kv", Doc: "registers with get, put and compare-and-swap; linearizability can be checked",
			Weights: kv.Classes(), Classes: append(kv.Classes(), "unsent"), Touches: kv.Touches, Replays: Replays{Classes: 3, Keys: true},
		},
	}
	for _, l := range []struct {
		name, arrivals string
		warmTicks      int
		doc            string
	}{
		{"market", arrival.Poisson, 20, "the IoT marketplace: registrations, auctions, verified services, channels and transfers at once"},
		{"registrations", stormArrivals, 4, "marketplace: devices register and check in (open loop: a registration storm every 10 s)"},
		{"auctions", arrival.Poisson, 20, "marketplace: sealed-bid auctions in bond mode, from opening to key delivery"},
		{"savs", arrival.Poisson, 15, "marketplace: service verification (SAVS), in which panels vote on the epochs of services"},
		{"channels", arrival.MMPP, 12, "marketplace: payment channels from opening to claim, with off-ledger payments (open loop: bursts)"},
		{"w1", stormArrivals, 4, "marketplace: alias of registrations"},
		{"w2", "aligned:period=15s,jitter=1s", 0, "marketplace: gateways anchor the readings of 100 devices each; keys are sites (open loop: arrivals at slot boundaries, at 60 times real speed)"},
		{"w2d", "aligned:period=15s,jitter=1s", 0, "marketplace: readings are appended one by one"},
		{"w3", arrival.Poisson, 20, "marketplace: alias of auctions"},
		{"w3b", arrival.Poisson, 75, "marketplace: a crowd bids at the end of a few English auctions"},
		{"w3c", arrival.Poisson, 0, "marketplace: batch requests that each open auctions on about 100 devices"},
		{"w4", arrival.Poisson, 15, "marketplace: alias of savs"},
		{"w4u", arrival.Poisson, 10, "marketplace: auditors report the uptime of services"},
		{"w5", arrival.MMPP, 12, "marketplace: alias of channels"},
		{"w5x", arrival.Beta, 0, "marketplace: mass exit, in which all payers reclaim their channel deposits; keys are channels (open loop: a 10 s storm)"},
		{"w6", arrival.Diurnal, 20, "marketplace: alias of charging"},
		{"w7", arrival.MMPP, 0, "marketplace: alias of supply-chain"},
		{"w8", arrival.Diurnal, 0, "marketplace: live data is bought by the hour; brokers' access queries are counted but not ordered"},
		{"w9", energyArrivals, 20, "marketplace: alias of energy"},
		{"w10", arrival.Poisson, 20, "marketplace: a weighted mix of w1, w2, w3, w4, w5 and w8 (city without charging, supply-chain and energy)"},
		{"charging", arrival.Diurnal, 20, "marketplace: drivers reserve a connector, charge and pay, and operators change tariffs; keys are stations"},
		{"supply-chain", arrival.MMPP, 0, "marketplace: events of pallets are anchored, and some release an escrow; keys are pallets (open loop: bursts)"},
		{"energy", energyArrivals, 20, "marketplace: households order energy for a slot and their meters report (open loop: half of the orders come just before gate closure, at 60 times real speed)"},
		{"city", arrival.Poisson, 20, "marketplace: a whole city, that is w10 with charging, supply-chain and energy; arrivals: timetable gives each family a daily load profile"},
	} {
		a := App{
			Name: l.name, Doc: l.doc, Classes: mix.Classes(), Touches: market.Touches, Ledger: true, Zipf: 990, Arrivals: l.arrivals, warmupTicks: l.warmTicks,
			Options: ledgerOptions(marketMixes[l.name]),
		}
		if l.name == "market" || l.name == "w10" {
			a.Weights = mix.Families()
		}
		if c := marketMixes[l.name]; c.Classes != nil {
			a.Classes = c.Classes
			if l.name == "city" {
				a.Weights = c.Classes[:len(c.Classes)-1]
			} else {
				a.Zipf = 600
			}
		}
		list = append(list, a)
	}
	return append(list, App{
		Name: "w11", Doc: "marketplace: the contention ladder, from one client at a time (rung k0) to all on one key (k3)",
		Classes: ladder.Classes(), Touches: market.Touches, Replays: Replays{Classes: 2, Keys: true}, Zipf: 990, Contended: true,
		Options: []protocols.Option{
			{Name: "rung", Kind: protocols.OptionChoice, Default: int64(ladder.Skewed), Choices: ladder.Rungs(), Doc: "one client at a time (k0), all at once with a key each (k1), with keys by their popularity (k2), or with one key (k3)"},
			{Name: "operation", Kind: protocols.OptionChoice, Choices: []string{"transfer", "bid"}, Doc: "payments, which commute, or bids in English auctions, which do not on one key"},
			{Name: "turn", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Doc: "duration of each client's turn on rung k0"},
		},
	})
}

// Apps returns the applications in the order in which they are listed.
func Apps() []App { return append([]App(nil), apps...) }

// Names returns the names of the applications and their one-line descriptions.
func Names() (names, docs []string) {
	for _, a := range apps {
		names, docs = append(names, a.Name), append(docs, a.Doc)
	}
	return names, docs
}

// Lookup returns the application with this name. For an unknown name, the error suggests the closest match.
func Lookup(name string) (*App, error) {
	for i := range apps {
		if apps[i].Name == name {
			return &apps[i], nil
		}
	}
	names, _ := Names()
	return nil, fmt.Errorf("unknown workload %q%s", name, protocols.Suggest(name, names))
}
