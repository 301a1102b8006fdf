// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestOnlyTheActiveProviderPublishesForAService(t *testing.T) {
	runOnBothBrokers(t, func(t *testing.T, open fixtureFactory) {
		s := open()
		s.tickTo(1000)
		var service market.ID
		for _, spec := range []market.Hash{feed.Want(s.plug), feed.WantFrames(s.plug, 240)} {
			s.send(owner, &market.ServicePost{SpecHash: spec, EpochMS: 1000, Epochs: 2, Mechanism: market.Uptime})
			s.Ledger.View(func(v *ledger.View) { service = v.Wanted[spec][0] })
			s.send(firstProvider, &market.ProviderOffer{Service: service, TTLEpochs: 1})
		}
		s.tickTo(2000)
		asDevice := func(signer uint64) *testClient {
			return s.login(fmt.Sprintf("%x", s.plug), s.devicePassword(signer, hourMS))
		}
		reader, active := asDevice(owner),
			s.login(feed.Party(firstProvider, s.plug), s.devicePassword(firstProvider, hourMS))
		part := string(feed.FrameParts([]byte("image"), 7)[0])
		for _, name := range []string{feed.Live, feed.Frames(service)} {
			topic := feed.Topic(s.plug, name)
			require.True(t, reader.subscribe(topic))
			asDevice(owner).tryPublish(topic, "from the owner")
			asDevice(0).tryPublish(topic, "from the device")
			active.publish(topic, part)
			reader.requireMessage(name + " " + part)
		}
		asDevice(0).tryPublish(feed.Topic(s.plug, feed.Frames(service)), part+" spoiled")
		f, _ := s.broker.Frame(s.plug, service)
		require.Equal(t, "image", string(f.Image))

		s.tickTo(3000) // the offers have lapsed
		s.syncRights()
		reader = asDevice(owner)
		for _, name := range []string{feed.Live, "camera/snapshot"} {
			require.True(t, reader.subscribe(feed.Topic(s.plug, name)))
			asDevice(0).publish(feed.Topic(s.plug, name), "1")
			reader.requireMessage(name + " 1")
		}
	})
}

func TestFullFrameCacheAdmitsRequestedStreams(t *testing.T) {
	var c frameCache
	publish := func(n byte) {
		c.addFramePart(feed.Topic(market.ID{}, feed.Frames(market.ID{n})), feed.FrameParts([]byte{n}, 0)[0], 0)
	}
	for n := range byte(2 * maxCachedStreams) {
		publish(n)
	}
	for _, want := range []bool{false, true} {
		_, ok := c.Frame(market.ID{}, market.ID{maxCachedStreams})
		require.Equal(t, want, ok)
		publish(maxCachedStreams)
	}
	require.Len(t, c.streams, maxCachedStreams)
}
