// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// The log is compared with a model that keeps every state. A rollback restores any unreleased version and rejects
// released versions, and the log's size stays proportional to the unreleased history.
func TestLog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var l Log[int]
		state, states, base, floor := 0, []int{0}, uint64(0), uint64(0) // states[i] is the state at version base+i
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			now := base + uint64(len(states)-1)
			switch rapid.IntRange(0, 5).Draw(t, "what") {
			case 0, 1, 2:
				for range rapid.IntRange(1, 700).Draw(t, "many") {
					l.Apply(state)
					state = state*31 + 7
					states = append(states, state)
				}
			case 3:
				v := rapid.Uint64Range(0, now+2).Draw(t, "back to")
				err := l.Rollback(v, func(old int) { state = old })
				if v < floor || v > now {
					require.ErrorContains(t, err, "allowed is")
				} else {
					require.NoError(t, err)
					states = states[:v-base+1]
				}
			case 4:
				v := rapid.Uint64Range(0, now+2).Draw(t, "release")
				l.Release(v)
				floor = max(floor, min(v, now))
			case 5:
				base, floor = rapid.Uint64Range(0, 1<<40).Draw(t, "restored"), 0
				l.Reset(base)
				states, floor = []int{state}, base
			}
			now = base + uint64(len(states)-1)
			require.Equal(t, now, l.Version())
			require.Equal(t, states[len(states)-1], state)
			require.LessOrEqual(t, len(l.entries), 2*int(now-floor)+minEntriesToCompact)
			v := rapid.Uint64Range(0, now+2).Draw(t, "next of")
			next, ok := l.Next(v)
			if require.Equal(t, v >= floor && v < now, ok); ok {
				require.Equal(t, states[v-base], next)
			}
		}
	})
}

func TestMemoryIsBoundedByUnreleasedEntries(t *testing.T) {
	var l Log[[2]uint64]
	for i := range uint64(200_000) {
		l.Apply([2]uint64{})
		if i >= 100 {
			l.Release(i - 100)
		}
	}
	require.Less(t, cap(l.entries), 8192)
}
