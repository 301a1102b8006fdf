// SPDX-License-Identifier: Apache-2.0

package audit

import "fmt"

// Pending returns the number of payments between correct ledgers that had not ended at the last Check, although they
// still can.
func (a *Auditor) Pending() int {
	payments := len(a.pendingPayments)
	for _, l := range a.ledgers {
		for _, p := range l.peers {
			if a.isRelayed(l, p) && !a.counterpartBooks(l, p).frozen {
				continue
			}
			for i := range p.sent.unmatchedPackets {
				if a.pendingPayments[idOf(&p.sent.unmatchedPackets[i])] {
					payments--
				}
			}
		}
	}
	return payments
}

// Unacknowledged returns the number of packets that correct, unfrozen ledgers still store for each other.
func (a *Auditor) Unacknowledged() (packets int) {
	for _, l := range a.ledgers {
		for _, p := range l.peers {
			if a.isRelayed(l, p) && !p.frozen && !a.counterpartBooks(l, p).frozen {
				packets += int(p.sent.count - p.ackedCount)
			}
		}
	}
	return packets
}

// Unsettled describes what the relays between correct ledgers have yet to achieve, or returns "". The function "epoch"
// returns the current epoch of the ledger with a given chain id.
func (a *Auditor) Unsettled(epoch func(chain uint32) uint64) string {
	if payments, packets := a.Pending(), a.Unacknowledged(); payments+packets > 0 {
		return fmt.Sprintf("%d payments have not ended and %d packets are unacknowledged", payments, packets)
	}
	for _, l := range a.ledgers {
		for _, p := range l.peers {
			switch {
			case p.frozen || !a.isRelayed(l, p):
			case a.counterpartBooks(l, p).frozen:
				return fmt.Sprintf("chain %d has not learnt that chain %d has frozen it", l.chainID, p.peerChainID)
			case l.peerRow(p).Epoch < epoch(p.peerChainID):
				return fmt.Sprintf("chain %d still trusts the validators of epoch %d of chain %d, which is in epoch %d",
					l.chainID, l.peerRow(p).Epoch, p.peerChainID, epoch(p.peerChainID))
			}
		}
	}
	return ""
}

// isRelayed reports whether a relay must carry operations between l and its peer p. Both ledgers must exist and be
// correct, and the site must not have joined another hub since.
func (a *Auditor) isRelayed(l *Ledger, p *peerBooks) bool {
	other := a.ledgersByChain[p.peerChainID]
	if other == nil || l.replaced || other.replaced || !a.areBothCorrect(l.chainID, other.chainID) {
		return false
	}
	return l.hub == p || l.hub == nil && (other.hub == nil || other.hub.peerChainID == l.chainID)
}
