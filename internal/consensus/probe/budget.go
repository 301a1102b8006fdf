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
	// limitedRounds is the number of retry rounds for which the budget limits a request. Later rounds are exempt.
	limitedRounds = 2
	// invitationsPerRequest is the number of waiting clients that a new leader asks to resend, each time it executes a
	// request.
	invitationsPerRequest = 2
	// maxWaiting is the maximum number of waiting clients that a Budget tracks. An untracked client finds the new
	// leader with its next probe.
	maxWaiting = 1 << 14
)

// Budget limits the retransmissions that a replica attracts, and the refusals that it sends, between two executions;
// see the package comment. The zero value is ready for use.
type Budget struct {
	waitingRequests []protocols.RequestKey    // requests probed during a stall that this replica lacks, oldest first
	mayRetransmit   map[protocols.NodeID]bool // whether the client of a waiting request may retransmit
	refusals        int
}

// Refuse tells a client that its request does not fit into the queue, if the budget allows it.
func (b *Budget) Refuse(env protocols.Env, r *protocols.Request) {
	if b.refusals < budgetSize {
		b.refusals++
		env.Send(r.Client, &Busy{Timestamp: r.Timestamp, Full: true})
	}
}

// Limit sets answer.Final, which tells the client not to retransmit, if a retransmission would exceed the budget. m is
// the client's probe, and clientMax is the clients' Config.Max.
func (b *Budget) Limit(client protocols.NodeID, m *Probe, answer *Busy, clientMax time.Duration) {
	if !answer.Stalled || answer.Held || answer.Leads {
		return
	}
	if _, known := b.mayRetransmit[client]; !known && len(b.waitingRequests) < maxWaiting {
		if b.mayRetransmit == nil {
			b.mayRetransmit = make(map[protocols.NodeID]bool)
		}
		b.mayRetransmit[client] = len(b.mayRetransmit) < budgetSize
		b.waitingRequests = append(b.waitingRequests, protocols.RequestKey{Client: client, Timestamp: m.Timestamp})
	}
	if !b.mayRetransmit[client] && m.Round <= limitedRounds && time.Duration(m.Waited) < clientMax {
		answer.Final = true
	}
}

// Reset refills the budget. A backup calls it after executing a new request; the leader calls Invite instead.
func (b *Budget) Reset() { *b = Budget{} }

// Invite refills the budget, and asks the longest-waiting clients to resend their requests. Those clients probed before
// this replica became the leader. The callback has reports whether this replica has already queued or executed a
// request.
func (b *Budget) Invite(env protocols.Env, has func(protocols.RequestKey) bool) {
	b.mayRetransmit, b.refusals = nil, 0
	for sent := 0; sent < invitationsPerRequest &&
		len(b.waitingRequests) > 0; b.waitingRequests = b.waitingRequests[1:] {
		if k := b.waitingRequests[0]; !has(k) {
			// Set Stalled, or else a client whose request is already in transit would consider the request lost.
			env.Send(k.Client, &Busy{Timestamp: k.Timestamp, Stalled: true, Leads: true})
			sent++
		}
	}
}
