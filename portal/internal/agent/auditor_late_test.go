// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTimeBeforeAnAuditorLearnsOfAServiceIsNoDowntime(t *testing.T) {
	s := service{Active: 4, EpochMS: 20_000, IntervalMS: 2000}
	for learnedAt, reports := range map[uint64]bool{8000: true, 15_000: false} {
		counts := &tally{slotMS: defaultSlotMS}
		counts.addWatched(0, 20_000)
		for at := uint64(0); at <= 20_000; at += 1000 {
			if at == learnedAt {
				counts.trackServices([]service{s}, at)
			}
			counts.addReading(at)
		}
		up, ok := counts.measureUptime(&s, s.Active)
		require.Equal(t, reports, ok, learnedAt)
		if ok {
			require.EqualValues(t, s.EpochMS, up)
		}
	}
}
