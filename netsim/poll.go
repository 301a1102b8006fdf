// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// pollEvents is the minimum number of events between two polls.
const pollEvents = 256

type poller struct {
	onPoll func(protocols.Time) error
	next   uint64 // count of events
}

// OnPoll makes Run call f with the current time every few hundred events, to report progress or to cancel. Unlike
// dividing a run into shorter calls of Run, this adds no events. f must not use the Sim. If f returns an error, Run
// returns it, and the simulation cannot continue.
func (s *Sim) OnPoll(f func(now protocols.Time) error) { s.poller.onPoll = f }

func (s *Sim) pollIfDue() {
	if s.counts.events >= s.poller.next {
		s.poll()
	}
}

func (s *Sim) poll() {
	s.poller.next = s.counts.events + pollEvents
	if s.poller.onPoll != nil && s.status.err == nil && !s.status.stopped {
		s.status.err = s.poller.onPoll(protocols.Time(s.now))
	}
}
