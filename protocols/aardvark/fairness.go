// SPDX-License-Identifier: Apache-2.0

package aardvark

import "github.com/edgebft/edgebft/protocols"

// suspect is the oldest request, which the primary may be passing over. A correct
// one proposes in the order of arrival, so that each other client has one request before it at most.
type suspect struct {
	key       protocols.RequestKey
	watched   bool
	passed    bool // another client has been served twice meanwhile
	forwarded bool
	from      protocols.Time           // when the primary should have the forwarded copy
	ahead     map[protocols.NodeID]int // requests of each client that were ordered since
}

// aheadMax bounds the clients that are counted; further ones are not.
const aheadMax = 1 << 16

func (s *suspect) is(k protocols.RequestKey) bool { return s.watched && s.key == k }

func (s *suspect) watch(k protocols.RequestKey) {
	*s = suspect{key: k, watched: true, ahead: make(map[protocols.NodeID]int)}
}

// forward notes that the request was sent to the primary. Only what is ordered after its arrival counts against the primary.
func (s *suspect) forward(arrival protocols.Time) {
	s.forwarded, s.from = true, arrival
	clear(s.ahead)
}

// ordered notes a new request in the order, and returns how often its client has got ahead of the forwarded one.
func (s *suspect) ordered(k protocols.RequestKey, now protocols.Time) int {
	if s.watched && k.Client == s.key.Client { // it is served, or has given the request up
		*s = suspect{}
	}
	if !s.watched || now < s.from {
		return 0
	}
	if s.ahead[k.Client] > 0 || len(s.ahead) < aheadMax {
		s.ahead[k.Client]++
	}
	if !s.forwarded {
		s.passed = s.passed || s.ahead[k.Client] > 1
		return 0
	}
	return s.ahead[k.Client]
}
