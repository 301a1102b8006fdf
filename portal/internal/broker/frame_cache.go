// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxCachedStreams is the maximum number of streams in a frameCache. Each stream holds up to two frames.
const maxCachedStreams = 64

// frameCache stores the latest camera frame of each topic. Once the cache is full, it ignores frames on new topics. A
// topic can then be added only by calling Frame, which evicts the least recently requested topic.
type frameCache struct {
	mu      sync.Mutex
	streams map[string]*cachedStream
}

type cachedStream struct {
	feed.Assembler
	lastRequestedAt time.Time
}

// getOrAddStream returns a topic's entry, and creates the entry if necessary. It returns nil if the topic is new and
// the cache is full.
func (c *frameCache) getOrAddStream(topic string) *cachedStream {
	if c.streams == nil {
		c.streams = make(map[string]*cachedStream)
	}
	if c.streams[topic] == nil && len(c.streams) < maxCachedStreams {
		c.streams[topic] = new(cachedStream)
	}
	return c.streams[topic]
}

func (c *frameCache) addFramePart(topic string, part []byte, now uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if x := c.getOrAddStream(topic); x != nil {
		x.Add(part, now)
	}
}

// Frame implements Broker.
func (c *frameCache) Frame(camera, service market.ID) (feed.Frame, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	topic := feed.Topic(camera, feed.Frames(service))
	if c.getOrAddStream(topic) == nil {
		delete(c.streams, slices.MinFunc(slices.Collect(maps.Keys(c.streams)), func(a, b string) int {
			return c.streams[a].lastRequestedAt.Compare(c.streams[b].lastRequestedAt)
		}))
	}
	x := c.getOrAddStream(topic)
	x.lastRequestedAt = time.Now()
	return x.Latest, x.Latest.Image != nil
}
