// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"time"
)

// A recorded load that lasts at least minTraceLengthForIdleWarning gets a warning if it is mostly idle (below one
// request per second).
const minTraceLengthForIdleWarning = time.Hour

// TraceTooLong returns a warning if a run replays a long and mostly idle recording, or "".
func (s *Scenario) TraceTooLong() string {
	t := s.Workload.trace
	if t == nil || min(t.Length(), s.Window.End()) < minTraceLengthForIdleWarning || len(t.Events) > int(t.Length()/time.Second) {
		return ""
	}
	text := fmt.Sprintf("%s has %d requests in %v, and idle time is replayed too; workload.trace_speed compresses it",
		s.Workload.Trace, len(t.Events), t.Length())
	for i := 1; i < len(t.Events); i++ {
		if a, b := &t.Events[i-1], &t.Events[i]; b.At-a.At > t.Length()/2 {
			text += fmt.Sprintf(". Most of it is one gap: check the times in lines %d and %d", a.Line, b.Line)
		}
	}
	return text
}

// TraceNotes returns the ways in which the replayed load differs from its recording.
func (s *Scenario) TraceNotes() (notes []string) {
	w := &s.Workload
	if w.trace == nil {
		return nil
	}
	if w.TraceSpeed > 1000 {
		notes = append(notes, fmt.Sprintf("recording replayed at %s times its speed", w.TraceSpeed))
	}
	return append(notes, w.trace.Notes...)
}
