// SPDX-License-Identifier: Apache-2.0

package aardvark

import "github.com/edgebft/edgebft/protocols"

// suspect is the oldest request, once it has been forwarded: the primary may be passing it over. A correct
// one proposes in the order of arrival, so that each other client has one request before it at most.
type suspect struct {
	key     protocols.RequestKey
	watched bool
	from    protocols.Time           // when the primary should have it
	ahead   map[protocols.NodeID]int // requests of each client that were ordered since
}

// aheadMax bounds the clients that are counted; further ones are not.
const aheadMax = 1 << 16

func (s *suspect) is(k protocols.RequestKey) bool { return s.watched && s.key == k }

func (s *suspect) watch(k protocols.RequestKey, from protocols.Time) {
	*s = suspect{key: k, watched: true, from: from, ahead: make(map[protocols.NodeID]int)}
}

// ordered notes a new request in the order, and returns how often its client has got ahead.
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
	return s.ahead[k.Client]
}
