// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// ringHashDomainSeparator is the domain separator of the hash that positions members on a ring.
const ringHashDomainSeparator = 4

// monitorsOf returns the monitors of a member, which any node can compute. There is one hash ring per monitor, on which
// members are positioned by a hash of the public seed, the ring's number and their ID. Each ring contributes the
// member's first successor that is not already one of its monitors.
func monitorsOf(
	seed protocols.Digest, members []protocols.NodeID, count int, member protocols.NodeID,
) []protocols.NodeID {
	type place struct {
		hash [sha256.Size]byte
		id   protocols.NodeID
	}
	var found []protocols.NodeID
	for k := range uint64(count) {
		var all []place
		for _, id := range members {
			text := append([]byte{ringHashDomainSeparator}, seed[:]...)
			text = binary.BigEndian.AppendUint64(text, k)
			text = binary.BigEndian.AppendUint32(text, uint32(id))
			all = append(all, place{sha256.Sum256(binary.BigEndian.AppendUint32(text, 0)), id})
		}
		slices.SortFunc(all, func(a, b place) int { return bytes.Compare(a.hash[:], b.hash[:]) })
		at := slices.IndexFunc(all, func(p place) bool { return p.id == member })
		if at < 0 {
			return nil
		}
		for i := range all {
			next := all[(at+1+i)%len(all)].id
			if next != member && !slices.Contains(found, next) {
				found = append(found, next)
				break
			}
		}
	}
	return found
}
