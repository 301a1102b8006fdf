// SPDX-License-Identifier: Apache-2.0

package clockview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestStatusMeasuresStopsOnTheMonotonicClock(t *testing.T) {
	var now protocols.Time
	v := View{Monotonic: func() protocols.Time { return now }}
	store := func(tick uint64) { v.Store(Position{Tick: tick, Reading: 1 << 40, Interval: time.Second}) }
	require.Nil(t, v.Status())
	store(7)
	require.Equal(t, &Status{}, v.Status())

	now = now.Add(6 * time.Second)
	store(6) // a rollback
	store(7)
	v.RecordRequest()
	require.Equal(t, &Status{OverdueMS: 5000, Requested: true}, v.Status())

	now = now.Add(5 * time.Second)
	require.Equal(t, &Status{OverdueMS: 10_000, StopCount: 1}, v.Status())
	store(8)
	require.Equal(t, &Status{StopCount: 1}, v.Status())
}
