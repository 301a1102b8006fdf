// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"bytes"
	"slices"
	"sort"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// auction is a sealed-bid auction of a device, from its opening to the delivery of the access key.
type auction struct {
	id             market.ID
	deviceIndex    int
	owner          *account
	kind           market.AuctionKind
	mode           market.AuctionMode
	commitUntil    int64
	revealFrom     int64 // when the bidders start to reveal, in ms of wall clock
	revealUntil    int64
	payWindowMS    int64
	bids           []bid
	pendingReveals int // bids whose reveal has neither succeeded nor failed yet
	rankedBids     []int
	nextCandidate  int
	winnerDefaults bool     // the winner does not pay, and the runner-up pays instead
	buyer          *account // the sender of the batch request that opened the auction, or nil
	bidDelayMS     int64    // time from the opening to the bids, in ms
	// runnerUpDelayMS is the time in ms from the earliest end of the winner's payment window to the runner-up's payment.
	runnerUpDelayMS int64
}

type bid struct {
	bidder       *account
	amount       uint64
	lockedAmount uint64
	salt         market.Hash
	revealed     bool
	skipsReveal  bool // the bidder will not reveal this bid
}

const (
	stepAuctionOpen uint8 = iota
	stepCommit
	stepReveal
	stepClose
	stepPay
	stepForceDefault
	stepDeliverKey
)

// newAuction draws a device by popularity, reserves the device, and returns an auction for that device. It returns nil
// if it finds no device whose last auction is over.
func (g *Generator) newAuction() *auction {
	if len(g.devices) == 0 || !g.canPlanDeadlines() {
		return nil
	}
	d, old := 0, len(g.shard.devices)
	if old > 0 {
		d = g.shard.deviceZipf.Key(g.r.Uint64())
	}
	if extra := len(g.devices) - old; extra > 0 && g.uniform(len(g.devices)) < extra {
		d = old + g.uniform(extra) // devices registered during the run get a proportional share
	}
	now := g.clockMS()
	for i := 0; g.devices[d].busy || g.devices[d].freeAt > now || g.account(g.shard.users, g.devices[d].owner).busy; i++ {
		switch {
		case i == 256:
			return nil
		case i < 8:
			d = (d + 1) % len(g.devices)
		default: // the popular devices are taken, so try all devices round-robin
			g.nextDevice = (g.nextDevice + 1) % len(g.devices)
			d = g.nextDevice
		}
	}
	g.devices[d].busy = true
	return &auction{deviceIndex: d, owner: g.account(g.shard.users, g.devices[d].owner), kind: market.FirstPrice, mode: market.Full}
}

func (g *Generator) startAuction() bool {
	s := g.newAuction()
	switch {
	case s == nil:
		return false
	case g.chance(g.cfg.BondPermille):
		s.mode = market.Bond
	case g.chance(500):
		s.kind = market.SecondPrice
	}
	g.schedule(0, s, s.owner, stepAuctionOpen, 0)
	return true
}

// planDeadlines chooses the deadlines of an auction whose opening is about to be sent.
func (s *auction) planDeadlines(g *Generator) {
	// The bids are sent once the opening transaction has a result, and wait behind the bids of earlier auctions.
	g.unsentBids += g.cfg.Bidders
	s.commitUntil = g.clockMS() + g.measuredLatency.meanMicros/1000 + g.deliveryTimeMS(g.unsentBids)
	s.payWindowMS = g.windowMS()
	if g.hasTimetable() {
		s.commitUntil = g.clockMS() + g.windowMS()
	}
	s.revealFrom = g.auctionPacer.reserveTime(g, Auction, g.whenLedgerPasses(s.commitUntil))
	s.revealUntil = s.revealFrom + g.deliveryTimeMS(g.cfg.Bidders)
	if g.hasTimetable() {
		s.revealUntil += g.windowMS() / 2
	}
	if s.winnerDefaults { // the runner-up can pay only after ledger time has passed two deadlines
		slack := g.deliveryTimeMS(g.cfg.Bidders)
		// Add a margin, because the latency may rise during this long session.
		if s.runnerUpDelayMS = 2 * g.whenLedgerPasses(0); !g.cfg.isSteady() {
			s.runnerUpDelayMS += slack
		}
		s.payWindowMS = s.runnerUpDelayMS + slack
	} else if g.cfg.DefaultPermille == 0 { // no bidder defaults, so a long payment window delays no session
		s.payWindowMS *= 16
	}
}

func (s *auction) buildPayload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	switch step {
	case stepAuctionOpen:
		s.planDeadlines(g)
		p := &market.AuctionOpen{
			Device: g.devices[s.deviceIndex].id, Kind: s.kind, Mode: s.mode, Reserve: floorPrice, Term: g.cfg.accessTermMS(),
			CommitUntil: uint64(s.commitUntil), RevealUntil: uint64(s.revealUntil), PayMS: uint32(min(s.payWindowMS, 1<<31)),
		}
		if s.mode == market.Bond {
			p.Bond = bidBond
		}
		return p, nil
	case stepCommit:
		g.unsentBids--
		b := &s.bids[arg]
		return &market.BidCommit{
			Auction: s.id, Lock: b.lockedAmount,
			Commitment: market.BidCommitment(g.w.cluster.Chain, s.id, b.bidder.wallet.Account, b.amount, b.salt),
		}, nil
	case stepReveal:
		return &market.BidReveal{Auction: s.id, Amount: s.bids[arg].amount, Salt: s.bids[arg].salt}, nil
	case stepPay:
		return &market.AwardPay{Auction: s.id, Amount: s.bids[arg].amount}, nil
	case stepDeliverKey:
		key := deriveSalt(s.owner.wallet.Seed, s.id, 1<<40)
		sealed := make([]byte, 80)
		copy(sealed, key[:])
		return &market.KeyDeliver{Auction: s.id, SealedKey: sealed, KeyHash: key}, nil
	default:
		return &market.AuctionClose{Auction: s.id}, nil
	}
}

func (s *auction) onResult(g *Generator, j *job, code market.Code, result []byte) {
	now := g.clockMS()
	switch j.step {
	case stepAuctionOpen:
		accepted := code == market.OK && len(result) >= 18
		if accepted {
			s.id = market.ID(result[2:18])
		}
		s.onOpened(g, accepted)
	case stepCommit:
		if code == codeExpired {
			g.unsentBids--
		}
		if code != market.OK {
			s.onBidFinished(g)
			return
		}
		if s.mode == market.Full {
			g.confirmEvent(fullDepositPaid)
		}
		s.scheduleReveal(g, j.arg)
	case stepReveal:
		if code == market.ErrPhase && now < s.revealUntil && g.retry(j) {
			return
		}
		s.bids[j.arg].revealed = code == market.OK
		s.onBidFinished(g)
	case stepClose:
		if code == market.ErrPhase && now < s.revealUntil+g.ledgerLagMS() && g.retry(j) {
			return
		}
		s.onClosed(g, now)
	case stepPay:
		switch {
		case code == market.OK:
			if j.arg != s.rankedBids[0] {
				g.confirmEvent(winnerDefaulted)
			}
			g.schedule(0, s, s.owner, stepDeliverKey, 0)
		case (code == market.ErrPhase || code == market.ErrNotWinner) && g.retry(j):
		default:
			s.giveUp(g, now)
		}
	case stepForceDefault:
		s.schedulePayment(g, now)
	case stepDeliverKey:
		switch {
		case code == market.OK:
			g.stats.Delivered++
			s.releaseDevice(g, 0)
		case code == market.ErrPhase && g.retry(j):
		default:
			s.giveUp(g, now)
		}
	}
}

// onOpened handles the result of the opening transaction: it places the bids, or abandons a rejected auction.
func (s *auction) onOpened(g *Generator, accepted bool) {
	g.unsentBids -= g.cfg.Bidders
	if !accepted {
		g.auctionPacer.pendingSessions--
		s.releaseDevice(g, g.clockMS()+20*g.tickMS)
		g.stats.GivenUp++
		return
	}
	s.placeBids(g, g.clockMS())
}

// placeBids draws the bidders and schedules their bids. With a timetable (Config.Day), bids are sent shortly before the
// deadline, following a power law. Otherwise the load (open or closed loop) controls the send times, and the bids are
// simply queued.
func (s *auction) placeBids(g *Generator, now int64) {
	guard := 3*g.latencyMS() + 2*g.sendDelayMS + 20
	span := s.commitUntil - guard - now
	seen := make([]*account, 0, g.cfg.Bidders+1)
	seen = append(seen, s.owner)
	draw := func() int { return g.w.bidderZipf.Key(g.r.Uint64()) }
	bidsAlready := func(user int) bool { return slices.Contains(seen, g.account(g.shard.users, user)) }
	for i := range min(g.cfg.Bidders, g.shard.users.n-1) {
		acc := s.buyer
		if acc == nil || slices.Contains(seen, acc) {
			acc = g.account(g.shard.users, g.pickUser(draw, bidsAlready))
		}
		seen = append(seen, acc)
		b := bid{bidder: acc, amount: uint64(floorPrice + g.uniform(9*floorPrice)), salt: deriveSalt(acc.wallet.Seed, s.id, uint64(i)), skipsReveal: g.chance(g.cfg.UnrevealedPermille)}
		b.lockedAmount = b.amount + uint64(g.uniform(floorPrice))
		if s.mode == market.Bond {
			b.lockedAmount = bidBond
		}
		s.bids = append(s.bids, b)
		s.pendingReveals++
		g.unsentBids++
		due := int64(0)
		if s.bidDelayMS > 0 {
			due = now + s.bidDelayMS
		}
		if g.hasTimetable() && span > 0 {
			before := g.w.lateBidSampler.Before(g.r.Uint64(), time.Duration(span)*time.Millisecond)
			due = s.commitUntil - guard - before.Milliseconds()
		}
		g.scheduleBetween(due, s.commitUntil, s, acc, stepCommit, i)
	}
}

// scheduleReveal schedules a bid's reveal in the first part of the reveal window.
func (s *auction) scheduleReveal(g *Generator, i int) {
	if s.bids[i].skipsReveal {
		s.onBidFinished(g)
		return
	}
	spread := max((s.revealUntil-s.revealFrom-g.deliveryTimeMS(g.cfg.Bidders))/2, 0)
	if s.buyer != nil { // reveal at once, to leave time for the later auctions of the same batch
		spread = 0
	}
	g.scheduleBetween(s.revealFrom+int64(g.uniform(int(min(spread, 1<<30))+1)), s.revealUntil, s, s.bids[i].bidder,
		stepReveal, i)
}

// onBidFinished is called when a bid needs no further transaction. After the last bid, it ranks the revealed bids and
// schedules the auction's next step for the end of the reveal window.
func (s *auction) onBidFinished(g *Generator) {
	if s.pendingReveals--; s.pendingReveals > 0 {
		return
	}
	g.auctionPacer.pendingSessions--
	for i := range s.bids {
		if s.bids[i].revealed {
			s.rankedBids = append(s.rankedBids, i)
		}
	}
	sort.SliceStable(s.rankedBids, func(a, b int) bool {
		x, y := &s.bids[s.rankedBids[a]], &s.bids[s.rankedBids[b]]
		if x.amount != y.amount {
			return x.amount > y.amount
		}
		tx, ty := market.TieHash(s.id, x.bidder.wallet.Account), market.TieHash(s.id, y.bidder.wallet.Account)
		return bytes.Compare(tx[:], ty[:]) < 0
	})
	due := g.whenLedgerPasses(s.revealUntil)
	switch {
	case g.cfg.Explicit:
		g.schedule(due, s, s.owner, stepClose, 0)
	case len(s.rankedBids) == 0:
		s.releaseDevice(g, due)
	case s.mode == market.Full:
		g.schedule(due, s, s.owner, stepDeliverKey, 0)
	default:
		s.schedulePayment(g, due)
	}
}

// onClosed schedules the key delivery or the payment after an AuctionClose transaction.
func (s *auction) onClosed(g *Generator, now int64) {
	switch {
	case len(s.rankedBids) == 0:
		s.releaseDevice(g, now+g.ledgerLagMS())
	case s.mode == market.Full:
		g.schedule(0, s, s.owner, stepDeliverKey, 0)
	default:
		s.schedulePayment(g, now)
	}
}

// schedulePayment makes the next-ranked bidder either pay or miss its payment window. It is used only in bond mode, in
// which bidders lock only a bond and pay after winning. The argument "from" is an upper bound on the time at which that
// bidder's payment window opens.
func (s *auction) schedulePayment(g *Generator, from int64) {
	if s.winnerDefaults && len(s.rankedBids) > 1 && !g.cfg.Explicit {
		turn, runnerUp := s.revealUntil+s.payWindowMS, s.rankedBids[1]
		g.scheduleBetween(turn+s.runnerUpDelayMS, turn+s.payWindowMS, s, s.bids[runnerUp].bidder, stepPay, runnerUp)
		return
	}
	cascade, margin := g.cfg.param(market.Cascade), g.ledgerLagMS()
	if g.cfg.isSteady() {
		// The loop below adds the margin once per candidate, so shrink the margin to keep the last payment within its
		// window.
		margin /= 2 * int64(cascade)
	}
	for ; s.nextCandidate < len(s.rankedBids) && uint64(s.nextCandidate) < cascade; from += s.payWindowMS + margin {
		i := s.rankedBids[s.nextCandidate]
		s.nextCandidate++
		if s.winnerDefaults && s.nextCandidate > 1 || !s.winnerDefaults && !g.chance(g.cfg.DefaultPermille) {
			g.scheduleBetween(from, from+s.payWindowMS, s, s.bids[i].bidder, stepPay, i)
			return
		}
		if g.cfg.Explicit {
			g.schedule(from+s.payWindowMS+g.ledgerLagMS(), s, s.owner, stepForceDefault, 0)
			return
		}
	}
	s.releaseDevice(g, from+g.ledgerLagMS()) // no candidate pays
}

// giveUp abandons the auction. The ledger's expiry queue will end the auction, so the device becomes available again
// only much later.
func (s *auction) giveUp(g *Generator, now int64) {
	s.releaseDevice(g, now+3*s.payWindowMS+1000*g.tickMS)
}

// releaseDevice makes the device available for other auctions from the given time on.
func (s *auction) releaseDevice(g *Generator, at int64) {
	g.devices[s.deviceIndex].busy, g.devices[s.deviceIndex].freeAt = false, at
}
