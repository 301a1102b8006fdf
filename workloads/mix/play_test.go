// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"cmp"
	"crypto/ed25519"
	"math/rand/v2"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

// testHost is a test host with one marketplace. It orders and applies operations after a delay, and issues clock ticks.
type testHost struct {
	t            require.TestingT
	world        *World
	state        *market.State
	load         protocols.Load
	scheme       protocols.AppScheme
	now          protocols.Time
	wakeAt       protocols.Time
	latency      func() time.Duration
	queue        []pendingOp
	serial       int
	tick         uint64
	tickPeriod   time.Duration // overrides the world's tick period
	nextTickAt   protocols.Time
	samples      []protocols.Sample
	bytesByClass map[uint8]int // by class
	countByClass map[uint8]int
	origin       protocols.Time
	onApplied    func(op, result []byte)
	watcher      market.Watcher
	catchUpTicks int // ticks until the ledger had caught up
}

type pendingOp struct {
	applyAt, doneAt protocols.Time // when the operation is ordered, and when the client gets the result
	serial          int
	client          int
	id              uint64
	op              []byte
	result          []byte
	applied         bool
}

func (s *testHost) Now() protocols.Time              { return s.now }
func (s *testHost) Clock() protocols.Time            { return s.now + s.origin }
func (s *testHost) WakeAt(t protocols.Time)          { s.wakeAt = t }
func (s *testHost) Scheme() protocols.AppScheme      { return s.scheme }
func (s *testHost) Stream(p string) (uint64, uint64) { return uint64(len(p)), 99 }
func (s *testHost) Record(x protocols.Sample)        { s.samples = append(s.samples, x) }
func (s *testHost) verify(c protocols.SigCheck) bool {
	return s.scheme.Verify(c.Key, c.Message, c.Signature)
}

func (s *testHost) Invoke(client int, id uint64, op []byte) {
	d := s.latency()
	s.serial++
	s.queue = append(s.queue, pendingOp{applyAt: s.now.Add(d / 2), doneAt: s.now.Add(d), serial: s.serial, client: client, id: id, op: op})
}

func testCluster() Cluster { return Cluster{Chain: 7, N: 4, F: 1, Rules: market.MaxRules()} }

func newTestHost(t require.TestingT, cfg Config, scheme protocols.AppScheme) *testHost {
	return newTestHostOn(t, cfg, testCluster(), scheme)
}

func newTestHostOn(t require.TestingT, cfg Config, c Cluster, scheme protocols.AppScheme) *testHost {
	w, err := NewWorld(cfg, c, scheme)
	require.NoError(t, err)
	r := rand.New(rand.NewPCG(5, 6))
	return &testHost{
		t: t, world: w, state: w.Application().(*market.State), scheme: scheme, wakeAt: never, origin: cfg.Origin.Add(w.cfg.Lead()),
		latency:      func() time.Duration { return time.Duration(2000+r.IntN(6000)) * time.Microsecond },
		bytesByClass: map[uint8]int{}, countByClass: map[uint8]int{}, onApplied: func([]byte, []byte) {},
	}
}

// loadConfig returns a load.Config that stores its generator in *g when the load starts.
func (s *testHost) loadConfig(g **Generator) load.Config {
	return load.Config{Unsent: uint8(len(s.world.cfg.Classes) - 1), Generator: func(env protocols.LoadEnv, users int) load.Generator {
		*g = s.world.NewGenerator(env, users)
		return *g
	}}
}

// applyClockTick advances ledger time; it is ordered like any other operation.
func (s *testHost) applyClockTick() {
	s.tick++
	now := uint64(s.Clock()-s.world.cfg.Origin) / uint64(time.Millisecond)
	if s.world.cfg.isSteady() {
		now = s.world.SteadyTime() + s.tick
	}
	var reports []market.ClockReport
	for i := range 3 {
		reports = append(reports, market.SignClock(s.scheme, DerivedSeed(7)(i), 7, uint16(i), s.tick, now))
	}
	op, err := market.NewClockTick(7, s.tick, reports)
	require.NoError(s.t, err)
	s.queue = append(s.queue, pendingOp{applyAt: s.now.Add(3 * time.Millisecond), doneAt: never, serial: s.serial, client: -1, op: op})
}

func (s *testHost) runLoad(clients int, end time.Duration) {
	s.now = protocols.Time(time.Millisecond)
	s.load.Start(s, clients)
	for {
		at, best := s.wakeAt, -1
		tickAt := s.nextTickAt
		at = min(at, tickAt)
		for i := range s.queue {
			p := &s.queue[i]
			t := p.applyAt
			if p.applied {
				t = p.doneAt
			}
			if t < at || t == at && best >= 0 && p.serial < s.queue[best].serial {
				at, best = t, i
			}
		}
		if at > protocols.Time(end) {
			s.now = protocols.Time(end)
			return
		}
		s.now = max(at, s.now)
		switch {
		case best >= 0 && !s.queue[best].applied:
			p := &s.queue[best]
			p.applied = true
			p.result = s.state.Apply(p.op, s.verify)
			s.state.Changes(s.state.Version()-1, &s.watcher)
			s.state.Release(s.state.Version())
			s.onApplied(p.op, p.result)
			if p.client < 0 {
				require.Equal(s.t, market.OK, market.CodeOf(p.result), "tick")
				s.queue = append(s.queue[:best], s.queue[best+1:]...)
			}
		case best >= 0:
			p := s.queue[best]
			s.queue = append(s.queue[:best], s.queue[best+1:]...)
			s.load.Completed(p.client, protocols.Completion{ID: p.id, Result: p.result})
		case at == tickAt:
			s.applyClockTick()
			s.nextTickAt = s.nextTickAt.Add(cmp.Or(s.tickPeriod, s.world.cfg.Tick))
		default:
			s.wakeAt = never
			s.load.Wake(s.now)
		}
	}
}

func modelledScheme() protocols.AppScheme { return auth.ModelledApp(1) }

// realScheme is Ed25519 without a cache.
type realScheme struct{}

func (realScheme) Public(seed [32]byte) [32]byte {
	return [32]byte(ed25519.NewKeyFromSeed(seed[:]).Public().(ed25519.PublicKey))
}

func (realScheme) Sign(seed [32]byte, m []byte) [64]byte {
	return [64]byte(ed25519.Sign(ed25519.NewKeyFromSeed(seed[:]), m))
}

func (realScheme) Verify(key [32]byte, m, sig []byte) bool { return ed25519.Verify(key[:], m, sig) }
