// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"bytes"
	"fmt"
	"sync" //lint:allow determinism only real client hosts contend; a simulation has one goroutine
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
)

// script runs a steady mix (see Config.Horizon) on a virtual clock, called script time. Sessions start at fixed
// intervals of script time, and each step is due at a fixed offset from the start of its session. Script time advances
// only when a client asks for a transaction and none is due, so the sequence of transactions is the same at any rate.
// All times are in ms.
//
// The script acts as its generator's protocols.LoadEnv, so the generator sees script time as its wall clock.
type script struct {
	protocols.LoadEnv // nil, because a generator calls only the methods that script defines
	w                 *World
	g                 *Generator
	nowMS             int64
	sources           []sessionSource
	// preludeLog holds the transactions that runPrelude executed. It is empty if the world copies its genesis state from
	// a template.
	preludeLog []preludeTransaction
	// mu guards the fields nowMS, sources and g after the prelude, because real client hosts have their own goroutines.
	mu sync.Mutex
}

type preludeTransaction struct {
	at uint64
	op []byte
}

// sessionSource starts sessions of one kind at a fixed interval.
type sessionSource struct {
	family                  Family
	start                   func(*Generator) bool
	nextStartMS, intervalMS int64
	sessionMS               int64 // time from the first to the last transaction of a session
	devicesPerSession       int   // the number of devices that a session auctions
}

func (s *script) Clock() protocols.Time {
	return protocols.Time(s.nowMS) * protocols.Time(time.Millisecond)
}
func (s *script) Scheme() protocols.AppScheme    { return s.w.scheme }
func (s *script) Stream(string) (uint64, uint64) { return s.w.cfg.Seed, ^s.w.cfg.Seed }

func newScript(w *World) *script {
	s := &script{w: w, sources: w.cfg.sessionSources()}
	s.g = w.NewGenerator(s, max(w.cfg.Clients, 1))
	s.g.latencyMicros = 1000 * w.cfg.stepMS()
	s.g.measuredLatency = latencyStats{meanMicros: s.g.latencyMicros, hasEstimate: true}
	return s
}

// runPrelude is a market.Prelude: it executes the beginning of the script, whose effects become part of the genesis
// state. It runs each session source for the length of one session, so that the load finds open sessions at every
// stage.
func (s *script) runPrelude(apply func(now uint64, op []byte) ([]byte, error)) error {
	var end int64
	for _, src := range s.sources {
		end = max(end, src.nextStartMS+src.sessionMS)
	}
	for i := range s.sources {
		if src := &s.sources[i]; src.nextStartMS == 0 {
			src.nextStartMS = end - src.sessionMS + 1
		}
	}
	for s.nowMS <= end {
		if _, op, ok := s.next(0); ok {
			result, err := apply(uint64(s.nowMS), op)
			if err != nil {
				return fmt.Errorf("these options allow no steady start; set start to cold: %w", err)
			}
			if !s.w.cluster.CopyGenesis {
				s.preludeLog = append(s.preludeLog, preludeTransaction{uint64(s.nowMS), bytes.Clone(op)})
			}
			s.onResult(0, result)
		}
	}
	s.g.stats = Stats{Codes: s.g.stats.Codes}
	return nil
}

// replayPrelude is a market.Prelude that repeats the transactions that runPrelude recorded.
func (s *script) replayPrelude(apply func(now uint64, op []byte) ([]byte, error)) error {
	for _, t := range s.preludeLog {
		if _, err := apply(t.at, t.op); err != nil {
			return err
		}
	}
	return nil
}

// next returns the next transaction. ok is false if all accounts are busy.
func (s *script) next(user int) (class uint8, op []byte, ok bool) {
	for range maxStartsPerCall {
		if class, op, ok = s.g.Next(user, s.Clock()); ok {
			break
		}
		s.advance()
	}
	return class, op, ok
}

// advance moves script time to the next step or the next session start, whichever is due first.
func (s *script) advance() {
	g, first := s.g, &s.sources[0]
	for i := range s.sources {
		if s.sources[i].nextStartMS < first.nextStartMS {
			first = &s.sources[i]
		}
	}
	if len(g.futureJobs) > 0 && g.futureJobs[0].dueMS <= first.nextStartMS {
		s.nowMS = max(s.nowMS, g.futureJobs[0].dueMS)
		return
	}
	s.nowMS = first.nextStartMS
	first.nextStartMS += first.intervalMS
	g.r, g.family = g.sessionRand(first.family, uint64(s.nowMS)), first.family
	if first.start(g) {
		g.stats.Sessions[first.family]++
	}
}

// onResult passes a result to the generator as if it had arrived exactly Config.stepMS after its request. The real
// latency therefore does not shift the session's later steps.
func (s *script) onResult(user int, result []byte) protocols.Outcome {
	now := s.nowMS
	s.nowMS = time.Duration(s.g.sentAt[user]).Milliseconds() + s.w.cfg.stepMS()
	outcome := s.g.Result(user, s.Clock(), nil, result)
	s.nowMS = now
	return outcome
}

// SteadyTime returns the virtual time, in ms, that the clocks report to the ledger if Config.Horizon is set. The result
// is always later than the time in the genesis state, because the ledger rejects a tick that does not advance ledger
// time.
func (w *World) SteadyTime() uint64 {
	w.script.mu.Lock()
	defer w.script.mu.Unlock()
	return uint64(w.script.nowMS) + 1
}

// SteadyGenerator returns the generator of a steady mix for one client process. The parameter first is the number of
// the process's first user. All generators of a world share their sessions.
func (w *World) SteadyGenerator(first int) load.Generator { return scriptGenerator{w.script, first} }

// scriptGenerator connects the users of one process to the script.
type scriptGenerator struct {
	script    *script
	firstUser int
}

func (p scriptGenerator) Next(user int, _ protocols.Time) (uint8, []byte, bool) {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	return p.script.next(p.firstUser + user)
}

func (p scriptGenerator) Result(user int, _ protocols.Time, _, result []byte) protocols.Outcome {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	return p.script.onResult(p.firstUser+user, result)
}

// Work implements load.Worker.
func (p scriptGenerator) Work(user int) uint8 {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	return p.script.g.Work(p.firstUser + user)
}

// StoryEvents implements load.StoryReporter.
func (p scriptGenerator) StoryEvents(user int) uint16 {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	return p.script.g.StoryEvents(p.firstUser + user)
}

// Counters implements load.Counter. Only the first process reports the shared counters.
func (p scriptGenerator) Counters(add func(name string, value uint64)) {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	if p.firstUser == 0 {
		p.script.g.Counters(add)
	}
}
