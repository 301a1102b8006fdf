// SPDX-License-Identifier: Apache-2.0

package minheap

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

type number int

func (a number) Before(b number) bool { return a < b }

func TestPopReturnsTheSmallestItem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h Heap[number]
		var sorted []number
		for _, step := range rapid.SliceOf(rapid.IntRange(-20, 40)).Draw(t, "steps") {
			if step < 0 && len(sorted) > 0 {
				require.Equal(t, sorted[0], h.Pop())
				sorted = sorted[1:]
			} else {
				h.Push(number(step))
				sorted = append(sorted, number(step))
				slices.Sort(sorted)
			}
			require.Len(t, h, len(sorted))
		}
	})
}
