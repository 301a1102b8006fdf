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

// maxCachedStreams bounds a frameCache, which holds up to two frames per stream.
const maxCachedStreams = 64

// frameCache stores the latest frames by topic. Once it is full, only a request adds a stream, and evicts the least
// recently requested one.
type frameCache struct {
	mu      sync.Mutex
	streams map[string]*cachedStream
}

type cachedStream struct {
	feed.Assembler
	requested time.Time
}

// stream returns a topic's entry, and creates it if necessary. It returns nil if the cache is too full for that.
func (c *frameCache) stream(topic string) *cachedStream {
	if c.streams == nil {
		c.streams = make(map[string]*cachedStream)
	}
	if c.streams[topic] == nil && len(c.streams) < maxCachedStreams {
		c.streams[topic] = new(cachedStream)
	}
	return c.streams[topic]
}

func (c *frameCache) addPart(topic string, part []byte, now uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if x := c.stream(topic); x != nil {
		x.Add(part, now)
	}
}

// Frame implements Broker.
func (c *frameCache) Frame(camera, service market.ID) (feed.Frame, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	topic := feed.Topic(camera, feed.Frames(service))
	if c.stream(topic) == nil {
		delete(c.streams, slices.MinFunc(slices.Collect(maps.Keys(c.streams)), func(a, b string) int {
			return c.streams[a].requested.Compare(c.streams[b].requested)
		}))
	}
	x := c.stream(topic)
	x.requested = time.Now()
	return x.Latest, x.Latest.Image != nil
}
