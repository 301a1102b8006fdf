// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"math/bits"
	"slices"
)

// Check verifies the invariants that can be seen in one state. Its errors begin with the
// name of the violated invariant:
//
//	money       no unit of money appears or disappears
//	pots        a pot's balance is the sum of the amounts that its objects lock
//	awards      an auction that was awarded has one winner, at the price of its rules
//	bids        nothing stays locked for a bid that has lost
//	channels    a channel pays at most its deposit, and only when it closes
//	reputation  an account's reputation stays within its bounds
//	grants      a grant lasts for a time and refers to what was bought
//	ownership   the chain of transfers of a device leads to its owner
//	slashing    only a Fail slashes more than an epoch's hold cost, which is 0 before version 7
//	panels      an organisation has one seat in a service, and a verdict has the votes of a majority
//	hiring      an offer names a device if the service hires one, and the active provider owns its device
//	custody     a parcel's events form a chain, and the parcel changes hands only by shipping and receiving
//	shipments   the shipper gets the amount on delivery, less the penalty after an excursion, and otherwise nothing
//	sessions    a connector has one session, whose cost follows its tariff and is at most the locked amount
//	energy      purchases equal sales, within each order's limits, and rounding leaves less than a unit for each fill
//	covers      an insurance policy pays its sum once, for a reading within the paid time
//	streams     the unacknowledged packets to another ledger form a bounded hash chain
//	deadlines   every object with a deadline has an entry in the expiry queue
//
// Check also finds dangling references, so that a state that passes is safe to execute on. It
// scans every row.
func Check(s *State) error {
	if err := checkBasicRows(s); err != nil {
		return err
	}
	c := invariantChecker{s: s, supply: s.supply()}
	c.checkAccounts()
	c.checkAuctions()
	c.checkDevices()
	c.checkServices()
	c.checkChannels()
	c.checkGrants()
	c.checkTier2()
	c.checkStreams()
	c.checkOpenObjects()
	if c.err != nil {
		return c.err
	}
	for p := PotBids; p < numAllPots; p++ {
		if got := s.Pot(p); got != c.pots[p] {
			return fmt.Errorf("pots: pot %s holds %d, its objects %d", p, got, c.pots[p])
		}
	}
	return checkMoneyConserved(s)
}

// checkMoneyConserved checks that the money in accounts and pots adds up to the supply.
func checkMoneyConserved(s *State) error {
	c := invariantChecker{s: s, supply: s.supply()}
	for _, r := range allRows(s.accounts) {
		a := &r.val
		c.addAmount(&c.totalMoney, a.Balance)
		c.addAmount(&c.totalMoney, a.FreeStake)
		for i := range a.Unbonding {
			c.addAmount(&c.totalMoney, a.Unbonding[i].Amount)
		}
	}
	for p := range numAllPots {
		c.addAmount(&c.totalMoney, s.Pot(p))
	}
	if c.err == nil && c.totalMoney != c.supply {
		c.fail("money: %d units of money, the supply is %d", c.totalMoney, c.supply)
	}
	return c.err
}

// checkBasicRows checks the rows that all other checks rely on.
func checkBasicRows(s *State) error {
	if s.clock.get(0) == nil {
		return fmt.Errorf("deadlines: the state has no clock")
	}
	for p := range numTier1Pots {
		if s.pots.get(p) == nil {
			return fmt.Errorf("pots: the state has no pot %s", p)
		}
	}
	c := s.clock.get(0)
	if err := c.checkPauses(); err != nil {
		return err
	}
	if err := s.checkLead(); err != nil {
		return err
	}
	if s.expiryEntries.get(expiryKey{c.EpochAt, ExpireBeaconEpoch, ID{}}) == nil {
		return fmt.Errorf("deadlines: the beacon epoch ending at %d is not in the queue", c.EpochAt)
	}
	for k, r := range allRows(s.params) {
		if err := k.key.Check(r.val); err != nil {
			return err
		}
	}
	for _, r := range s.config.replicaAccounts {
		if s.accounts.get(r) == nil {
			return fmt.Errorf("replica account %d is missing", r)
		}
	}
	return s.checkSeats()
}

// Audit implements protocols.Auditor.
func (s *State) Audit() error { return Check(s) }

type invariantChecker struct {
	s                *State
	err              error
	supply           uint64
	totalMoney       uint64
	pots             [numAllPots]uint64
	openObjectCounts map[uint64]uint32
}

// fail records a violation. Rows are visited in no fixed order, so fail keeps the lexicographically smallest message to
// make the result deterministic.
func (c *invariantChecker) fail(format string, args ...any) {
	if err := fmt.Errorf(format, args...); c.err == nil || err.Error() < c.err.Error() {
		c.err = err
	}
}

// addAmount adds amount to *to. It records a violation if the amount exceeds the supply or the sum overflows.
func (c *invariantChecker) addAmount(to *uint64, amount uint64) {
	if amount > c.supply {
		c.fail("pots: amount %d exceeds the supply of %d", amount, c.supply)
		return
	}
	total, carry := bits.Add64(*to, amount, 0)
	if carry != 0 {
		c.fail("pots: amounts add up to more than 2^64, the supply is %d", c.supply)
		return
	}
	*to = total
}

// checkScheduled checks that a tier 2 object has an entry in the expiry table. The entry may be retired only if the
// object has ended.
func (c *invariantChecker) checkScheduled(hasEnded bool, deadline uint64, kind ExpiryKind, id ID) {
	if !hasEnded || c.s.expiryEntries.get(expiryKey{deadline, kind | retiredFlag, id}) == nil {
		c.checkQueued(deadline, kind, id)
	}
}

// checkQueued checks that the expiry queue contains the given entry.
func (c *invariantChecker) checkQueued(deadline uint64, kind ExpiryKind, id ID) {
	if c.s.expiryEntries.get(expiryKey{deadline, kind, id}) == nil {
		c.fail("deadlines: %x waits for %d at %d, which is not in the queue", id, kind, deadline)
	}
}

func (c *invariantChecker) requireAccount(acc uint64, what string) *Account {
	a := c.s.accounts.get(acc)
	if a == nil {
		c.fail("%s names account %d, which does not exist", what, acc)
		return &Account{}
	}
	return a
}

func (c *invariantChecker) checkAccounts() {
	next := c.s.clock.get(0).NextAccount
	for id, r := range allRows(c.s.accounts) {
		a := &r.val
		if id == 0 || id >= next {
			c.fail("account %d is not below the next handle %d", id, next)
		}
		if a.Rep > maxRating {
			c.fail("reputation: account %d has reputation %d", id, a.Rep)
		}
		for i := range a.Unbonding {
			u := a.Unbonding[i]
			if i >= int(a.Unbonds) {
				if u != (Unbonding{}) {
					c.fail("pots: account %d has stake in unused unbonding place %d", id, i)
				}
				continue
			}
			c.checkQueued(u.Until, ExpireUnbonding, expiryIDOfAccount(id))
		}
	}
	for id, r := range allRows(c.s.accounts) {
		if k := r.val.Keys; k != nil && k.At != 0 {
			c.checkQueued(k.At, ExpireRekey, expiryIDOfAccount(id))
		}
	}
	if len(c.s.index.accountByKey) != len(c.s.accounts.rows) {
		c.fail("%d accounts have %d keys", len(c.s.accounts.rows), len(c.s.index.accountByKey))
	}
}

func (c *invariantChecker) countOpenObject(acc uint64, what string) {
	c.requireAccount(acc, what)
	if c.openObjectCounts == nil {
		c.openObjectCounts = make(map[uint64]uint32)
	}
	c.openObjectCounts[acc]++
}

func (c *invariantChecker) checkAuctions() {
	s := c.s
	for id, r := range allRows(s.auctions) {
		a := &r.val
		d := s.devices.get(a.Device)
		if d == nil {
			c.fail("auction %x is on device %x, which does not exist", id, a.Device)
			continue
		}
		c.requireAccount(a.Owner, "auction")
		c.addAmount(&c.pots[PotAwards], a.Escrow)
		if a.isLive() {
			c.addAmount(&c.pots[PotBids], a.Deposit)
		}
		if a.isLive() != (d.LiveAuction == id) {
			c.fail("auction %x in phase %s, its device has %x live", id, a.Phase, d.LiveAuction)
		}
		if a.Escrow != 0 && a.Phase != PhaseAwarded {
			c.fail("pots: auction %x in phase %s has %d in award escrow", id, a.Phase, a.Escrow)
		}
		bidders := s.index.biddersByAuction[id]
		if s.isPruningEnabled() && !a.isLive() && len(bidders) == 0 {
			continue
		}
		if len(bidders) != int(a.Bids) {
			c.fail("auction %x counts %d bids and has %d", id, a.Bids, len(bidders))
		}
		if a.isLive() {
			c.countOpenObject(a.Requester, "auction")
			if a.Owner != d.Owner {
				c.fail("auction %x has owner %d, but its device has owner %d", id, a.Owner, d.Owner)
			}
		}
		switch a.Phase {
		case PhaseCommit:
			c.checkQueued(a.biddingEnd(), ExpireAuctionClose, id)
		case PhasePay:
			c.checkQueued(a.Deadline, ExpirePay, id)
		case PhaseAwarded:
			c.checkQueued(a.Deadline, ExpireKey, id)
		}
		var best, second uint64 // the two highest revealed bids that did not default
		won := 0
		for _, bidder := range bidders {
			b := s.bids.get(partyKey{id, bidder})
			if a.isLive() {
				c.countOpenObject(bidder, "bid")
			}
			switch b.State {
			case BidWon, BidLost, BidDefaulted, BidUnrevealed:
				if b.Lock != 0 {
					c.fail("bids: bid of %d in auction %x is over and has %d locked", bidder, id, b.Lock)
				}
			default:
				if !a.isLive() || a.Phase == PhaseAwarded {
					c.fail("bids: bid of %d in auction %x is open in phase %s", bidder, id, a.Phase)
				}
			}
			if b.State == BidWon {
				won++
				if bidder != a.Winner {
					c.fail("awards: auction %x is won by %d and by %d", id, a.Winner, bidder)
				}
			}
			if b.State == BidRevealed || b.State == BidWon || b.State == BidLost {
				best, second = max(best, b.Amount), max(second, min(best, b.Amount))
			}
		}
		if a.Phase == PhaseAwarded || a.Phase == PhaseDelivered {
			switch {
			case won != 1 && a.Kind != English:
				c.fail("awards: auction %x has %d winners", id, won)
			case a.Price < a.Reserve:
				c.fail("awards: auction %x at price %d, reserve %d", id, a.Price, a.Reserve)
			case a.Kind == FirstPrice && a.Price != best:
				c.fail("awards: auction %x at price %d, the best bid is %d", id, a.Price, best)
			case a.Kind == SecondPrice && a.Price != max(a.Reserve, second):
				c.fail("awards: auction %x at price %d, the second-best bid is %d and the reserve %d", id, a.Price, second, a.Reserve)
			}
		}
	}
	for k, r := range allRows(s.bids) {
		c.addAmount(&c.pots[PotBids], r.val.Lock)
		if s.auctions.get(k.object) == nil {
			c.fail("bid of %d is in auction %x, which does not exist", k.party, k.object)
		}
	}
}

func (c *invariantChecker) checkDevices() {
	s := c.s
	links := 0
	var chain Ownership
	for id, r := range allRows(s.devices) {
		d := &r.val
		c.requireAccount(d.Owner, "device")
		c.requireAccount(d.OEM, "device")
		if d.Rekeyed != 0 && (s.index.rekeyedDevices[d.Key] != id || s.devices.get(DeviceID(d.Key)) != nil) {
			c.fail("device %x has the key of another device", id)
		}
		if s.models.get(d.Model) == nil {
			c.fail("device %x is of model %x, which does not exist", id, d.Model)
		}
		if d.LiveAuction != (ID{}) && s.auctions.get(d.LiveAuction) == nil {
			c.fail("device %x has auction %x live, which does not exist", id, d.LiveAuction)
		}
		chain = Ownership{Chain: s.registrationChainID(id, d), Device: id, OEM: d.OEM, Links: chain.Links[:0]}
		chain.Pruned = s.prunedLinks(id, d)
		for hop := chain.Pruned; hop < d.Hops; hop++ {
			l := s.ownershipLinks.get(linkKey{id, hop})
			if l == nil {
				c.fail("ownership: device %x lacks hop %d of %d", id, hop, d.Hops)
				break
			}
			chain.Links = append(chain.Links, *l)
		}
		links += len(chain.Links)
		head, owner, err := chain.Verify()
		if err != nil {
			c.fail("ownership: %v", err)
		} else if head != d.Head || owner != d.Owner {
			c.fail("ownership: device %x: chain leads to owner %d, the record says %d", id, owner, d.Owner)
		}
	}
	if links != len(s.ownershipLinks.rows) {
		c.fail("ownership: %d links, the devices account for %d", len(s.ownershipLinks.rows), links)
	}
}

func (c *invariantChecker) checkServices() {
	s := c.s
	for id, r := range allRows(s.services) {
		v := &r.val
		c.requireAccount(v.Client, "service")
		if v.Auditor != 0 {
			c.requireAccount(v.Auditor, "service")
		}
		c.addAmount(&c.pots[PotBudgets], v.Budget)
		c.addAmount(&c.pots[PotBudgets], v.Deposit)
		if v.State == ServiceEnded {
			if v.Budget != 0 || v.Deposit != 0 || v.Pending != 0 {
				c.fail("service %x has ended with budget %d and %d verdicts pending", id, v.Budget+v.Deposit, v.Pending)
			}
		} else {
			c.countOpenObject(v.Client, "service")
		}
		if v.State == ServiceOpen || v.State == ServiceActive && v.Epoch < v.Epochs {
			c.checkQueued(v.NextEdge, ExpireServiceEpoch, id)
		}
		if v.EpochMS == 0 {
			c.fail("service %x has epochs of length 0", id)
		}
		c.checkRoster(id, v)
		active := uint64(0)
		for _, p := range s.index.providersByService[id] {
			o := s.offers.get(partyKey{id, p})
			c.checkHiredDevice(id, v, p, o)
			if o.State == OfferActive {
				active = p
			}
			if o.State == OfferLeaving {
				c.checkQueued(o.UnlockAt, ExpireUnbonding, id)
			}
		}
		if active != v.Active {
			c.fail("service %x has provider %d, but the active offer is from %d", id, v.Active, active)
		}
	}
	for k, r := range allRows(s.offers) {
		c.countOpenObject(k.party, "offer")
		c.addAmount(&c.pots[PotOffers], r.val.Stake)
		if s.services.get(k.object) == nil {
			c.fail("offer of %d is for service %x, which does not exist", k.party, k.object)
		}
	}
	pending := make(map[ID]uint32)
	checked := make(map[*uint64]int) // many epochs share a panel slice; maps each checked slice to its length
	for k, r := range allRows(s.judgements) {
		j := &r.val
		v := s.services.get(k.service)
		if v == nil {
			if j.State != JudgementPlanned {
				c.fail("judgement on service %x, which does not exist", k.service)
			}
			continue
		}
		if !slices.IsSorted(j.Panel) {
			c.fail("panel of service %x epoch %d does not ascend", k.service, k.epoch)
		}
		if n := len(j.Panel); n > 0 && checked[&j.Panel[0]] != n {
			checked[&j.Panel[0]] = n
			for _, voter := range j.Panel {
				c.requireAccount(voter, "panel")
			}
		}
		if j.Provider != 0 {
			c.requireAccount(j.Provider, "judgement")
		}
		if j.State == JudgementOpen {
			pending[k.service]++
			c.checkQueued(s.verdictDeadline(v, j), ExpireVerdict, k.service)
			if j.Due != v.Start+(uint64(k.epoch)+1)*uint64(v.EpochMS) {
				c.fail("epoch %d of service %x is due at %d", k.epoch, k.service, j.Due)
			}
		}
		if v.Quorum != 0 && j.Provider != 0 &&
			(j.Quorum < majority(len(j.Panel)) || j.Verdict != None && j.Reveals < j.Quorum) {
			c.fail("panels: epoch %d of service %x has verdict %s with %d of %d votes and quorum %d",
				k.epoch, k.service, j.Verdict, j.Reveals, len(j.Panel), j.Quorum)
		}
		if j.Slashed > v.finePerEpoch() && j.Verdict != Fail {
			c.fail("slashing: epoch %d of service %x slashed %d on verdict %s", k.epoch, k.service, j.Slashed, j.Verdict)
		}
	}
	for id, r := range allRows(s.services) {
		if r.val.Pending != pending[id] {
			c.fail("service %x counts %d verdicts pending and has %d", id, r.val.Pending, pending[id])
		}
	}
	for k, r := range allRows(s.votes) {
		c.addAmount(&c.pots[PotVotes], r.val.Stake)
		j := s.judgements.get(epochKey{k.service, k.epoch})
		if j == nil || !slices.Contains(j.Panel, k.voter) {
			c.fail("vote of %d, who is not in the panel of epoch %d of service %x", k.voter, k.epoch, k.service)
		} else if j.State != JudgementOpen && r.val.Stake != 0 {
			c.fail("slashing: vote of %d on epoch %d of service %x is settled with %d locked", k.voter, k.epoch, k.service, r.val.Stake)
		}
	}
}

func (c *invariantChecker) checkRoster(id ID, v *Service) {
	var orgs []uint32
	for _, e := range v.Voters() {
		c.addAmount(&c.pots[PotVotes], e.Bond)
		org := c.requireAccount(e.Voter, "roster").Org
		if v.State == ServiceEnded || e.Until != 0 && e.Until <= v.Judged {
			c.fail("panels: service %x keeps the bond of voter %d after its last epoch", id, e.Voter)
		}
		if e.Until != 0 {
			continue
		}
		if slices.Contains(orgs, org) || org == c.requireAccount(v.Client, "service").Org {
			c.fail("panels: organisation %d has too many seats in service %x", org, id)
		}
		orgs = append(orgs, org)
	}
}

func (c *invariantChecker) checkHiredDevice(id ID, v *Service, provider uint64, o *Offer) {
	switch d := c.s.devices.get(o.Device); {
	case v.Hire != (d != nil), v.Hire && o.State == OfferActive && !v.hasNoEpochsLeft() && d.Owner != provider:
		c.fail("hiring: provider %d cannot offer device %x to service %x", provider, o.Device, id)
	case v.UnservedMS > v.EpochMS:
		c.fail("hiring: %d ms are unserved in an epoch of %d ms of service %x", v.UnservedMS, v.EpochMS, id)
	}
}

func (c *invariantChecker) checkChannels() {
	s := c.s
	for id, r := range allRows(s.channels) {
		v := &r.val
		c.requireAccount(v.Payer, "channel")
		c.requireAccount(v.Payee, "channel")
		if v.Owner != 0 {
			c.requireAccount(v.Owner, "channel")
		}
		if v.Claimed != 0 && (v.Claimed >= v.Deposit || v.State != ChannelSettling || v.Owner == 0) {
			c.fail("channels: channel %x in state %d has a pending claim of %d of %d", id, v.State, v.Claimed, v.Deposit)
		}
		if v.Paid > v.Deposit {
			c.fail("channels: channel %x paid %d of %d", id, v.Paid, v.Deposit)
		}
		if v.State == ChannelClosed {
			continue
		}
		c.countOpenObject(v.Payer, "channel")
		c.addAmount(&c.pots[PotChannels], v.Deposit)
		if v.Paid != 0 {
			c.fail("channels: channel %x is open and paid %d", id, v.Paid)
		}
		if v.State == ChannelSettling {
			c.checkQueued(v.Until, ExpireChannelSettle, id)
		}
	}
}

// checkOpenObjects verifies the accounts' counts of open objects. It must run after all checks that call
// countOpenObject.
func (c *invariantChecker) checkOpenObjects() {
	for id, r := range allRows(c.s.accounts) {
		if r.val.Open != c.openObjectCounts[id] {
			c.fail("account %d counts %d open objects and has %d", id, r.val.Open, c.openObjectCounts[id])
		}
	}
}

func (c *invariantChecker) checkGrants() {
	s := c.s
	for k, r := range allRows(s.grants) {
		g := &r.val
		c.requireAccount(k.party, "grant")
		if g.End < g.Start {
			c.fail("grants: grant of %d on %x ends before it starts", k.party, k.object)
		}
		if g.Purchase {
			if t := s.topics.get(g.Ref); t == nil || g.Ref != k.object {
				c.fail("grants: grant of %d on %x refers to topic %x", k.party, k.object, g.Ref)
			}
		} else if a := s.auctions.get(g.Ref); a != nil && (a.Phase != PhaseDelivered || a.Winner != k.party || a.Device != k.object) {
			c.fail("grants: grant of %d on %x refers to auction %x in phase %s, won by %d", k.party, k.object, g.Ref, a.Phase, a.Winner)
		}
	}
	for id, r := range allRows(s.topics) {
		if s.devices.get(r.val.Device) == nil {
			c.fail("topic %x is on device %x, which does not exist", id, r.val.Device)
		}
	}
}
