// SPDX-License-Identifier: Apache-2.0

package load

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/internal/base/minheap"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// ClosedConfig configures a closed loop.
type ClosedConfig struct {
	Config
	// Think is the pause between a result and the same user's next operation, 0..MaxTimeout. If Exponential is set, the
	// pauses are exponentially distributed with mean Think. Each user then also begins with a pause, so that request
	// times are random from the start.
	Think       time.Duration
	Exponential bool
	// Ramp spreads the first operations of the users evenly over this time.
	Ramp time.Duration
	// Phases, in ascending order of time, set the number of active users. No user is active before the first phase.
	// Without phases, all users are active.
	Phases []Phase
	// Purpose names the random stream of the think times; "" means "think".
	Purpose string
}

// Phase is a period of a load in which the users numbered below Users are active.
type Phase struct {
	// From is counted from the start of the load.
	From  time.Duration
	Users int
}

// Closed is a closed loop: each client keeps Config.Outstanding operations in flight.
type Closed struct {
	pool
	cfg               ClosedConfig
	rand              *rand.PCG
	thinkingUsers     minheap.Heap[thinkEnd]
	starvedUsers      ring[int] // users for whom the generator had no operation
	retryAt           protocols.Time
	idleTimeUpdatedAt protocols.Time // the time of the last update of Stats.Idle
	startedAt         protocols.Time
	remainingOps      int // operations left to submit after a call to Further; otherwise 0
}

var _ Load = (*Closed)(nil)

// NewClosed returns a closed loop, or an error if its configuration is invalid.
func NewClosed(cfg ClosedConfig) (*Closed, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	if err := checkDuration("think time", cfg.Think); err != nil {
		return nil, err
	}
	if err := checkDuration("ramp", cfg.Ramp); err != nil {
		return nil, err
	}
	for i, p := range cfg.Phases {
		if p.From < 0 || p.Users < 0 || i > 0 && p.From <= cfg.Phases[i-1].From {
			return nil, fmt.Errorf("load: phase %d has %d users from %v on; phases must ascend in time", i, p.Users, p.From)
		}
	}
	if cfg.Purpose == "" {
		cfg.Purpose = "think"
	}
	return &Closed{pool: pool{cfg: cfg.Config}, cfg: cfg, retryAt: never}, nil
}

// Start implements protocols.Load.
func (l *Closed) Start(env protocols.LoadEnv, clients int) {
	l.start(env, clients)
	l.rand = rand.NewPCG(env.Stream(l.cfg.Purpose))
	now := env.Now()
	l.startedAt = now
	for u := range l.users {
		at := now.Add(l.cfg.Ramp / time.Duration(len(l.users)) * time.Duration(u))
		if l.cfg.Exponential && l.cfg.Think > 0 {
			at = at.Add(arrival.Exponential(l.rand.Uint64(), l.cfg.Think))
		}
		l.thinkingUsers.Push(thinkEnd{at, u})
	}
	l.Wake(now)
}

// Wake implements protocols.Load.
func (l *Closed) Wake(now protocols.Time) {
	l.nextWake = never
	l.accumulateIdleTime(now)
	l.recordTimeouts(now)
	if l.retryAt <= now {
		l.retryStarvedUsers()
	}
	for len(l.thinkingUsers) > 0 && l.thinkingUsers[0].at <= now {
		l.submitNext(l.thinkingUsers.Pop().user)
	}
	l.scheduleWake(now)
}

// Restarted implements protocols.Restarter. A user whose operation was lost waits for the think time, as it does after
// a result.
func (l *Closed) Restarted() error {
	now := l.env.Now()
	if err := l.abandonOutstanding(func(user int) { l.thinkingUsers.Push(thinkEnd{now.Add(l.cfg.Think), user}) }); err != nil {
		return err
	}
	l.Wake(now)
	return nil
}

func (l *Closed) submitNext(user int) {
	now := l.env.Now()
	if now >= l.end {
		return
	}
	if at := l.nextActiveTime(user, now); at > now {
		if at != never {
			l.thinkingUsers.Push(thinkEnd{at, user})
		}
		return
	}
	if !l.submit(user, now) {
		l.starvedUsers.push(user)
		return
	}
	if l.remainingOps > 0 {
		if l.remainingOps--; l.remainingOps == 0 {
			l.end = now
		}
	}
}

// Further extends the load beyond Config.Until by the given number of operations. Each client submits these operations
// one at a time, without think time. Call Further only when [Closed.Idle] returns true.
func (l *Closed) Further(now protocols.Time, operations int) {
	l.remainingOps, l.end = operations, never
	l.cfg.Think, l.cfg.Exponential, l.cfg.Phases = time.Nanosecond, false, nil
	l.thinkingUsers, l.starvedUsers = l.thinkingUsers[:0], ring[int]{}
	for user := 0; user < len(l.users); user += l.pool.cfg.Outstanding {
		l.thinkingUsers.Push(thinkEnd{now, user})
	}
	l.scheduleWake(now)
}

// SetUntil replaces Config.Until. Call it before the load has ended, with a time that has not passed yet.
func (l *Closed) SetUntil(until time.Duration) {
	l.pool.cfg.Until, l.end = until, never
	if until > 0 {
		l.end = l.startedAt.Add(until)
	}
}

// Idle reports whether the load has ended and has no outstanding operations.
func (l *Closed) Idle(now protocols.Time) bool {
	return l.env != nil && l.stats.Open == 0 && now >= l.end
}

// nextActiveTime returns when a user may next submit: now, at the start of a later phase, or never.
func (l *Closed) nextActiveTime(user int, now protocols.Time) protocols.Time {
	if len(l.cfg.Phases) == 0 {
		return now
	}
	activeNow := false
	for _, p := range l.cfg.Phases {
		if from := l.startedAt.Add(p.From); from <= now {
			activeNow = user < p.Users
		} else if activeNow {
			return now
		} else if user < p.Users {
			return from
		}
	}
	if activeNow {
		return now
	}
	return never
}

// accumulateIdleTime increases Stats.Idle by the time that the users in starvedUsers have waited since the previous
// call.
func (l *Closed) accumulateIdleTime(now protocols.Time) {
	l.stats.Idle += now.Sub(l.idleTimeUpdatedAt) * time.Duration(l.starvedUsers.len())
	l.idleTimeUpdatedAt = now
}

// retryStarvedUsers calls the generator again for every starved user, in FIFO order.
func (l *Closed) retryStarvedUsers() {
	l.retryAt = never
	for range l.starvedUsers.len() {
		l.submitNext(l.starvedUsers.pop())
	}
}

func (l *Closed) scheduleWake(now protocols.Time) {
	at := l.nextDeadline()
	if len(l.thinkingUsers) > 0 && l.thinkingUsers[0].at < l.end {
		at = min(at, l.thinkingUsers[0].at)
	}
	if l.starvedUsers.len() > 0 {
		if l.retryAt == never {
			l.retryAt = now.Add(Retry)
		}
		at = min(at, l.retryAt)
	}
	l.wakeAt(at)
}

// Completed implements protocols.Load.
func (l *Closed) Completed(client int, c protocols.Completion) {
	now := l.env.Now()
	l.accumulateIdleTime(now)
	l.recordTimeouts(now)
	user := l.recordCompletion(client, c)
	if user < 0 {
		return
	}
	switch think := l.cfg.Think; {
	case think == 0:
		l.submitNext(user)
	case l.cfg.Exponential:
		l.thinkingUsers.Push(thinkEnd{now.Add(arrival.Exponential(l.rand.Uint64(), think)), user})
	default:
		l.thinkingUsers.Push(thinkEnd{now.Add(think), user})
	}
	if l.starvedUsers.len() > 0 {
		l.retryStarvedUsers()
	}
	l.scheduleWake(now)
}

// thinkEnd is the end of a user's think time. Ordering by time and then by user is a total order, because each user has
// at most one thinkEnd.
type thinkEnd struct {
	at   protocols.Time
	user int
}

func (e thinkEnd) Before(f thinkEnd) bool {
	return e.at < f.at || e.at == f.at && e.user < f.user
}
