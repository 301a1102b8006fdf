// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// caller wraps the client side of Quorum or Chain, and sends FEEDBACK.
type caller struct {
	abstract.Caller
	client              *abstract.Client
	instance, timestamp uint64 // the instance and timestamp of the last request
	sentAt              protocols.Time
	unreportedLatency   time.Duration // total latency since the last reported reply
}

// Call implements abstract.Caller.
func (c *caller) Call(m *abstract.Req, again bool) {
	c.Caller.Call(m, again)
	first := m.Instance != c.instance
	if first {
		c.unreportedLatency = 0
	}
	if !again {
		c.instance, c.timestamp, c.sentAt = m.Instance, m.Request.Timestamp, c.client.Env().Now()
	}
	if first && c.skipChain(m) {
		return
	}
	if first || again || c.feedbackDue() {
		c.broadcast(&Feedback{Instance: c.instance, Timestamp: c.timestamp})
	}
}

// skipChain sends PANIC to all replicas if Chain is to be skipped, and reports whether it did. Chain is skipped if the
// proof shows that Quorum stopped only to continue a sequence of Backups. An ordinary request would bring the proof
// only to Chain's head, so a crashed head would cost a timeout before each Backup.
func (c *caller) skipChain(m *abstract.Req) bool {
	complete := 0
	for i := range m.Init {
		if m.Init[i].Reason == abstract.Complete && !isBackup(m.Init[i].Instance) {
			complete++
		}
	}
	if complete < protocols.WeakQuorum(c.client.Config().F) {
		return false
	}
	c.broadcast(&abstract.Panic{Instance: m.Instance, Timestamp: c.timestamp, Init: m.Init, Again: true})
	return true
}

// Receive implements abstract.Caller.
func (c *caller) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) abstract.Outcome {
	o := c.Caller.Receive(e, m, v)
	if o.Committed {
		c.unreportedLatency += c.client.Env().Now().Sub(c.sentAt)
		if c.feedbackDue() {
			c.broadcast(&Feedback{
				Instance: c.instance, Timestamp: c.timestamp, Answered: true, Waited: uint64(c.unreportedLatency),
			})
			c.unreportedLatency = 0
		}
	}
	return o
}

// feedbackDue is true for every fifth request. The phase depends on the client's id, so that a pool of clients spreads
// its feedback evenly.
func (c *caller) feedbackDue() bool {
	return (c.timestamp+uint64(c.client.Env().Self()))%feedbackInterval == 0
}

func (c *caller) broadcast(m protocols.WireMessage) {
	c.client.Env().Multicast(c.client.Config().Replicas, m)
}
