// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// tradeBid is an opponent's sealed bid.
type tradeBid struct {
	auction        market.ID
	bidder, amount uint64
}

func (r *tradeRound) drawOpponent() uint64 { return r.oneOf(r.opponents...) }

func (r *tradeRound) anyDevice() (market.ID, market.Device) {
	id := r.devices[r.IntN(len(r.devices))]
	d, _ := r.state().Device(id)
	return id, d
}

func (r *tradeRound) putTopic() {
	id, d := r.anyDevice()
	r.send(d.Owner, &market.TopicPut{
		Device: id, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: r.drawNumber(1, 10, 500),
		UnitMS: r.drawNumber(1000, msPerHour, msPerHour, 30*dayMS), MinUnits: uint16(r.drawNumber(0, 1, 1, 900)),
	})
}

func (r *tradeRound) checkIn() {
	id, d := r.anyDevice()
	r.send(d.Owner, &market.DeviceCheckIn{
		Device: id, MinPrice: r.drawNumber(0, 1, 2, 100), HourPrice: r.drawNumber(0), Term: r.drawNumber(0, 1, msPerHour),
		WindowMS: r.drawNumber(0, 0, 1, 20*msPerHour, 6*dayMS),
	})
}

func (r *tradeRound) withdraw() {
	switch id, d := r.anyDevice(); r.IntN(24) {
	case 0:
		r.send(tradeMaker, &market.DeviceRevoke{Device: id})
	case 1, 2, 3:
		r.send(d.Owner, &market.DeviceCheckOut{Device: id})
	default:
		to := r.drawOpponent()
		r.send(d.Owner, &market.OwnershipTransfer{Device: id, PrevLink: d.Head, To: to},
			market.Signer{Role: market.RoleCounterparty, Account: to})
	}
}

func (r *tradeRound) openAuction() {
	id, d := r.anyDevice()
	if len(r.auctions) > 2*len(r.devices) {
		return
	}
	p := &market.AuctionOpen{
		Device: id, Kind: market.FirstPrice, Mode: market.Full, Reserve: r.drawNumber(d.MinPrice),
		Term:        r.drawNumber(0, 0, 1),
		CommitUntil: r.state().Now() + r.drawNumber(60_000, 60_000, 1, 3*dayMS),
	}
	p.RevealUntil = p.CommitUntil + r.drawNumber(60_000, 60_000, 3*dayMS)
	switch r.IntN(6) {
	case 0:
		p.Kind = market.SecondPrice
	case 1:
		p.Kind = market.English
	case 2, 3, 4:
		p.Mode, p.Bond, p.PayMS = market.Bond, r.drawNumber(p.Reserve, 100, 5000),
			uint32(r.drawNumber(60_000, 60_000, 1, dayMS))
	}
	r.send(r.drawOpponent(), p)
}

func (r *tradeRound) placeOpponentBid() {
	_, d := r.anyDevice()
	a, live := r.state().Auction(d.LiveAuction)
	b := tradeBid{d.LiveAuction, r.drawOpponent(), r.drawNumber(a.Reserve, 100, 1000)}
	p := &market.BidCommit{
		Auction: b.auction, Lock: b.amount,
		Commitment: market.BidCommitment(tradeChain, b.auction, b.bidder, b.amount, market.Hash{}),
	}
	if a.Mode == market.Bond {
		p.Lock = a.Bond
	}
	switch {
	case !live || r.state().Now() >= a.CommitUntil:
	case a.Kind == market.English:
		r.send(b.bidder, &market.BidOpen{Auction: b.auction, Amount: b.amount})
	case r.send(b.bidder, p):
		r.sealedBids = append(r.sealedBids, b)
	}
}

func (r *tradeRound) revealOrPayBids() {
	for _, b := range r.sealedBids {
		a, _ := r.state().Auction(b.auction)
		switch own, _ := r.state().Bid(b.auction, b.bidder); {
		case r.IntN(2) == 0:
		case a.Phase == market.PhasePay && a.Candidate == b.bidder:
			r.send(b.bidder, &market.AwardPay{Auction: b.auction, Amount: b.amount})
		case own.State == market.BidCommitted && r.state().Now() >= a.CommitUntil:
			r.send(b.bidder, &market.BidReveal{Auction: b.auction, Amount: b.amount})
		}
	}
}

func (r *tradeRound) deliverJunk() {
	if _, d := r.anyDevice(); r.state().PhaseOf(d.LiveAuction) == market.PhaseAwarded {
		r.send(d.Owner, &market.KeyDeliver{Auction: d.LiveAuction, SealedKey: make([]byte, market.SealedSize)})
	}
}

// rekey occasionally replaces an opponent's key. The new key may be a point of small order, which allows forged
// signatures and prevents encryption.
func (r *tradeRound) rekey() {
	if r.IntN(8) != 0 {
		return
	}
	n, key := r.drawOpponent(), r.newKey()
	p := &market.AccountRekey{Account: n, Key: r.scheme.Public(key), Scheme: market.SchemeEd25519}
	if r.IntN(2) == 0 {
		p.Key = market.Key{0: byte(r.IntN(2)), 31: byte(r.oneOf(0, 0x80))}
	}
	if r.send(n, p, market.Signer{Role: market.RoleNewKey}) {
		r.keys[n] = key
	}
}

// playAccessBuyer buys an hour of access from an opponent. The buyer must pay at most --max. Without that flag, the
// limit is the posted price for the hour plus one day.
func playAccessBuyer(r *tradeRound) {
	const funds = 1_000_000
	buyer, device := r.newAccount(r.newKey(), funds), r.newDevice(r.newKey(), r.drawOpponent())
	topic := feed.ID(tradeChain, device, feed.Live)
	r.putTopic()
	posted, _ := r.state().Topic(topic)
	moves := r.movesLeft
	r.movesLeft, r.onSubmit = 0, func() { r.movesLeft, r.onSubmit = min(moves, r.IntN(4)), nil }
	r.allowMoves(r.putTopic, r.withdraw)
	a := Access{Buyer: Buyer{Portal: r.urls, Key: r.keys[buyer]}, Device: device, For: time.Hour, Most: r.oneOf(0, 0, 600)}
	r.start("buy access", a.Run)
	r.finish(0)
	g, _ := r.state().Grant(topic, buyer)
	paid, limit := funds-r.account(buyer).Balance-r.feesCharged*r.fee, float64(a.Most)
	if a.Most == 0 {
		limit = float64(posted.UnitPrice) * float64((msPerHour+dayMS)/max(1, posted.UnitMS))
	}
	r.check(r.feesCharged <= 1, "one purchase took %d transactions", r.feesCharged)
	r.check(float64(paid) <= limit, "paid %d for an hour at %+v", paid, posted)
	r.check(paid == 0 || g.End-g.Start >= msPerHour, "paid for an hour and got %d ms", g.End-g.Start)
}

// playBidder bids on the opponents' devices. The bidder must pay at most its bid for each device, and wait at most
// about a day.
func playBidder(r *tradeRound) {
	for range r.oneOf(1, 2, 6) {
		owner := r.drawOpponent()
		r.send(owner, &market.DeviceCheckIn{Device: r.newDevice(r.newKey(), owner), MinPrice: r.oneOf(1, 100)})
	}
	a := Auction{
		Devices: r.devices, Bid: r.oneOf(2, 100, 150), Bond: r.IntN(4) == 0, Term: time.Duration(r.IntN(2)) * time.Hour,
		Commit: time.Minute, Reveal: time.Minute + time.Second, Bids: filepath.Join(r.t.TempDir(), "bids"),
	}
	n := uint64(len(r.devices))
	funds := r.oneOf(1e6, n*(a.Bid+3*r.fee+1), 2*a.Bid+5*r.fee)
	buyer := r.newAccount(r.newKey(), funds)
	a.Portal, a.Key = r.urls, r.keys[buyer]
	r.allowMoves(r.checkIn, r.withdraw, r.openAuction, r.openAuction, r.placeOpponentBid, r.revealOrPayBids, r.deliverJunk)
	if r.IntN(2) == 0 {
		r.makeOpponentMoves()
	}
	begun, since := r.state().Now(), r.cluster.Ledger.LastEvent()
	restarts := r.oneOf(0, 0, 1)
	crashAfter := time.Duration(r.IntN(150_000)) * time.Millisecond
	if len(r.faults) > 0 { // do not restart the bidder, because a hostile portal could keep it from starting
		restarts = 0
	}
	r.noStreams = r.IntN(16) == 0
	r.start("buy auction", func(ctx context.Context) error {
		if restarts > 0 {
			first, cancel := context.WithTimeout(ctx, crashAfter)
			defer cancel()
			_ = a.Run(first)
			resumed := a
			resumed.Devices = nil
			return resumed.Run(ctx)
		}
		return a.Run(ctx)
	})
	r.finish(30 * time.Second)

	fines, _, _ := r.cluster.Ledger.Events(since, 1, func(e *ledger.Event) bool {
		return e.Type == ledger.BidForfeited && e.Account == buyer
	})
	r.check(len(fines) == 0, "a bid was fined: %+v", fines)
	r.check(r.feesCharged <= 4*n, "%d bids took %d transactions", n, r.feesCharged)
	locks := map[market.ID]uint64{}
	for _, p := range r.acceptedPayloads {
		if c, ok := p.(*market.BidCommit); ok {
			locks[c.Auction] = c.Lock
		}
	}
	agreed := r.feesCharged * r.fee
	for _, id := range r.auctions {
		x, _ := r.state().Auction(id)
		lock, placed := locks[id]
		r.check(x.Requester != buyer || placed || x.Winner == 0 && x.Phase == market.PhaseCancelled,
			"paid a deposit for an auction that was not worth a bid")
		if placed {
			r.coverage[fmt.Sprintf("bid: mode %v, ended %v, won: %v", x.Mode, x.Phase, x.Winner == buyer)]++
			r.check(lock <= a.Bid && x.Term >= uint64(a.Term.Milliseconds()), "locked %d in %+v", lock, x)
			end := x.RevealUntil + 3*uint64(x.PayMS)
			r.check(end <= begun+dayMS+msPerHour, "a bid was locked for %d hours", (end-begun)/msPerHour)
		}
		switch {
		case x.Winner == buyer && x.Phase == market.PhaseDelivered:
			agreed += a.Bid
		case x.Requester == buyer && x.Phase == market.PhaseCancelled && x.Winner == 0: // costs part of the deposit
			agreed += a.Bid
		}
	}
	lost := funds - r.account(buyer).Balance
	r.check(lost <= agreed, "the bidder lost %d and agreed to %d", lost, agreed)
}

// playAuctionedDevice runs an honest device on which the opponents open auctions. Each auction must earn the device's
// owner either the price or the compensation for reserving the device (the hold cost).
func playAuctionedDevice(r *tradeRound) {
	const funds, minPrice = 1000, 100
	key, owner := r.newKey(), r.newAccount(r.newKey(), funds+r.fee)
	device, own := r.newDevice(key, owner), r.newAccount(key, funds)
	r.send(owner, &market.DeviceCheckIn{Device: device, MinPrice: minPrice})
	reputation, ownerKey, withOwner := r.account(owner).Rep, r.keys[owner], r.IntN(2) == 0
	p := &deviceRunner{
		Device:       &Device{Key: key, Logger: loggerOrDiscard(nil), awardPollInterval: time.Minute},
		brokerClient: brokerClient{client: client.New(r.urls), device: device},
	}
	r.start("device", func(ctx context.Context) (err error) {
		if p.owner, err = p.client.Account(ctx, ownerKey); err != nil {
			return err
		}
		if !withOwner {
			p.owner = nil
		}
		go func() { _ = p.deliverKeys(ctx) }()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.moves = append(r.moves, r.openAuction, r.placeOpponentBid, r.revealOrPayBids)
		r.allowMoves(r.placeOpponentBid, r.rekey)
		return nil
	})
	r.finish(70 * time.Second)
	var due, sales uint64
	for _, id := range r.auctions {
		x, _ := r.state().Auction(id)
		r.coverage[fmt.Sprintf("own auction: kind %v, ended %v", x.Kind, x.Phase)]++
		r.check(x.Winner == 0 || x.Phase == market.PhaseDelivered, "a winner got no key, and blocked the device for free")
		if x.Winner != 0 {
			due, sales = due+max(x.Price, minPrice), sales+1
		} else {
			due += 1 + (x.RevealUntil-x.CommitUntil)/msPerHour
		}
	}
	r.check(r.feesCharged <= sales, "%d sales took %d transactions", sales, r.feesCharged)
	r.check(r.account(owner).Rep >= reputation, "the owner lost reputation")
	earned := r.account(owner).Balance + r.account(own).Balance + r.feesCharged*r.fee - 2*funds
	r.check(earned >= due, "the auctions earned %d instead of %d", earned, due)
}
