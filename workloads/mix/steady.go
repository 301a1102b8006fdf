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

// script plays a steady mix (Config.Horizon). Sessions start at fixed intervals of script time, and each step is due at
// a fixed offset from the start of its session. Script time advances only when a client asks for a transaction and none
// is due, so the sequence of transactions is the same at any rate. All times are in ms.
//
// A script is the environment of its generator, whose wall clock is script time.
type script struct {
	protocols.LoadEnv // nil: a generator neither invokes nor records
	w                 *World
	g                 *Generator
	now               int64
	sources           []source
	// early holds the transactions of the prelude, unless the world has a template.
	early []earlyTransaction
	// mu guards now, sources and g after the prelude, because real client hosts have their own goroutines.
	mu sync.Mutex
}

type earlyTransaction struct {
	at uint64
	op []byte
}

// source starts sessions of one kind at a fixed interval.
type source struct {
	family         Family
	start          func(*Generator) bool
	next, interval int64
	length         int64 // from the first to the last transaction of a session
	lots           int   // devices that a session auctions
}

func (s *script) Clock() protocols.Time {
	return protocols.Time(s.now) * protocols.Time(time.Millisecond)
}
func (s *script) Scheme() protocols.AppScheme    { return s.w.scheme }
func (s *script) Stream(string) (uint64, uint64) { return s.w.cfg.Seed, ^s.w.cfg.Seed }

func newScript(w *World) *script {
	s := &script{w: w, sources: w.cfg.sources()}
	s.g = w.NewGenerator(s, max(w.cfg.Clients, 1))
	s.g.lat = 1000 * w.cfg.stepMS()
	s.g.measured = latencyStats{mean: s.g.lat, known: true}
	return s
}

// prelude is a market.Prelude. It plays each source for the length of a session, which leaves sessions at every stage.
func (s *script) prelude(apply func(now uint64, op []byte) ([]byte, error)) error {
	var end int64
	for _, src := range s.sources {
		end = max(end, src.next+src.length)
	}
	for i := range s.sources {
		if src := &s.sources[i]; src.next == 0 {
			src.next = end - src.length + 1
		}
	}
	for s.now <= end {
		if _, op, ok := s.next(0); ok {
			result, err := apply(uint64(s.now), op)
			if err != nil {
				return fmt.Errorf("these options allow no steady start; set start to cold: %w", err)
			}
			if !s.w.cluster.CopyGenesis {
				s.early = append(s.early, earlyTransaction{uint64(s.now), bytes.Clone(op)})
			}
			s.result(0, result)
		}
	}
	s.g.stats = Stats{Codes: s.g.stats.Codes}
	return nil
}

// replayPrelude is a market.Prelude that repeats the transactions of prelude.
func (s *script) replayPrelude(apply func(now uint64, op []byte) ([]byte, error)) error {
	for _, t := range s.early {
		if _, err := apply(t.at, t.op); err != nil {
			return err
		}
	}
	return nil
}

// next returns the next transaction. ok is false if all accounts are busy.
func (s *script) next(user int) (class uint8, op []byte, ok bool) {
	for range maxStarts {
		if class, op, ok = s.g.Next(user, s.Clock()); ok {
			break
		}
		s.advance()
	}
	return class, op, ok
}

// advance moves to the next step or the next session, whichever is due first.
func (s *script) advance() {
	g, first := s.g, &s.sources[0]
	for i := range s.sources {
		if s.sources[i].next < first.next {
			first = &s.sources[i]
		}
	}
	if len(g.timed) > 0 && g.timed[0].due <= first.next {
		s.now = max(s.now, g.timed[0].due)
		return
	}
	s.now = first.next
	first.next += first.interval
	g.r, g.family = g.stream(first.family, uint64(s.now)), first.family
	if first.start(g) {
		g.stats.Sessions[first.family]++
	}
}

// result dates a result one step after its request, so that the real latency does not move the session's later steps.
func (s *script) result(user int, result []byte) protocols.Outcome {
	now := s.now
	s.now = time.Duration(s.g.sent[user]).Milliseconds() + s.w.cfg.stepMS()
	outcome := s.g.Result(user, s.Clock(), nil, result)
	s.now = now
	return outcome
}

// SteadyTime returns the time in ms that the clocks of a steady mix report to the ledger. It is after the end of the
// prelude even before the first request, because the ledger rejects a tick that does not advance its time.
func (w *World) SteadyTime() uint64 {
	w.script.mu.Lock()
	defer w.script.mu.Unlock()
	return uint64(w.script.now) + 1
}

// SteadyGenerator returns the generator of a steady mix for a client process whose users are numbered from first. The
// generators of a world share their sessions.
func (w *World) SteadyGenerator(first int) load.Generator { return scriptPart{w.script, first} }

// scriptPart connects the users of one process to the script.
type scriptPart struct {
	script *script
	first  int
}

func (p scriptPart) Next(user int, _ protocols.Time) (uint8, []byte, bool) {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	return p.script.next(p.first + user)
}

func (p scriptPart) Result(user int, _ protocols.Time, _, result []byte) protocols.Outcome {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	return p.script.result(p.first+user, result)
}

// Work implements load.Worker.
func (p scriptPart) Work(user int) uint8 {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	return p.script.g.Work(p.first + user)
}

// StoryEvents implements load.StoryReporter.
func (p scriptPart) StoryEvents(user int) uint16 {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	return p.script.g.StoryEvents(p.first + user)
}

// Counters implements load.Counter. The first process reports for all.
func (p scriptPart) Counters(add func(name string, value uint64)) {
	p.script.mu.Lock()
	defer p.script.mu.Unlock()
	if p.first == 0 {
		p.script.g.Counters(add)
	}
}
