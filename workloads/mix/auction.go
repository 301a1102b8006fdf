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
	id          market.ID
	device      int
	owner       *account
	kind        market.AuctionKind
	mode        market.AuctionMode
	commitUntil int64
	revealFrom  int64 // wall clock
	revealUntil int64
	payMS       int64
	bids        []bid
	revealing   int // reveals that are not decided yet
	candidates  []int
	position    int
	defaults    bool     // the winner does not pay, and the runner-up does
	buyer       *account // whose batch request opened the auction, if any
	bidDelay    int64    // from the opening to the bids
	// runnerUpDelay is the time from the earliest default to the runner-up's payment.
	runnerUpDelay int64
}

type bid struct {
	acc      *account
	amount   uint64
	lock     uint64
	salt     market.Hash
	revealed bool
	hidden   bool // will not be revealed
}

const (
	stepAuctionOpen uint8 = iota
	stepCommit
	stepReveal
	stepClose
	stepPay
	stepForceDefault
	stepKey
)

// newAuction reserves a popular device whose last auction is over. It returns nil if it finds none.
func (g *Generator) newAuction() *auction {
	if len(g.devices) == 0 || !g.canPlan() {
		return nil
	}
	d, old := 0, len(g.c.devices)
	if old > 0 {
		d = g.c.popular.Key(g.r.Uint64())
	}
	if extra := len(g.devices) - old; extra > 0 && g.uniform(len(g.devices)) < extra {
		d = old + g.uniform(extra) // devices registered during the run get a proportional share
	}
	now := g.clock()
	for i := 0; g.devices[d].busy || g.devices[d].free > now || g.account(g.c.users, g.devices[d].owner).busy; i++ {
		switch {
		case i == 256:
			return nil
		case i < 8:
			d = (d + 1) % len(g.devices)
		default: // the popular devices are taken, and the others take turns
			g.nextDevice = (g.nextDevice + 1) % len(g.devices)
			d = g.nextDevice
		}
	}
	g.devices[d].busy = true
	return &auction{device: d, owner: g.account(g.c.users, g.devices[d].owner), kind: market.FirstPrice, mode: market.Full}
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
	g.after(0, s, s.owner, stepAuctionOpen, 0)
	return true
}

// plan chooses the deadlines of an auction whose opening is about to be sent.
func (s *auction) plan(g *Generator) {
	// The bids follow the answer to the opening, and queue behind those of earlier auctions.
	g.unsentBids += g.cfg.Bidders
	s.commitUntil = g.clock() + g.measured.mean/1000 + g.allowance(g.unsentBids)
	s.payMS = g.window()
	if g.planned() {
		s.commitUntil = g.clock() + g.window()
	}
	s.revealFrom = g.auctions.book(g, Auction, g.reached(s.commitUntil))
	s.revealUntil = s.revealFrom + g.allowance(g.cfg.Bidders)
	if g.planned() {
		s.revealUntil += g.window() / 2
	}
	if s.defaults { // the runner-up's window opens after two waits for ledger time
		slack := g.allowance(g.cfg.Bidders)
		if s.runnerUpDelay = 2 * g.reached(0); !g.cfg.steady() { // the latency may rise during so long a session
			s.runnerUpDelay += slack
		}
		s.payMS = s.runnerUpDelay + slack
	} else if g.cfg.DefaultPermille == 0 { // no session waits for the end of this window
		s.payMS *= 16
	}
}

func (s *auction) payload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	switch step {
	case stepAuctionOpen:
		s.plan(g)
		p := &market.AuctionOpen{
			Device: g.devices[s.device].id, Kind: s.kind, Mode: s.mode, Reserve: floorPrice, Term: g.cfg.term(),
			CommitUntil: uint64(s.commitUntil), RevealUntil: uint64(s.revealUntil), PayMS: uint32(min(s.payMS, 1<<31)),
		}
		if s.mode == market.Bond {
			p.Bond = bond
		}
		return p, nil
	case stepCommit:
		g.unsentBids--
		b := &s.bids[arg]
		return &market.BidCommit{
			Auction: s.id, Lock: b.lock,
			Commitment: market.BidCommitment(g.w.cluster.Chain, s.id, b.acc.w.Account, b.amount, b.salt),
		}, nil
	case stepReveal:
		return &market.BidReveal{Auction: s.id, Amount: s.bids[arg].amount, Salt: s.bids[arg].salt}, nil
	case stepPay:
		return &market.AwardPay{Auction: s.id, Amount: s.bids[arg].amount}, nil
	case stepKey:
		key := salt(s.owner.w.Seed, s.id, 1<<40)
		sealed := make([]byte, 80)
		copy(sealed, key[:])
		return &market.KeyDeliver{Auction: s.id, SealedKey: sealed, KeyHash: key}, nil
	default:
		return &market.AuctionClose{Auction: s.id}, nil
	}
}

func (s *auction) result(g *Generator, j *job, code market.Code, result []byte) {
	now := g.clock()
	switch j.step {
	case stepAuctionOpen:
		accepted := code == market.OK && len(result) >= 18
		if accepted {
			s.id = market.ID(result[2:18])
		}
		s.opened(g, accepted)
	case stepCommit:
		if code == expired {
			g.unsentBids--
		}
		if code != market.OK {
			s.revealDone(g)
			return
		}
		if s.mode == market.Full {
			g.confirm(fullDeposit)
		}
		s.scheduleReveal(g, j.arg)
	case stepReveal:
		if code == market.ErrPhase && now < s.revealUntil && g.retry(j) {
			return
		}
		s.bids[j.arg].revealed = code == market.OK
		s.revealDone(g)
	case stepClose:
		if code == market.ErrPhase && now < s.revealUntil+g.lag() && g.retry(j) {
			return
		}
		s.closed(g, now)
	case stepPay:
		switch {
		case code == market.OK:
			if j.arg != s.candidates[0] {
				g.confirm(winnerDefaulted)
			}
			g.after(0, s, s.owner, stepKey, 0)
		case (code == market.ErrPhase || code == market.ErrNotWinner) && g.retry(j):
		default:
			s.giveUp(g, now)
		}
	case stepForceDefault:
		s.pay(g, now)
	case stepKey:
		switch {
		case code == market.OK:
			g.stats.Delivered++
			s.end(g, 0)
		case code == market.ErrPhase && g.retry(j):
		default:
			s.giveUp(g, now)
		}
	}
}

// opened continues after the result of the opening.
func (s *auction) opened(g *Generator, accepted bool) {
	g.unsentBids -= g.cfg.Bidders
	if !accepted {
		g.auctions.pending--
		s.end(g, g.clock()+20*g.tick)
		g.stats.GivenUp++
		return
	}
	s.placeBids(g, g.clock())
}

// placeBids draws the bidders. Under a timetable they bid late, by the power law; other loads decide by themselves
// when transactions are sent, and the bids are next.
func (s *auction) placeBids(g *Generator, now int64) {
	guard := 3*g.latency() + 2*g.late + 20
	span := s.commitUntil - guard - now
	seen := make([]*account, 0, g.cfg.Bidders+1)
	seen = append(seen, s.owner)
	draw := func() int { return g.w.bidder.Key(g.r.Uint64()) }
	bidsAlready := func(user int) bool { return slices.Contains(seen, g.account(g.c.users, user)) }
	for i := range min(g.cfg.Bidders, g.c.users.n-1) {
		acc := s.buyer
		if acc == nil || slices.Contains(seen, acc) {
			acc = g.account(g.c.users, g.pickUser(draw, bidsAlready))
		}
		seen = append(seen, acc)
		b := bid{acc: acc, amount: uint64(floorPrice + g.uniform(9*floorPrice)), salt: salt(acc.w.Seed, s.id, uint64(i)), hidden: g.chance(g.cfg.UnrevealedPermille)}
		b.lock = b.amount + uint64(g.uniform(floorPrice))
		if s.mode == market.Bond {
			b.lock = bond
		}
		s.bids = append(s.bids, b)
		s.revealing++
		g.unsentBids++
		due := int64(0)
		if s.bidDelay > 0 {
			due = now + s.bidDelay
		}
		if g.planned() && span > 0 {
			before := g.w.sniper.Before(g.r.Uint64(), time.Duration(span)*time.Millisecond)
			due = s.commitUntil - guard - before.Milliseconds()
		}
		g.between(due, s.commitUntil, s, acc, stepCommit, i)
	}
}

// scheduleReveal schedules a bid's reveal in the first part of the reveal window.
func (s *auction) scheduleReveal(g *Generator, i int) {
	if s.bids[i].hidden {
		s.revealDone(g)
		return
	}
	spread := max((s.revealUntil-s.revealFrom-g.allowance(g.cfg.Bidders))/2, 0)
	if s.buyer != nil { // the rest of the window is for the later lots
		spread = 0
	}
	g.between(s.revealFrom+int64(g.uniform(int(min(spread, 1<<30))+1)), s.revealUntil, s, s.bids[i].acc, stepReveal, i)
}

// revealDone counts the bids that need no further step; after the last one the auction waits for its end.
func (s *auction) revealDone(g *Generator) {
	if s.revealing--; s.revealing > 0 {
		return
	}
	g.auctions.pending--
	for i := range s.bids {
		if s.bids[i].revealed {
			s.candidates = append(s.candidates, i)
		}
	}
	sort.SliceStable(s.candidates, func(a, b int) bool {
		x, y := &s.bids[s.candidates[a]], &s.bids[s.candidates[b]]
		if x.amount != y.amount {
			return x.amount > y.amount
		}
		tx, ty := market.TieHash(s.id, x.acc.w.Account), market.TieHash(s.id, y.acc.w.Account)
		return bytes.Compare(tx[:], ty[:]) < 0
	})
	due := g.reached(s.revealUntil)
	switch {
	case g.cfg.Explicit:
		g.after(due, s, s.owner, stepClose, 0)
	case len(s.candidates) == 0:
		s.end(g, due)
	case s.mode == market.Full:
		g.after(due, s, s.owner, stepKey, 0)
	default:
		s.pay(g, due)
	}
}

// closed continues after an explicit close.
func (s *auction) closed(g *Generator, now int64) {
	switch {
	case len(s.candidates) == 0:
		s.end(g, now+g.lag())
	case s.mode == market.Full:
		g.after(0, s, s.owner, stepKey, 0)
	default:
		s.pay(g, now)
	}
}

// pay makes the next candidate of a bond auction pay or default. from is the latest time at which the candidate's
// payment window opens.
func (s *auction) pay(g *Generator, from int64) {
	if s.defaults && len(s.candidates) > 1 && !g.cfg.Explicit {
		turn, runnerUp := s.revealUntil+s.payMS, s.candidates[1]
		g.between(turn+s.runnerUpDelay, turn+s.payMS, s, s.bids[runnerUp].acc, stepPay, runnerUp)
		return
	}
	cascade, margin := g.cfg.param(market.Cascade), g.lag()
	if g.cfg.steady() { // the margins add up, and must stay within the last candidate's window
		margin /= 2 * int64(cascade)
	}
	for ; s.position < len(s.candidates) && uint64(s.position) < cascade; from += s.payMS + margin {
		i := s.candidates[s.position]
		s.position++
		if s.defaults && s.position > 1 || !s.defaults && !g.chance(g.cfg.DefaultPermille) {
			g.between(from, from+s.payMS, s, s.bids[i].acc, stepPay, i)
			return
		}
		if g.cfg.Explicit {
			g.after(from+s.payMS+g.lag(), s, s.owner, stepForceDefault, 0)
			return
		}
	}
	s.end(g, from+g.lag()) // no candidate pays
}

// giveUp leaves the rest of the auction to the ledger's queue.
func (s *auction) giveUp(g *Generator, now int64) {
	s.end(g, now+3*s.payMS+1000*g.tick)
}

// end makes the device available from time at.
func (s *auction) end(g *Generator, at int64) {
	g.devices[s.device].busy, g.devices[s.device].free = false, at
}
