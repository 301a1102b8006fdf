// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// probeAnswers holds the answers to a request's first probe if ClientOptions.Moves is set. The home replica is the
// replica to which the client sends its requests. Such protocols have no leader that would ask for a lost request, so
// the client itself must detect that its home replica is down.
type probeAnswers struct {
	probedAt    protocols.Time
	responders  protocols.Group
	requestHeld bool // at least one replica holds the request
}

const (
	timerFailover uint32 = 0x5309
	// roundTripsBeforeFailover is how many round trips the client waits for the home replica after a quorum has
	// answered.
	roundTripsBeforeFailover = 4
)

// recordProbeAnswer records an answer to PROBE. If a quorum has answered and none of them has the request, it starts a
// timer. The replica to which the request was sent must answer before that timer fires, or the client tries another.
func (c *Client) recordProbeAnswer(from protocols.NodeID, m *probe.Busy) {
	h := &c.probeAnswers
	if !c.opt.Moves || c.currentRequest == nil || m.Timestamp != c.currentRequest.Timestamp || c.retry.Round() > 1 ||
		m.Full ||
		c.cfg.Replicas.Index(from) < 0 || slices.Contains(h.responders, from) {
		return
	}
	h.responders, h.requestHeld = append(h.responders, from), h.requestHeld || m.Held
	// If round trips are long compared with the timeout, the home replica may still be receiving the request.
	wait := max(roundTripsBeforeFailover*c.env.Now().Sub(h.probedAt), c.opt.Timeout/8)
	if len(h.responders) == c.opt.Quorum && !h.requestHeld && wait < c.opt.Timeout/2 {
		c.env.SetTimer(wait, timerFailover, m.Timestamp)
	}
}

// failOverToNextReplica sends the request to another replica if its first recipient has not answered PROBE and no
// replica reports having the request. It chooses the next replica that did answer. The retransmission timer keeps
// running, so a Byzantine replica cannot delay the request by attracting it this way.
func (c *Client) failOverToNextReplica(timestamp uint64) {
	home := c.opt.Primary(c.replicaSwitches)
	if c.currentRequest == nil || timestamp != c.currentRequest.Timestamp || c.retry.Round() > 1 ||
		c.probeAnswers.requestHeld ||
		slices.Contains(c.probeAnswers.responders, home) || protocols.QueueDelay(c.env, home) > 0 {
		return
	}
	for step := range uint64(c.cfg.N) {
		if to := c.opt.Primary(c.replicaSwitches + step); slices.Contains(c.probeAnswers.responders, to) {
			c.replicaSwitches += step
			c.retransmissions++
			c.env.Send(to, c.currentRequest)
			return
		}
	}
}
