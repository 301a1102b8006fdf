// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// This file limits the bytes of bundles where other limits count requests. Replicas need not agree on these limits.

const (
	// maxRetainedBundleBytes limits the blocks, and separately the undo records, that are retained for readers. It is
	// twice the size of stateCertInterval full bundles, so that a reader can continue from the last certified state.
	maxRetainedBundleBytes = 8 << 20
	// maxRecentBundleBytes replaces that limit for blocks that have just been signed. It covers the two checkpoint
	// intervals of full bundles that can become final at once in Quorum and Chain.
	maxRecentBundleBytes = 64 << 20
	// maxLoggedBundleBytes limits the blocks that are logged again with every snapshot.
	maxLoggedBundleBytes = 1 << 20
	// minLoggedBlocks covers the last complete block and the unfinished block.
	minLoggedBlocks = 2
)

// bundleCarrier is an application whose operations wrap the operations of another protocol.
type bundleCarrier interface {
	// BundleIn returns the bundle that op carries, or nil.
	BundleIn(op []byte) []byte
}

// logWeight returns how much requests count towards ReplicaOptions.SnapshotEvery.
func (x *Executor) logWeight(requests []protocols.Request) (weight uint64) {
	carrier, _ := x.app.(bundleCarrier)
	for i := range requests {
		op := requests[i].Op
		if carrier != nil {
			op = carrier.BundleIn(op)
		}
		weight += wrapper.LogWeight(op)
	}
	return weight
}

// undoBundleBytes returns the size of the unreleased bundles at the positions (after, end].
func (x *Executor) undoBundleBytes(after, end uint64) (size int64) {
	released := x.executedCount - uint64(len(x.undo))
	for i := max(after, released); i < min(end, x.executedCount); i++ {
		size += int64(wrapper.BundleSize(x.undo[i-released].request.Op))
	}
	return size
}

func bundleBytesOf(requests []protocols.Request) (size int64) {
	for i := range requests {
		size += int64(wrapper.BundleSize(requests[i].Op))
	}
	return size
}

// limitBundles counts the bundles of the newest complete block, and evicts the oldest blocks beyond
// maxRetainedBundleBytes. It retains CertificatesKept blocks of any size, and recent blocks (see
// notary.retainRecentBlocks) up to maxRecentBundleBytes.
func (b *blockLog) limitBundles() {
	newest := &b.completeBlocks[len(b.completeBlocks)-1]
	newest.bundleOffset = b.bundleBytes
	b.bundleBytes += bundleBytesOf(newest.requests)
	for len(b.completeBlocks) > CertificatesKept {
		limit := int64(maxRetainedBundleBytes)
		if len(b.completeBlocks) <= b.surplus+1 { // the surplus does not include the newest block yet
			limit = maxRecentBundleBytes
		}
		if b.bundleBytes-b.completeBlocks[0].bundleOffset <= limit {
			return
		}
		b.completeBlocks[0], b.completeBlocks = keptBlock{}, b.completeBlocks[1:]
	}
}

// newestBlocks shortens a result of blocksUpTo to whole blocks within maxLoggedBundleBytes, or to minLoggedBlocks.
func newestBlocks(pieces []Block) []Block {
	first, count, size := len(pieces), 0, int64(0)
	for i := len(pieces) - 1; i >= 0; i-- {
		size += bundleBytesOf(pieces[i].Requests)
		if size > maxLoggedBundleBytes && count >= minLoggedBlocks {
			break
		}
		if pieces[i].From == 0 {
			first, count = i, count+1
		}
	}
	clear(pieces[:first])
	return pieces[first:]
}
