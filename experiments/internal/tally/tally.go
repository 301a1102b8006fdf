// SPDX-License-Identifier: Apache-2.0

// Package tally holds the counts of a meter whose measurement window may move while a simulation runs.
package tally

import (
	"math"

	"github.com/edgebft/edgebft/protocols"
)

// Never is the start of a standby span that is not needed.
const Never = protocols.Time(math.MaxInt64)

// Span holds the counts of the interval [From, To).
type Span[T any] struct {
	From, To protocols.Time
	Counts   T
}

// Contains reports whether a time is in the span.
func (s *Span[T]) Contains(at protocols.Time) bool { return at >= s.From && at < s.To }

// Spans holds the measurement window, followed by an endless standby span. A meter counts in both, so that the window
// can later move to the start of the standby span, although that time has passed.
type Spans[T any] [2]Span[T]

// New returns the spans for the window [from, to), without a standby span.
func New[T any](from, to protocols.Time) Spans[T] {
	return Spans[T]{{From: from, To: to}, {From: Never, To: Never}}
}

// Window returns the span of the measurement window.
func (s *Spans[T]) Window() *Span[T] { return &s[0] }

// Move makes [from, to) the window, and begins a new standby span. All three times must be in the future, except that
// "from" may be the start of the current standby span.
func (s *Spans[T]) Move(from, to, standby protocols.Time) {
	window := Span[T]{From: from, To: to}
	if from == s[1].From {
		window.Counts = s[1].Counts
	}
	*s = Spans[T]{window, {From: standby, To: Never}}
}
