// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// budgetSize is the number of clients that may retransmit to a replica between two executions, and also the number
	// of refusals that the replica sends in that time.
	budgetSize = 128
	// limitedRounds is the number of initial rounds of a request in which the budget applies.
	limitedRounds = 2
	// invitationsPerRequest is how many waiting requests a new leader asks for per request that it executes.
	invitationsPerRequest = 2
	// maxWaiting bounds Budget.waiting and Budget.admitted. Further clients find the new leader with their next probe.
	maxWaiting = 1 << 14
)

// Budget is a replica's share of the cluster's recovery budget; see the package comment. The zero value is ready for
// use.
type Budget struct {
	waiting  []protocols.RequestKey    // probed during the stall and not held by this replica, oldest first
	admitted map[protocols.NodeID]bool // whether the client of a waiting request may retransmit
	refusals int
}

// Refuse tells a client that its request does not fit into the queue, if the budget allows it.
func (b *Budget) Refuse(env protocols.Env, r *protocols.Request) {
	if b.refusals < budgetSize {
		b.refusals++
		env.Send(r.Client, &Busy{Timestamp: r.Timestamp, Full: true})
	}
}

// Limit sets Final in the answer to a probe if the answer would cause a retransmission beyond the budget. clientMax is
// Config.Max of the clients.
func (b *Budget) Limit(client protocols.NodeID, m *Probe, answer *Busy, clientMax time.Duration) {
	if !answer.Stalled || answer.Held || answer.Leads {
		return
	}
	if _, known := b.admitted[client]; !known && len(b.waiting) < maxWaiting {
		if b.admitted == nil {
			b.admitted = make(map[protocols.NodeID]bool)
		}
		b.admitted[client] = len(b.admitted) < budgetSize
		b.waiting = append(b.waiting, protocols.RequestKey{Client: client, Timestamp: m.Timestamp})
	}
	if !b.admitted[client] && m.Round <= limitedRounds && time.Duration(m.Waited) < clientMax {
		answer.Final = true
	}
}

// Reset refills the budget. A backup calls it after executing a new request; the leader calls Invite instead.
func (b *Budget) Reset() { *b = Budget{} }

// Invite refills the budget, and asks for the oldest requests that clients probed before this replica became the
// leader. has reports whether a request is queued or executed here.
func (b *Budget) Invite(env protocols.Env, has func(protocols.RequestKey) bool) {
	b.admitted, b.refusals = nil, 0
	for sent := 0; sent < invitationsPerRequest && len(b.waiting) > 0; b.waiting = b.waiting[1:] {
		if k := b.waiting[0]; !has(k) {
			// Without Stalled, a client whose request is already in transit would consider it lost.
			env.Send(k.Client, &Busy{Timestamp: k.Timestamp, Stalled: true, Leads: true})
			sent++
		}
	}
}
