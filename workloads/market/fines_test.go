// SPDX-License-Identifier: Apache-2.0

package market

// fineCases run under rules 7 and 8, which pay these fines to different parties.
var fineCases = []contractCase{
	{"the provider does not profit from silent voters", Voting, func(c contract) {
		c.startFirstEpoch(kitVoters...)
		c.runVote(0, 0, voterWithholds, voterAbstains)
		c.requireStakes(450, 400, 450, 450, 450)
		const budgetAndDeposit = 3200 - 160 + 1
		if c.s.rulesVersion() < treasuryFinesVersion {
			c.requireGains(gains{"bob": -budgetAndDeposit, "p1": 100, "treasury": 50})
		} else {
			c.requireGains(gains{"bob": -budgetAndDeposit, "treasury": 150})
		}
	}},
	{"defaulting accomplices do not make blocking free", Uptime, func(c contract) {
		c.runBondAuction(3)
		if c.s.rulesVersion() < treasuryFinesVersion {
			c.requireEarned("carol", 0)
		} else {
			c.requireEarned("carol", -168)
		}
		c.requireEarned("p1", 0) // the owner must not profit either
	}},
	{"a requester that loses to a paying bidder is refunded", Uptime, func(c contract) {
		id := c.runBondAuction(1)
		c.mustSend("v2", &AwardPay{id, 998})
		c.mustSend("p1", &KeyDeliver{Auction: id, SealedKey: make([]byte, SealedSize)})
		c.requireEarned("carol", 0)
	}},
}

// runBondAuction has carol block p1's camera for a week with an auction whose bond is 0. Three other accounts outbid
// her, and the given number of them default.
func (c contract) runBondAuction(defaults int) ID {
	c.mustSend("bob", c.notice())
	c.mustSend("p1", &DeviceCheckIn{Device: cameraOf("p1"), MinPrice: 9})
	const commitUntil, revealUntil = minuteMS, 7*dayMS - 3*minuteMS
	id := c.create("carol", &AuctionOpen{
		Device: cameraOf("p1"), Kind: FirstPrice, Mode: Bond, Reserve: 9, PayMS: minuteMS,
		CommitUntil: commitUntil, RevealUntil: revealUntil,
	})
	bidders := []string{"v1", "v2", "v3", "carol"}
	for i, name := range bidders {
		c.mustSend(name, &BidCommit{id, BidCommitment(kitChain, id, accountNamed(name), uint64(999-i), Hash{}), 0})
	}
	c.advanceTo(commitUntil)
	for i, name := range bidders {
		c.mustSend(name, &BidReveal{Auction: id, Amount: uint64(999 - i)})
	}
	for i := range defaults + 1 {
		c.advanceTo(revealUntil + uint64(i)*minuteMS)
	}
	return id
}
