// SPDX-License-Identifier: Apache-2.0

package aardvark

import "github.com/edgebft/edgebft/protocols"

// fairnessMonitor watches the oldest pending request, to detect a primary that ignores it. A correct primary proposes
// in order of arrival, so at most one request of each other client is ordered before the watched request.
type fairnessMonitor struct {
	watchedKey       protocols.RequestKey
	watching         bool
	overtaken        bool // another client was served twice while the watched request waited
	forwarded        bool
	forwardArrivalAt protocols.Time // when the primary should have the forwarded copy
	// per client: the number of its requests that were ordered ahead of the watched request
	overtakesByClient map[protocols.NodeID]int
}

// maxTrackedClients bounds the number of clients that are tracked; further clients are ignored.
const maxTrackedClients = 1 << 16

func (s *fairnessMonitor) isWatching(k protocols.RequestKey) bool {
	return s.watching && s.watchedKey == k
}

func (s *fairnessMonitor) watch(k protocols.RequestKey) {
	*s = fairnessMonitor{watchedKey: k, watching: true, overtakesByClient: make(map[protocols.NodeID]int)}
}

// recordForward records that the watched request was sent to the primary. Only requests that are ordered after the
// given arrival time count as evidence of unfairness.
func (s *fairnessMonitor) recordForward(arrival protocols.Time) {
	s.forwarded, s.forwardArrivalAt = true, arrival
	clear(s.overtakesByClient)
}

// recordOrdered records that request k was ordered. It returns how many requests of k's client have overtaken the
// watched request since the forwarded copy should have reached the primary. It returns 0 if the watched request was not
// forwarded.
func (s *fairnessMonitor) recordOrdered(k protocols.RequestKey, now protocols.Time) int {
	if s.watching && k.Client == s.watchedKey.Client { // the client was served, or has abandoned the request
		*s = fairnessMonitor{}
	}
	if !s.watching || now < s.forwardArrivalAt {
		return 0
	}
	if s.overtakesByClient[k.Client] > 0 || len(s.overtakesByClient) < maxTrackedClients {
		s.overtakesByClient[k.Client]++
	}
	if !s.forwarded {
		s.overtaken = s.overtaken || s.overtakesByClient[k.Client] > 1
		return 0
	}
	return s.overtakesByClient[k.Client]
}
