// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// sortedPeers returns the peers in the order of their keys.
func (l *Ledger) sortedPeers() []*peer {
	return slices.SortedFunc(slices.Values(l.peers), func(a, b *peer) int {
		return cmp.Or(cmp.Compare(a.localChainID, b.localChainID), cmp.Compare(a.chainID, b.chainID))
	})
}

// comparePeers returns the first difference in the peers and their packets.
func (l *Ledger) comparePeers(s *market.State) error {
	v := s.Federation()
	if len(v.Peers()) != len(l.peers) {
		return fmt.Errorf("the ledger has %d peers; it should have %d", len(v.Peers()), len(l.peers))
	}
	for _, p := range l.peers {
		k := federation.Pair{Local: p.localChainID, Remote: p.chainID}
		want := federation.Peer{
			Terms: p.terms, Epoch: p.epoch, Validators: p.validatorsHash, Out: p.sent, In: p.received,
			Acked: p.ackedCount(), Unclaimed: p.unclaimedFunds, Frozen: p.frozen,
		}
		if got := v.Peer(k); got == nil || *got != want || got.Backing(k) != p.backingFunds {
			return fmt.Errorf("peer %d is %+v; it should be %+v, with a backing of %d", p.chainID, got, want, p.backingFunds)
		}
		for i, row := range p.unackedPackets {
			n := want.Acked + 1 + uint64(i)
			if got := v.Row(federation.RowKey{Pair: k, Number: n}); got == nil || *got != row {
				return fmt.Errorf("packet %d to peer %d is %+v; it should be %+v", n, p.chainID, got, row)
			}
		}
	}
	return nil
}
