// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"

	"github.com/edgebft/edgebft/workloads/market"
)

// vote is a panel's vote on one epoch of a service.
type vote struct {
	id    market.ID
	epoch uint32
	// The commit window and the reveal window end at these ledger times; reveals are sent from revealFrom on.
	commitUntil, revealFrom, revealUntil int64
	seats                                []seat
	pending                              int // voters whose commit or reveal is under way
	revealed                             int
	commitFrom                           int64 // wall clock
	hired                                bool  // part of a hiring, and not in the calendar of panels
	revealMissing                        bool  // some voter has committed and failed to reveal
	// failing is set if this is the failed epoch of a replacement. against counts the accepted reveals of a Fail.
	failing *replacement
	against int
}

type seat struct {
	acc     *account
	verdict market.Verdict
	salt    market.Hash
}

const (
	stepVote uint8 = iota
	stepRevealVote
	stepFinalize
)

// startService starts a vote or a sampled service, with equal probability while epochs to vote on remain.
func (g *Generator) startService() bool {
	if !g.canPlan() {
		return false
	}
	if g.cfg.hires && g.sinceHiring >= g.cfg.votesPerHiring() && g.startHiring() {
		g.sinceHiring = 0
		g.serviceOps += (int64(g.cfg.opsPerHiring()) - g.serviceOps) / 16
		return true
	}
	vote := g.chance(500) && g.startVote()
	if !vote && (g.cfg.NoSampling || !g.startSampling()) {
		if vote = g.startVote(); !vote {
			return false
		}
	}
	ops := int64(opsPerSampling)
	if vote {
		ops = int64(g.cfg.opsPerVote())
	}
	g.serviceOps += (ops - g.serviceOps) / 16
	return true
}

// startVote takes the next epoch that has ended and whose commit window leaves the panel enough time. Epochs end in
// the order of their services. With long commit windows many epochs are open at once, and the length of a vote
// follows the measured latency.
func (g *Generator) startVote() bool {
	n, now, allowance := len(g.c.services), g.clock(), g.allowance(g.cfg.Panel)
	for ; n > 0 && g.votes/n < g.cfg.Epochs; g.votes++ {
		service, epoch := g.votes%n, g.votes/n
		due := g.w.serviceStart(g.cfg.Shard, service) + int64(epoch+1)*int64(g.w.epochMS())
		if now < due+g.lag() {
			return false // ledger time may be behind
		}
		s := vote{id: g.c.services[service], epoch: uint32(epoch), commitUntil: due + g.w.tenths(g.cfg.CommitTenths)}
		if now+allowance > s.commitUntil {
			continue
		}
		s.revealUntil = s.commitUntil + g.w.tenths(g.cfg.RevealTenths)
		// Reveals go before all other transactions, so a short window needs only half the allowance.
		if g.panels.next(g, Service, g.reached(s.commitUntil))+allowance/2 > s.revealUntil {
			return false
		}
		s.revealFrom = g.panels.book(g, Service, g.reached(s.commitUntil))
		g.votes++
		g.sinceHiring++
		g.openVote(s, g.w.seat(g.c, service, epoch, 0))
		return true
	}
	return false
}

// drawFailure reports whether an epoch fails. With stories, only the providers of replacements fail.
func (g *Generator) drawFailure() bool { return !g.cfg.Stories && g.chance(g.cfg.FailPermille) }

func (g *Generator) openVote(s vote, firstVoter int) {
	verdict := market.Pass
	if s.failing != nil || g.drawFailure() {
		verdict = market.Fail
	}
	for j := range g.cfg.Panel {
		acc := g.voter(firstVoter + j)
		v := verdict
		// Several wrong votes leave a panel of five without a verdict, and its finalization is rejected. This happens only
		// in tier 1 mixes with a cold start and no stories.
		if g.chance(20) && (j == 4 || !g.cfg.tier2() && !g.cfg.steady() && !g.cfg.Stories) {
			v = market.Pass + market.Fail - v // an honest mistake
		}
		s.seats = append(s.seats, seat{acc: acc, verdict: v, salt: salt(acc.w.Seed, s.id, uint64(s.epoch))})
		s.pending++
		g.between(s.commitFrom, s.commitUntil, &s, acc, stepVote, j)
	}
}

func (s *vote) payload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	if step == stepFinalize {
		return &market.VerdictFinalize{Service: s.id, Epoch: s.epoch}, nil
	}
	seat := &s.seats[arg]
	evidence := sha256.Sum256(s.id[:])
	if step == stepVote {
		return &market.VerdictCommit{Service: s.id, Epoch: s.epoch, Seal: market.VoteSeal(s.id, s.epoch, seat.acc.w.Account, seat.verdict, seat.bucket(), evidence, seat.salt)}, nil
	}
	return &market.VerdictReveal{
		Service: s.id, Epoch: s.epoch, Verdict: seat.verdict, QBucket: seat.bucket(), Evidence: evidence, Salt: seat.salt,
		Cause: g.w.cause(seat.verdict),
	}, nil
}

// bucket is the coarse quality that all voters with the same verdict measured.
func (s *seat) bucket() uint16 {
	if s.verdict == market.Pass {
		return 9000
	}
	return 1000
}

func (s *vote) result(g *Generator, j *job, code market.Code, _ []byte) {
	switch {
	case j.step == stepFinalize && code == market.OK:
		g.stats.Judged++
		if s.failing != nil && 2*s.against > len(s.seats) {
			s.failing.failed(g)
		}
	case j.step == stepFinalize:
		g.stats.GivenUp++
	case code == market.ErrWindow && g.clock()+g.tick < j.deadline && g.retry(j): // the window is not open yet
	case j.step == stepVote && code == market.OK:
		g.between(s.revealFrom, s.revealUntil, s, j.acc, stepRevealVote, j.arg)
	default:
		if code == market.OK {
			s.revealed++
			if s.seats[j.arg].verdict == market.Fail {
				s.against++
			}
		} else if j.step == stepRevealVote {
			s.revealMissing = true
		}
		if s.pending--; s.pending == 0 {
			s.finish(g)
		}
	}
}

// finish schedules the finalization. Without a majority of the panel, it leaves the epoch to the ledger's queue.
func (s *vote) finish(g *Generator) {
	if !s.hired {
		g.panels.pending--
	}
	if 2*s.revealed <= len(s.seats) || s.hired && s.revealMissing {
		g.stats.GivenUp++
		return
	}
	caller := g.account(g.c.users, g.uniform(g.c.users.n))
	if s.revealMissing { // the ledger waits for the missing reveals until their window ends
		g.between(g.reached(s.revealUntil), s.revealUntil+g.w.tenths(1), s, caller, stepFinalize, 0)
		return
	}
	g.after(0, s, caller, stepFinalize, 0)
}

// sampled is a service that a client posts, providers offer to run, and an auditor
// verifies by sampling.
type sampled struct {
	id         market.ID
	client     *account
	offers     [2]int // providers
	accepted   int
	pending    int
	auditor    *account
	epochMS    int64
	offerUntil int64 // wall clock
	edge       int64 // wall-clock time by which the first epoch has begun
	failed     bool
}

// sampledEpochs is the number of epochs of such a service. They are short, because no session waits in them.
const sampledEpochs = 2

const (
	stepPost uint8 = iota
	stepOffer
	stepAnchor
	stepReport
)

func (g *Generator) startSampling() bool {
	n := g.c.providers.n
	client := g.free(g.c.users, g.uniform(g.c.users.n))
	first := g.free(g.c.providers, g.uniform(n))
	if client < 0 || first < 0 {
		return false
	}
	second := g.free(g.c.providers, (first+1+g.uniform(n-1))%n)
	if second < 0 || second == first {
		return false
	}
	s := &sampled{
		client: g.account(g.c.users, client), auditor: g.account(g.c.auditors, g.uniform(g.c.auditors.n)), offers: [2]int{first, second},
		epochMS: max(g.window(), 2*(g.reached(0)+g.latency())),
	}
	if g.cfg.Stories { // replacements continue when no epoch is left to vote on
		g.sinceHiring++
	}
	g.after(0, s, s.client, stepPost, 0)
	return true
}

func (s *sampled) payload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	switch step {
	case stepPost:
		return g.w.requireCamera(&market.ServicePost{
			SpecHash: sha256.Sum256([]byte("2K, 200 ms")), QMin: 5000, DelayMS: 200, UptimeBps: 9900, PriceMax: servicePrice,
			EpochMS: uint32(min(s.epochMS, 1<<31)), Epochs: sampledEpochs, Mechanism: market.Sampling, SampleK: sampleK, MinStake: minStake,
			HystBps: uint16(g.cfg.param(market.DefaultHystBps)), PanelFee: panelFee, Budget: sampledEpochs * (servicePrice + panelFee),
			Auditor: g.w.ifRulesV5(s.auditor.w.Account),
		}), nil
	case stepOffer:
		// The first provider is so much cheaper that it is chosen whatever the
		// reputations are.
		return &market.ProviderOffer{
			Service: s.id, Price: servicePrice / 2 * uint64(1+arg), Stake: minStake, Q: 9000, TTLEpochs: sampledEpochs + 2,
			Device: g.c.camera(s.offers[arg]),
		}, nil
	case stepAnchor:
		return epochAnchor(s.id, arg, s.epochMS, s.client), nil
	default:
		return g.w.sampleReport(s.id, arg, s.auditor, s.failed), nil
	}
}

// epochAnchor returns a provider's commitment to the data of an epoch.
func epochAnchor(service market.ID, epoch int, epochMS int64, client *account) *market.AnchorReadings {
	return &market.AnchorReadings{
		Site: market.ServiceSite(service), Slot: uint64(epoch), SlotMS: uint32(min(epochMS, 1<<31)), Count: 120,
		Root: salt(client.w.Seed, service, uint64(epoch)), Sum: 120 * 20, Min: 15, Max: 25,
	}
}

func (w *World) sampleReport(service market.ID, epoch int, auditor *account, failed bool) *market.SampleReport {
	p := &market.SampleReport{
		Service: service, Epoch: uint32(epoch), K: sampleK, EvidenceRoot: salt(auditor.w.Seed, service, uint64(epoch)),
	}
	if w.genesis.Rules >= 2 { // reports must state the delay
		p.DelayMS = 150
	}
	if failed {
		p.Fails, p.Cause = sampleFails, w.cause(market.Fail)
	}
	return p
}

func (s *sampled) result(g *Generator, j *job, code market.Code, result []byte) {
	now := g.clock()
	switch j.step {
	case stepPost:
		if code != market.OK || len(result) < 18 {
			g.stats.GivenUp++
			return
		}
		s.id = market.ID(result[2:18])
		s.offerUntil = now + s.epochMS
		s.edge = g.reached(s.offerUntil)
		s.pending = len(s.offers)
		for i, p := range s.offers {
			g.after(0, s, g.account(g.c.providers, p), stepOffer, i)
		}
	case stepOffer:
		if code == market.OK {
			s.accepted |= 1 << j.arg
		}
		if s.pending--; s.pending > 0 {
			return
		}
		if s.accepted == 0 || now >= s.offerUntil { // too late for the first epoch
			g.stats.GivenUp++
			return
		}
		s.begin(g, 0)
	case stepAnchor:
		due := s.edge + int64(j.arg+1)*s.epochMS
		g.between(due, s.offerUntil+s.epochMS*int64(10*(j.arg+1)+g.cfg.finalTenths())/10, s, s.auditor, stepReport, j.arg)
	case stepReport:
		switch {
		case code == market.OK:
			g.stats.Judged++
			g.confirm(epochSampled)
			// A provider that failed may be replaced at once. The current epoch's data then belongs to no provider.
			if j.arg+1 < sampledEpochs && !s.failed {
				s.begin(g, j.arg+1)
			}
		case code == market.ErrNotDue && g.retry(j):
		default:
			g.stats.GivenUp++
		}
	}
}

// begin starts an epoch, in which the active provider anchors its data and the auditor then reports.
func (s *sampled) begin(g *Generator, epoch int) {
	s.failed = g.drawFailure()
	active := 0
	if s.accepted&1 == 0 {
		active = 1
	}
	at := s.edge + int64(epoch)*s.epochMS
	g.after(at, s, g.account(g.c.providers, s.offers[active]), stepAnchor, epoch)
}
