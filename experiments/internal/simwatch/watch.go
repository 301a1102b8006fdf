// SPDX-License-Identifier: Apache-2.0

// Package simwatch observes simulations, to show their progress and to limit their CPU time. The watcher travels in the
// context, so it sees every simulation of a command, including the attempts of adaptive windows and reruns.
package simwatch

import (
	"context"
	"time"
)

// Run is the state of one simulation.
type Run struct {
	Started time.Time
	// Now and Total are simulated times. Now exceeds Total while the run waits for its last requests.
	Now, Total time.Duration
	// Answered counts the finished requests, including those that timed out.
	Answered, TimedOut int64
	// Following is the number of similar runs that are certain to follow.
	Following int
	// Done is set in the last report. Violated is set in that report too, if the run has a safety violation.
	Done, Violated bool
}

// Func is called on the goroutine of a simulation: before its first event, every few hundred events, and at its end.
// All calls for one simulation pass the same pointer. A Func can stop the simulation by cancelling the simulation's
// context.
type Func func(*Run)

type watcherKey struct{}

// With returns a context whose simulations report to f instead of the previous watcher.
func With(ctx context.Context, f Func) context.Context {
	return context.WithValue(ctx, watcherKey{}, f)
}

// From returns the watcher of a context. The result is never nil.
func From(ctx context.Context) Func {
	if f, ok := ctx.Value(watcherKey{}).(Func); ok {
		return f
	}
	return func(*Run) {}
}

// The start of a run is not typical, so the remaining time is estimated only once minPercentForETA of the window has
// been simulated, or minElapsedForETA of real time has passed.
const minPercentForETA, minElapsedForETA = 2, 4 * time.Second

// Left extrapolates the remaining real time, including the following runs. It returns 0 if that is unknown.
func (r *Run) Left() time.Duration {
	if r.Now <= 0 || r.Now >= r.Total || r.Percent() < minPercentForETA && time.Since(r.Started) < minElapsedForETA {
		return 0
	}
	remaining := float64(r.Total)*float64(1+r.Following) - float64(r.Now)
	return Seconds(time.Since(r.Started).Seconds() * remaining / float64(r.Now))
}

// Percent returns the percentage of the window that has been simulated so far.
func (r *Run) Percent() int { return int(100 * min(float64(r.Now)/float64(max(r.Total, 1)), 1)) }
