// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

type potBalance struct {
	pot    market.Pot
	amount uint64
}

// potBalances returns the balance of each pot (a pool of funds outside the accounts), by summing the money locked in
// the ledger's objects.
func (l *Ledger) potBalances() []potBalance {
	var bids, awards, deposits, budgets, offers, votes uint64
	for _, a := range sortedByID(l.auctions) {
		awards += a.escrow
		bids += a.deposit
		for _, acct := range a.bidders() {
			bids += a.bids[acct].lockedFunds
		}
	}
	for _, c := range sortedByID(l.channels) {
		deposits += c.deposit
	}
	for _, v := range sortedByID(l.services) {
		budgets += v.budget + v.deposit
		for _, x := range v.seats {
			votes += x.bond
		}
		for _, acct := range slices.Sorted(maps.Keys(v.offers)) {
			offers += v.offers[acct].stake
		}
		for _, e := range slices.Sorted(maps.Keys(v.verdicts)) {
			for _, acct := range v.verdicts[e].voters() {
				votes += v.verdicts[e].votes[acct].lockedStake
			}
		}
	}
	sessions, orders, shipments, covers := l.lockedSectorMarketFunds()
	return []potBalance{
		{market.Kitty, l.treasury},
		{market.Fees, l.fees},
		{market.PotBids, bids},
		{market.PotAwards, awards},
		{market.PotChannels, deposits},
		{market.PotBudgets, budgets},
		{market.PotOffers, offers},
		{market.PotVotes, votes},
		{market.PotSessions, sessions},
		{market.PotOrders, orders},
		{market.PotShipments, shipments},
		{market.PotCovers, covers},
	}
}

// totalMoney sums all money of the ledger.
func (l *Ledger) totalMoney() (total uint64) {
	for _, x := range l.potBalances() {
		total += x.amount
	}
	for _, a := range l.accounts {
		total += a.balance + a.stake
		for _, w := range a.withdrawals {
			total += w.amount
		}
	}
	for _, p := range l.peers {
		total += p.backingFunds + p.unclaimedFunds
	}
	return total
}
