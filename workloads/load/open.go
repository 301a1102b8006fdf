// SPDX-License-Identifier: Apache-2.0

package load

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// DefaultQueue and MaxQueue are the default and maximum capacity of the arrival queue.
const (
	DefaultQueue = 1 << 16
	MaxQueue     = 1 << 22
)

// OpenConfig configures an open loop.
type OpenConfig struct {
	Config
	// Arrivals is the arrival process. Its times count from the start of the load.
	Arrivals arrival.Config
	// Process, if set, replaces Arrivals.
	Process arrival.Process
	// Queue bounds the number of arrivals that wait for a client, 1..MaxQueue; 0 means DefaultQueue. Further arrivals are
	// dropped.
	Queue int
	// Purpose names the random stream of the arrivals; "" means "arrivals". Concurrent open loops need different names.
	Purpose string
}

// Open is an open loop over a pool of clients. Arrivals go to the idle clients round-robin, so that every client is
// used.
type Open struct {
	pool
	cfg            OpenConfig
	process        arrival.Process
	startedAt      protocols.Time
	nextArrivalAt  protocols.Time // the time of the next arrival, or never
	idleUsers      ring[int]
	queuedArrivals ring[protocols.Time]
	outage         outageDetector
}

var _ Load = (*Open)(nil)

// NewOpen returns an open loop, or an error if its configuration is invalid.
func NewOpen(cfg OpenConfig) (*Open, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	if err := cfg.Arrivals.Check(); err != nil && cfg.Process == nil {
		return nil, err
	}
	if cfg.Queue < 0 || cfg.Queue > MaxQueue {
		return nil, fmt.Errorf("load: queue of %d arrivals; allowed is 1 to %d, or 0 for %d", cfg.Queue, MaxQueue, DefaultQueue)
	}
	if cfg.Queue == 0 {
		cfg.Queue = DefaultQueue
	}
	if cfg.Purpose == "" {
		cfg.Purpose = "arrivals"
	}
	return &Open{pool: pool{cfg: cfg.Config}, cfg: cfg}, nil
}

// Start implements protocols.Load.
func (o *Open) Start(env protocols.LoadEnv, clients int) {
	o.start(env, clients)
	if o.process, o.startedAt = o.cfg.Process, env.Now(); o.process == nil {
		s1, s2 := env.Stream(o.cfg.Purpose)
		var err error
		if o.process, err = arrival.New(o.cfg.Arrivals, s1, s2); err != nil {
			panic("load: checked configuration: " + err.Error())
		}
	}
	// Order the idle users so that every client gets one arrival before any client gets a second.
	for k := range o.pool.cfg.Outstanding {
		for u := k; u < len(o.users); u += o.pool.cfg.Outstanding {
			o.idleUsers.push(u)
		}
	}
	o.fetchNextArrival()
	o.Wake(o.startedAt)
}

// fetchNextArrival fetches the next arrival.
func (o *Open) fetchNextArrival() {
	at, ok := o.process.Next()
	if !ok || at > time.Duration(never-o.startedAt) {
		o.nextArrivalAt = never
		return
	}
	if o.nextArrivalAt = o.startedAt.Add(at); o.nextArrivalAt >= o.end {
		o.nextArrivalAt = never
	}
}

// Wake implements protocols.Load.
func (o *Open) Wake(now protocols.Time) {
	o.nextWake = never
	for {
		// Process events in time order: an earlier timeout may free a place in the queue for this arrival.
		due := min(o.nextArrivalAt, now)
		o.recordTimeouts(due)
		o.expireQueued(due)
		o.dispatchQueued()
		if o.nextArrivalAt > now {
			break
		}
		o.onArrival(o.nextArrivalAt)
		o.fetchNextArrival()
	}
	o.scheduleWake(now)
}

func (o *Open) onArrival(intended protocols.Time) {
	if o.queuedArrivals.len() == 0 {
		o.outage.onQueueEmpty(o.idleUsers.len(), len(o.users))
		if o.idleUsers.len() > 0 && o.dispatch(intended) {
			return
		}
	}
	if o.idleUsers.len() > 0 {
		o.stats.Held++
	} else {
		o.outage.onQueued(o.env.Now())
	}
	if o.queuedArrivals.len() >= o.cfg.Queue {
		o.stats.Dropped++
		o.env.Record(protocols.Sample{Class: o.cfg.Unsent, Intended: intended, Sent: intended, Finished: intended, Outcome: protocols.Dropped, Stalled: o.outage.isStalled(intended)})
		return
	}
	o.queuedArrivals.push(intended)
	o.stats.MostWaiting = max(o.stats.MostWaiting, o.queuedArrivals.len())
}

// dispatch submits an arrival through the next idle user. It returns false if the generator had no operation.
func (o *Open) dispatch(intended protocols.Time) bool {
	user := o.idleUsers.front()
	if !o.submit(user, intended) {
		return false
	}
	o.users[user].stalled = o.env.Now() < o.outage.recoveryUntil
	o.idleUsers.pop()
	return true
}

// dispatchQueued dispatches queued arrivals to idle users.
func (o *Open) dispatchQueued() {
	for o.queuedArrivals.len() > 0 && o.idleUsers.len() > 0 && o.dispatch(o.queuedArrivals.front()) {
		o.queuedArrivals.pop()
	}
}

// expireQueued removes the queued arrivals whose timeout has expired, and records them as timed out.
func (o *Open) expireQueued(now protocols.Time) {
	for o.cfg.Timeout > 0 && o.queuedArrivals.len() > 0 {
		intended := o.queuedArrivals.front()
		end := intended.Add(o.cfg.Timeout)
		if end > now {
			return
		}
		o.queuedArrivals.pop()
		o.stats.TimedOut++
		o.env.Record(protocols.Sample{Class: o.cfg.Unsent, Intended: intended, Sent: end, Finished: end, Outcome: protocols.TimedOut, Stalled: o.outage.isStalled(end)})
	}
}

func (o *Open) scheduleWake(now protocols.Time) {
	at := min(o.nextArrivalAt, o.nextDeadline())
	if o.queuedArrivals.len() > 0 {
		if o.cfg.Timeout > 0 {
			at = min(at, o.queuedArrivals.front().Add(o.cfg.Timeout))
		}
		if o.idleUsers.len() > 0 { // the generator had no operation
			at = min(at, now.Add(Retry))
		}
	}
	o.wakeAt(at)
}

// Completed implements protocols.Load.
func (o *Open) Completed(client int, c protocols.Completion) {
	now := o.env.Now()
	o.recordTimeouts(now)
	o.expireQueued(now)
	if user := o.findUser(client, c.ID); user >= 0 {
		o.outage.onReply(now, o.nextArrivalAt, o.users[user].sentAt, c.Retransmissions)
	}
	user := o.recordCompletion(client, c)
	if user < 0 {
		return
	}
	o.idleUsers.push(user)
	if o.queuedArrivals.len() > 0 {
		o.dispatchQueued()
		o.scheduleWake(now)
	}
}

// Restarted implements protocols.Restarter. Arrivals during the downtime are submitted late, and their latency counts
// from the arrival time.
func (o *Open) Restarted() error {
	if err := o.abandonOutstanding(o.idleUsers.push); err != nil {
		return err
	}
	o.Wake(o.env.Now())
	return nil
}

// Close implements Load.
func (o *Open) Close(now protocols.Time) {
	o.pool.Close(now)
	o.expireQueued(now)
	for o.queuedArrivals.len() > 0 {
		o.stats.TimedOut++
		o.env.Record(protocols.Sample{Class: o.cfg.Unsent, Intended: o.queuedArrivals.pop(), Sent: now, Finished: now, Outcome: protocols.TimedOut, Stalled: o.outage.isStalled(now)})
	}
}

// Stats returns the counters.
func (o *Open) Stats() Stats {
	s := o.stats
	s.Waiting = o.queuedArrivals.len()
	return s
}
