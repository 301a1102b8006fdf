// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestHistoryStoresOnlyAuthorisedFreeMeans(t *testing.T) {
	runOnBothBrokers(t, func(t *testing.T, open fixtureFactory) {
		s := open()
		plug, free := s.loginAsDevice(), feed.Topic(s.plug, feed.Minute)
		s.login("", "").tryPublish(free, "1")
		plug.publish(feed.Topic(s.plug, feed.Live), "2")
		plug.publish(free+"/paid", "3")
		require.Empty(t, s.broker.Means(s.plug))
		for _, message := range []string{"4.5\n", "NaN", "-Inf", "1e999", "=1+1", ""} {
			plug.publish(free, message)
		}
		plug.publish(feed.Topic(s.plug, feed.Live), "5")
		means := s.broker.Means(s.plug)
		require.Len(t, means, 1)
		require.Equal(t, 4.5, means[0].Value)
	})
}

func TestHistoryIsBoundedAndOrdered(t *testing.T) {
	var h history
	active, idle := market.ID{15: 1}, market.ID{15: 2}
	h.addMean(idle, []byte("1"), time.Unix(0, 0))
	for i := range int64(2 * historyDevicesPerGeneration) {
		h.addMean(market.ID{byte(i), byte(i >> 8)}, []byte("1"), time.Unix(i, 0))
		h.addMean(active, []byte("1"), time.Unix(i, 0))
	}
	require.Empty(t, h.Means(idle))
	means := h.Means(active)
	require.Len(t, means, maxMeansPerDevice)
	h.addMean(active, []byte("2"), time.Unix(means[1].Time, 0))
	require.Equal(t, []feed.Mean{means[0], {Time: means[1].Time, Value: 2}}, h.Means(active))
}
