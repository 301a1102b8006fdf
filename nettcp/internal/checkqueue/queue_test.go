// SPDX-License-Identifier: Apache-2.0

package checkqueue

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

func TestTakeGathersAndShares(t *testing.T) {
	for _, c := range []struct {
		jobs       []int
		cofactored bool
		free, want int
	}{
		{[]int{3, 5, 8}, true, 4, 16}, {[]int{80}, true, 4, 40}, {[]int{80}, true, 1, 80}, {[]int{100, 200}, true, 1, 100}, {[]int{8}, false, 4, 2},
	} {
		var q Queue[int]
		for i, size := range c.jobs {
			q.Add(i, slices.Repeat([]protocols.SigCheck{{Cofactored: c.cofactored}}, size))
		}
		require.Len(t, q.Take(c.free).Checks, c.want, "%+v", c)
	}
}

// The test verifies no real signatures. It uses the field SigCheck.Suspect to mark a signature as invalid.
func TestEveryJobGetsItsVerdictsOnce(t *testing.T) {
	invalid := func(checks []protocols.SigCheck) (list []int) {
		for i, c := range checks {
			if c.Suspect {
				list = append(list, i)
			}
		}
		return list
	}
	rapid.Check(t, func(t *rapid.T) {
		var q Queue[int]
		var batches []Batch[int]
		want := make(map[int][]int)
		for id := range 8 {
			checks, period := make([]protocols.SigCheck, rapid.IntRange(0, 200).Draw(t, "size")), rapid.IntRange(1, 50).Draw(t, "period")
			for i := range checks {
				checks[i] = protocols.SigCheck{Cofactored: id%4 > 0, Suspect: (i+id)%period == 0}
			}
			want[id] = invalid(checks)
			for q.Add(id, checks); !q.Empty() && (id == 7 || rapid.Bool().Draw(t, "take")); {
				batches = append(batches, q.Take(rapid.IntRange(0, 4).Draw(t, "free")))
			}
		}
		for _, b := range rapid.Permutation(batches).Draw(t, "order") {
			for _, job := range b.Finish(invalid(b.Checks)) {
				require.Contains(t, want, job.Caller)
				require.Equal(t, want[job.Caller], job.Invalid)
				delete(want, job.Caller)
			}
		}
		require.Empty(t, want)
	})
}
