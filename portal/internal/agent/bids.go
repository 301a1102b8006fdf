// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/rand"
	"encoding/hex"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// bid is a sealed bid that has been committed or is about to be. A bidder that loses the salt cannot reveal the bid and
// is fined.
type bid struct {
	Auction id     `json:"auction"`
	Device  id     `json:"device"`
	Amount  uint64 `json:"amount,string"`
	Salt    hash   `json:"salt"`
	// Fine is the penalty for not revealing the bid. It is 0 before the commitment and after the reveal.
	Fine uint64 `json:"fine,string,omitempty"`
}

// MarshalText implements encoding.TextMarshaler.
func (x id) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, x[:]), nil }

// MarshalText implements encoding.TextMarshaler.
func (x hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, x[:]), nil }

// bidStore holds one account's bids in auctions that have not ended.
type bidStore struct{ *persistentList[bid] }

func openBids(path string) (*bidStore, error) {
	b, err := openPersistentList[bid](path, "the unrevealed bids", "--bids")
	return &bidStore{b}, err
}

// add creates a bid with a random salt, and returns once the bid is on disk.
func (b *bidStore) add(auction, device market.ID, amount uint64) error {
	x := bid{Auction: id(auction), Device: id(device), Amount: amount}
	if _, err := rand.Read(x.Salt[:]); err != nil {
		return err
	}
	b.list = append(b.list, x)
	return b.write()
}

// find returns the account's bid in the given auction.
func (b *bidStore) find(auction market.ID) (x bid, ok bool) {
	i := slices.IndexFunc(b.list, func(x bid) bool { return market.ID(x.Auction) == auction })
	if i < 0 {
		return x, false
	}
	return b.list[i], true
}

// drop deletes the account's bid in an auction that has ended.
func (b *bidStore) drop(auction market.ID) error {
	b.list = slices.DeleteFunc(b.list, func(x bid) bool { return market.ID(x.Auction) == auction })
	return b.write()
}

// setFine stores the penalty for not revealing a committed bid. A fine of 0 records that the bid was revealed.
func (b *bidStore) setFine(auction id, fine uint64) error {
	for i := range b.list {
		if b.list[i].Auction == auction {
			b.list[i].Fine = fine
		}
	}
	return b.write()
}
