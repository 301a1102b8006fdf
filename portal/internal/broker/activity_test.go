// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestLastHeardCountsAuthorisedLiveReadings(t *testing.T) {
	runOnBothBrokers(t, func(t *testing.T, open fixtureFactory) {
		s := open()
		plug, live := s.loginAsDevice(), feed.Topic(s.plug, feed.Live)
		s.login("", "").tryPublish(live, "1")
		plug.publish(feed.Topic(s.plug, feed.Minute), "1")
		at, since := s.broker.LastHeard(s.plug)
		require.Zero(t, at)
		require.NotZero(t, since)
		plug.publish(live, "1")
		at, _ = s.broker.LastHeard(s.plug)
		require.NotZero(t, at)
	})
}

func TestActivityEvictionAdvancesSince(t *testing.T) {
	device := func(i int64) market.ID { return market.ID{byte(i), byte(i >> 8), byte(i >> 16)} }
	a := newActivity(time.Unix(0, 0))
	for i := range int64(2*activityDevicesPerGeneration + 1) {
		a.recordReading(device(i), time.Unix(i, 0))
	}
	at, since := a.LastHeard(device(activityDevicesPerGeneration - 1))
	require.Zero(t, at)
	require.EqualValues(t, activityDevicesPerGeneration, since.Unix())
	at, _ = a.LastHeard(device(activityDevicesPerGeneration))
	require.Equal(t, since, at)
}
