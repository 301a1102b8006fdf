// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/json"
	"fmt"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// hireChecker checks the three properties of docs/reference/ledger-rules.md. It uses the ledger's records and the truth
// about deliveries, but neither the programs' state nor the rules' own accounting of costs.
type hireChecker struct {
	*hireWorld
	// findings maps each violation to its first instance.
	findings map[string]string
	reached  map[string]int
	history  map[market.ID]*hireHistory
	observed uint64 // the time of the last observation
	// paid is what each client paid in prices and fees.
	paid map[uint64]uint64
	// losses holds the time and amount of each loss of the honest provider.
	losses [][2]uint64
}

type hireHistory struct {
	epochs []hireEpoch
	judged uint32
	// unpaid has a bit for each of the last eight epochs that the honest provider served for nothing.
	unpaid uint8
	lost   uint64
	// unserved counts the consecutive epochs that went unserved despite an honest offer. rivals is the number of
	// competing offers in the first of them.
	unserved, rivals int
	// locked is set while the service holds honest stake, which it has done for lockedMS.
	locked   bool
	lockedMS uint64
}

type hireEpoch struct {
	lackedOffer bool // the honest provider had no offer at some point in the epoch
	delivered   bool // an honest verifier received a good frame at some point in the epoch
	rivals      map[uint64]bool
}

func (c *hireChecker) expect(holds bool, finding string, details ...any) {
	if c.reached[finding]++; !holds && c.findings[finding] == "" {
		text, _ := json.Marshal(details)
		c.findings[finding] = fmt.Sprintf("at %d ms: %s", c.now, text)
	}
}

func (c *hireChecker) observe() {
	for _, id := range c.services {
		if c.history[id] == nil {
			c.history[id] = new(hireHistory)
		}
		h := c.history[id]
		s, _ := c.state.Service(id)
		o, offered := c.state.Offer(id, hireProvider)
		for len(h.epochs) <= int(s.Epoch) {
			h.epochs = append(h.epochs, hireEpoch{rivals: make(map[uint64]bool)})
		}
		if e := &h.epochs[s.Epoch]; s.State == market.ServiceActive {
			e.lackedOffer = e.lackedOffer || !offered || o.State == market.OfferLeaving
			e.delivered = e.delivered || c.delivery[s.Active] < hireSendsNothing
			for n := range c.cameras {
				if x, ok := c.state.Offer(id, n); ok && x.State != market.OfferLeaving && n != hireProvider {
					e.rivals[n] = true
				}
			}
		}
		for ; h.judged < s.Judged; h.judged++ {
			j, _ := c.state.Judgement(id, h.judged)
			c.settled(&s, &j, h)
		}
		if offered && o.State != market.OfferLeaving {
			c.expect(o.Price*hour >= hirePrice*uint64(s.EpochMS), "the provider sold time below its price", s)
			c.expect(s.EpochMS <= 24*hour, "the provider could be bound for over a day", s)
		}
		locked := o.Stake > h.lost ||
			slices.ContainsFunc(s.Voters(), func(e market.Enrolment) bool { return e.Voter < hireOpponent })
		if h.locked && locked {
			h.lockedMS += c.now - c.observed
		}
		h.locked = locked
	}
	c.observed = c.now
}

// settled checks the next settled epoch of a service.
func (c *hireChecker) settled(s *market.Service, j *market.Judgement, h *hireHistory) {
	e, passed := h.epochs[h.judged], j.Verdict == market.Pass
	if j.Verdict != market.None {
		c.paid[s.Client] += s.PanelFee
	}
	if passed {
		c.paid[s.Client] += j.Price
	}
	honestQuorum := len(j.Panel) >= 3 && j.Panel[2] < hireOpponent
	if h.unpaid <<= 1; j.Provider == hireProvider {
		if !passed {
			h.unpaid |= 1
			c.expect(bits.OnesCount8(h.unpaid) <= 4, "the provider kept working unpaid", s)
		}
		c.expect(j.Slashed == 0 || s.Auditor >= hireOpponent, "a minority slashed the provider", s, j)
		if honestQuorum || s.Auditor == hireAuditor {
			c.expect(passed, "a minority withheld the provider's pay", s, j)
		}
		c.lose(h, j.Slashed)
	}
	if s.Client != hireClient {
		return
	}
	c.expect(!passed || e.delivered, "the client paid for nothing", s, j)
	if passed || e.lackedOffer || s.Quorum != 0 && !honestQuorum {
		h.unserved = 0
		return
	}
	if h.unserved++; h.unserved == 1 {
		h.rivals = len(e.rivals)
	}
	c.expect(h.unserved <= 2*(h.rivals+1), "an honest offer waited too long", h.unserved, h.rivals, s)
	if j.Provider != 0 && !e.delivered && h.judged >= 2 && !h.epochs[h.judged-1].lackedOffer &&
		!h.epochs[h.judged-2].lackedOffer {
		c.expect(j.Slashed*hour >= uint64(s.EpochMS), "a provider held a service for free", s, j)
	}
}

func (c *hireChecker) lose(h *hireHistory, amount uint64) {
	if amount > 0 {
		h.lost, c.losses = h.lost+amount, append(c.losses, [2]uint64{c.now, amount})
		c.expect(c.recentLoss(24*hour) <= 50*hirePrice, "the provider lost more than its limit in a day", c.losses)
	}
}

func (c *hireChecker) recentLoss(ms uint64) (sum uint64) {
	for _, l := range c.losses {
		if c.now-l[0] < ms {
			sum += l[1]
		}
	}
	return sum
}

// checkAccounts runs after everything has ended.
func (c *hireChecker) checkAccounts(holdAgreed uint64) {
	owed := make(map[uint64]uint64)
	for id, h := range c.history {
		s, _ := c.state.Service(id)
		owed[s.Client] += (h.lockedMS + hour - 1) / hour
	}
	for _, before := range c.genesis.Accounts {
		a, _ := c.state.Account(before.ID)
		loss := int64(before.Balance+before.FreeStake) - int64(a.Balance+a.FreeStake+c.paid[before.ID])
		switch n := before.ID; {
		case n == hireClient:
			c.expect(loss <= int64(holdAgreed), "the client lost money", loss)
		case n == hireProvider:
			c.expect(loss <= int64(c.recentLoss(market.Forever)), "the provider lost money", loss)
		case n < hireOpponent:
			c.expect(a.FreeStake >= before.FreeStake && loss <= 0, "a verifier lost stake", n, a.FreeStake)
		case owed[n] > 0:
			c.expect(loss >= int64(owed[n]), "a client locked honest stake for free", n, loss, owed[n])
		}
	}
}
