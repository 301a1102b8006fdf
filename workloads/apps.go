// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"fmt"
	"math"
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
	// Weights are the names that a mix may weigh.
	Weights []string
	// Options that it takes.
	Options []protocols.Option
	// Classes are the names of the classes of operations, by their index in
	// samples.
	Classes []string
	// Touches tells which of its operations commute.
	Touches commute.Func
	// Replays describes the traces that the application can play; the zero value is none.
	Replays Replays
	// Ledger says that the application keeps a time of its own and needs the clock agents.
	Ledger bool
	// Contended says that users compete on purpose: the application may refuse most of their requests, and
	// that is measured.
	Contended bool
	// Zipf is the exponent that the workload table uses, Arrivals its arrival
	// process in an open load ("" is poisson).
	Zipf     arrival.Milli
	Arrivals string
	// NewApplication and NewGenerator are for an application that does not come with this package. The first
	// returns it at genesis, the same on all nodes. The second makes the requests of the users of one process
	// of clients, whose numbers among all users begin at first. An arrival that finds no client counts for the
	// first class.
	NewApplication func(s *Spec, env *Env, o protocols.Options) protocols.Application
	NewGenerator   func(s *Spec, env *Env, o protocols.Options, le protocols.LoadEnv, first, users int) load.Generator
	// warmTicks of ledger time pass until sessions of all kinds end as often as they
	// begin.
	warmTicks int
}

// Replays describes the operations in traces: the first so many classes of the application, and whether they
// have keys and sizes.
type Replays struct {
	Classes     int
	Keys, Sizes bool
}

// Warmup returns how long a load takes until it is stationary: before that, sessions have been opened and none
// has ended, so that the shares of the classes are not those of the mix.
func (a *App) Warmup(o protocols.Options) time.Duration {
	if a.warmTicks == 0 {
		return 0
	}
	ticks, delay := a.warmTicks, time.Duration(0)
	for i := range a.Options {
		switch name := a.Options[i].Name; name {
		case "epoch_ticks":
			ticks = max(ticks, o.Int(name))
		case "tick_delay":
			delay = o.Duration(name)
		}
	}
	// A session waits for ledger time twice at most. The ticks cover a delay of up to two of them.
	tick := o.Duration("tick")
	return time.Duration(ticks)*tick + 2*max(delay-2*tick, 0)
}

// Messages returns the types of the application's agents, for the message table of
// the cluster.
func (a *App) Messages() []protocols.MessageType {
	if a.Ledger {
		return agents.Messages()
	}
	return nil
}

// Table returns the message table of a protocol with the application's agents beside it, and
// perhaps gateways.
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

// kvDefault is the mix of kv: half reads.
var kvDefault = map[string]int{"get": 50, "put": 40, "cas": 10}

// paramPrefix begins the names of options that are parameters of the marketplace.
const paramPrefix = "param."

func ledgerOptions(defaults mix.Config) []protocols.Option {
	count := func(name string, def, low, high int, doc string) protocols.Option {
		return protocols.Option{Name: name, Kind: protocols.OptionInt, Default: int64(def), Min: int64(low), Max: int64(high), Doc: doc}
	}
	options := []protocols.Option{
		{Name: "tick", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond), Min: int64(10 * time.Millisecond), Max: int64(time.Hour), Doc: "period of ledger time; all deadlines scale with it"},
		count("users", 0, 0, mix.MaxUsers, "accounts without a role per process; 0 is twice the clients, and 64"),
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
			Doc: "least time that auctions and services allow a tick to reach the ledger; the measured latency if that is longer",
		})
	}
	if defaults.Weights[mix.Register] > 0 {
		options = append(options, count("makers", 0, 0, mix.MaxUsers, "accounts that register devices, per process; at least a sixteenth of the users"))
	}
	if defaults.Weights[mix.Auction] > 0 {
		options = append(options,
			count("spare_devices", 0, 0, mix.MaxDevices, "devices in addition to keys, of all processes together"),
			count("expiry_batch", 0, 0, 1<<20, "entries of its queue that the ledger handles per tick; 0 depends on the mix"),
			protocols.Option{Name: "alpha", Kind: protocols.OptionInt, Default: 200, Min: 50, Max: 1000, Doc: "exponent of the power law of late bids, in thousandths"},
			count("bidders", 5, 1, 16, "bidders of an auction"),
			count("bidder_zipf", 600, 0, int(arrival.MaxTheta), "exponent of the popularity of bidders, in thousandths"),
			count("bond", defaults.BondPermille, 0, 1000, "auctions in bond mode, of a thousand"),
			count("default", defaults.DefaultPermille, 0, 1000, "candidates of bond auctions who do not pay, of a thousand"),
			count("unrevealed", defaults.UnrevealedPermille, 0, 1000, "bids that are never revealed, of a thousand"),
		)
	}
	if defaults.Weights[mix.Auction] > 0 && defaults.Explicit {
		options = append(options, protocols.Option{
			Name: "closing", Kind: protocols.OptionChoice, Choices: []string{"queue", "explicit"}, Default: 1,
			Doc: "what closes auctions: the ledger's queue, or transactions, which are rejected whenever the queue (one entry per tick) comes first",
		})
	}
	if defaults.Weights == (mix.Weights{}) && *defaults.Weight(mix.Supply) == 0 {
		options = append(options, protocols.Option{
			Name: "closing", Kind: protocols.OptionChoice, Choices: []string{"queue", "explicit"},
			Doc: "who clears slots and ends reservations: the ledger's queue, or transactions, beside a queue of one entry per tick that they may lose to and that forgets next to nothing",
		})
	}
	if defaults.Weights[mix.English] > 0 {
		options = append(options,
			protocols.Option{Name: "alpha", Kind: protocols.OptionInt, Default: 200, Min: 50, Max: 1000, Doc: "exponent of the power law of late bids, in thousandths"},
			count("hot", 10, 1, 64, "auctions at a time, per process"),
			count("crowd", 48, 1, 1024, "bids in an auction"),
		)
	}
	if defaults.Weights[mix.Service] > 0 || defaults.Weights[mix.Uptime] > 0 {
		options = append(options,
			count("services", defaults.Services, 1, mix.MaxServices, "services under vote from the start, per process"),
			count("epochs", 0, 0, mix.MaxEpochs, "epochs that they run; 0 is as many as the load lasts"),
			count("epoch_ticks", defaults.EpochTicks, 10, 10_000, "length of an epoch in ticks"),
			count("panel", 5, 1, 64, "voters of a panel"),
			count("fail", defaults.FailPermille, 0, 1000, "verdicts that are FAIL, of a thousand"),
		)
	}
	if defaults.Weights[mix.Service] > 0 {
		options = append(options,
			count("voters", 0, 0, mix.MaxUsers, "accounts that sit on panels, per process; at least an eighth of the users"),
			count("commit_tenths", int(market.CommitTenths.Default()), 1, mix.MaxTenths, "commit window of a vote, in tenths of an epoch"),
			count("reveal_tenths", int(market.RevealTenths.Default()), 1, mix.MaxTenths, "reveal window of a vote, in tenths of an epoch"),
		)
	}
	return options
}

// The marketplace applications and their mixes.
var ledgers = map[string]mix.Config{
	"market": {
		Weights:      mix.Weights{mix.Register: 10, mix.Auction: 30, mix.Service: 25, mix.Channel: 25, mix.Transfer: 10},
		BondPermille: 400, DefaultPermille: 200, UnrevealedPermille: 20, FailPermille: 50, Services: 16, EpochTicks: 10,
	},
	"registrations": registrations, "w1": registrations,
	"auctions": auctions, "w3": auctions,
	"savs": savs, "w4": savs,
	"channels": channels, "w5": channels,

	"w2":  {Weights: mix.Weights{mix.Anchor: 1}},
	"w2d": {Weights: mix.Weights{mix.Reading: 1}},
	"w3b": {Weights: mix.Weights{mix.English: 1}},
	"w3c": {Weights: mix.Weights{mix.Batch: 1}},
	"w4u": {Weights: mix.Weights{mix.Uptime: 1}, Services: 200, EpochTicks: 20, FailPermille: 50},
	"w5x": {Weights: mix.Weights{mix.Crash: 1}},
	"w8":  {Weights: mix.Weights{mix.Access: 1}},
	// The parts of the city that are of tier 1, by their weights in it.
	"w10": {
		Weights:  mix.Weights{mix.Anchor: 40, mix.Channel: 20, mix.Service: 15, mix.Access: 5, mix.Auction: 5, mix.Register: 1},
		Services: 200, EpochTicks: 20, NoSampling: true, BondPermille: 1000, FailPermille: 50,
	},

	"charging": charging, "w6": charging,
	"supply-chain": supplyChain, "w7": supplyChain,
	"energy": energy, "w9": energy,
	"city": {
		Weights: mix.Weights{mix.Anchor: 40, mix.Channel: 20, mix.Service: 15, mix.Access: 5, mix.Auction: 5, mix.Register: 1},
		Tier2:   [...]int{3, 1, 10, 0, 0}, StationTheta: 600, Params: retain(time.Minute),
		Services: 200, EpochTicks: 20, NoSampling: true, BondPermille: 1000, FailPermille: 50,
		Classes: []string{"anchor", "channel", "service", "energy", "access", "auction", "charging", "supply-chain", "register", "cover", "firmware", "unsent"},
	},
}

// The four workloads of the marketplace benchmark.
var (
	registrations = mix.Config{Weights: mix.Weights{mix.Register: 1}}
	auctions      = mix.Config{Weights: mix.Weights{mix.Auction: 1}, BondPermille: 1000, Explicit: true}
	savs          = mix.Config{Weights: mix.Weights{mix.Service: 1}, NoSampling: true, SampleSurplus: true, Services: 200, EpochTicks: 20, FailPermille: 50}
	channels      = mix.Config{Weights: mix.Weights{mix.Channel: 1}, Explicit: true}
)

// The workloads of tier 2. Their weights are those of charging, supply chain, energy, cover and firmware.
var (
	charging = mix.Config{
		Tier2: [...]int{1, 0, 0, 0, 0}, Params: retain(time.Minute),
		Classes: []string{"SessionReserve", "SessionStart", "SessionStop", "SessionExpire", "TariffPut", "unsent"},
	}
	// A pallet can have a new escrow only when the one before is forgotten.
	supplyChain = mix.Config{Tier2: [...]int{0, 1, 0, 0, 0}, Params: retain(2 * time.Second), Classes: []string{"EpcisAnchor", "ShipmentEscrow", "unsent"}}
	energy      = mix.Config{
		Tier2: [...]int{0, 0, 1, 0, 0}, Params: retain(time.Minute),
		Classes: []string{"EnergyOrder", "MeterDeliver", "SlotOpen", "SlotClear", "unsent"},
	}
)

// retain has the ledger forget what has ended after a time, so that its state stays flat under a load whose time is compressed.
func retain(d time.Duration) []market.GenesisParam {
	return []market.GenesisParam{{Key: market.TRetain, Value: uint64(d.Milliseconds())}}
}

// storms follow each other, so that a load of any length has arrivals.
const storms = arrival.Beta + ":every=10s"

// energyDay has slots of 15 s, as w2 has them.
const energyDay = arrival.Timetable + ":day=24m"

var apps = makeApps()

func makeApps() []App {
	list := []App{
		{
			Name: "micro", Doc: "no operation, requests and replies of chosen sizes", Classes: []string{"op"}, Touches: commute.Nothing, Replays: Replays{Classes: 1, Sizes: true},
		},
		{
			Name: "kv", Doc: "registers with get, put and compare-and-swap; linearizability can be judged",
			Weights: kv.Classes(), Classes: append(kv.Classes(), "unsent"), Touches: kv.Touches, Replays: Replays{Classes: 3, Keys: true},
		},
	}
	for _, l := range []struct {
		name, arrivals string
		warmTicks      int
		doc            string
	}{
		{"market", arrival.Poisson, 20, "the IoT marketplace: registrations, auctions, verified services, channels and transfers at once"},
		{"registrations", storms, 4, "marketplace: devices register and check in (an open load is a registration storm every 10 s)"},
		{"auctions", arrival.Poisson, 20, "marketplace: sealed auctions in bond mode from the opening to the key"},
		{"savs", arrival.Poisson, 15, "marketplace: service verification (SAVS), in which panels vote on the epochs of services"},
		{"channels", arrival.MMPP, 12, "marketplace: payment channels, open to claim, promises off the ledger (an open load has bursts)"},
		{"w1", storms, 4, "marketplace: another name of registrations"},
		{"w2", "aligned:period=15s,jitter=1s", 0, "marketplace: gateways anchor the readings of 100 devices each; keys are sites (an open load comes at the edges of slots, time being 60 times as fast)"},
		{"w2d", "aligned:period=15s,jitter=1s", 0, "marketplace: readings are appended one by one"},
		{"w3", arrival.Poisson, 20, "marketplace: another name of auctions"},
		{"w3b", arrival.Poisson, 75, "marketplace: a crowd bids at the end of a few English auctions"},
		{"w3c", arrival.Poisson, 0, "marketplace: auctions of about 100 devices are asked for at once"},
		{"w4", arrival.Poisson, 15, "marketplace: another name of savs"},
		{"w4u", arrival.Poisson, 10, "marketplace: auditors report the uptime of services"},
		{"w5", arrival.MMPP, 12, "marketplace: another name of channels"},
		{"w5x", arrival.Beta, 0, "marketplace: payers of channels want their deposits back all at once; keys are channels (an open load is a storm of 10 s)"},
		{"w6", arrival.Diurnal, 20, "marketplace: another name of charging"},
		{"w7", arrival.MMPP, 0, "marketplace: another name of supply-chain"},
		{"w8", arrival.Diurnal, 0, "marketplace: hours of live data are bought; questions of brokers about access are counted, but not ordered"},
		{"w9", energyDay, 20, "marketplace: another name of energy"},
		{"w10", arrival.Poisson, 20, "marketplace: a city without tier 2, that is w1, w2, w3, w4, w5 and w8 by their weights"},
		{"charging", arrival.Diurnal, 20, "marketplace: drivers reserve a connector, charge and pay, and operators change tariffs; keys are stations"},
		{"supply-chain", arrival.MMPP, 0, "marketplace: events of pallets are anchored, and some release an escrow; keys are pallets (an open load has bursts)"},
		{"energy", energyDay, 20, "marketplace: households order energy for a slot and their meters report (in an open load half of the orders come just before the gate, time being 60 times as fast)"},
		{"city", arrival.Poisson, 20, "marketplace: a whole city, that is w10 with charging, supply-chain and energy; arrivals: timetable gives each family its shape over a day"},
	} {
		a := App{
			Name: l.name, Doc: l.doc, Classes: mix.Classes(), Touches: market.Touches, Ledger: true, Zipf: 990, Arrivals: l.arrivals, warmTicks: l.warmTicks,
			Options: ledgerOptions(ledgers[l.name]),
		}
		if l.name == "market" || l.name == "w10" {
			a.Weights = mix.Families()
		}
		if c := ledgers[l.name]; c.Classes != nil {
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
			{Name: "turn", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Doc: "how long a client has the token on rung k0"},
		},
	})
}

// Apps returns the applications in the order in which they are listed.
func Apps() []App { return append([]App(nil), apps...) }

// Names returns the names of the applications, each with its line of
// documentation.
func Names() (names, docs []string) {
	for _, a := range apps {
		names, docs = append(names, a.Name), append(docs, a.Doc)
	}
	return names, docs
}

// Lookup returns the application with this name; the error names the nearest one.
func Lookup(name string) (*App, error) {
	for i := range apps {
		if apps[i].Name == name {
			return &apps[i], nil
		}
	}
	names, _ := Names()
	return nil, fmt.Errorf("unknown workload %q%s", name, protocols.Suggest(name, names))
}
