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
	// Play selects an arrival by its index. The following call to Next returns that arrival's operation.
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
	cfg              ReplayConfig
	player           Player
	startedAt        protocols.Time
	nextArrivalIndex int
	queuedByClient   []ring[int] // by client
	queuedByAge      ring[int]   // arrivals that were queued, oldest first
	expiredArrivals  map[int]bool
	queuedCount      int // the number of queued arrivals
	outage           outageDetector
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
	return &Replay{pool: pool{cfg: cfg.Config}, cfg: cfg, expiredArrivals: make(map[int]bool)}, nil
}

// Start implements protocols.Load.
func (l *Replay) Start(env protocols.LoadEnv, clients int) {
	l.start(env, clients)
	l.player = l.gen.(Player)
	l.startedAt = env.Now()
	l.queuedByClient = make([]ring[int], clients)
	l.Wake(l.startedAt)
}

func (l *Replay) intendedTime(i int) protocols.Time { return l.startedAt.Add(l.cfg.Arrivals[i].At) }

// Wake implements protocols.Load.
func (l *Replay) Wake(now protocols.Time) {
	l.nextWake = never
	for l.nextArrivalIndex < len(l.cfg.Arrivals) && l.intendedTime(l.nextArrivalIndex) <= now {
		at := l.intendedTime(l.nextArrivalIndex)
		if at >= l.end {
			l.nextArrivalIndex = len(l.cfg.Arrivals)
			break
		}
		// An earlier timeout may free a place in the queue for this arrival.
		l.recordTimeouts(at)
		l.expireQueued(at)
		l.onArrival(l.nextArrivalIndex)
		l.nextArrivalIndex++
	}
	l.recordTimeouts(now)
	l.expireQueued(now)
	l.scheduleWake()
}

func (l *Replay) onArrival(i int) {
	client := l.cfg.Arrivals[i].Client
	if !l.users[client].busy && l.queuedByClient[client].len() == 0 {
		l.submitArrival(i)
		return
	}
	if l.queuedCount >= l.cfg.Queue {
		at := l.intendedTime(i)
		l.stats.Dropped++
		l.env.Record(protocols.Sample{Class: l.cfg.Unsent, Intended: at, Sent: at, Finished: at, Outcome: protocols.Dropped, Stalled: l.outage.isStalled(at)})
		return
	}
	l.queuedByClient[client].push(i)
	l.queuedByAge.push(i)
	l.queuedCount++
	l.outage.onQueued(l.env.Now())
	l.stats.MostWaiting = max(l.stats.MostWaiting, l.queuedCount)
}

func (l *Replay) submitArrival(i int) {
	l.player.Play(i)
	l.submit(l.cfg.Arrivals[i].Client, l.intendedTime(i))
}

// dispatchQueued submits a client's next queued request if the client is idle.
func (l *Replay) dispatchQueued(client int) {
	for w := &l.queuedByClient[client]; w.len() > 0 && !l.users[client].busy; {
		i := w.pop()
		if l.expiredArrivals[i] {
			delete(l.expiredArrivals, i)
			continue
		}
		l.queuedCount--
		l.submitArrival(i)
		l.users[client].stalled = l.env.Now() < l.outage.recoveryUntil
	}
	if l.queuedCount == 0 {
		l.outage.onQueueEmpty(len(l.users)-l.stats.Open, len(l.users))
	}
}

// expireQueued marks the queued arrivals whose timeout has expired, and records them as timed out.
func (l *Replay) expireQueued(now protocols.Time) {
	for l.queuedByAge.len() > 0 {
		i := l.queuedByAge.front()
		w := &l.queuedByClient[l.cfg.Arrivals[i].Client]
		if w.len() == 0 || w.front() > i { // already submitted
			l.queuedByAge.pop()
			continue
		}
		end := l.intendedTime(i).Add(l.cfg.Timeout)
		if l.cfg.Timeout == 0 || end > now {
			return
		}
		l.queuedByAge.pop()
		l.expiredArrivals[i] = true
		l.queuedCount--
		l.recordUnsent(i, end)
	}
}

func (l *Replay) recordUnsent(i int, end protocols.Time) {
	l.stats.TimedOut++
	l.env.Record(protocols.Sample{Class: l.cfg.Unsent, Intended: l.intendedTime(i), Sent: end, Finished: end, Outcome: protocols.TimedOut, Stalled: l.outage.isStalled(end)})
}

// nextArrivalTime returns the time of the next arrival, or never.
func (l *Replay) nextArrivalTime() protocols.Time {
	if l.nextArrivalIndex < len(l.cfg.Arrivals) {
		return l.intendedTime(l.nextArrivalIndex)
	}
	return never
}

func (l *Replay) scheduleWake() {
	at := min(l.nextDeadline(), l.nextArrivalTime())
	if l.queuedByAge.len() > 0 && l.cfg.Timeout > 0 {
		at = min(at, l.intendedTime(l.queuedByAge.front()).Add(l.cfg.Timeout))
	}
	l.wakeAt(at)
}

// Completed implements protocols.Load.
func (l *Replay) Completed(client int, c protocols.Completion) {
	now := l.env.Now()
	l.recordTimeouts(now)
	l.expireQueued(now)
	if user := l.findUser(client, c.ID); user >= 0 {
		l.outage.onReply(now, l.nextArrivalTime(), l.users[user].sentAt, c.Retransmissions)
	}
	if user := l.recordCompletion(client, c); user >= 0 {
		l.dispatchQueued(user)
		l.scheduleWake()
	}
}

// Restarted implements protocols.Restarter.
func (l *Replay) Restarted() error {
	if err := l.abandonOutstanding(func(int) {}); err != nil {
		return err
	}
	for client := range l.queuedByClient {
		l.dispatchQueued(client)
	}
	l.Wake(l.env.Now())
	return nil
}

// Close implements Load.
func (l *Replay) Close(now protocols.Time) {
	l.pool.Close(now)
	l.expireQueued(now)
	for client := range l.queuedByClient {
		for w := &l.queuedByClient[client]; w.len() > 0; {
			if i := w.pop(); !l.expiredArrivals[i] {
				l.recordUnsent(i, now)
			}
		}
	}
	l.queuedCount = 0
}

// Stats returns the counters.
func (l *Replay) Stats() Stats {
	s := l.stats
	s.Waiting = l.queuedCount
	return s
}
