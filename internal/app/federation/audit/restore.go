// SPDX-License-Identifier: Apache-2.0

package audit

import "github.com/edgebft/edgebft/workloads/market"

// Restore turns the books of a backup into those of the restored ledger s, which has a new chain id. The ledger has
// frozen all its peers, and neither gained nor lost money.
func (l *Ledger) Restore(s *market.State) {
	for _, p := range l.peers {
		p.freeze()
	}
	l.formerPeers = append(l.formerPeers, l.peers...)
	l.chainID, l.lastState = s.Chain(), s
	l.peers, l.hub, l.newPayments, l.endedPayments = nil, nil, nil, nil
	clear(l.peersByChain)
}

// Replace registers a restored ledger; see [Ledger.Restore]. The ledger with the given chain id counts as lost, so the
// packets that it has not yet sent or accepted need not arrive. All other checks of the lost ledger continue.
func (a *Auditor) Replace(lost uint32, restored *Ledger) {
	a.ledgersByChain[lost].replaced = true
	a.register(restored)
}
