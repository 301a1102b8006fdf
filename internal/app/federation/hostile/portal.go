// SPDX-License-Identifier: Apache-2.0

package hostile

import (
	"bytes"
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/app/federation/relayer"
)

// Attacks of a Portal.
const (
	Withhold    = "withhold"     // responds, but forwards no operations
	Trickle     = "trickle"      // forwards the operation of one request in four, and serves single packets
	FalseStatus = "false-status" // reports false progress (relayer.Cursor)
	BadResponse = "bad-response" // responds with an earlier or a corrupt operation
)

// PortalAttacks lists the attacks of a Portal.
func PortalAttacks() []string { return []string{Withhold, Trickle, FalseStatus, BadResponse} }

// Portal simulates a Byzantine portal at the hub. It tampers with the requests and responses that the portal exchanges
// with the sites' relays, which are correct.
type Portal struct {
	Rand *rand.Rand

	servedOps [][]byte
}

// Request tampers with a request before the portal handles it, and reports whether it dropped the request's operation.
func (p *Portal) Request(attack string, q *relayer.Request) bool {
	if attack == Trickle {
		q.Limit = min(q.Limit, 1)
	}
	drop := len(q.Op) > 0 && (attack == Withhold || attack == Trickle && p.Rand.IntN(4) > 0)
	if drop {
		q.Op = nil
	}
	return drop
}

// Response tampers with the portal's response, and reports whether the attack applied to that response.
func (p *Portal) Response(attack string, m *relayer.Response) bool {
	switch {
	case attack == FalseStatus:
		p.falsify(pickRandom(p.Rand, []*relayer.Cursor{&m.Received, &m.Received, &m.Offered, &m.Before}))
	case len(m.Op) > 0 && attack == Withhold:
		m.Op = nil
	case len(m.Op) > 0 && attack == BadResponse:
		p.servedOps = append(p.servedOps, m.Op)
		if m.Op = bytes.Clone(pickRandom(p.Rand, p.servedOps)); p.Rand.IntN(2) == 0 {
			m.Op[p.Rand.IntN(len(m.Op))]++
		}
	default:
		return false
	}
	return true
}

func (p *Portal) falsify(c *relayer.Cursor) {
	n := pickRandom(p.Rand, []*uint64{&c.Epoch, &c.Packets, &c.Packets, &c.Acks})
	*n = pickRandom(p.Rand, []uint64{0, *n - 1, *n + 1, ^uint64(0)})
	c.Frozen = p.Rand.IntN(4) == 0
}
