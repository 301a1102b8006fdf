// SPDX-License-Identifier: Apache-2.0

package load

import (
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Arrival is a request of a recorded load, for one of the clients of this process.
type Arrival struct {
	At     time.Duration // from the start of the load
	Client int
}

// Player is a Generator that creates the operations of a recorded load.
type Player interface {
	Generator
	// Play selects, by index, the arrival whose operation the following call to Next returns.
	Play(arrival int)
}

// ReplayConfig configures a recorded load. Its generator must be a Player.
type ReplayConfig struct {
	Config
	// Arrivals must be sorted by time.
	Arrivals []Arrival
	// Queue bounds the arrivals that wait for their clients, as in an open load.
	Queue int
}

// Replay replays a recorded load as an open loop: each request arrives at its recorded time for its recorded client.
// Requests queue while their client is busy, and latency counts from the recorded time.
type Replay struct {
	pool
	cfg     ReplayConfig
	player  Player
	base    protocols.Time
	next    int
	waiting []ring[int] // by client
	aging   ring[int]   // arrivals that were queued, oldest first
	expired map[int]bool
	count   int // the number of queued arrivals
	outage  outage
}

var _ Load = (*Replay)(nil)

// NewReplay returns a recorded load, or an error if its configuration is invalid.
func NewReplay(cfg ReplayConfig) (*Replay, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	if cfg.Outstanding != 1 {
		return nil, errors.New("load: trace replay allows one outstanding operation per client")
	}
	if cfg.Queue < 0 || cfg.Queue > MaxQueue {
		return nil, fmt.Errorf("load: queue of %d arrivals; allowed is 1 to %d, or 0 for %d", cfg.Queue, MaxQueue, DefaultQueue)
	}
	if cfg.Queue == 0 {
		cfg.Queue = DefaultQueue
	}
	return &Replay{pool: pool{cfg: cfg.Config}, cfg: cfg, expired: make(map[int]bool)}, nil
}

// Start implements protocols.Load.
func (l *Replay) Start(env protocols.LoadEnv, clients int) {
	l.start(env, clients)
	l.player = l.gen.(Player)
	l.base = env.Now()
	l.waiting = make([]ring[int], clients)
	l.Wake(l.base)
}

func (l *Replay) intended(i int) protocols.Time { return l.base.Add(l.cfg.Arrivals[i].At) }

// Wake implements protocols.Load.
func (l *Replay) Wake(now protocols.Time) {
	l.nextWake = never
	for l.next < len(l.cfg.Arrivals) && l.intended(l.next) <= now {
		at := l.intended(l.next)
		if at >= l.end {
			l.next = len(l.cfg.Arrivals)
			break
		}
		// An earlier timeout may free a place in the queue for this arrival.
		l.expire(at)
		l.expireQueued(at)
		l.arrive(l.next)
		l.next++
	}
	l.expire(now)
	l.expireQueued(now)
	l.schedule()
}

func (l *Replay) arrive(i int) {
	client := l.cfg.Arrivals[i].Client
	if !l.slots[client].busy && l.waiting[client].len() == 0 {
		l.play(i)
		return
	}
	if l.count >= l.cfg.Queue {
		at := l.intended(i)
		l.stats.Dropped++
		l.env.Record(protocols.Sample{Class: l.cfg.Unsent, Intended: at, Sent: at, Finished: at, Outcome: protocols.Dropped, Stalled: l.outage.stalls(at)})
		return
	}
	l.waiting[client].push(i)
	l.aging.push(i)
	l.count++
	l.outage.onQueued(l.env.Now())
	l.stats.MostWaiting = max(l.stats.MostWaiting, l.count)
}

func (l *Replay) play(i int) {
	l.player.Play(i)
	l.submit(l.cfg.Arrivals[i].Client, l.intended(i))
}

// serve submits a client's next queued request if the client is idle.
func (l *Replay) serve(client int) {
	for w := &l.waiting[client]; w.len() > 0 && !l.slots[client].busy; {
		i := w.pop()
		if l.expired[i] {
			delete(l.expired, i)
			continue
		}
		l.count--
		l.play(i)
		l.slots[client].stalled = l.env.Now() < l.outage.until
	}
	if l.count == 0 {
		l.outage.onQueueEmpty(len(l.slots)-l.stats.Open, len(l.slots))
	}
}

// expireQueued marks the queued arrivals whose timeout has expired, and records them as timed out.
func (l *Replay) expireQueued(now protocols.Time) {
	for l.aging.len() > 0 {
		i := l.aging.front()
		w := &l.waiting[l.cfg.Arrivals[i].Client]
		if w.len() == 0 || w.front() > i { // already submitted
			l.aging.pop()
			continue
		}
		end := l.intended(i).Add(l.cfg.Timeout)
		if l.cfg.Timeout == 0 || end > now {
			return
		}
		l.aging.pop()
		l.expired[i] = true
		l.count--
		l.recordUnsent(i, end)
	}
}

func (l *Replay) recordUnsent(i int, end protocols.Time) {
	l.stats.TimedOut++
	l.env.Record(protocols.Sample{Class: l.cfg.Unsent, Intended: l.intended(i), Sent: end, Finished: end, Outcome: protocols.TimedOut, Stalled: l.outage.stalls(end)})
}

// due returns the time of the next arrival, or never.
func (l *Replay) due() protocols.Time {
	if l.next < len(l.cfg.Arrivals) {
		return l.intended(l.next)
	}
	return never
}

func (l *Replay) schedule() {
	at := min(l.nextDeadline(), l.due())
	if l.aging.len() > 0 && l.cfg.Timeout > 0 {
		at = min(at, l.intended(l.aging.front()).Add(l.cfg.Timeout))
	}
	l.wakeAt(at)
}

// Completed implements protocols.Load.
func (l *Replay) Completed(client int, c protocols.Completion) {
	now := l.env.Now()
	l.expire(now)
	l.expireQueued(now)
	if user := l.find(client, c.ID); user >= 0 {
		l.outage.onReply(now, l.due(), l.slots[user].sent, c.Retransmissions)
	}
	if user := l.completed(client, c); user >= 0 {
		l.serve(user)
		l.schedule()
	}
}

// Restarted implements protocols.Restarter.
func (l *Replay) Restarted() error {
	if err := l.restarted(func(int) {}); err != nil {
		return err
	}
	for client := range l.waiting {
		l.serve(client)
	}
	l.Wake(l.env.Now())
	return nil
}

// Close implements Load.
func (l *Replay) Close(now protocols.Time) {
	l.pool.Close(now)
	l.expireQueued(now)
	for client := range l.waiting {
		for w := &l.waiting[client]; w.len() > 0; {
			if i := w.pop(); !l.expired[i] {
				l.recordUnsent(i, now)
			}
		}
	}
	l.count = 0
}

// Stats returns the counters.
func (l *Replay) Stats() Stats {
	s := l.stats
	s.Waiting = l.count
	return s
}
