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
	cacheTTL       = time.Second // limits multicast traffic while a process redials
	maxCachedNames = 1024        // the cache is cleared when it holds this many names
)

// cache lets the DNS queries for one name share a single multicast lookup.
type cache struct {
	query func(dnsmessage.Name) []netip.Addr

	mu      sync.Mutex
	lookups map[string]*lookup
}

type lookup struct {
	done      chan struct{} // closed once the other fields are set
	addresses []netip.Addr
	endedAt   time.Time
}

// startLookup starts a multicast lookup of a name, or returns a running or recent lookup if there is one.
func (c *cache) startLookup(name dnsmessage.Name) *lookup {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := strings.ToLower(name.String())
	if l := c.lookups[key]; l != nil && (l.endedAt.IsZero() || time.Since(l.endedAt) < cacheTTL) {
		return l
	}
	if c.lookups == nil || len(c.lookups) >= maxCachedNames {
		c.lookups = make(map[string]*lookup)
	}
	l := &lookup{done: make(chan struct{})}
	c.lookups[key] = l
	go func() {
		addresses := c.query(name)
		c.mu.Lock()
		defer c.mu.Unlock()
		l.addresses, l.endedAt = addresses, time.Now()
		close(l.done)
	}()
	return l
}

func (c *cache) wasAnswered(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.lookups[strings.ToLower(name)]
	return l != nil && len(l.addresses) > 0
}
