// SPDX-License-Identifier: Apache-2.0

package load

import "github.com/edgebft/edgebft/protocols"

// Planner is a Generator that schedules its own operations and bounds their backlog.
type Planner interface {
	Generator
	// Plan queues the operations that are due by now. It returns the next due time and the number of operations skipped
	// since the previous call.
	Plan(now protocols.Time) (next protocols.Time, missed int)
	// Ready returns the number of operations that are queued for [Generator.Next], and the time at which the first was
	// queued.
	Ready() (n int, since protocols.Time)
	// Intended returns the due time of the operation that Next returned last.
	Intended() protocols.Time
}

// Planned is an open loop over a pool of clients that submits a Planner's operations at their due times. Latency counts
// from the due time. Operations that the planner skipped count as Stats.Held.
type Planned struct {
	pool
	idleUsers ring[int]
	outage    outageDetector
	nextDue   protocols.Time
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
	for u := range p.users {
		p.idleUsers.push(u)
	}
	p.Wake(env.Now())
}

// Wake implements protocols.Load.
func (p *Planned) Wake(now protocols.Time) {
	p.nextWake = never
	p.dispatchReady(now)
}

func (p *Planned) dispatchReady(now protocols.Time) {
	p.recordTimeouts(now)
	for p.plan(now); p.idleUsers.len() > 0 && p.waitingCount() > 0; p.plan(now) {
		if user := p.idleUsers.front(); p.submit(user, now) {
			p.users[user].stalled = now < p.outage.recoveryUntil
			p.idleUsers.pop()
		}
	}
	if n := p.waitingCount(); n > 0 {
		p.outage.onQueued(now)
		p.stats.MostWaiting = max(p.stats.MostWaiting, n)
	} else {
		p.outage.onQueueEmpty(p.idleUsers.len(), len(p.users))
	}
	p.wakeAt(min(p.nextDue, p.nextDeadline()))
}

func (p *Planned) plan(now protocols.Time) {
	next, missed := p.planner.Plan(min(now, p.end-1))
	p.stats.Held += uint64(missed)
	if p.nextDue = next; next >= p.end {
		p.nextDue = never
	}
}

// waitingCount returns the number of operations that wait for a client. It returns 0 if they are all due at or after
// the end of the load.
func (p *Planned) waitingCount() int {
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
	p.recordTimeouts(now)
	if user := p.findUser(client, c.ID); user >= 0 {
		p.outage.onReply(now, p.nextDue, p.users[user].sentAt, c.Retransmissions)
		p.idleUsers.push(p.recordCompletion(client, c))
		p.dispatchReady(now)
	}
}

// Restarted implements protocols.Restarter.
func (p *Planned) Restarted() error {
	if err := p.abandonOutstanding(p.idleUsers.push); err != nil {
		return err
	}
	p.Wake(p.env.Now())
	return nil
}

// Close implements Load. The latency of all operations that are still queued counts from the earliest due time among
// them.
func (p *Planned) Close(now protocols.Time) {
	p.pool.Close(now)
	for range p.waitingCount() {
		_, since := p.planner.Ready()
		p.stats.TimedOut++
		p.env.Record(protocols.Sample{Class: p.cfg.Unsent, Intended: since, Sent: now, Finished: now, Outcome: protocols.TimedOut, Stalled: p.outage.isStalled(now)})
	}
}

// Stats returns the counters.
func (p *Planned) Stats() Stats {
	s := p.stats
	s.Waiting = p.waitingCount()
	return s
}
