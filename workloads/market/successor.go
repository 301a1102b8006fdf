// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// A ledger restored from a backup continues with a new chain id (Genesis.Successors). Otherwise, transactions signed
// for the old ledger after the backup could be replayed on the restored ledger. Transactions and clock reports must
// name the current chain id, and the ids of new objects derive from that chain id. Bid and beacon commitments, channel
// promises and ownership chains made under an earlier id remain valid; none of them can be reused for a new object.
// Owners must publish their topics again, because clients derive a topic's id from the current chain id.

// PresentChain returns a ledger's current chain id, for which transactions are signed.
func PresentChain(first uint32, successors []uint32) uint32 {
	if n := len(successors); n > 0 {
		return successors[n-1]
	}
	return first
}

// switchChainID gives the ledger its next chain id. New snapshots carry a different genesis digest, but the snapshots
// of its predecessors can still be restored.
func (c *config) switchChainID(chain uint32) error {
	if chain == 0 || chain == c.currentChainID {
		return fmt.Errorf("genesis: chain id %d cannot succeed %d; a ledger restored from a backup needs a new chain id", chain, c.currentChainID)
	}
	c.formerChainIDs = append([]uint32{c.currentChainID}, c.formerChainIDs...)
	c.formerDigests = append(c.formerDigests, c.genesisDigest)
	b := append([]byte(snapshotMagic+"/successor"), c.genesisDigest[:]...)
	c.currentChainID, c.genesisDigest = chain, sha256.Sum256(binary.BigEndian.AppendUint32(b, chain))
	return nil
}

// findChainID returns the newest of the ledger's current and earlier chain ids that satisfies the given predicate.
func (s *State) findChainID(holds func(chain uint32) bool) (chain uint32, ok bool) {
	if holds(s.config.currentChainID) {
		return s.config.currentChainID, true
	}
	for _, chain := range s.config.formerChainIDs {
		if holds(chain) {
			return chain, true
		}
	}
	return s.config.currentChainID, false
}

// registrationChainID returns the chain id under which a device was registered.
func (s *State) registrationChainID(id ID, d *Device) uint32 {
	if len(s.config.formerChainIDs) == 0 {
		return s.config.currentChainID
	}
	first := s.ownershipLinks.get(linkKey{id, 0})
	chain, _ := s.findChainID(func(chain uint32) bool {
		head := LinkGenesis(chain, id, d.OEM)
		if first == nil {
			return head == d.Head
		}
		return NextLink(head, first.From, first.To, first.Time) == first.Hash
	})
	return chain
}
