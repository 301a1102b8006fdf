// SPDX-License-Identifier: Apache-2.0

package simwatch

import (
	"context"
	"errors"
	"runtime"
	"time"
)

// ErrLimit is the cause with which Limit cancels its context.
var ErrLimit = errors.New("the CPU limit is exceeded")

// CPUClock measures the CPU time of the calling goroutine, and locks that goroutine to its thread until "release" is
// called. The time excludes other goroutines, such as the garbage collector's background workers.
func CPUClock() (used func() time.Duration, release func()) {
	runtime.LockOSThread()
	start := threadTime()
	return func() time.Duration { return threadTime() - start }, runtime.UnlockOSThread
}

type oneThreadKey struct{}

// WithOneThread keeps the simulations of a context on the calling goroutine, so that a CPUClock measures all their work.
func WithOneThread(ctx context.Context) context.Context {
	return context.WithValue(ctx, oneThreadKey{}, true)
}

// IsOneThread reports whether a context comes from WithOneThread.
func IsOneThread(ctx context.Context) bool { return ctx.Value(oneThreadKey{}) != nil }

// Limit returns a context for simulations on the calling goroutine. The context is cancelled once their total CPU time
// exceeds limit. The limit no longer applies after a simulation has found a safety violation, so that the violation is
// not lost. A limit of 0 means unlimited.
func Limit(ctx context.Context, limit time.Duration) (_ context.Context, release func()) {
	if limit == 0 {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(WithOneThread(ctx))
	used, unlock := CPUClock()
	outer, violated := From(ctx), false
	var due time.Time // the earliest real time at which the limit can be reached; checking it first saves a system call
	ctx = With(ctx, func(r *Run) {
		outer(r)
		if violated = violated || r.Violated; violated || r.Done || time.Until(due) > 0 {
			return
		}
		left := limit - used()
		if due = time.Now().Add(left); left <= 0 {
			cancel(ErrLimit)
		}
	})
	return ctx, func() {
		cancel(nil)
		unlock()
	}
}
