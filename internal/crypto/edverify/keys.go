// SPDX-License-Identifier: Apache-2.0

package edverify

import (
	"sync"
	"sync/atomic"
)

// key is a decoded public key.
type key struct {
	decoding
	table atomic.Pointer[table]
	// singles counts the signatures that were verified outside a batch.
	singles atomic.Uint32
}

const (
	// promoteAfter is the number of single verifications after which a key gets a table with shortSpan. Building it
	// costs about as much as it saves in three verifications.
	promoteAfter = 8
	// maxMultiples bounds each generation of the cache to 2,048 ordinary keys, and the whole cache to about 9 MB.
	maxMultiples = 1 << 15
)

// keyCache keeps the keys that were used recently. A key that is used moves to the young generation. When that is full,
// it replaces the old one.
type keyCache struct {
	mu         sync.Mutex
	young, old map[[32]byte]*key
	multiples  int // total number of multiples in the tables of young
}

// cache serves the whole process. Its content never affects a verdict.
var cache keyCache

func (c *keyCache) get(encoding [32]byte) *key {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.young[encoding]
	if k == nil {
		if k = c.old[encoding]; k != nil {
			c.insert(k)
		}
	}
	return k
}

// put gives k a table and caches it.
func (c *keyCache) put(k *key, t *table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k.table.Store(t)
	c.insert(k)
}

func (c *keyCache) insert(k *key) {
	size := len(k.table.Load().multiples)
	if c.young == nil || c.multiples+size > maxMultiples {
		c.old, c.young, c.multiples = c.young, make(map[[32]byte]*key), 0
	}
	c.young[k.bytes] = k
	c.multiples += size
}

// lookup appends the key of each claim to dst. Only the keys that are on the curve have a table.
func (c *keyCache) lookup(dst []*key, claims []Claim) []*key {
	var missing []decoding
	fresh := make(map[[32]byte]*key)
	for i := range claims {
		encoding := claims[i].Key
		k := c.get(encoding)
		if k == nil {
			if k = fresh[encoding]; k == nil {
				k = new(key)
				fresh[encoding], missing = k, append(missing, decoding{bytes: encoding})
			}
		}
		dst = append(dst, k)
	}
	decode(missing)
	var points []point
	var valid []*key
	for i := range missing {
		k := fresh[missing[i].bytes]
		if k.decoding = missing[i]; k.onCurve {
			points, valid = append(points, k.point()), append(valid, k)
		}
	}
	for i, t := range newTables(points, keyWindow, scalarBits) {
		c.put(valid[i], t)
	}
	return dst
}

// singleTable returns the table for a verification outside a batch.
func (c *keyCache) singleTable(k *key) *table {
	if k.singles.Add(1) == promoteAfter {
		c.put(k, newTables([]point{k.point()}, keyWindow, shortSpan)[0])
	}
	return k.table.Load()
}
