// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// accusationShare is the interval between two copies of an ACCUSE that contains a SERVE, as a divisor of the round.
const accusationShare = 4

// inFlight is a message with updates that is not sent to the same node again before a time.
type inFlight struct {
	message protocols.WireMessage
	to      protocols.NodeID
	till    protocols.Time
}

// suppresses implements Config.Reliable. It reports whether a message repeats updates that are probably still queued,
// and otherwise records the message as sent.
func (n *Node) suppresses(to protocols.NodeID, m protocols.WireMessage) bool {
	wait := n.Round
	if a, ok := m.(*Accuse); ok && len(a.Box) > 0 {
		wait /= accusationShare
	} else if m.Tag() != TagServe {
		return false
	}
	now := n.env.Now()
	n.inFlight = slices.DeleteFunc(n.inFlight, func(x inFlight) bool { return x.till <= now })
	if slices.ContainsFunc(n.inFlight, func(x inFlight) bool { return x.message == m && x.to == to }) {
		return true
	}
	n.inFlight = append(n.inFlight, inFlight{m, to, now.Add(wait)})
	return false
}
