// SPDX-License-Identifier: Apache-2.0

package load

import "github.com/edgebft/edgebft/protocols"

// Planner is a Generator that schedules its own operations and bounds their backlog.
type Planner interface {
	Generator
	// Plan queues the operations that are due by now. It returns the next due time and the number of operations skipped
	// since the previous call.
	Plan(now protocols.Time) (next protocols.Time, missed int)
	// Ready returns the number of operations queued for Next, and the time since which the first has waited.
	Ready() (n int, since protocols.Time)
	// Intended returns the due time of the operation that Next returned last.
	Intended() protocols.Time
}

// Planned is an open loop over a pool of clients that submits a Planner's operations at their due times. Latency counts
// from the due time. Operations that the planner skipped count as Stats.Held.
type Planned struct {
	pool
	idle   ring[int]
	outage outage
	next   protocols.Time
}

var _ Load = (*Planned)(nil)

// NewPlanned returns a planned load, or an error if its configuration is invalid. Config.Generator must return a
// Planner.
func NewPlanned(cfg Config) (*Planned, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	return &Planned{pool: pool{cfg: cfg}}, nil
}

// Start implements protocols.Load.
func (p *Planned) Start(env protocols.LoadEnv, clients int) {
	p.start(env, clients)
	p.planner = p.gen.(Planner)
	for u := range p.slots {
		p.idle.push(u)
	}
	p.Wake(env.Now())
}

// Wake implements protocols.Load.
func (p *Planned) Wake(now protocols.Time) {
	p.nextWake = never
	p.serve(now)
}

func (p *Planned) serve(now protocols.Time) {
	p.expire(now)
	for p.plan(now); p.idle.len() > 0 && p.waiting() > 0; p.plan(now) {
		if user := p.idle.front(); p.submit(user, now) {
			p.slots[user].stalled = now < p.outage.until
			p.idle.pop()
		}
	}
	if n := p.waiting(); n > 0 {
		p.outage.onQueued(now)
		p.stats.MostWaiting = max(p.stats.MostWaiting, n)
	} else {
		p.outage.onQueueEmpty(p.idle.len(), len(p.slots))
	}
	p.wakeAt(min(p.next, p.nextDeadline()))
}

func (p *Planned) plan(now protocols.Time) {
	next, missed := p.planner.Plan(min(now, p.end-1))
	p.stats.Held += uint64(missed)
	if p.next = next; next >= p.end {
		p.next = never
	}
}

// waiting returns the number of operations that wait for a client. It returns 0 if they are all due at or after the end
// of the load.
func (p *Planned) waiting() int {
	if p.planner == nil {
		return 0
	}
	if n, since := p.planner.Ready(); since < p.end {
		return n
	}
	return 0
}

// Completed implements protocols.Load.
func (p *Planned) Completed(client int, c protocols.Completion) {
	now := p.env.Now()
	p.expire(now)
	if user := p.find(client, c.ID); user >= 0 {
		p.outage.onReply(now, p.next, p.slots[user].sent, c.Retransmissions)
		p.idle.push(p.completed(client, c))
		p.serve(now)
	}
}

// Restarted implements protocols.Restarter.
func (p *Planned) Restarted() error {
	if err := p.restarted(p.idle.push); err != nil {
		return err
	}
	p.Wake(p.env.Now())
	return nil
}

// Close implements Load. The latency of all operations that are still queued counts from the earliest due time among
// them.
func (p *Planned) Close(now protocols.Time) {
	p.pool.Close(now)
	for range p.waiting() {
		_, since := p.planner.Ready()
		p.stats.TimedOut++
		p.env.Record(protocols.Sample{Class: p.cfg.Unsent, Intended: since, Sent: now, Finished: now, Outcome: protocols.TimedOut, Stalled: p.outage.stalls(now)})
	}
}

// Stats returns the counters.
func (p *Planned) Stats() Stats {
	s := p.stats
	s.Waiting = p.waiting()
	return s
}
