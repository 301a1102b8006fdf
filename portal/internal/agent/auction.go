// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/workloads/market"
)

// Auction bids for the readings of devices, the same for each. The bids are sealed: they are sent as hashes first, and revealed when
// nobody can bid any more.
type Auction struct {
	Buyer
	// Devices to bid for, and those that a question like class=1&bbox=47.3,8.4,47.5,8.7 finds. Without any the program goes on with the
	// bids that it made before.
	Devices []market.ID
	Where   string
	// Bid is the price offered for each device. Most is what is locked for each until the auction is over, and hides the bid; at
	// least the bid.
	Bid, Most uint64
	// Term is for how long; 0 is the longest that the owner allows. Commit and Reveal are how long others may bid and reveal, in
	// auctions that do not run yet.
	Term, Commit, Reveal time.Duration
	// Bids is the file that keeps the bids until they are revealed.
	Bids string
}

// bidder is an Auction at work.
type bidder struct {
	*shopper
	want    *Auction
	bids    *bids
	reading errgroup.Group
}

// Run bids, reveals, takes the keys that were won, and reads until the access ends.
func (a *Auction) Run(ctx context.Context) error {
	s, err := a.begin(ctx)
	if err != nil {
		return err
	}
	b := &bidder{want: a, shopper: s}
	if b.bids, err = openBids(a.Bids); err == nil {
		err = errors.Join(b.run(ctx), b.bids.close())
	}
	return errors.Join(err, b.reading.Wait(), s.close())
}

func (b *bidder) run(ctx context.Context) error {
	devices, err := b.chosen(ctx)
	if err != nil {
		return err
	}
	for part := range slices.Chunk(devices, batch) {
		if err := b.enter(ctx, part); err != nil {
			return err
		}
	}
	for len(b.bids.list) > 0 {
		if err := b.follow(ctx); err != nil {
			return err
		}
	}
	return nil
}

// batch is how many auctions are opened at once; the ledger allows that many unless its administrators want fewer.
const batch = 256

// chosen returns the devices to bid for, ascending, as the ledger wants them.
func (b *bidder) chosen(ctx context.Context) ([]market.ID, error) {
	list := slices.Clone(b.want.Devices)
	if b.want.Where != "" {
		_, err := all(ctx, b.client, "/v1/devices?checkedIn=true&"+b.want.Where, func(d device) { list = append(list, market.ID(d.Device)) })
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, errors.New("no device for sale matches the filter")
		}
	}
	slices.SortFunc(list, func(x, y market.ID) int { return bytes.Compare(x[:], y[:]) })
	return slices.Compact(list), nil
}

// enter opens auctions on devices, and bids in all that take bids.
func (b *bidder) enter(ctx context.Context, devices []market.ID) error {
	var now status
	if err := ask(ctx, b.client, "/v1/status", &now); err != nil {
		return err
	}
	commit := now.Time + now.Behind + uint64(b.want.Commit.Milliseconds())
	r, err := b.account.Send(ctx, &market.AuctionBatchOpen{
		Kind: market.FirstPrice, Mode: market.Full, MaxPrice: b.want.Bid, Term: uint64(b.want.Term.Milliseconds()),
		CommitUntil: commit, RevealUntil: commit + uint64(b.want.Reveal.Milliseconds()), Devices: devices,
	})
	if err != nil {
		return err
	}
	codes, _ := r.Result["devices"].([]any)
	for i, d := range devices {
		var code market.Code
		title := ""
		if i < len(codes) {
			c, _ := codes[i].(map[string]any)
			n, _ := c["code"].(float64)
			code = market.Code(n)
			title, _ = c["title"].(string)
		}
		if code != market.OK && code != market.ErrAuctionLive {
			b.Logger.Warn("no bid", "device", fmt.Sprintf("%x", d), "reason", title)
			continue
		}
		if err := b.bid(ctx, d); err != nil {
			return err
		}
	}
	return nil
}

// bid commits to a bid in the auction that runs on a device.
func (b *bidder) bid(ctx context.Context, d market.ID) error {
	var found *auction
	_, err := all(ctx, b.client, fmt.Sprintf("/v1/auctions?phase=commit&device=%x", d), func(a auction) { found = &a })
	if err != nil {
		return err
	}
	if found == nil || found.Kind == "english" || found.Mode != "full" {
		b.Logger.Warn("bid skipped: another account's auction is running and does not accept sealed bids now", "device", fmt.Sprintf("%x", d))
		return nil
	}
	if _, ok := b.bids.of(market.ID(found.Auction)); ok {
		return nil
	}
	if err := b.bids.add(market.ID(found.Auction), d, b.want.Bid); err != nil {
		return err
	}
	x, _ := b.bids.of(market.ID(found.Auction))
	return b.commit(ctx, x)
}

// commit sends a bid that the ledger does not have. One that is refused is forgotten.
func (b *bidder) commit(ctx context.Context, x bid) error {
	_, err := b.account.Send(ctx, &market.BidCommit{
		Auction: market.ID(x.Auction), Lock: max(b.want.Most, x.Amount),
		Commitment: market.BidCommitment(b.chain, market.ID(x.Auction), b.account.Number, x.Amount, market.Hash(x.Salt)),
	})
	if problem := (*client.Problem)(nil); errors.As(err, &problem) {
		return errors.Join(err, b.bids.drop(market.ID(x.Auction)))
	}
	return err
}

// follow does what each auction asks for now, and then whenever one moves on. It returns when all are over, or some news may have been missed.
func (b *bidder) follow(ctx context.Context) error {
	var now status
	if err := ask(ctx, b.client, "/v1/status", &now); err != nil {
		return err
	}
	for _, x := range slices.Clone(b.bids.list) {
		if err := b.step(ctx, x); err != nil {
			return err
		}
	}
	if len(b.bids.list) == 0 {
		return nil
	}
	const news = "type=auctionRevealing,auctionAwarded,keyDelivered,keyWithheld,auctionCancelled,auctionFailed"
	for e, err := range b.client.Events(ctx, news, fmt.Sprint(now.Applied)) {
		if err != nil || e.Type == client.Resync {
			return err
		}
		object, err := ParseID(e.Object)
		if err != nil {
			return err
		}
		if x, ours := b.bids.of(object); ours {
			if err := b.step(ctx, x); err != nil {
				return err
			}
			if len(b.bids.list) == 0 {
				return nil
			}
		}
	}
	return nil
}

// step does what an auction asks of a bidder in its present phase.
func (b *bidder) step(ctx context.Context, x bid) error {
	log := b.Logger.With("device", fmt.Sprintf("%x", x.Device), "bid", x.Amount)
	var a auction
	if err := ask(ctx, b.client, fmt.Sprintf("/v1/auctions/%x", x.Auction), &a); err != nil && !absent(err) {
		return err
	}
	switch a.Phase {
	case "commit":
		err := ask(ctx, b.client, fmt.Sprintf("/v1/auctions/%x/bids/%d", x.Auction, b.account.Number), new(struct{}))
		if absent(err) { // this program was stopped before it could send the bid
			return b.commit(ctx, x)
		}
		return err
	case "reveal":
		_, err := b.account.Send(ctx, &market.BidReveal{Auction: market.ID(x.Auction), Amount: x.Amount, Salt: market.Hash(x.Salt)})
		if refused(err, market.ErrCommitment, market.ErrPhase) { // revealed before, or the auction is over by now
			return nil
		}
		if err == nil {
			log.Info("revealed")
		}
		return err
	case "awarded":
		if a.Winner == b.account.Number {
			log.Info("auction won; waiting for the owner's key", "price", a.Price)
			return nil
		}
		log.Info("lost", "price", a.Price)
	case "delivered":
		if a.Winner != b.account.Number {
			log.Info("lost", "price", a.Price)
			break
		}
		if err := b.take(ctx, market.ID(x.Device)); err != nil {
			return err
		}
	default:
		log.Info("the auction ended without a sale", "phase", a.Phase)
	}
	return b.bids.drop(market.ID(x.Auction))
}

// take opens the key that was won, and begins to read.
func (b *bidder) take(ctx context.Context, d market.ID) error {
	var g grant
	if err := ask(ctx, b.client, fmt.Sprintf("/v1/grants/%x/%d", d, b.account.Number), &g); err != nil {
		return err
	}
	_, at, err := find(ctx, b.client, d)
	if err != nil {
		return err
	}
	sealed, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(g.Sealed, "="))
	if err != nil {
		return err
	}
	key, err := seal.AccountSecret(b.Key)
	if err != nil {
		return err
	}
	secret, err := seal.Open(key, seal.Key(market.ID(g.Ref)), sealed)
	if err != nil {
		b.Logger.Error("the owner sent an invalid key", "device", fmt.Sprintf("%x", d), "error", err)
		return nil
	}
	b.reading.Go(func() error { return b.read(ctx, d, b.bought(d, at, secret, g.End)) })
	return nil
}
