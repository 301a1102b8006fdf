// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/json"
	"fmt"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// serviceChecker checks the three fairness goals in docs/reference/ledger-rules.md. It uses the ledger's records and the
// simulation's record of what was delivered. It relies neither on the programs' state nor on the ledger's own
// accounting of costs.
type serviceChecker struct {
	*serviceWorld
	// findings maps each kind of violation to a description of its first occurrence.
	findings    map[string]string
	checkCounts map[string]int
	history     map[market.ID]*serviceHistory
	observedAt  uint64 // the time of the last observation
	// paidByClient is what each client paid in prices and fees.
	paidByClient map[uint64]uint64
	// losses holds the time and amount of each loss of the honest provider.
	losses [][2]uint64
}

type serviceHistory struct {
	epochs        []observedEpoch
	checkedEpochs uint32
	// unpaidEpochBits covers the last eight epochs. A bit is set if the honest provider served that epoch without pay.
	unpaidEpochBits uint8
	lostStake       uint64
	// unservedEpochs counts the consecutive epochs that went unserved despite an honest offer. competingOffers is the
	// number of other offers in the first of these epochs.
	unservedEpochs, competingOffers int
	// locksHonestStake is set while the service holds the stake of an honest account. lockedMS is the total duration of
	// that state.
	locksHonestStake bool
	lockedMS         uint64
}

type observedEpoch struct {
	lackedOffer        bool // the honest provider had no offer at some point in the epoch
	goodFrameDelivered bool // an honest verifier received a good frame at some point in the epoch
	competitors        map[uint64]bool
}

func (c *serviceChecker) expect(holds bool, finding string, details ...any) {
	if c.checkCounts[finding]++; !holds && c.findings[finding] == "" {
		text, _ := json.Marshal(details)
		c.findings[finding] = fmt.Sprintf("at %d ms: %s", c.now, text)
	}
}

func (c *serviceChecker) observe() {
	for _, id := range c.services {
		if c.history[id] == nil {
			c.history[id] = new(serviceHistory)
		}
		h := c.history[id]
		s, _ := c.state.Service(id)
		o, offered := c.state.Offer(id, honestProviderAccount)
		for len(h.epochs) <= int(s.Epoch) {
			h.epochs = append(h.epochs, observedEpoch{competitors: make(map[uint64]bool)})
		}
		if e := &h.epochs[s.Epoch]; s.State == market.ServiceActive {
			e.lackedOffer = e.lackedOffer || !offered || o.State == market.OfferLeaving
			e.goodFrameDelivered = e.goodFrameDelivered || c.delivery[s.Active] < cameraSendsNothing
			for n := range c.cameras {
				if x, ok := c.state.Offer(id, n); ok && x.State != market.OfferLeaving && n != honestProviderAccount {
					e.competitors[n] = true
				}
			}
		}
		for ; h.checkedEpochs < s.Judged; h.checkedEpochs++ {
			j, _ := c.state.Judgement(id, h.checkedEpochs)
			c.checkSettledEpoch(&s, &j, h)
		}
		if offered && o.State != market.OfferLeaving {
			c.expect(o.Price*msPerHour >= searchPrice*uint64(s.EpochMS), "the provider sold time below its price", s)
			c.expect(s.EpochMS <= 24*msPerHour, "the provider could be bound for over a day", s)
		}
		locked := o.Stake > h.lostStake ||
			slices.ContainsFunc(s.Voters(), func(e market.Enrolment) bool { return e.Voter < firstOpponentAccount })
		if h.locksHonestStake && locked {
			h.lockedMS += c.now - c.observedAt
		}
		h.locksHonestStake = locked
	}
	c.observedAt = c.now
}

// checkSettledEpoch checks the next settled epoch of a service.
func (c *serviceChecker) checkSettledEpoch(s *market.Service, j *market.Judgement, h *serviceHistory) {
	e, passed := h.epochs[h.checkedEpochs], j.Verdict == market.Pass
	if j.Verdict != market.None {
		c.paidByClient[s.Client] += s.PanelFee
	}
	if passed {
		c.paidByClient[s.Client] += j.Price
	}
	honestQuorum := len(j.Panel) >= 3 && j.Panel[2] < firstOpponentAccount
	if h.unpaidEpochBits <<= 1; j.Provider == honestProviderAccount {
		if !passed {
			h.unpaidEpochBits |= 1
			c.expect(bits.OnesCount8(h.unpaidEpochBits) <= 4, "the provider kept working unpaid", s)
		}
		c.expect(j.Slashed == 0 || s.Auditor >= firstOpponentAccount, "a minority slashed the provider", s, j)
		if honestQuorum || s.Auditor == honestAuditorAccount {
			c.expect(passed, "a minority withheld the provider's pay", s, j)
		}
		c.recordLoss(h, j.Slashed)
	}
	if s.Client != honestClientAccount {
		return
	}
	c.expect(!passed || e.goodFrameDelivered, "the client paid for nothing", s, j)
	if passed || e.lackedOffer || s.Quorum != 0 && !honestQuorum {
		h.unservedEpochs = 0
		return
	}
	if h.unservedEpochs++; h.unservedEpochs == 1 {
		h.competingOffers = len(e.competitors)
	}
	c.expect(h.unservedEpochs <= 2*(h.competingOffers+1), "an honest offer waited too long", h.unservedEpochs, h.competingOffers, s)
	if j.Provider != 0 && !e.goodFrameDelivered && h.checkedEpochs >= 2 && !h.epochs[h.checkedEpochs-1].lackedOffer &&
		!h.epochs[h.checkedEpochs-2].lackedOffer {
		c.expect(j.Slashed*msPerHour >= uint64(s.EpochMS), "a provider held a service for free", s, j)
	}
}

func (c *serviceChecker) recordLoss(h *serviceHistory, amount uint64) {
	if amount > 0 {
		h.lostStake, c.losses = h.lostStake+amount, append(c.losses, [2]uint64{c.now, amount})
		c.expect(c.recentLoss(24*msPerHour) <= 50*searchPrice, "the provider lost more than its limit in a day", c.losses)
	}
}

func (c *serviceChecker) recentLoss(ms uint64) (sum uint64) {
	for _, l := range c.losses {
		if c.now-l[0] < ms {
			sum += l[1]
		}
	}
	return sum
}

// checkAccounts checks each account's final balance and stake. It runs after all services have ended.
func (c *serviceChecker) checkAccounts(holdAgreed uint64) {
	owed := make(map[uint64]uint64)
	for id, h := range c.history {
		s, _ := c.state.Service(id)
		owed[s.Client] += (h.lockedMS + msPerHour - 1) / msPerHour
	}
	for _, before := range c.genesis.Accounts {
		a, _ := c.state.Account(before.ID)
		loss := int64(before.Balance+before.FreeStake) - int64(a.Balance+a.FreeStake+c.paidByClient[before.ID])
		switch n := before.ID; {
		case n == honestClientAccount:
			c.expect(loss <= int64(holdAgreed), "the client lost money", loss)
		case n == honestProviderAccount:
			c.expect(loss <= int64(c.recentLoss(market.Forever)), "the provider lost money", loss)
		case n < firstOpponentAccount:
			c.expect(a.FreeStake >= before.FreeStake && loss <= 0, "a verifier lost stake", n, a.FreeStake)
		case owed[n] > 0:
			c.expect(loss >= int64(owed[n]), "a client locked honest stake for free", n, loss, owed[n])
		}
	}
}
