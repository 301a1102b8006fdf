// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"crypto/sha256"
	"math"
	"math/bits"

	"github.com/edgebft/edgebft/protocols"
)

// hashedBytesPerNode is the number of bytes that SHA-256 processes for one leaf or inner node, including padding.
const hashedBytesPerNode = 2 * sha256.BlockSize

// unchargedWrites counts the writes since the last call of ChargeRoot, and the sizes of their keys and values.
type unchargedWrites struct{ count, bytes uint64 }

// ChargeRoot charges simulated CPU time for an estimate of the bytes that the tree has hashed since the last call; see
// wrapper.ChargeRoot. The exact number depends on the timing of the goroutine that hashes large trees.
//
// A write hashes its key and its value; their SHA-256 padding is counted as one node. The paths to k of n leaves share
// their upper levels, so each path has about log2(n/k)+1 inner nodes of its own. Writes are assumed to have different
// keys.
func (a *application) ChargeRoot(auth protocols.Auth) {
	w := a.unchargedWrites
	if w.count == 0 {
		return
	}
	a.unchargedWrites = unchargedWrites{}
	n := max(a.tree.Len(), 1)
	leaves := min(w.count, n)
	nodes := w.count + leaves + leaves*uint64(bits.Len64(n/leaves))
	auth.Charge(protocols.OpDigest, int(min(w.bytes+nodes*hashedBytesPerNode, math.MaxInt32)))
}
