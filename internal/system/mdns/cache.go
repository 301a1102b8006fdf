// SPDX-License-Identifier: Apache-2.0

package mdns

import (
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	cacheTime = time.Second // limits multicast traffic while a process redials
	maxNames  = 1024        // a full cache is emptied
)

// cache shares multicast lookups between the queries for a name.
type cache struct {
	query func(dnsmessage.Name) []netip.Addr

	mu      sync.Mutex
	lookups map[string]*lookup
}

type lookup struct {
	done      chan struct{} // closed once the other fields are set
	addresses []netip.Addr
	ended     time.Time
}

// start returns a running or recent lookup of a name.
func (c *cache) start(name dnsmessage.Name) *lookup {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := strings.ToLower(name.String())
	if l := c.lookups[key]; l != nil && (l.ended.IsZero() || time.Since(l.ended) < cacheTime) {
		return l
	}
	if c.lookups == nil || len(c.lookups) >= maxNames {
		c.lookups = make(map[string]*lookup)
	}
	l := &lookup{done: make(chan struct{})}
	c.lookups[key] = l
	go func() {
		addresses := c.query(name)
		c.mu.Lock()
		defer c.mu.Unlock()
		l.addresses, l.ended = addresses, time.Now()
		close(l.done)
	}()
	return l
}

func (c *cache) answered(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.lookups[strings.ToLower(name)]
	return l != nil && len(l.addresses) > 0
}
