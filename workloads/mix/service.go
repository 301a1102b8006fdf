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
	seats                                []panelSeat
	pendingVoters                        int // voters whose commit or reveal is under way
	revealCount                          int
	commitFrom                           int64 // when the voters start to commit, in ms of wall clock
	// partOfHiring is true if the vote belongs to a service that was posted during the run. Such a vote bypasses
	// Generator.votePacer.
	partOfHiring  bool
	revealMissing bool // some voter has committed and failed to reveal
	// failingService is set if the vote is on the failed epoch of a replacement session. failVotes counts the accepted
	// reveals with the verdict Fail.
	failingService *providerReplacement
	failVotes      int
}

type panelSeat struct {
	voterAccount *account
	verdict      market.Verdict
	salt         market.Hash
}

const (
	stepCommitVote uint8 = iota
	stepRevealVote
	stepFinalize
)

// startService starts a vote or a sampled service. Both are equally likely as long as there are still epochs to vote
// on.
func (g *Generator) startService() bool {
	if !g.canPlanDeadlines() {
		return false
	}
	if g.cfg.hasHirings && g.votesSinceHiring >= g.cfg.votesPerHiring() && g.startHiring() {
		g.votesSinceHiring = 0
		g.serviceMilliOps += (int64(g.cfg.milliOpsPerHiring()) - g.serviceMilliOps) / 16
		return true
	}
	vote := g.chance(500) && g.startVote()
	if !vote && (g.cfg.NoSampling || !g.startSampledService()) {
		if vote = g.startVote(); !vote {
			return false
		}
	}
	ops := int64(milliOpsPerSampledService)
	if vote {
		ops = int64(g.cfg.milliOpsPerVote())
	}
	g.serviceMilliOps += (ops - g.serviceMilliOps) / 16
	return true
}

// startVote opens a vote on the next finished epoch whose commit window still leaves the panel enough time. The
// services' epochs end in round-robin order. With long commit windows, many epochs are open at once, so this choice
// adapts the length of a vote to the measured latency.
func (g *Generator) startVote() bool {
	n, now, allowance := len(g.shard.services), g.clockMS(), g.deliveryTimeMS(g.cfg.Panel)
	for ; n > 0 && g.voteCount/n < g.cfg.Epochs; g.voteCount++ {
		service, epoch := g.voteCount%n, g.voteCount/n
		due := g.w.serviceStartMS(g.cfg.Shard, service) + int64(epoch+1)*int64(g.w.epochMS())
		if now < due+g.ledgerLagMS() {
			return false // the epoch may not have ended in ledger time yet
		}
		s := vote{id: g.shard.services[service], epoch: uint32(epoch), commitUntil: due + g.w.epochTenthsMS(g.cfg.CommitTenths)}
		if now+allowance > s.commitUntil {
			continue
		}
		s.revealUntil = s.commitUntil + g.w.epochTenthsMS(g.cfg.RevealTenths)
		// Reveals are sent before all other transactions, so half of the usual delivery time is enough for them.
		if g.votePacer.peekFreeTime(g, Service, g.whenLedgerPasses(s.commitUntil))+allowance/2 > s.revealUntil {
			return false
		}
		s.revealFrom = g.votePacer.reserveTime(g, Service, g.whenLedgerPasses(s.commitUntil))
		g.voteCount++
		g.votesSinceHiring++
		g.openVote(s, g.w.voterInSeat(g.shard, service, epoch, 0))
		return true
	}
	return false
}

// drawFailure randomly decides whether an epoch fails. With Config.Stories it returns false, because providers then
// fail only in replacement sessions.
func (g *Generator) drawFailure() bool { return !g.cfg.Stories && g.chance(g.cfg.FailPermille) }

func (g *Generator) openVote(s vote, firstVoter int) {
	verdict := market.Pass
	if s.failingService != nil || g.drawFailure() {
		verdict = market.Fail
	}
	for j := range g.cfg.Panel {
		acc := g.voter(firstVoter + j)
		v := verdict
		// A voter occasionally votes wrongly. Several wrong votes can leave a panel of five without a verdict, and the
		// ledger then rejects the finalization. To prevent this, only the fifth voter can err in tier 2 mixes, in
		// steady mixes and with Config.Stories.
		if g.chance(20) && (j == 4 || !g.cfg.hasTier2() && !g.cfg.isSteady() && !g.cfg.Stories) {
			v = market.Pass + market.Fail - v // an honest mistake
		}
		s.seats = append(s.seats, panelSeat{voterAccount: acc, verdict: v, salt: deriveSalt(acc.wallet.Seed, s.id, uint64(s.epoch))})
		s.pendingVoters++
		g.scheduleBetween(s.commitFrom, s.commitUntil, &s, acc, stepCommitVote, j)
	}
}

func (s *vote) buildPayload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	if step == stepFinalize {
		return &market.VerdictFinalize{Service: s.id, Epoch: s.epoch}, nil
	}
	seat := &s.seats[arg]
	evidence := sha256.Sum256(s.id[:])
	if step == stepCommitVote {
		return &market.VerdictCommit{Service: s.id, Epoch: s.epoch, Seal: market.VoteSeal(s.id, s.epoch, seat.voterAccount.wallet.Account, seat.verdict, seat.qualityBucket(), evidence, seat.salt)}, nil
	}
	return &market.VerdictReveal{
		Service: s.id, Epoch: s.epoch, Verdict: seat.verdict, QBucket: seat.qualityBucket(), Evidence: evidence,
		Salt:  seat.salt,
		Cause: g.w.verdictCause(seat.verdict),
	}, nil
}

// qualityBucket returns the coarse quality score that the voter reports. The score depends only on the verdict.
func (s *panelSeat) qualityBucket() uint16 {
	if s.verdict == market.Pass {
		return 9000
	}
	return 1000
}

func (s *vote) onResult(g *Generator, j *job, code market.Code, _ []byte) {
	switch {
	case j.step == stepFinalize && code == market.OK:
		g.stats.Judged++
		if s.failingService != nil && 2*s.failVotes > len(s.seats) {
			s.failingService.onFirstEpochFailed(g)
		}
	case j.step == stepFinalize:
		g.stats.GivenUp++
	case code == market.ErrWindow && g.clockMS()+g.tickMS < j.deadlineMS && g.retry(j): // the window is not open yet
	case j.step == stepCommitVote && code == market.OK:
		g.scheduleBetween(s.revealFrom, s.revealUntil, s, j.acc, stepRevealVote, j.arg)
	default:
		if code == market.OK {
			s.revealCount++
			if s.seats[j.arg].verdict == market.Fail {
				s.failVotes++
			}
		} else if j.step == stepRevealVote {
			s.revealMissing = true
		}
		if s.pendingVoters--; s.pendingVoters == 0 {
			s.scheduleFinalization(g)
		}
	}
}

// scheduleFinalization schedules the vote's finalization. If no majority of the panel has revealed, or if a vote with
// partOfHiring lacks a reveal, finish sends nothing, and the ledger's expiry queue settles the epoch.
func (s *vote) scheduleFinalization(g *Generator) {
	if !s.partOfHiring {
		g.votePacer.pendingSessions--
	}
	if 2*s.revealCount <= len(s.seats) || s.partOfHiring && s.revealMissing {
		g.stats.GivenUp++
		return
	}
	caller := g.account(g.shard.users, g.uniform(g.shard.users.n))
	if s.revealMissing { // the ledger waits for the missing reveals until their window ends
		g.scheduleBetween(g.whenLedgerPasses(s.revealUntil), s.revealUntil+g.w.epochTenthsMS(1), s, caller, stepFinalize, 0)
		return
	}
	g.schedule(0, s, caller, stepFinalize, 0)
}

// sampledService is a session for a service that is verified by sampling. A client posts the service, providers offer
// to run it, and an auditor checks samples of its data.
type sampledService struct {
	id                market.ID
	client            *account
	providers         [2]int // indexes of the two providers that make offers
	acceptedOfferBits int
	pendingOffers     int
	auditor           *account
	epochMS           int64
	offerUntil        int64 // the deadline for offers, in ms of wall clock
	firstEpochStart   int64 // wall-clock time by which the first epoch has begun
	epochFails        bool
}

// sampledEpochs is the number of epochs of a sampledService. The epochs can be short, because the session has nothing
// to wait for within an epoch.
const sampledEpochs = 2

const (
	stepPost uint8 = iota
	stepOffer
	stepAnchor
	stepReport
)

func (g *Generator) startSampledService() bool {
	n := g.shard.providers.n
	client := g.findIdleAccount(g.shard.users, g.uniform(g.shard.users.n))
	first := g.findIdleAccount(g.shard.providers, g.uniform(n))
	if client < 0 || first < 0 {
		return false
	}
	second := g.findIdleAccount(g.shard.providers, (first+1+g.uniform(n-1))%n)
	if second < 0 || second == first {
		return false
	}
	s := &sampledService{
		client: g.account(g.shard.users, client), auditor: g.account(g.shard.auditors, g.uniform(g.shard.auditors.n)), providers: [2]int{first, second},
		epochMS: max(g.windowMS(), 2*(g.whenLedgerPasses(0)+g.latencyMS())),
	}
	if g.cfg.Stories {
		// startService starts a hiring session, which replaces a provider, when votesSinceHiring reaches votesPerHiring.
		// Votes cease once every epoch has been voted on, so sampled services also increment the counter. Otherwise hiring
		// would cease too.
		g.votesSinceHiring++
	}
	g.schedule(0, s, s.client, stepPost, 0)
	return true
}

func (s *sampledService) buildPayload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	switch step {
	case stepPost:
		return g.w.addCameraRequirements(&market.ServicePost{
			SpecHash: sha256.Sum256([]byte("2K, 200 ms")), QMin: 5000, DelayMS: 200, UptimeBps: 9900, PriceMax: servicePrice,
			EpochMS: uint32(min(s.epochMS, 1<<31)), Epochs: sampledEpochs, Mechanism: market.Sampling, SampleK: sampleSize, MinStake: minStake,
			HystBps: uint16(g.cfg.param(market.DefaultHystBps)), PanelFee: panelFee, Budget: sampledEpochs * (servicePrice + panelFee),
			Auditor: g.w.zeroBeforeV5(s.auditor.wallet.Account),
		}), nil
	case stepOffer:
		// The first provider is so much cheaper that it is chosen whatever the
		// reputations are.
		return &market.ProviderOffer{
			Service: s.id, Price: servicePrice / 2 * uint64(1+arg), Stake: minStake, Q: 9000, TTLEpochs: sampledEpochs + 2,
			Device: g.shard.camera(s.providers[arg]),
		}, nil
	case stepAnchor:
		return epochAnchor(s.id, arg, s.epochMS, s.client), nil
	default:
		return g.w.sampleReport(s.id, arg, s.auditor, s.epochFails), nil
	}
}

// epochAnchor returns a provider's commitment to the data of an epoch.
func epochAnchor(service market.ID, epoch int, epochMS int64, client *account) *market.AnchorReadings {
	return &market.AnchorReadings{
		Site: market.ServiceSite(service), Slot: uint64(epoch), SlotMS: uint32(min(epochMS, 1<<31)), Count: 120,
		Root: deriveSalt(client.wallet.Seed, service, uint64(epoch)), Sum: 120 * 20, Min: 15, Max: 25,
	}
}

func (w *World) sampleReport(service market.ID, epoch int, auditor *account, failed bool) *market.SampleReport {
	p := &market.SampleReport{
		Service: service, Epoch: uint32(epoch), K: sampleSize,
		EvidenceRoot: deriveSalt(auditor.wallet.Seed, service, uint64(epoch)),
	}
	if w.genesis.Rules >= 2 { // reports must state the delay
		p.DelayMS = 150
	}
	if failed {
		p.Fails, p.Cause = sampleFailureCount, w.verdictCause(market.Fail)
	}
	return p
}

func (s *sampledService) onResult(g *Generator, j *job, code market.Code, result []byte) {
	now := g.clockMS()
	switch j.step {
	case stepPost:
		if code != market.OK || len(result) < 18 {
			g.stats.GivenUp++
			return
		}
		s.id = market.ID(result[2:18])
		s.offerUntil = now + s.epochMS
		s.firstEpochStart = g.whenLedgerPasses(s.offerUntil)
		s.pendingOffers = len(s.providers)
		for i, p := range s.providers {
			g.schedule(0, s, g.account(g.shard.providers, p), stepOffer, i)
		}
	case stepOffer:
		if code == market.OK {
			s.acceptedOfferBits |= 1 << j.arg
		}
		if s.pendingOffers--; s.pendingOffers > 0 {
			return
		}
		if s.acceptedOfferBits == 0 || now >= s.offerUntil { // too late for the first epoch
			g.stats.GivenUp++
			return
		}
		s.startEpoch(g, 0)
	case stepAnchor:
		due := s.firstEpochStart + int64(j.arg+1)*s.epochMS
		g.scheduleBetween(due, s.offerUntil+s.epochMS*int64(10*(j.arg+1)+g.cfg.verdictDeadlineTenths())/10, s, s.auditor,
			stepReport, j.arg)
	case stepReport:
		switch {
		case code == market.OK:
			g.stats.Judged++
			g.confirmEvent(epochSampled)
			// Stop after a failed epoch. The provider may be replaced at once, and the current epoch's data then
			// belongs to no provider.
			if j.arg+1 < sampledEpochs && !s.epochFails {
				s.startEpoch(g, j.arg+1)
			}
		case code == market.ErrNotDue && g.retry(j):
		default:
			g.stats.GivenUp++
		}
	}
}

// startEpoch starts an epoch, in which the active provider anchors its data and the auditor then reports.
func (s *sampledService) startEpoch(g *Generator, epoch int) {
	s.epochFails = g.drawFailure()
	active := 0
	if s.acceptedOfferBits&1 == 0 {
		active = 1
	}
	at := s.firstEpochStart + int64(epoch)*s.epochMS
	g.schedule(at, s, g.account(g.shard.providers, s.providers[active]), stepAnchor, epoch)
}
