// SPDX-License-Identifier: Apache-2.0

package load

import (
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Generator creates the operations of all clients of one process. It obeys the determinism rules of a protocols.Node.
//
// A user is a sequential source of requests, with at most one outstanding operation. Each client has Config.Outstanding
// users; user u belongs to client u/Outstanding.
type Generator interface {
	// Next returns the user's next operation and its class. ok is false if no operation is currently available for the
	// user. The operation must not be modified afterwards.
	Next(user int, now protocols.Time) (class uint8, op []byte, ok bool)
	// Result receives the result of the user's last operation and returns its outcome: Done or Rejected.
	Result(user int, now protocols.Time, op, result []byte) protocols.Outcome
}

// Forgetter is a Generator that can continue after results were lost in a crash of the client process.
type Forgetter interface {
	Generator
	// Forget is called when the user's last operation will never get a result.
	Forget(user int)
}

// Worker is a Generator that reports which operations complete a unit of useful work, such as an auction.
type Worker interface {
	// Work returns protocols.Sample.Work for the user's last operation, which the application accepted.
	Work(user int) uint8
}

// StoryReporter is a Generator whose results may confirm events, such as the replacement of a provider.
type StoryReporter interface {
	// StoryEvents returns protocols.Sample.StoryEvents for the user's last operation, which the application accepted.
	StoryEvents(user int) uint16
}

// Counter is an optional interface through which a Generator adds its own counters to the result.
type Counter interface {
	// Counters calls add for every counter, in a fixed order. All counters are summed across processes.
	Counters(add func(name string, value uint64))
}

// Config is common to all kinds of load.
type Config struct {
	// Generator builds the generator when the load starts.
	Generator func(env protocols.LoadEnv, users int) Generator
	// Outstanding is the maximum number of outstanding operations per client, at most the protocol's Entry.Outstanding; 0
	// means 1.
	Outstanding int
	// Timeout is the timeout of an operation; 0 disables it.
	Timeout time.Duration
	// Until is the end of the load, counted from its start; 0 means that it never ends. No operation is scheduled for
	// that time or later. Earlier operations continue: an open loop still submits its queued arrivals.
	Until time.Duration
	// Unsent is the sample class for operations that were never submitted.
	Unsent uint8
}

// Load is the interface of all kinds of load.
type Load interface {
	protocols.Restarter
	// Stats returns the counters so far.
	Stats() Stats
	// Counters calls add for every counter of the load and its generator, in a fixed order. Values from several processes
	// are summed, unless peak is true, in which case the maximum is taken.
	Counters(add func(name string, value uint64, peak bool))
	// Close ends the run. For each operation that has neither completed nor timed out, it records a TimedOut sample that
	// ends now (a censored sample). The load must not be used afterwards.
	Close(now protocols.Time)
}

// Retry is the interval at which a generator is polled while it has no operation.
const Retry = 10 * time.Millisecond

// MaxOutstanding bounds Config.Outstanding.
const MaxOutstanding = 1 << 16

// MaxTimeout bounds Config.Timeout and think times.
const MaxTimeout = time.Hour

func (c *Config) check() error {
	if c.Generator == nil {
		return fmt.Errorf("load: a generator is missing")
	}
	if c.Outstanding < 0 || c.Outstanding > MaxOutstanding {
		return fmt.Errorf("load: %d outstanding operations per client; allowed is 1 to %d", c.Outstanding, MaxOutstanding)
	}
	c.Outstanding = max(c.Outstanding, 1)
	if c.Until < 0 {
		return fmt.Errorf("load: the duration is %v; it must be positive, or 0s for no limit", c.Until)
	}
	return checkDuration("timeout", c.Timeout)
}

func checkDuration(name string, d time.Duration) error {
	if d < 0 || d > MaxTimeout {
		return fmt.Errorf("load: %s is %v; allowed is 0s to %v", name, d, MaxTimeout)
	}
	return nil
}

// Stats are the counters of a load.
type Stats struct {
	// Submitted counts the submitted operations, and Completed counts the results, including late results.
	Submitted, Completed uint64
	// Bytes is the total size of the submitted operations.
	Bytes uint64
	// TimedOut counts the operations that timed out, sent or not. Dropped counts the arrivals that found the queue full.
	TimedOut, Dropped uint64
	// Open is the current number of outstanding operations. Waiting is the current number of queued arrivals, and
	// MostWaiting is the peak of Waiting.
	Open, Waiting, MostWaiting int
	// Starved counts how often the generator had no operation. Held counts the open-loop arrivals that were delayed for
	// that reason although a client was idle.
	Starved, Held uint64
	// Idle is how long the users of a closed loop have waited for an operation from the generator, in total.
	Idle time.Duration
	// ResultBytes is the total size of the results.
	ResultBytes uint64
}

// userState is the state of one user.
type userState struct {
	busy, timedOut     bool
	stalled            bool // an outage delayed the operation; see protocols.Sample.Stalled
	class              uint8
	opID               uint64
	op                 []byte
	intendedAt, sentAt protocols.Time
}

type deadline struct {
	at          protocols.Time
	user        int
	operationID uint64
}

// pool manages the users of all kinds of load.
type pool struct {
	cfg       Config
	env       protocols.LoadEnv
	gen       Generator
	planner   Planner // the same value as gen if that generator schedules its own operations
	users     []userState
	deadlines ring[deadline]
	lastOpID  uint64
	end       protocols.Time // the end of the load; no operation is scheduled at or after it
	// nextWake is the time of the requested wake-up, or never.
	nextWake protocols.Time
	stats    Stats
}

func (p *pool) start(env protocols.LoadEnv, clients int) {
	p.env = env
	p.users = make([]userState, clients*p.cfg.Outstanding)
	p.gen = p.cfg.Generator(env, len(p.users))
	p.nextWake = never
	p.end = never
	if p.cfg.Until > 0 {
		p.end = env.Now().Add(p.cfg.Until)
	}
}

// wakeAt requests a wake-up unless an earlier wake-up is already pending.
func (p *pool) wakeAt(at protocols.Time) {
	if at = max(at, p.env.Now()); at < p.nextWake {
		p.nextWake = at
		p.env.WakeAt(at)
	}
}

// submit gets an operation from the generator and invokes it. It returns false if the generator had none.
func (p *pool) submit(user int, intended protocols.Time) bool {
	now := p.env.Now()
	class, op, ok := p.gen.Next(user, now)
	if !ok {
		p.stats.Starved++
		return false
	}
	if p.planner != nil {
		intended = p.planner.Intended()
	}
	p.lastOpID++
	p.users[user] = userState{busy: true, class: class, opID: p.lastOpID, op: op, intendedAt: intended, sentAt: now}
	if p.cfg.Timeout > 0 {
		p.deadlines.push(deadline{intended.Add(p.cfg.Timeout), user, p.lastOpID})
	}
	p.stats.Submitted++
	p.stats.Bytes += uint64(len(op))
	p.stats.Open++
	p.env.Invoke(user/p.cfg.Outstanding, p.lastOpID, op)
	return true
}

// recordCompletion records the result c, marks the user that waited for it as idle, and returns that user. It returns
// -1 if c matches no outstanding operation.
func (p *pool) recordCompletion(client int, c protocols.Completion) int {
	user := p.findUser(client, c.ID)
	if user < 0 {
		return -1
	}
	s := &p.users[user]
	now := p.env.Now()
	outcome := p.gen.Result(user, now, s.op, c.Result)
	if !s.timedOut {
		sample := protocols.Sample{Class: s.class, Intended: s.intendedAt, Sent: s.sentAt, Finished: now, Outcome: outcome, Retransmissions: c.Retransmissions, Stalled: s.stalled}
		if w, ok := p.gen.(Worker); ok && outcome == protocols.Done {
			sample.Work = w.Work(user)
		}
		if r, ok := p.gen.(StoryReporter); ok && outcome == protocols.Done {
			sample.StoryEvents = r.StoryEvents(user)
		}
		p.env.Record(sample)
	}
	*s = userState{}
	p.stats.Completed++
	p.stats.ResultBytes += uint64(len(c.Result))
	p.stats.Open--
	return user
}

// abandonOutstanding abandons the outstanding operations and calls onFree, in order, for each user that this frees.
func (p *pool) abandonOutstanding(onFree func(user int)) error {
	g, ok := p.gen.(Forgetter)
	if !ok {
		return errors.New("load: its operations depend on the results of earlier ones, which are lost when the clients crash")
	}
	p.nextWake = never
	now := p.env.Now()
	p.recordTimeouts(now)
	for u := range p.users {
		s := &p.users[u]
		if !s.busy {
			continue
		}
		g.Forget(u)
		if !s.timedOut {
			end := now
			if p.cfg.Timeout > 0 {
				end = s.intendedAt.Add(p.cfg.Timeout)
			}
			p.stats.TimedOut++
			p.env.Record(protocols.Sample{Class: s.class, Intended: s.intendedAt, Sent: s.sentAt, Finished: end, Outcome: protocols.TimedOut, Stalled: s.stalled})
		}
		*s = userState{}
		p.stats.Open--
		onFree(u)
	}
	return nil
}

func (p *pool) findUser(client int, id uint64) int {
	first := client * p.cfg.Outstanding
	if client < 0 || first >= len(p.users) {
		return -1
	}
	for u := first; u < first+p.cfg.Outstanding; u++ {
		if p.users[u].busy && p.users[u].opID == id {
			return u
		}
	}
	return -1
}

// recordTimeouts records a TimedOut sample for each operation whose timeout has expired by now.
func (p *pool) recordTimeouts(now protocols.Time) {
	for p.deadlines.len() > 0 {
		d := p.deadlines.front()
		s := &p.users[d.user]
		open := s.busy && s.opID == d.operationID && !s.timedOut
		if open && d.at > now {
			return
		}
		p.deadlines.pop()
		if open {
			s.timedOut = true
			p.stats.TimedOut++
			p.env.Record(protocols.Sample{Class: s.class, Intended: s.intendedAt, Sent: s.sentAt, Finished: d.at, Outcome: protocols.TimedOut, Stalled: s.stalled})
		}
	}
}

// Close implements Load.
func (p *pool) Close(now protocols.Time) {
	p.recordTimeouts(now)
	for u := range p.users {
		if s := &p.users[u]; s.busy && !s.timedOut {
			s.timedOut = true
			p.stats.TimedOut++
			p.env.Record(protocols.Sample{Class: s.class, Intended: s.intendedAt, Sent: s.sentAt, Finished: now, Outcome: protocols.TimedOut, Stalled: s.stalled})
		}
	}
}

// nextDeadline returns the first queued deadline, or the constant never. The deadline's operation may have completed
// already.
func (p *pool) nextDeadline() protocols.Time {
	if p.deadlines.len() == 0 {
		return never
	}
	return p.deadlines.front().at
}

// Stats returns the counters.
func (p *pool) Stats() Stats { return p.stats }

// Counters implements Load.
func (p *pool) Counters(add func(name string, value uint64, peak bool)) {
	s := &p.stats
	add("submitted", s.Submitted, false)
	add("completed", s.Completed, false)
	add("timed_out", s.TimedOut, false)
	add("dropped", s.Dropped, false)
	add("starved", s.Starved, false)
	add("held", s.Held, false)
	add("most_waiting", uint64(s.MostWaiting), true)
	if c, ok := p.gen.(Counter); ok {
		c.Counters(func(name string, v uint64) { add(name, v, false) })
	}
}

const never = protocols.Time(1<<63 - 1)

// ring is a queue that reuses its memory.
type ring[T any] struct {
	buf  []T
	head int
	n    int
}

func (r *ring[T]) len() int { return r.n }

func (r *ring[T]) front() T { return r.buf[r.head] }

func (r *ring[T]) push(v T) {
	if r.n == len(r.buf) {
		grown := make([]T, max(16, 2*len(r.buf)))
		for i := range r.n {
			grown[i] = r.buf[(r.head+i)%len(r.buf)]
		}
		r.buf, r.head = grown, 0
	}
	r.buf[(r.head+r.n)%len(r.buf)] = v
	r.n++
}

func (r *ring[T]) pop() T {
	v := r.buf[r.head]
	var zero T
	r.buf[r.head] = zero
	r.head = (r.head + 1) % len(r.buf)
	r.n--
	return v
}
