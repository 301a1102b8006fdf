// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"github.com/tinylib/msgp/msgp"

	"github.com/edgebft/edgebft/internal/base/canonical"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
)

// These limits on the bytes of bundles complement the limits that count requests. The first two must be equal at all
// replicas, because they determine which snapshots and split requests are valid.
const (
	retainedBundleBytes    = 4 << 20
	maxSplitGapBundleBytes = retainedBundleBytes / 2
	// A backlog above unslicedBundleBytes is executed in slices of sliceBundleBytes.
	sliceBundleBytes    = 64 << 10
	unslicedBundleBytes = 512 << 10
)

// LimitBundles enables the limits on bundles. The replica calls it before Start, if all members support them.
func (b *instance) LimitBundles() { b.limitsBundles = true }

// BundleIn returns the bundle in an encoded Ask. It returns nil if there is none, or if the log does not limit bundles.
// smr.Replica calls it to decide when a snapshot is due.
func (o *orderLog) BundleIn(op []byte) []byte {
	if !o.limitsBundles {
		return nil
	}
	// Decoding copies the operation, so skip to it first. decode rejects whatever causes an error here.
	_, rest, _ := msgp.ReadArrayHeaderBytes(op)
	_, rest, _ = msgp.ReadUint64Bytes(rest)
	_, rest, _ = msgp.ReadUint64Bytes(rest)
	if inner, _, _ := canonical.ReadBytesZC(rest); wrapper.BundleSize(inner) == 0 {
		return nil
	}
	m, _ := decode(op)
	return m.Op
}

// window returns the length of the shortest run of entries that ends at a position and has retainedRequests entries or
// maxBytes of bundles. It returns retainedRequests if the log has no such run.
func (o *orderLog) window(end uint64, maxBytes int) int {
	entries := o.entries[:len(o.entries)-int(o.version-end)]
	for n := 1; o.hasBundles && n <= min(len(entries), retainedRequests); n++ {
		maxBytes -= entries[len(entries)-n].bundleSize
		if maxBytes <= 0 {
			return n
		}
	}
	return retainedRequests
}
