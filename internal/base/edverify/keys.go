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
	// unbatchedVerifyCount counts the signatures that were verified outside a batch.
	unbatchedVerifyCount atomic.Uint32
}

const (
	// largeTableThreshold is the number of unbatched verifications after which a key gets a larger, faster table (see
	// largeTableSpan). Building that table costs about as much as the table saves in three verifications.
	largeTableThreshold = 8
	// maxPointsPerGeneration is the maximum number of precomputed points in each generation of the cache. It allows 2,048
	// keys with tables of the default size, and bounds the whole cache to about 9 MB.
	maxPointsPerGeneration = 1 << 15
)

// keyCache keeps recently used public keys in two generations. Each use moves a key to the young generation. When the
// young generation is full, it replaces the old generation.
type keyCache struct {
	mu              sync.Mutex
	young, old      map[[32]byte]*key
	youngPointCount int // number of precomputed points in the tables of the young generation
}

// cache is shared by the whole process. Its content affects only the speed of a verification, never the result.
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

// put attaches the precomputed table t to key k, and adds the key to the cache.
func (c *keyCache) put(k *key, t *table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k.table.Store(t)
	c.insert(k)
}

func (c *keyCache) insert(k *key) {
	size := len(k.table.Load().multiples)
	if c.young == nil || c.youngPointCount+size > maxPointsPerGeneration {
		c.old, c.young, c.youngPointCount = c.young, make(map[[32]byte]*key), 0
	}
	c.young[k.bytes] = k
	c.youngPointCount += size
}

// lookup appends the decoded public key of each signature in claims to dst. Each key comes with a table of precomputed
// multiples, unless the key is not a point on the curve.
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
	for i, t := range newTables(points, keyWindowBits, scalarBits) {
		c.put(valid[i], t)
	}
	return dst
}

// tableForSingleVerify returns the table for a verification outside a batch.
func (c *keyCache) tableForSingleVerify(k *key) *table {
	if k.unbatchedVerifyCount.Add(1) == largeTableThreshold {
		c.put(k, newTables([]point{k.point()}, keyWindowBits, largeTableSpan)[0])
	}
	return k.table.Load()
}
