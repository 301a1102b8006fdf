// SPDX-License-Identifier: Apache-2.0

// Package liveness checks that each request is answered within a bound after the global stabilisation time (GST). It
// observes the load generators rather than the protocol's clients, so it also covers devices behind gateways.
package liveness

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/contract/clienttap"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

// Checker finds late answers. The caller ends the run and reports the requests that have no answer at all.
type Checker struct {
	start     protocols.Time // see Start
	startName string
	bound     time.Duration
	// invokedAt has the invocation time of each open request.
	invokedAt       map[request]protocols.Time
	lateAnswerCount int
	slowestAnswer   answer
}

type request struct {
	client protocols.NodeID
	id     uint64
}

type answer struct {
	client protocols.NodeID
	at     protocols.Time
	wait   time.Duration
	// startName is the checker's StartName at the time of the answer.
	startName string
}

// New returns a checker for one run. The wait of a request begins at its invocation or at gst, whichever is later.
func New(gst protocols.Time, bound time.Duration) *Checker {
	return &Checker{start: gst, startName: "GST", bound: bound, invokedAt: make(map[request]protocols.Time)}
}

// Postpone restarts the waits of all open requests at the given time, because something that the guarantee does not
// cover has delayed them until then. The parameter "cause" names that delay in messages. Answers that were already late
// remain late.
func (c *Checker) Postpone(now protocols.Time, cause string) {
	if now > c.start {
		c.start, c.startName = now, cause
	}
}

// Start returns the earliest time from which a wait counts: GST, or the time of the last call of [Checker.Postpone].
func (c *Checker) Start() protocols.Time { return c.start }

// StartName names the time that [Checker.Start] returns.
func (c *Checker) StartName() string { return c.startName }

// Watch wraps the load generator l, so that c checks whether its requests are answered in time. The parameter "first"
// is the id of the first client in the process that runs l.
func (c *Checker) Watch(l protocols.Load, first protocols.NodeID) protocols.Load {
	return clienttap.Load(l, first, clienttap.Listener{Invoked: c.onInvoked, Completed: c.onCompleted})
}

func (c *Checker) onInvoked(at protocols.Time, client protocols.NodeID, id uint64, _ []byte) {
	c.invokedAt[request{client, id}] = at
}

func (c *Checker) onCompleted(at protocols.Time, client protocols.NodeID, done protocols.Completion) {
	key := request{client, done.ID}
	invoked, ok := c.invokedAt[key]
	if !ok {
		return
	}
	delete(c.invokedAt, key)
	wait := at.Sub(max(invoked, c.start))
	if wait <= c.bound {
		return
	}
	if c.lateAnswerCount++; wait > c.slowestAnswer.wait {
		c.slowestAnswer = answer{client, at, wait, c.startName}
	}
}

// Deadline returns the time by which the oldest open request must be answered, or 0 if no request is open.
func (c *Checker) Deadline() protocols.Time {
	if len(c.invokedAt) == 0 {
		return 0
	}
	return max(c.start, slices.Min(slices.Collect(maps.Values(c.invokedAt)))).Add(c.bound)
}

// Violation describes the slowest of the late answers. It returns false if no answer was late.
func (c *Checker) Violation() (protocols.Violation, bool) {
	if c.lateAnswerCount == 0 {
		return protocols.Violation{}, false
	}
	return protocols.Violation{
		Invariant: observe.Liveness, At: c.slowestAnswer.at, Node: c.slowestAnswer.client,
		Detail: fmt.Sprintf("%d requests waited longer than %s (checks.liveness_bound) after %s, the slowest for %s",
			c.lateAnswerCount, c.bound.Round(time.Millisecond), c.slowestAnswer.startName,
			c.slowestAnswer.wait.Round(time.Millisecond)),
	}, true
}
