// SPDX-License-Identifier: Apache-2.0

package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
)

func TestProgressToleratesBlocksInTransit(t *testing.T) {
	var p catchUpTracker
	for _, step := range []struct {
		second        int64
		applied, head uint64
		want          bool
	}{
		{0, 0, 100, false},
		{1, 50, 110, false}, // the initial backlog
		{2, 110, 120, true},
		{12, 110, 220, true},
		{13, 110, 230, false}, // stalled
		{14, 120, 240, false}, // it reached the target too late
		{15, 240, 250, true},
	} {
		s := &follow.Status{Applied: step.applied, Head: step.head, ContactAgeMS: new(int64)}
		require.Equal(t, step.want, p.observe(time.Unix(step.second, 0), s, 10*time.Second), "%+v", step)
	}
}
