// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// hostilePortal is a Byzantine portal that repeats a random program of clock requests and tick submissions. It sees the
// ledger without delay and shares readings with the other hostile portals. It can also get its ticks ordered just
// before the correct portal's operations.
type hostilePortal struct {
	*trial
	env               protocols.Env
	program           []step
	stepIndex         int
	lastRequestedTick uint64 // the last tick for which this portal requested clock readings
}

// step is one action of a hostile portal's program, run after a delay. If the delay is 0, the action runs when the
// correct portal next submits an operation.
type step struct {
	delay time.Duration
	act   func()
}

func (p *hostilePortal) Start(env protocols.Env, _ protocols.Boot) {
	p.env = env.Sub(Path)
	for i := range 1 + p.rand.IntN(4) {
		delay := pick(p.rand, 0, 10*time.Millisecond, p.randomDuration(time.Second), p.randomDuration(3*time.Second),
			p.randomDuration(6*time.Second))
		if i == 0 && delay > 0 {
			delay += 100 * time.Millisecond // bounds the cost of a trial
		}
		p.program = append(p.program, step{delay, pick(p.rand, p.drawRequest, p.drawSubmission)()})
	}
	p.scheduleStep()
}

func (p *hostilePortal) scheduleStep() {
	if delay := p.program[p.stepIndex].delay; delay > 0 {
		p.env.SetTimer(delay, 0, 0)
	} else {
		p.frontRunners = append(p.frontRunners, p)
	}
}

func (p *hostilePortal) Timeout(protocols.Timer) {
	p.program[p.stepIndex].act()
	p.stepIndex = (p.stepIndex + 1) % len(p.program)
	p.scheduleStep()
}

func (p *hostilePortal) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if r := m.(*ClockReport); r.Tick > p.ledger.LastTick().Tick {
		report := market.ClockReport{Replica: uint16(e.From - protocols.FirstAgent), Time: r.Time, Sig: [64]byte(r.Signature)}
		p.savedReports[r.Tick] = append(p.savedReports[r.Tick], report)
	}
}

func (p *hostilePortal) drawRequest() func() {
	r := p.rand
	kind, synced, targets := r.IntN(8), r.IntN(2) == 0, pick(r, -1, -1, r.Int())
	afterKind, ahead := r.IntN(5), r.Uint64N(5000)
	return func() {
		last := p.ledger.LastTick()
		next := last.Tick + 1
		far := r.Uint64() >> r.IntN(64)
		p.lastRequestedTick = []uint64{next, next, next, next, max(p.lastRequestedTick+1, next), next + r.Uint64N(4), r.Uint64N(next), far}[kind]
		after := []uint64{0, last.Reading, last.Reading, last.Reading + ahead, far}[afterKind]
		for i, h := range p.clocks {
			if targets>>i&1 == 1 {
				p.env.Send(h.id, &ClockRequest{Tick: p.lastRequestedTick, After: after, Synced: synced})
			}
		}
	}
}

func (p *hostilePortal) drawSubmission() func() {
	r := p.rand
	burst, idle := pick[uint64](r, 1, 2, 64), pick(r, 0, r.Uint64N(5000), math.MaxUint64)
	newest, omitted := pick(r, 0, -1, r.Int()), uint16(r.IntN(8))
	return func() {
		next := p.ledger.LastTick().Tick + 1
		for tick := next; tick < next+burst && len(p.savedReports[tick]) > 0; tick++ {
			chosen := make(map[uint16]market.ClockReport)
			for _, x := range p.savedReports[tick] {
				if _, has := chosen[x.Replica]; x.Replica != omitted && (!has || newest>>x.Replica&1 == 1) {
					chosen[x.Replica] = x
				}
			}
			payload := &market.ClockTick{IdleMS: idle}
			for _, replica := range slices.Sorted(maps.Keys(chosen)) {
				payload.Reports = append(payload.Reports, chosen[replica])
			}
			op, err := market.Sign(nil, market.Envelope{Chain: trialChain, Nonce: tick, ValidUntil: market.Forever}, payload)
			require.NoError(p.t, err)
			p.order(op, func([]byte) {})
		}
	}
}
