// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"slices"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// isReservedTopic reports whether a device's topic is reserved for the provider of a service. The provider is paid or
// slashed according to the messages on that topic, so neither the device nor its owner may publish there.
func isReservedTopic(v *ledger.View, device market.ID, name string) bool {
	if name != feed.Live && name != feed.Minute {
		_, frames := feed.ParseFrames(name)
		return frames
	}
	return slices.ContainsFunc(v.Wanted[feed.Want(device)], func(id market.ID) bool {
		s, _ := v.Service(id)
		d, _ := v.Device(device)
		return !s.Hire && s.Client == d.Owner && s.Active != 0
	})
}

// reservedTopics lists the topics of a device that are reserved for the providers of its current services.
func (a *Access) reservedTopics(device market.ID) (topics []string) {
	a.viewTrusted(func(v *ledger.View) {
		if isReservedTopic(v, device, feed.Live) {
			topics = []string{feed.Topic(device, feed.Live), feed.Topic(device, feed.Minute)}
		}
		for _, id := range cameraServices(v, device) {
			topics = append(topics, feed.Topic(device, feed.Frames(id)))
		}
	})
	slices.Sort(topics)
	return slices.Compact(topics)
}
