// SPDX-License-Identifier: Apache-2.0

package aardvark

import "github.com/edgebft/edgebft/protocols"

// fairnessMonitor watches the oldest request, which the primary may be ignoring. A correct primary proposes in order of
// arrival, so at most one request of each other client precedes it.
type fairnessMonitor struct {
	key       protocols.RequestKey
	watched   bool
	overtaken bool // another client has been served twice meanwhile
	forwarded bool
	from      protocols.Time           // when the primary should have the forwarded copy
	ahead     map[protocols.NodeID]int // per client: the requests that were ordered ahead of the watched request
}

// aheadMax bounds the number of clients that are tracked; further clients are ignored.
const aheadMax = 1 << 16

func (s *fairnessMonitor) watches(k protocols.RequestKey) bool { return s.watched && s.key == k }

func (s *fairnessMonitor) watch(k protocols.RequestKey) {
	*s = fairnessMonitor{key: k, watched: true, ahead: make(map[protocols.NodeID]int)}
}

// forward records that the request was sent to the primary. Only requests ordered after its arrival count against the
// primary.
func (s *fairnessMonitor) forward(arrival protocols.Time) {
	s.forwarded, s.from = true, arrival
	clear(s.ahead)
}

// ordered records a newly ordered request, and returns how often its client has overtaken the forwarded request.
func (s *fairnessMonitor) ordered(k protocols.RequestKey, now protocols.Time) int {
	if s.watched && k.Client == s.key.Client { // the client was served, or has abandoned the request
		*s = fairnessMonitor{}
	}
	if !s.watched || now < s.from {
		return 0
	}
	if s.ahead[k.Client] > 0 || len(s.ahead) < aheadMax {
		s.ahead[k.Client]++
	}
	if !s.forwarded {
		s.overtaken = s.overtaken || s.ahead[k.Client] > 1
		return 0
	}
	return s.ahead[k.Client]
}
