// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/sha256"
	"math"

	"github.com/edgebft/edgebft/workloads/market"
)

// readingAccumulator summarises the readings for one anchor: a transaction that records a digest of a provider's
// published readings. The ledger stores the root of an RFC 6962 Merkle tree whose leaves are the published messages, in
// order. Only the right edge of the tree is kept in memory.
type readingAccumulator struct {
	count        uint32
	sum          float64
	min, max     float64
	subtreeRoots []market.Hash // roots of full subtrees, the largest first
}

// add appends a published reading.
func (r *readingAccumulator) add(v float64) {
	if r.count == 0 {
		r.min, r.max = v, v
	}
	r.sum, r.min, r.max = r.sum+v, min(r.min, v), max(r.max, v)
	h := market.Hash(sha256.Sum256(append([]byte{0}, formatReading(v)...)))
	for n := r.count; n&1 == 1; n >>= 1 {
		last := len(r.subtreeRoots) - 1
		h, r.subtreeRoots = hashPair(r.subtreeRoots[last], h), r.subtreeRoots[:last]
	}
	r.subtreeRoots = append(r.subtreeRoots, h)
	r.count++
}

func hashPair(left, right market.Hash) market.Hash {
	return sha256.Sum256(append(append([]byte{1}, left[:]...), right[:]...))
}

// root returns the Merkle root of all readings added so far.
func (r *readingAccumulator) root() (h market.Hash) {
	for i := len(r.subtreeRoots) - 1; i >= 0; i-- {
		if i == len(r.subtreeRoots)-1 {
			h = r.subtreeRoots[i]
			continue
		}
		h = hashPair(r.subtreeRoots[i], h)
	}
	return h
}

// buildAnchor builds the anchor transaction for one epoch of a service. It rounds the sum, minimum and maximum, because
// the ledger stores integers.
func (r *readingAccumulator) buildAnchor(service market.ID, epoch, epochMS uint32) *market.AnchorReadings {
	roundToInt32 := func(v float64) int32 { return int32(max(math.MinInt32, min(math.MaxInt32, math.Round(v)))) }
	return &market.AnchorReadings{
		Site: market.ServiceSite(service), Slot: uint64(epoch), SlotMS: epochMS, Count: r.count, Root: r.root(),
		Sum: int64(max(-1<<62, min(1<<62, math.Round(r.sum)))), Min: roundToInt32(r.min), Max: roundToInt32(r.max),
	}
}
