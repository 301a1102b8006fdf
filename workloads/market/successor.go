// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// A ledger that was restored from a backup goes on with another chain id (Genesis.Successors): otherwise anybody could execute on it
// what was signed for the old one after the backup. Transactions and readings of clocks have to name the present id, and new objects
// get theirs from it. What was agreed on under an earlier one stays good: commitments to bids and beacons, promises on channels and
// chains of ownership. None of these can be carried over to a new object. Owners offer their topics again, since the id of a topic
// follows from the present chain id for everybody who looks for it.

// PresentChain is the chain id of a ledger that transactions are signed for.
func PresentChain(first uint32, successors []uint32) uint32 {
	if n := len(successors); n > 0 {
		return successors[n-1]
	}
	return first
}

// succeed gives the ledger its next chain id. Its own snapshots are those of another genesis from then on, but those of the
// ledgers before can be restored.
func (c *config) succeed(chain uint32) error {
	if chain == 0 || chain == c.chain {
		return fmt.Errorf("genesis: chain id %d cannot succeed %d; a ledger restored from a backup needs a new chain id", chain, c.chain)
	}
	c.former = append([]uint32{c.chain}, c.former...)
	c.older = append(c.older, c.digest)
	b := append([]byte(snapshotMagic+"/successor"), c.digest[:]...)
	c.chain, c.digest = chain, sha256.Sum256(binary.BigEndian.AppendUint32(b, chain))
	return nil
}

// everChain returns the first chain id, from the present one back, for which holds is true.
func (s *State) everChain(holds func(chain uint32) bool) (chain uint32, ok bool) {
	if holds(s.config.chain) {
		return s.config.chain, true
	}
	for _, chain := range s.config.former {
		if holds(chain) {
			return chain, true
		}
	}
	return s.config.chain, false
}

// linkedUnder is the chain id under which a device was registered.
func (s *State) linkedUnder(id ID, d *Device) uint32 {
	if len(s.config.former) == 0 {
		return s.config.chain
	}
	first := s.links.get(linkKey{id, 0})
	chain, _ := s.everChain(func(chain uint32) bool {
		head := LinkGenesis(chain, id, d.OEM)
		if first == nil {
			return head == d.Head
		}
		return NextLink(head, first.From, first.To, first.Time) == first.Hash
	})
	return chain
}
