// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"sync"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Live is the embedded broker's interface for readers that do not use MQTT.
type Live interface {
	// Follow subscribes to the future messages of a ledger topic. A slow reader misses some of them.
	Follow(topic market.ID) (messages <-chan string, stop func())
}

// subscribers delivers published messages to the callers of Follow.
type subscribers struct {
	chainID uint32
	mu      sync.Mutex
	byTopic map[market.ID]map[chan string]bool
}

// Follow implements Live.
func (f *subscribers) Follow(topic market.ID) (<-chan string, func()) {
	c := make(chan string, maxQueuedMessages)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byTopic == nil {
		f.byTopic = make(map[market.ID]map[chan string]bool)
	}
	if f.byTopic[topic] == nil {
		f.byTopic[topic] = make(map[chan string]bool)
	}
	f.byTopic[topic][c] = true
	return c, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if delete(f.byTopic[topic], c); len(f.byTopic[topic]) == 0 {
			delete(f.byTopic, topic)
		}
	}
}

func (f *subscribers) deliver(topic string, message []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.byTopic) == 0 {
		return
	}
	device, name, ok := feed.Split(topic)
	if !ok {
		return
	}
	for c := range f.byTopic[feed.ID(f.chainID, device, name)] {
		select {
		case c <- string(message):
		default:
		}
	}
}
