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

// hostilePortal repeats a random program of requests and submissions. It sees the ledger without delay, shares readings
// with its accomplices, and can overtake the correct portal's operations.
type hostilePortal struct {
	*trial
	env     protocols.Env
	program []step
	at      int
	counter uint64 // the last tick that it requested
}

// step is an action after a delay. Without a delay, it waits until the correct portal submits an operation.
type step struct {
	delay time.Duration
	act   func()
}

func (p *hostilePortal) Start(env protocols.Env, _ protocols.Boot) {
	p.env = env.Sub(Path)
	for i := range 1 + p.rand.IntN(4) {
		delay := pick(p.rand, 0, 10*time.Millisecond, p.upTo(time.Second), p.upTo(3*time.Second), p.upTo(6*time.Second))
		if i == 0 && delay > 0 {
			delay += 100 * time.Millisecond // bounds the cost of a trial
		}
		p.program = append(p.program, step{delay, pick(p.rand, p.drawRequest, p.drawSubmission)()})
	}
	p.await()
}

func (p *hostilePortal) await() {
	if delay := p.program[p.at].delay; delay > 0 {
		p.env.SetTimer(delay, 0, 0)
	} else {
		p.overtakers = append(p.overtakers, p)
	}
}

func (p *hostilePortal) Timeout(protocols.Timer) {
	p.program[p.at].act()
	p.at = (p.at + 1) % len(p.program)
	p.await()
}

func (p *hostilePortal) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if r := m.(*ClockReport); r.Tick > p.ledger.LastTick().Tick {
		report := market.ClockReport{Replica: uint16(e.From - protocols.FirstAgent), Time: r.Time, Sig: [64]byte(r.Signature)}
		p.saved[r.Tick] = append(p.saved[r.Tick], report)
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
		p.counter = []uint64{next, next, next, next, max(p.counter+1, next), next + r.Uint64N(4), r.Uint64N(next), far}[kind]
		after := []uint64{0, last.Reading, last.Reading, last.Reading + ahead, far}[afterKind]
		for i, h := range p.clocks {
			if targets>>i&1 == 1 {
				p.env.Send(h.id, &ClockRequest{Tick: p.counter, After: after, Synced: synced})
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
		for tick := next; tick < next+burst && len(p.saved[tick]) > 0; tick++ {
			chosen := make(map[uint16]market.ClockReport)
			for _, x := range p.saved[tick] {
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
