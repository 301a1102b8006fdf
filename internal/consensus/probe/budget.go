// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// budgetSize is the number of clients that may retransmit to a replica before it executes its next request. It is
	// also the number of "queue full" replies that the replica sends in that time.
	budgetSize = 128
	// A [Budget] may suppress the retransmission of a request only in that request's first budgetedRetryRounds retry
	// rounds. Later retransmissions are always allowed.
	budgetedRetryRounds = 2
	// invitationsPerRequest is the number of waiting clients that a new leader asks to resend, each time it executes a
	// request.
	invitationsPerRequest = 2
	// maxWaitingClients is the maximum number of waiting clients that a Budget tracks. An untracked client finds the new
	// leader with its next probe.
	maxWaitingClients = 1 << 14
)

// Budget protects a stalled replica from a storm of retransmissions. Until the replica executes its next request, the
// Budget limits how many clients may retransmit to it, and how many "queue full" replies it sends. See the package
// comment. The zero value is ready for use.
type Budget struct {
	waitingRequests     []protocols.RequestKey    // missing requests that clients asked about during a stall, oldest first
	mayRetransmit       map[protocols.NodeID]bool // whether the client of a waiting request may retransmit
	queueFullReplyCount int
}

// Refuse tells a client that its request does not fit into the queue, if the budget allows it.
func (b *Budget) Refuse(env protocols.Env, r *protocols.Request) {
	if b.queueFullReplyCount < budgetSize {
		b.queueFullReplyCount++
		env.Send(r.Client, &Busy{Timestamp: r.Timestamp, Full: true})
	}
}

// Limit sets answer.Final, which tells the client not to retransmit, if a retransmission would exceed the budget. m is
// the client's probe, and clientMax is the clients' Config.Max.
func (b *Budget) Limit(client protocols.NodeID, m *Probe, answer *Busy, clientMax time.Duration) {
	if !answer.Stalled || answer.Held || answer.Leads {
		return
	}
	if _, known := b.mayRetransmit[client]; !known && len(b.waitingRequests) < maxWaitingClients {
		if b.mayRetransmit == nil {
			b.mayRetransmit = make(map[protocols.NodeID]bool)
		}
		b.mayRetransmit[client] = len(b.mayRetransmit) < budgetSize
		b.waitingRequests = append(b.waitingRequests, protocols.RequestKey{Client: client, Timestamp: m.Timestamp})
	}
	if !b.mayRetransmit[client] && m.Round <= budgetedRetryRounds && time.Duration(m.Waited) < clientMax {
		answer.Final = true
	}
}

// Reset refills the budget. A backup calls it after executing a new request; the leader calls Invite instead.
func (b *Budget) Reset() { *b = Budget{} }

// Invite is called by the leader to reset the budget. It also asks some clients to resend requests that were already
// waiting when this replica became the leader, oldest first. The callback "has" reports whether the replica has already
// queued or executed a request; Invite skips such requests.
func (b *Budget) Invite(env protocols.Env, has func(protocols.RequestKey) bool) {
	b.mayRetransmit, b.queueFullReplyCount = nil, 0
	for sent := 0; sent < invitationsPerRequest &&
		len(b.waitingRequests) > 0; b.waitingRequests = b.waitingRequests[1:] {
		if k := b.waitingRequests[0]; !has(k) {
			// Set Stalled, or else a client whose request is already in transit would consider the request lost.
			env.Send(k.Client, &Busy{Timestamp: k.Timestamp, Stalled: true, Leads: true})
			sent++
		}
	}
}
