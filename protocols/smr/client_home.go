// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// homeWatch holds the answers to the first probe of a request, with ClientOptions.Moves. Such a protocol has no leader
// that would ask for the request, so the client itself has to detect that its home replica is down.
type homeWatch struct {
	probedAt protocols.Time
	answered protocols.Group
	held     bool // by any replica
}

const (
	timerHome uint32 = 0x5309
	// homeTrips is the number of round trips by which the home replica's answer may follow those of a quorum.
	homeTrips = 4
)

// watchHome records an answer, and sets the deadline for the home replica once a quorum has answered.
func (c *Client) watchHome(from protocols.NodeID, m *probe.Busy) {
	h := &c.home
	if !c.opt.Moves || c.current == nil || m.Timestamp != c.current.Timestamp || c.retry.Round() > 1 || m.Full ||
		c.cfg.Replicas.Index(from) < 0 || slices.Contains(h.answered, from) {
		return
	}
	h.answered, h.held = append(h.answered, from), h.held || m.Held
	// On a network that is slow for the timeout, the home replica may still be receiving the request.
	wait := max(homeTrips*c.env.Now().Sub(h.probedAt), c.opt.Timeout/8)
	if len(h.answered) == c.opt.Quorum && !h.held && wait < c.opt.Timeout/2 {
		c.env.SetTimer(wait, timerHome, m.Timestamp)
	}
}

// leaveHome sends the request to the next replica that has answered, if the home replica has not and no other holds it.
// The retransmission timer keeps running, so a Byzantine replica gains no time by answering.
func (c *Client) leaveHome(timestamp uint64) {
	home := c.opt.Primary(c.moves)
	if c.current == nil || timestamp != c.current.Timestamp || c.retry.Round() > 1 || c.home.held ||
		slices.Contains(c.home.answered, home) || protocols.QueueDelay(c.env, home) > 0 {
		return
	}
	for step := range uint64(c.cfg.N) {
		if to := c.opt.Primary(c.moves + step); slices.Contains(c.home.answered, to) {
			c.moves += step
			c.resent++
			c.env.Send(to, c.current)
			return
		}
	}
}
