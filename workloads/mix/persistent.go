// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"sync" //lint:allow determinism only real client hosts contend; a simulation has one goroutine

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

// InstallerSeed returns the private key of the account that enrols real devices in a persistent world. It is a
// registrar and a maker with one model. Like all keys of a world, it is public knowledge.
func InstallerSeed() [32]byte { return seedOf(0, "installer", 0, 0) }

// buildInstaller adds that account, which no generator uses.
func (w *World) buildInstaller(account uint64) {
	g := w.genesis
	g.Accounts = append(g.Accounts, market.GenesisAccount{
		ID: account, Key: w.scheme.Public(InstallerSeed()), Balance: 1_000_000_000, Org: orgOEMs,
		Roles: market.Registrar | market.OEM,
	})
	g.Models = append(g.Models, market.GenesisModel{ID: modelID(w.cfg.Shards, 0), Model: market.Model{OEM: account}})
}

// SharedGenerators returns a constructor for the generators of a persistent world, one for each client process, whose
// users are numbered from first. They share their sessions, which therefore advance at the rate of the whole load,
// however rarely each process sends.
func (w *World) SharedGenerators() func(env protocols.LoadEnv, first int) load.Generator {
	shared := &sharedGenerator{scheme: w.scheme}
	return func(env protocols.LoadEnv, first int) load.Generator {
		p := sharedPart{shared, env, first}
		defer p.lock().Unlock()
		if shared.g == nil { // not earlier, because it resumes from the answers to Questions
			shared.g = w.NewGenerator(shared, w.cfg.Clients)
		}
		return p
	}
}

// sharedGenerator is the environment of its generator.
type sharedGenerator struct {
	protocols.LoadEnv // of the process that holds mu
	scheme            protocols.AppScheme
	mu                sync.Mutex
	g                 *Generator
}

func (s *sharedGenerator) Scheme() protocols.AppScheme { return s.scheme }

// sharedPart connects the users of one process to the generator.
type sharedPart struct {
	shared *sharedGenerator
	env    protocols.LoadEnv
	first  int
}

func (p sharedPart) lock() *sync.Mutex {
	p.shared.mu.Lock()
	p.shared.LoadEnv = p.env
	return &p.shared.mu
}

func (p sharedPart) Next(user int, now protocols.Time) (uint8, []byte, bool) {
	defer p.lock().Unlock()
	return p.shared.g.Next(p.first+user, now)
}

func (p sharedPart) Result(user int, now protocols.Time, op, result []byte) protocols.Outcome {
	defer p.lock().Unlock()
	return p.shared.g.Result(p.first+user, now, op, result)
}

// Work implements load.Worker.
func (p sharedPart) Work(user int) uint8 {
	defer p.lock().Unlock()
	return p.shared.g.Work(p.first + user)
}

// StoryEvents implements load.StoryReporter.
func (p sharedPart) StoryEvents(user int) uint16 {
	defer p.lock().Unlock()
	return p.shared.g.StoryEvents(p.first + user)
}

// Counters implements load.Counter. The first process reports for all.
func (p sharedPart) Counters(add func(name string, value uint64)) {
	defer p.lock().Unlock()
	if p.first == 0 {
		p.shared.g.Counters(add)
	}
}
