// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"fmt"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/kv"
	"github.com/edgebft/edgebft/workloads/ladder"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/micro"
	"github.com/edgebft/edgebft/workloads/mix"
)

// New assembles the workload, or returns an error if the Spec is invalid.
func New(s Spec, env Env) (*Workload, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	app, err := s.application()
	if err != nil {
		return nil, err
	}
	if len(env.Clients) == 0 {
		return nil, fmt.Errorf("workload %s: at least one client process is required", s.App)
	}
	for i, n := range env.Clients {
		if n < 1 {
			return nil, fmt.Errorf("workload %s: process %d has %d clients; it needs 1 or more", s.App, i, n)
		}
	}
	s.Arrivals = arrival.Seeded(s.Arrivals, env.Seed)
	allowed := max(env.Outstanding, 1)
	if s.Gateways.Count > 0 {
		allowed = 1
	}
	if s.Gateways.Portals {
		env.Collector = nil
		for i := range s.Gateways.Count {
			env.Collector = append(env.Collector, s.Gateways.IDs(i)[1])
		}
	}
	w := &Workload{App: app, Outstanding: max(s.Outstanding, 1)}
	if s.Outstanding == 0 && s.Kind == Open && s.Trace == nil {
		w.Outstanding = allowed
	}
	if w.Outstanding > allowed {
		return nil, fmt.Errorf("workload %s: %d outstanding operations per client; the protocol allows %d", s.App, w.Outstanding, allowed)
	}
	options, err := protocols.ResolveOptions(app.Options, s.Options)
	if err != nil {
		return nil, err
	}
	switch {
	case s.Own != nil:
		err = w.setUpCustom(&s, &env, options)
	case app.Ledger:
		err = w.setUpMarketplace(&s, &env, options)
	case s.App == "kv":
		err = w.setUpKV(&s, &env)
	case s.App == "w11":
		err = w.setUpLadder(&s, &env, options)
	default:
		err = w.setUpMicro(&s, &env)
	}
	if err == nil && s.Gateways.Count > 0 {
		err = w.setUpGateways(&s, &env)
	}
	if err != nil {
		return nil, err
	}
	return w, nil
}

// setUpGateways inserts the gateways between the clients and the application.
func (w *Workload) setUpGateways(s *Spec, env *Env) error {
	devices := 0
	for _, n := range env.Clients {
		devices += n
	}
	var err error
	if w.Gateways, err = gateway.New(gateway.Config{
		Options: s.Gateways, Devices: devices, Chain: uint64(env.currentChainID()), Scheme: env.Scheme, Signed: w.App.Ledger,
		// With a single gateway, the collector sends its ticks through that gateway, so that the protocol has only one
		// client. With several gateways, the collector sends directly to the replicas, and so depends on no gateway.
		Collector: w.Collector != nil && s.Gateways.Count == 1 && env.Collector[0] == protocols.FirstClient+protocols.NodeID(devices),
	}); err != nil || s.Gateways.Portals { // the marketplace executes the portals' bundles itself
		return err
	}
	if collector, id := w.Collector, protocols.FirstClient+protocols.NodeID(devices); w.Gateways.Collector {
		w.Collector = func(protocols.Client) protocols.Client { return collector(gateway.NewDevice(w.Gateways.Fork(), id)) }
	}
	inside := w.NewApplication
	w.NewApplication = func() protocols.Application { return gateway.NewLedger(w.Gateways, inside()) }
	return nil
}

// addLoads creates one load per client process. The argument "generator" maps a process to the constructor of that
// process's load.Generator.
func (w *Workload) addLoads(s *Spec, env *Env, unsent uint8, generator func(process int) func(protocols.LoadEnv, int) load.Generator) error {
	for i, part := range s.splitTrace(env.Clients, w.App.Replays == Replays{}) {
		if s.Trace != nil && w.App.Replays != (Replays{}) {
			g := generator(i)
			events, arrivals := part.events, part.arrivals
			l, err := load.NewReplay(load.ReplayConfig{Arrivals: arrivals, Queue: s.Queue, Config: load.Config{
				Timeout: s.Timeout, Until: s.Until, Unsent: unsent,
				Generator: func(le protocols.LoadEnv, users int) load.Generator {
					return &tracePlayer{operationMaker: g(le, users).(operationMaker), app: w.App, events: events}
				},
			}})
			if err != nil {
				return err
			}
			w.Loads = append(w.Loads, l)
			continue
		}
		l, err := s.newLoad(generator(i), unsent, w.Outstanding, i, env.Clients, part.times)
		if err != nil {
			return err
		}
		w.Loads = append(w.Loads, l)
	}
	return nil
}

func (s *Spec) newLoad(
	g func(protocols.LoadEnv, int) load.Generator, unsent uint8, outstanding, process int, clients []int,
	recorded recordedTimes,
) (load.Load, error) {
	c := load.Config{Generator: g, Outstanding: outstanding, Timeout: s.Timeout, Until: s.Until, Unsent: unsent}
	if s.Arrivals.Kind == arrival.Timetable {
		return load.NewPlanned(c)
	}
	if s.Trace != nil {
		return load.NewOpen(load.OpenConfig{Config: c, Process: &recorded, Queue: s.Queue})
	}
	if s.Kind == Open {
		return load.NewOpen(load.OpenConfig{Config: c, Arrivals: s.Arrivals.Share(process, len(clients)), Queue: s.Queue})
	}
	return load.NewClosed(load.ClosedConfig{Config: c, Think: s.Think, Exponential: s.ThinkExponential, Ramp: s.Ramp, Phases: s.phasesOfProcess(outstanding, process, clients)})
}

// phasesOfProcess returns the load phases (Spec.Phases) of one client process. Active clients are assigned to the
// processes round-robin, so that even two active clients run on different machines.
func (s *Spec) phasesOfProcess(outstanding, process int, clients []int) []load.Phase {
	var out []load.Phase
	for _, p := range s.Phases {
		out = append(out, load.Phase{From: p.From, Users: distributeClients(p.Clients, clients)[process] * outstanding})
	}
	return out
}

// distributeClients assigns n active clients to the processes round-robin. Process i gets at most clients[i].
func distributeClients(n int, clients []int) []int {
	assigned := make([]int, len(clients))
	for before := -1; n > 0 && n != before; {
		before = n
		for i := range clients {
			if n > 0 && assigned[i] < clients[i] {
				assigned[i]++
				n--
			}
		}
	}
	return assigned
}

// firstUser returns the number of a process's first user. Users are numbered consecutively across all processes.
func (w *Workload) firstUser(env *Env, process int) int {
	n := 0
	for _, clients := range env.Clients[:process] {
		n += clients * w.Outstanding
	}
	return n
}

// setUpCustom sets up an application that is defined outside this package.
func (w *Workload) setUpCustom(s *Spec, env *Env, o protocols.Options) error {
	w.NewApplication = func() protocols.Application {
		app := w.App.NewApplication(s, env, o)
		if versioned, ok := app.(Versioned); ok {
			versioned.SetRules(max(w.App.MaxRules, 1))
		}
		return app
	}
	return w.addLoads(s, env, 0, func(process int) func(protocols.LoadEnv, int) load.Generator {
		first := w.firstUser(env, process)
		return func(le protocols.LoadEnv, users int) load.Generator {
			return w.App.NewGenerator(s, env, o, le, first, users)
		}
	})
}

func (w *Workload) setUpMicro(s *Spec, env *Env) error {
	cfg := micro.Config{ReplyBytes: s.ReplyBytes}
	w.NewApplication = func() protocols.Application { return micro.New(cfg) }
	return w.addLoads(s, env, 0, func(process int) func(protocols.LoadEnv, int) load.Generator {
		first := w.firstUser(env, process)
		return func(le protocols.LoadEnv, users int) load.Generator {
			s1, s2 := le.Stream("micro")
			g, err := micro.NewGenerator(s.RequestBytes, first, users, s1, s2)
			if err != nil {
				panic("workloads: error despite a validated spec: " + err.Error())
			}
			return g
		}
	})
}

func (w *Workload) setUpKV(s *Spec, env *Env) error {
	weights := s.Mix
	if len(weights) == 0 {
		weights = defaultKVMix
	}
	m := kv.Mix{Get: weights["get"], Put: weights["put"], CAS: weights["cas"]}
	zipf, err := arrival.NewZipf(s.Keys, s.Zipf)
	if err != nil {
		return err
	}
	keys := s.Keys
	w.NewApplication = func() protocols.Application { return kv.New(keys) }
	return w.addLoads(s, env, uint8(len(kv.Classes())), func(process int) func(protocols.LoadEnv, int) load.Generator {
		first := w.firstUser(env, process)
		return func(le protocols.LoadEnv, users int) load.Generator {
			s1, s2 := le.Stream("kv")
			g, err := kv.NewGenerator(m, keys, first, users, zipf.Key, s1, s2)
			if err != nil {
				panic("workloads: error despite a validated spec: " + err.Error())
			}
			return g
		}
	})
}

// ladderConfig returns the configuration of the contention ladder, without the fields that describe the cluster.
func (s *Spec) ladderConfig(clients []int, outstanding int, o protocols.Options) ladder.Config {
	c := ladder.Config{Rung: ladder.Rung(o.Int("rung")), Bids: o.Int("operation") == 1, Turn: o.Duration("turn"), Keys: s.Keys, Theta: s.Zipf}
	for _, n := range clients {
		c.Users += n * outstanding
	}
	return c
}

func (w *Workload) setUpLadder(s *Spec, env *Env, o protocols.Options) error {
	if env.Scheme == nil {
		return fmt.Errorf("workload %s: a signature scheme is required", s.App)
	}
	c := s.ladderConfig(env.Clients, w.Outstanding, o)
	c.Chain, c.N, c.F, c.Minimum, c.Origin = env.Chain, env.N, env.F, env.Minimum, env.Origin
	world, err := ladder.New(c, env.Scheme)
	if err == nil && len(env.Successors) > 0 {
		err = world.Succeed(env.Successors)
	}
	if err != nil {
		return fmt.Errorf("workload %s: %w", s.App, err)
	}
	w.NewApplication = world.Application
	w.Questions = func(process int) []market.Question {
		return world.Questions(w.firstUser(env, process), env.Clients[process]*w.Outstanding)
	}
	return w.addLoads(s, env, ladder.Unsent, func(process int) func(protocols.LoadEnv, int) load.Generator {
		first := w.firstUser(env, process)
		return func(le protocols.LoadEnv, users int) load.Generator { return world.NewGenerator(le, first, users) }
	})
}

// mixConfig returns the configuration of a marketplace mix, with the field Origin unset.
func (s *Spec) mixConfig(app *App, clients []int, outstanding int, o protocols.Options) (mix.Config, error) {
	cfg := marketMixes[s.App]
	cfg.Params = nil // these parameters are already the defaults of the options
	for f, name := range mix.AllFamilies() {
		if len(s.Mix) > 0 {
			*cfg.Weight(mix.Family(f)) = s.Mix[name]
		}
	}
	cfg.Devices, cfg.Theta = s.Keys, s.Zipf
	cfg.Shards = len(clients)
	if cfg.Persistent = o.Int("persistent") == 1; cfg.Persistent {
		cfg.Shards = 1
	}
	for _, n := range clients {
		cfg.Clients += n * outstanding
	}
	if s.Kind == Open {
		cfg.Rate = s.meanRate()
	}
	if s.Arrivals.Kind == arrival.Timetable {
		if cfg.Day = s.Arrivals.Day; cfg.Day == 0 {
			cfg.Day = 24 * time.Hour
		}
	}
	cfg.Tick = o.Duration("tick")
	cfg.Users = o.Int("users")
	for _, d := range app.Options {
		if name, ok := strings.CutPrefix(d.Name, paramPrefix); ok {
			p, err := market.ParamNamed(name)
			if err != nil {
				return cfg, err
			}
			if v := uint64(o.Int(d.Name)); v != p.Default() {
				cfg.Params = append(cfg.Params, market.GenesisParam{Key: p, Value: v})
			}
			continue
		}
		v := o.Int(d.Name)
		switch d.Name {
		case "alpha":
			cfg.Alpha = arrival.Milli(v)
		case "bidder_zipf":
			cfg.BidderTheta = arrival.Milli(v)
		case "bidders":
			cfg.Bidders = v
		case "hot":
			cfg.Hot = v
		case "crowd":
			cfg.Crowd = v
		case "bond":
			cfg.BondPermille = v
		case "default":
			cfg.DefaultPermille = v
		case "unrevealed":
			cfg.UnrevealedPermille = v
		case "services":
			cfg.Services = v
		case "epochs":
			cfg.Epochs = v
		case "epoch_ticks":
			cfg.EpochTicks = v
		case "panel":
			cfg.Panel = v
		case "commit_tenths":
			cfg.CommitTenths = v
		case "reveal_tenths":
			cfg.RevealTenths = v
		case "tick_delay":
			cfg.TickDelay = o.Duration(d.Name)
		case "voters":
			cfg.Voters = v
		case "makers":
			cfg.Makers = v
		case "idle_devices":
			cfg.IdleDevices = v
		case "spare_devices":
			cfg.Devices += v
		case "expiry_batch":
			cfg.ExpiryBatch = v
		case "start":
			if v == steadyStartMode {
				cfg.Horizon = o.Int("horizon")
			}
		case "closing":
			cfg.Explicit = v == 1
		case "fail":
			cfg.FailPermille = v
		case "stories":
			cfg.Stories = v == 1
		}
	}
	if cfg.Persistent && cfg.Day != 0 {
		return cfg, fmt.Errorf("workload %s: processes cannot share a timetable; set persistent to false", s.App)
	}
	if cfg.Stories && cfg.FailPermille != marketMixes[s.App].FailPermille && cfg.Weights[mix.Uptime] == 0 {
		return cfg, fmt.Errorf("workload %s: stories have a fixed share of failed epochs; remove fail or stories", s.App)
	}
	if err := cfg.ResolveEpochs(s.Until); err != nil {
		return cfg, fmt.Errorf("workload %s: %w", s.App, err)
	}
	return cfg, nil
}

func (w *Workload) setUpMarketplace(s *Spec, env *Env, o protocols.Options) error {
	cfg, err := s.mixConfig(w.App, env.Clients, w.Outstanding, o)
	if err != nil {
		return err
	}
	// If panels vote on services, the load begins after the services' first epochs have ended.
	cfg.Origin, cfg.Seed = env.Origin.Add(-cfg.Lead()), env.Seed
	if env.Scheme == nil {
		return fmt.Errorf("workload %s: a signature scheme is required", s.App)
	}
	if len(env.Collector) == 0 {
		return fmt.Errorf("workload %s: ledger time needs a collector; give the id of a client", s.App)
	}
	seed := env.ReplicaSeed
	if seed == nil {
		seed = mix.DerivedSeed(env.Chain)
	}
	cluster := mix.Cluster{
		Chain: env.Chain, Successors: env.Successors, N: env.N, F: env.F, Minimum: env.Minimum, Seed: seed,
		Cofactored: env.Cofactored, Rules: env.Rules, CopyGenesis: env.CopyGenesis, AmendGenesis: env.AmendGenesis,
	}
	// The mix.World values of all processes share one genesis. Each World generates the load of a different shard.
	worlds := make([]*mix.World, cfg.Shards)
	for i := range worlds {
		if i == 0 {
			var err error
			if worlds[0], err = mix.NewWorld(cfg, cluster, env.Scheme); err != nil {
				return err
			}
			continue
		}
		worlds[i] = worlds[0].Shard(i)
	}
	w.NewApplication, w.Genesis = worlds[0].Application, worlds[0].Genesis()
	if env.SharedExecution != nil {
		w.NewApplication = market.NewShared(w.NewApplication().(*market.State), env.SharedExecution)
	}
	w.Due, w.Outcomes, w.StoryEvents = worlds[0].Due, worlds[0].Outcomes(), worlds[0].StoryEvents()
	w.Questions = func(process int) []market.Question {
		if process >= len(worlds) { // this process shares the first generator
			return nil
		}
		return worlds[process].Questions()
	}
	if cfg.Horizon > 0 {
		w.scriptTime = &clockview.ScriptTime{Local: worlds[0].SteadyTime}
		w.Due, w.Questions = nil, nil
	}
	if w.Clock, err = w.setUpClocks(env, cfg.Origin, cfg.Tick, worlds[0].ReplicaKeys(), collectorRules(w.Genesis)); err != nil {
		return err
	}
	for i := range env.N {
		w.Agents = append(w.Agents, w.Clock(i, seed(i)))
	}
	shared := worlds[0].SharedGenerators()
	return w.addLoads(s, env, uint8(len(w.App.Classes)-1), func(process int) func(protocols.LoadEnv, int) load.Generator {
		return func(le protocols.LoadEnv, users int) (g load.Generator) {
			first := w.firstUser(env, process)
			switch {
			case cfg.Horizon > 0:
				g = worlds[0].SteadyGenerator(first)
			case cfg.Persistent:
				g = shared(le, first)
			default:
				g = worlds[process].NewGenerator(le, users)
			}
			if env.WrapGenerator != nil {
				g = env.WrapGenerator(g, le, first)
			}
			return g
		}
	})
}
