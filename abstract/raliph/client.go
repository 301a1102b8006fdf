// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// caller is a client's part of Quorum or Chain, with feedback.
type caller struct {
	abstract.Caller
	c                   *abstract.Client
	instance, timestamp uint64 // of the last request
	called              protocols.Time
	waited              time.Duration // since the last answer that it told of
}

// Call implements abstract.Caller.
func (c *caller) Call(m *abstract.Req, again bool) {
	c.Caller.Call(m, again)
	first := m.Instance != c.instance
	if first {
		c.waited = 0
	}
	if !again {
		c.instance, c.timestamp, c.called = m.Instance, m.Request.Timestamp, c.c.Env().Now()
	}
	if first && c.skip(m) {
		return
	}
	if first || again || c.due() {
		c.tell(&Feedback{Instance: c.instance, Timestamp: c.timestamp})
	}
}

// skip panics at once in a Chain whose Quorum gave way to a row of Backups. Only the head would get the
// proof otherwise, and if that is down each part of the row would cost a time-out.
func (c *caller) skip(m *abstract.Req) bool {
	complete := 0
	for i := range m.Init {
		if m.Init[i].Reason == abstract.Complete && !isBackup(m.Init[i].Instance) {
			complete++
		}
	}
	if complete < protocols.WeakQuorum(c.c.Config().F) {
		return false
	}
	c.tell(&abstract.Panic{Instance: m.Instance, Timestamp: c.timestamp, Init: m.Init, Again: true})
	return true
}

// Receive implements abstract.Caller.
func (c *caller) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) abstract.Outcome {
	o := c.Caller.Receive(e, m, v)
	if o.Committed {
		if c.waited += c.c.Env().Now().Sub(c.called); c.due() {
			c.tell(&Feedback{Instance: c.instance, Timestamp: c.timestamp, Answered: true, Waited: uint64(c.waited)})
			c.waited = 0
		}
	}
	return o
}

// due reports whether the request is one in five. Clients take turns, or a pool of them would fall silent together.
func (c *caller) due() bool { return (c.timestamp+uint64(c.c.Env().Self()))%every == 0 }

func (c *caller) tell(m protocols.WireMessage) { c.c.Env().Multicast(c.c.Config().Replicas, m) }
