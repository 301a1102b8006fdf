// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"sync" //lint:allow determinism only real client hosts contend; a simulation has one goroutine

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

// InstallerSeed returns the private key of the account that enrols real devices if Config.Persistent is set. The
// account is both a registrar and a device maker, and has one device model. Like all generated keys, this key is not
// secret.
func InstallerSeed() [32]byte { return seedOf(0, "installer", 0, 0) }

// buildInstaller adds the account of [InstallerSeed] to the genesis. No generator uses this account.
func (w *World) buildInstaller(account uint64) {
	g := w.genesis
	g.Accounts = append(g.Accounts, market.GenesisAccount{
		ID: account, Key: w.scheme.Public(InstallerSeed()), Balance: 1_000_000_000, Org: orgOEMs,
		Roles: market.Registrar | market.OEM,
	})
	g.Models = append(g.Models, market.GenesisModel{ID: modelID(w.cfg.Shards, 0), Model: market.Model{OEM: account}})
}

// SharedGenerators returns a constructor for the generators of a world with Config.Persistent. Call it once per client
// process, with the number of the process's first user. The generators share their sessions, so sessions advance at the
// rate of the whole load, even if each process sends rarely.
func (w *World) SharedGenerators() func(env protocols.LoadEnv, first int) load.Generator {
	shared := &sharedGenerator{scheme: w.scheme}
	return func(env protocols.LoadEnv, first int) load.Generator {
		p := processGenerator{shared, env, first}
		defer p.lock().Unlock()
		if shared.g == nil { // create the generator lazily, because it needs the answers to World.Questions
			shared.g = w.NewGenerator(shared, w.cfg.Clients)
		}
		return p
	}
}

// sharedGenerator holds the Generator that all processes share, and acts as that Generator's protocols.LoadEnv.
type sharedGenerator struct {
	protocols.LoadEnv // the environment of the process that holds mu
	scheme            protocols.AppScheme
	mu                sync.Mutex
	g                 *Generator
}

func (s *sharedGenerator) Scheme() protocols.AppScheme { return s.scheme }

// processGenerator connects the users of one process to the generator.
type processGenerator struct {
	shared    *sharedGenerator
	env       protocols.LoadEnv
	firstUser int
}

func (p processGenerator) lock() *sync.Mutex {
	p.shared.mu.Lock()
	p.shared.LoadEnv = p.env
	return &p.shared.mu
}

func (p processGenerator) Next(user int, now protocols.Time) (uint8, []byte, bool) {
	defer p.lock().Unlock()
	return p.shared.g.Next(p.firstUser+user, now)
}

func (p processGenerator) Result(user int, now protocols.Time, op, result []byte) protocols.Outcome {
	defer p.lock().Unlock()
	return p.shared.g.Result(p.firstUser+user, now, op, result)
}

// Work implements load.Worker.
func (p processGenerator) Work(user int) uint8 {
	defer p.lock().Unlock()
	return p.shared.g.Work(p.firstUser + user)
}

// StoryEvents implements load.StoryReporter.
func (p processGenerator) StoryEvents(user int) uint16 {
	defer p.lock().Unlock()
	return p.shared.g.StoryEvents(p.firstUser + user)
}

// Counters implements load.Counter. Only the first process reports the shared counters.
func (p processGenerator) Counters(add func(name string, value uint64)) {
	defer p.lock().Unlock()
	if p.firstUser == 0 {
		p.shared.g.Counters(add)
	}
}
