// SPDX-License-Identifier: Apache-2.0

package result

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// After a switch, the next instance may answer a recent request before those that waited through the outage.
func TestOutageListBeginsWithTheOldestWaitingRequest(t *testing.T) {
	list := outagesOf(t, slices.Concat(steadyRequests(0, 5, 250), [][2]int{{8400, 8500}, {5000, 8600}}, steadyRequests(9, 21, 250))...)
	require.Len(t, list, 1)
	require.Equal(t, []Seconds{5e9, 85e8}, []Seconds{list[0].FromS, list[0].ToS})
}

func TestOutagesMatchRecalculation(t *testing.T) {
	const tick, start, end = Second / 10, 30, 170
	type request struct {
		intended, finished int64
		lost               bool
	}
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var requests []request
		slowest := 1 + rng.Int64N(80)
		for _, finished := range rng.Perm(200)[:rng.IntN(60)] {
			requests = append(requests, request{int64(finished) - rng.Int64N(slowest), int64(finished), rng.IntN(4) == 0})
		}
		slices.SortFunc(requests, func(a, b request) int { return cmp.Compare(a.finished, b.finished) })
		o, answered, waiting := newOutageTracker(start*tick, end*tick), map[int64]bool{}, map[int64]bool{}
		for _, r := range requests {
			o.add(r.intended*tick, r.finished*tick, r.lost)
			answered[r.finished] = !r.lost
		}
		for _, r := range requests {
			for at := r.intended; at < end && (at < r.finished || !answered[at]); at++ {
				waiting[at] = true
			}
		}
		var want []Outage
		var length, longest int64
		for at := int64(start + 1); at <= end; at++ {
			if waiting[at-1] {
				length += tick
			}
			if answered[at] || at == end {
				if length >= Second {
					want = append(want, Outage{Seconds(at*tick - length), Seconds(at * tick), None, None})
				}
				longest, length = max(longest, length), 0
			}
		}
		require.Equal(t, want, o.finish(nil), "seed %d", seed)
		require.Equal(t, longest, o.longestOutage, "seed %d", seed)
	}
}
