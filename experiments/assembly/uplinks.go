// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/topology"
)

// countHostsAt assigns the given number of hosts to the listed places round-robin, and returns how many of these hosts
// are at the given place.
func countHostsAt(place int, places []int, hosts int64) (n int64) {
	for i, p := range places {
		if p == place {
			n += (hosts + int64(len(places)-1-i)) / int64(len(places))
		}
	}
	return n
}

// transferTime returns a quantile of the time that a link needs to carry the given number of bytes. The link's rate
// follows a trace, so the time is sampled at evenly spaced starting points in that trace.
func transferTime(r *topology.Rate, bytes, ppm int64) time.Duration {
	if bytes == 0 {
		return 0
	}
	const samples = 200
	_, length := r.Trace()
	times := make([]int64, samples)
	for i := range times {
		start := length / samples * int64(i)
		times[i] = r.TimeFor(r.BytesBy(start)+bytes) - start
	}
	slices.Sort(times)
	return min(time.Duration(times[ppm*(samples-1)/1_000_000]), time.Hour)
}

// uplinkDelay returns a quantile of the time that the busiest shared uplink needs to carry the following traffic: each
// client sends a request to every replica, and each replica sends a vote to every other replica. The parameters request
// and vote are sizes in bytes.
func uplinkDelay(s *scenario.Scenario, t *topology.Topology, clients, request, vote, ppm int64) (longest time.Duration) {
	n := int64(s.N)
	for i := range t.Places {
		if u := t.Places[i].Uplink; u != nil {
			replicas, local := countHostsAt(i, t.Replicas, n), countHostsAt(i, clientPlaces(s, t), clients)
			votes := replicas * (n - replicas) * vote
			longest = max(longest, transferTime(u.Up, votes+local*(n-replicas)*request, ppm),
				transferTime(u.Down, votes+(clients-local)*replicas*request, ppm))
		}
	}
	return longest
}

func routeDelay(t *topology.Topology, from, to int, ppm int64) time.Duration {
	delay, _ := t.Route(from, to, ppm)
	return time.Duration(delay)
}
