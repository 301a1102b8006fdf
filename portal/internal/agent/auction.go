// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Auction is an agent that bids for the readings of devices, with the same amount for each device. The bids are sealed:
// their hashes are committed first, and the amounts are revealed after bidding has closed.
type Auction struct {
	Buyer
	// Devices lists the devices to bid for. The field Where adds the devices that match a query, such as
	// class=1&bbox=47.3,8.4,47.5,8.7. If both are empty, Run only resumes the stored bids.
	Devices []market.ID
	Where   string
	// Bid is the price offered for each device. The field Most is the amount locked for each device until its auction
	// ends; locking more than Bid hides the actual bid. If Most is lower than Bid, Bid is locked.
	Bid, Most uint64
	// Term is the minimum duration of access; 0 means the full duration that the owner offers. Commit and Reveal are the
	// durations of the two phases of a new auction. Both are raised to the minimum that the owner and the ledger require.
	Term, Commit, Reveal time.Duration
	// Bond, if true, opens new auctions in bond mode: bidders lock the reserve price as a bond and the winner pays
	// afterwards. A winner who does not pay in time forfeits the bond, and the win passes to the next bidder.
	Bond bool
	// Bids is the file that stores the pending bids.
	Bids string
	// OnBid, if set, is called when a bid is placed, skipped or revealed, and when its outcome is known.
	OnBid func(BidUpdate)
}

// BidUpdate is a change in the state of a bid.
type BidUpdate struct {
	// Event is "placed", "skipped", "revealed", "won", "lost", "unrevealed", "defaulted" or "unsold".
	Event  string `json:"event"`
	Device string `json:"device"`
	// The following fields are set for the event "placed". They hold the auction's terms and, if this account opened the
	// auction, the deposit.
	TermMS  uint64 `json:"termMs,string,omitempty"`
	Reserve uint64 `json:"reserve,string,omitempty"`
	Deposit uint64 `json:"deposit,string,omitempty"`
	// Bond is the amount locked in a bond-mode auction.
	Bond uint64 `json:"bond,string,omitempty"`
	// Price is the winning price, Fine the penalty for an unrevealed or unpaid bid, and Reason the cause of a skip.
	Price  uint64 `json:"price,string,omitempty"`
	Fine   uint64 `json:"fine,string,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// bidder is the state of a running Auction.
type bidder struct {
	*buyerSession
	config  *Auction
	bids    *bidStore
	readers errgroup.Group
	rules   auctionRules
	// skipErrors holds the errors that occurred before a bid was sent, and bidErrors holds those that occurred later. An
	// error in one bid never stops the other bids.
	skipErrors, bidErrors []error
	// uncollectedWins is the set of won auctions whose access key could not be fetched. Their bids stay in the file for
	// the next run.
	uncollectedWins map[id]bool
	// handledStages holds the last completed stage of each auction, so that a repeated event does not cost another fee.
	handledStages map[id]auctionStage
	// freeFunds is the part of the balance that is not reserved for any bid.
	freeFunds               uint64
	startedAt, bidsPolledAt time.Time
}

type auctionStage struct {
	phase          string
	winnerPosition uint8
}

// bidPollInterval is how often all pending bids are polled. Events alone are not enough: placing other bids may take a
// long time, and a portal limits the number of event streams per address.
const bidPollInterval = 15 * time.Second

func (b *bidder) notifyBid(device id, u BidUpdate) {
	if u.Device = fmt.Sprintf("%x", device); b.config.OnBid != nil {
		b.config.OnBid(u)
	}
}

func (b *bidder) skipDevice(device market.ID, err error) {
	b.Logger.Warn("no bid", "device", fmt.Sprintf("%x", device), "reason", err)
	b.notifyBid(id(device), BidUpdate{Event: "skipped", Reason: err.Error()})
	b.skipErrors = append(b.skipErrors, fmt.Errorf("no bid on %x: %w", device, err))
}

func (b *bidder) recordBidError(device id, err error) {
	failure := fmt.Errorf("bid on %x: %w", device, err)
	if !slices.ContainsFunc(b.bidErrors, func(old error) bool { return old.Error() == failure.Error() }) {
		b.Logger.Error("a bid failed", "device", fmt.Sprintf("%x", device), "error", err)
		b.bidErrors = append(b.bidErrors, failure)
	}
}

// Run places and reveals the bids, fetches the access keys of the won auctions, and reads until the access expires.
func (a *Auction) Run(ctx context.Context) error {
	s, err := a.openSession(ctx)
	if err != nil {
		return err
	}
	b := &bidder{
		config: a, buyerSession: s, uncollectedWins: map[id]bool{}, handledStages: map[id]auctionStage{}, startedAt: time.Now(),
	}
	if b.bids, err = openBids(a.Bids); err == nil {
		err = errors.Join(b.run(ctx), b.bids.close())
	}
	return errors.Join(err, b.readers.Wait(), s.close())
}

func (b *bidder) run(ctx context.Context) error {
	if err := b.loadRules(ctx); err != nil {
		return err
	}
	devices, err := b.selectDevices(ctx)
	if err == nil && len(devices) == 0 && !b.hasPendingBids() {
		b.Logger.Warn("no pending bids to resume; check --key and --bids, or name a device to bid for", "file", b.config.Bids)
	}
	if err := b.loadFunds(ctx); err != nil {
		return err
	}
	for part := range slices.Chunk(devices, maxAuctionsPerBatch) {
		err = errors.Join(err, b.placeBids(ctx, part))
	}
	if len(devices) > 0 && len(b.skipErrors) == len(devices) {
		err = errors.Join(err, b.skipErrors[0])
	}
	if err != nil && b.hasPendingBids() {
		b.Logger.Error("continuing with the pending bids only", "error", err)
	}
	for b.hasPendingBids() {
		if err := b.followAuctions(ctx); err != nil {
			return err
		}
	}
	return errors.Join(err, errors.Join(b.bidErrors...))
}

// maxAuctionsPerBatch is the number of auctions opened per transaction. It is the ledger's limit, unless the
// administrators have lowered that limit.
const maxAuctionsPerBatch = 256

// selectDevices returns the devices to bid for, in the ascending order that the ledger requires.
func (b *bidder) selectDevices(ctx context.Context) ([]market.ID, error) {
	list := slices.Clone(b.config.Devices)
	if b.config.Where != "" {
		if b.hasPendingBids() {
			var cancel func()
			ctx, cancel = context.WithTimeoutCause(ctx, bidPollInterval, errors.New("the portal did not list the devices"))
			defer cancel()
		}
		_, err := forEachItem(ctx, b.client, "/v1/devices?checkedIn=true&"+b.config.Where, func(d device) { list = append(list, market.ID(d.Device)) })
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

// placeBids checks each planned bid, opens the missing auctions, and places the bids.
func (b *bidder) placeBids(ctx context.Context, devices []market.ID) error {
	byWindow := make(map[uint64][]bidPlan) // one owner's long bidding time must not delay other auctions
	for _, d := range devices {
		b.pollBidsIfDue(ctx)
		switch p, err := b.planBid(ctx, d); {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			b.skipDevice(d, err)
		case !p.bidExists:
			byWindow[p.biddingWindowMS] = append(byWindow[p.biddingWindowMS], p)
		}
	}
	for _, window := range slices.Sorted(maps.Keys(byWindow)) {
		for _, plans := range b.groupByRequest(byWindow[window]) {
			if b.pollBidsIfDue(ctx); window != 0 {
				b.openAuctions(ctx, window, plans)
			}
			for _, p := range plans {
				if err := b.placeBid(ctx, p); err != nil {
					b.recordBidError(id(p.device), err)
				}
				b.pollBidsIfDue(ctx)
			}
		}
	}
	return nil
}

// groupByRequest groups plans by term and bond, because all auctions that one request opens share these values.
func (b *bidder) groupByRequest(plans []bidPlan) (groups [][]bidPlan) {
	for _, p := range plans {
		i := slices.IndexFunc(groups, func(g []bidPlan) bool {
			return g[0].accessDurationMS == p.accessDurationMS && (!b.config.Bond || g[0].reservePrice == p.reservePrice)
		})
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], p)
	}
	return groups
}

// openAuctions opens an auction for each plan, with the given bidding time (window) in ms. It records failures in the
// plans.
func (b *bidder) openAuctions(ctx context.Context, window uint64, plans []bidPlan) {
	if window > uint64(b.config.Commit.Milliseconds()) {
		b.Logger.Warn("--commit is raised to "+formatPeriod(window)+" to cover the owner's minimum", "devices", len(plans))
	}
	if b.revealWindowMS() > uint64(b.config.Reveal.Milliseconds()) {
		b.Logger.Warn("--reveal is raised to the ledger's minimum of " + formatPeriod(b.revealWindowMS()))
	}
	// The request specifies the duration of access (Term). Otherwise an owner could shorten that duration just before the
	// request executes. The auction would then not be worth a bid, and the owner would keep the deposit.
	request := &market.AuctionBatchOpen{Kind: market.FirstPrice, Mode: market.Full, Term: plans[0].accessDurationMS}
	if b.config.Bond {
		request.Mode, request.Bond, request.PayMS = market.Bond, plans[0].reservePrice, b.paymentWindowMS()
	}
	for _, p := range plans {
		request.MaxPrice = max(request.MaxPrice, p.reservePrice) // not the bid, because the request is public
		request.Devices = append(request.Devices, p.device)
	}
	var now status
	var r *client.Receipt
	err := getWithRetry(ctx, b.client, "/v1/status", &now)
	if err == nil {
		request.CommitUntil = now.currentTime() + window
		request.RevealUntil = request.CommitUntil + b.revealWindowMS()
		r, err = b.account.Send(ctx, request)
	}
	for i := range plans {
		if plans[i].openErr = err; err == nil {
			plans[i].openErr = batchError(r, i)
		}
	}
}

// batchError returns the reason why a batch request failed to open an auction for its i-th device, or nil if that
// device now has a running auction, whether new or not.
func batchError(r *client.Receipt, i int) error {
	var result map[string]any
	if codes, _ := r.Result["devices"].([]any); i < len(codes) {
		result, _ = codes[i].(map[string]any)
	}
	if n, _ := result["code"].(float64); market.Code(n) != market.OK && market.Code(n) != market.ErrAuctionLive {
		return fmt.Errorf("%v", result["title"])
	}
	return nil
}

// fetchLiveAuction returns a device's running auction; Phase is empty if none is running. It reads individual ledger
// records instead of the list of auctions, because lists have no proofs.
func fetchLiveAuction(ctx context.Context, c *client.Client, device market.ID) (a auction, applied uint64, err error) {
	var d struct {
		LiveAuction id
		Applied     uint64 `json:",string"`
	}
	if err = getWithRetry(ctx, c, fmt.Sprintf("/v1/devices/%x", device), &d); err == nil && d.LiveAuction != (id{}) {
		err = getWithRetry(ctx, c, fmt.Sprintf("/v1/auctions/%x", d.LiveAuction), &a)
	}
	return a, d.Applied, err
}

// placeBid commits to a bid in the auction that is running for a device. That auction's terms may differ from the plan.
func (b *bidder) placeBid(ctx context.Context, p bidPlan) error {
	a, _, err := fetchLiveAuction(ctx, b.client, p.device)
	if err != nil {
		return err
	}
	b.freeFunds += p.budget
	if err = cmp.Or(b.checkAuction(&a, p.accessDurationMS), b.checkAuctionDuration(&a)); err == nil {
		_, err = b.reserveFunds(&a, 0)
	}
	if err != nil {
		b.skipDevice(p.device, cmp.Or(p.openErr, err))
		return nil
	}
	if err := b.bids.add(market.ID(a.Auction), p.device, b.config.Bid); err != nil {
		return errors.Join(err, b.bids.drop(market.ID(a.Auction)))
	}
	x, _ := b.bids.find(market.ID(a.Auction))
	if err := b.commit(ctx, x, &a); err != nil {
		return err
	}
	u := BidUpdate{Event: "placed", TermMS: a.Term, Reserve: a.Reserve}
	text := fmt.Sprintf("bid %d tokens for %s of access", x.Amount, formatPeriod(a.Term))
	if a.Mode == bondMode {
		u.Bond = a.Bond
		text += fmt.Sprintf("; the bond of %d is forfeited unless this command is running to pay for a win", a.Bond)
	}
	if a.Requester == b.account.Number && a.Deposit != 0 {
		u.Deposit = a.Deposit
		text += fmt.Sprintf("; the opening deposit of %d is refunded, up to the bid, if the bid is revealed", a.Deposit)
	}
	b.Logger.Info(text, "device", fmt.Sprintf("%x", p.device), "reserve", a.Reserve)
	b.notifyBid(x.Device, u)
	return nil
}

// commit sends the commitment for a bid that is not in the ledger yet. It deletes the bid if the ledger rejects it.
func (b *bidder) commit(ctx context.Context, x bid, a *auction) error {
	lock := max(b.config.Most, x.Amount)
	if a.Mode == bondMode {
		lock = a.Bond
	}
	sealed := market.BidCommitment(b.chainID, market.ID(x.Auction), b.account.Number, x.Amount, market.Hash(x.Salt))
	_, err := b.account.Send(ctx, &market.BidCommit{Auction: market.ID(x.Auction), Lock: lock, Commitment: sealed})
	if err != nil { // Check whether the ledger already has this commitment. An interrupted run may have sent it first.
		var mine struct{ Commitment hash }
		path := fmt.Sprintf("/v1/auctions/%x/bids/%d", x.Auction, b.account.Number)
		if err := getWithRetry(ctx, b.client, path, &mine); err != nil && !isNotFound(err) {
			return err
		}
		if mine.Commitment == hash(sealed) {
			err = nil
		}
	}
	if problem := (*client.Problem)(nil); errors.As(err, &problem) {
		return errors.Join(err, b.bids.drop(market.ID(x.Auction)))
	}
	if err != nil {
		return err
	}
	return b.bids.setFine(x.Auction, b.rules.fine(lock))
}

// advance performs the action that a bid needs in the current phase of its auction, and records any error. The bid
// stays in the file until its auction has closed.
func (b *bidder) advance(ctx context.Context, x bid) {
	if b.uncollectedWins[x.Auction] {
		return
	}
	var a auction
	err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/auctions/%x", x.Auction), &a)
	stage := auctionStage{a.Phase, a.Position}
	if last, ok := b.handledStages[x.Auction]; ok && last == stage {
		return
	}
	if err == nil || isNotFound(err) {
		err = b.actOnPhase(ctx, x, a)
	}
	if err == nil || errors.Is(err, errUnpaid) {
		b.handledStages[x.Auction] = stage
	}
	if err != nil && ctx.Err() == nil {
		b.recordBidError(x.Device, err)
	}
}

func (b *bidder) pollBids(ctx context.Context) {
	for _, x := range slices.Clone(b.bids.list) {
		b.advance(ctx, x)
	}
	b.bidsPolledAt = time.Now()
}

func (b *bidder) pollBidsIfDue(ctx context.Context) {
	if time.Since(b.bidsPolledAt) >= bidPollInterval {
		b.pollBids(ctx)
	}
}

// hasPendingBids reports whether any bid is still waiting for its auction to proceed.
func (b *bidder) hasPendingBids() bool { return len(b.bids.list) > len(b.uncollectedWins) }

// followAuctions advances all pending bids, and then advances each bid whenever its auction changes phase. It returns
// when all auctions have ended or when events may have been missed.
func (b *bidder) followAuctions(ctx context.Context) error {
	var now status
	if err := getWithRetry(ctx, b.client, "/v1/status", &now); err != nil {
		return err
	}
	if b.pollBids(ctx); !b.hasPendingBids() {
		return nil
	}
	const eventFilter = "type=auctionRevealing,paymentDue,auctionAwarded,keyDelivered,keyWithheld,auctionCancelled,auctionFailed"
	streamCtx, cancel := context.WithTimeout(ctx, bidPollInterval)
	defer cancel()
	for e, err := range b.client.Events(streamCtx, eventFilter, fmt.Sprint(now.Applied)) {
		if streamCtx.Err() != nil || e.Type == client.Resync {
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
		object, _ := ParseID(e.Object) // a malformed event matches no bid
		if x, ours := b.bids.find(object); ours {
			b.advance(ctx, x)
			if !b.hasPendingBids() {
				return nil
			}
		}
	}
	return nil
}

// actOnPhase performs the bidder's action for the current phase of an auction.
func (b *bidder) actOnPhase(ctx context.Context, x bid, a auction) error {
	log := b.Logger.With("device", fmt.Sprintf("%x", x.Device), "bid", x.Amount)
	if a.Phase == "" { // the auction is pruned, but a winner still has its grant
		var g grant
		err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/grants/%x/%d", x.Device, b.account.Number), &g)
		if err != nil && !isNotFound(err) {
			return err
		}
		if g.Ref == x.Auction {
			a.Phase, a.Winner = "delivered", b.account.Number
		}
	}
	if a.Phase != "commit" && a.Phase != "reveal" {
		missed, err := b.missedReveal(ctx, x, &a)
		if err != nil {
			return err
		}
		if missed {
			if x.Fine != 0 { // bid files from older releases do not store the fine
				log = log.With("fine", x.Fine)
			}
			log.Warn(fmt.Sprintf("the bid was not revealed in time: the fine is %g %% of the lock, and the rest is refunded; "+
				"keep this command running and the portal reachable until the reveal", float64(b.rules.fineBps)/100))
			b.notifyBid(x.Device, BidUpdate{Event: "unrevealed", Fine: x.Fine})
			return b.bids.drop(market.ID(x.Auction))
		}
	}
	if over, err := b.checkBondForfeited(ctx, x, &a); over || err != nil {
		return err
	}
	switch a.Phase {
	case "pay":
		return b.payWinningBid(ctx, x, &a)
	case "commit":
		err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/auctions/%x/bids/%d", x.Auction, b.account.Number), new(struct{}))
		if isNotFound(err) { // this program was stopped before it could send the bid
			return b.commit(ctx, x, &a)
		}
		return err
	case "reveal":
		// An earlier run may have revealed the bid. Check that first, because a second reveal would cost a fee.
		if x.Fine == 0 {
			var mine struct{ State string }
			err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/auctions/%x/bids/%d", x.Auction, b.account.Number), &mine)
			if isNotFound(err) || mine.State == "revealed" {
				return nil
			}
		}
		_, err := b.account.Send(ctx, &market.BidReveal{Auction: market.ID(x.Auction), Amount: x.Amount, Salt: market.Hash(x.Salt)})
		switch {
		case err == nil:
			log.Info("revealed")
			b.notifyBid(x.Device, BidUpdate{Event: "revealed"})
		case rejectedWith(err, market.ErrPhase): // the auction is over by now
			return nil
		case !rejectedWith(err, market.ErrCommitment): // ErrCommitment means that the bid was already revealed
			return err
		}
		return b.bids.setFine(x.Auction, 0)
	case "awarded":
		if a.Winner == b.account.Number {
			log.Info("auction won; waiting for the owner's key", "price", a.Price)
			b.notifyBid(x.Device, BidUpdate{Event: "won", Price: a.Price})
			return nil
		}
		log.Info("lost", "price", a.Price)
		b.notifyBid(x.Device, BidUpdate{Event: "lost", Price: a.Price})
	case "delivered":
		if a.Winner != b.account.Number {
			log.Info("lost", "price", a.Price)
			b.notifyBid(x.Device, BidUpdate{Event: "lost", Price: a.Price})
			break
		}
		if err := b.collectKey(ctx, market.ID(x.Device)); err != nil {
			b.uncollectedWins[x.Auction] = true
			return err
		}
	default:
		log.Info("the auction ended without a sale", "phase", a.Phase)
		b.notifyBid(x.Device, BidUpdate{Event: "unsold"})
	}
	return b.bids.drop(market.ID(x.Auction))
}

// collectKey decrypts the access key of a won auction and starts reading.
func (b *bidder) collectKey(ctx context.Context, d market.ID) error {
	var g grant
	if err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/grants/%x/%d", d, b.account.Number), &g); err != nil {
		return err
	}
	access, err := b.openGrant(ctx, d, g)
	if errors.Is(err, errInvalidAuctionKey) {
		b.Logger.Error("the owner sent an invalid key", "device", fmt.Sprintf("%x", d), "error", err)
		return nil
	}
	if err != nil {
		return err
	}
	b.readers.Go(func() error { return b.announceAndSave(ctx, d, access) })
	return nil
}
