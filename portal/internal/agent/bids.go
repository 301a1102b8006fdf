// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/rand"
	"encoding/hex"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// bid is one that was committed to, or is about to be. Who loses its salt cannot reveal it, and pays for that.
type bid struct {
	Auction id     `json:"auction"`
	Device  id     `json:"device"`
	Amount  uint64 `json:"amount,string"`
	Salt    hash   `json:"salt"`
	// Fine is the penalty at stake between the commitment and the reveal, and otherwise 0.
	Fine uint64 `json:"fine,string,omitempty"`
}

// MarshalText implements encoding.TextMarshaler.
func (x id) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, x[:]), nil }

// MarshalText implements encoding.TextMarshaler.
func (x hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, x[:]), nil }

// bids are those of one account whose auctions are not over.
type bids struct{ *book[bid] }

func openBids(path string) (*bids, error) {
	b, err := openBook[bid](path, "the unrevealed bids", "--bids")
	return &bids{b}, err
}

// add draws the salt of a bid, and returns when both are on the disk.
func (b *bids) add(auction, device market.ID, amount uint64) error {
	x := bid{Auction: id(auction), Device: id(device), Amount: amount}
	if _, err := rand.Read(x.Salt[:]); err != nil {
		return err
	}
	b.list = append(b.list, x)
	return b.write()
}

// of returns the bid in an auction.
func (b *bids) of(auction market.ID) (x bid, ok bool) {
	i := slices.IndexFunc(b.list, func(x bid) bool { return market.ID(x.Auction) == auction })
	if i < 0 {
		return x, false
	}
	return b.list[i], true
}

// drop forgets the bid in an auction that is over.
func (b *bids) drop(auction market.ID) error {
	b.list = slices.DeleteFunc(b.list, func(x bid) bool { return market.ID(x.Auction) == auction })
	return b.write()
}

// setFine records that a bid was committed, or with 0 that it was revealed.
func (b *bids) setFine(auction id, fine uint64) error {
	for i := range b.list {
		if b.list[i].Auction == auction {
			b.list[i].Fine = fine
		}
	}
	return b.write()
}
