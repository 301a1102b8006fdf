// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"

	"github.com/edgebft/edgebft/workloads/market"
)

// providerReplacement is a session in which a service's provider fails and is replaced. A client posts the service, and
// two providers offer their cameras. The ledger selects the cheaper provider (the incumbent). The incumbent fails the
// first epoch, is slashed, and loses the service to the other provider (the successor). Every epoch gets a verdict. The
// service ends after the first epoch that the successor is certain to serve.
//
// The ledger accepts an epoch's anchor (the Merkle root of its data) only from the active provider, so accepted anchors
// confirm that the provider was replaced.
type providerReplacement struct {
	id              market.ID
	mechanism       market.Mechanism
	client, auditor *account
	providers       [2]int // the incumbent and the successor
	firstVoter      int
	epochMS         int64
	lastEpoch       int
	// earliestPostingMS and latestPostingMS bound the ledger time at which the service was posted.
	earliestPostingMS, latestPostingMS int64
	pendingSignUps                     int // offers and enrolments without a result yet
	signUpFailed                       bool
	incumbentServed                    bool
}

// The additional steps of a replacement session. The session's first steps are the same as in a hiringSession.
const (
	stepAnchorEpoch = stepNotice + 1 + iota
	stepVerify
)

const (
	replacementStake = 2 * minStake
	minSlashBps      = 10_000 / replacementStake // at a lower rate, the slashed amount rounds to 0
)

// replacementMechanisms is the cycle of verification mechanisms that consecutive replacement sessions use. Voting
// appears rarely in the cycle, because a service that is verified by vote lasts many epochs, and a steady mix must
// execute all these epochs to build its genesis.
var replacementMechanisms = [...]market.Mechanism{
	market.Sampling, market.Uptime, market.Voting, market.Sampling, market.Uptime,
	market.Sampling, market.Uptime, market.Sampling, market.Uptime,
}

// successorEpoch returns the first epoch that is certain to begin after the verdict on epoch 0. An auditor's report
// arrives during epoch 1. A vote takes longer: its commit window opens with epoch 1, and the vote ends up to 1.3 epochs
// after that window.
func (c *Config) successorEpoch(m market.Mechanism) int {
	if m != market.Voting {
		return 2
	}
	return 1 + (c.CommitTenths+13+9)/10
}

// milliOpsPerReplacement returns the mean number of transactions in a providerReplacement session, in thousandths.
func (c *Config) milliOpsPerReplacement() (ops uint64) {
	for _, m := range replacementMechanisms {
		ops += 5000 // the post, two offers and two anchors
		switch epochs := uint64(c.successorEpoch(m) + 1); m {
		case market.Voting:
			ops += 1000*uint64(c.Panel) + epochs*c.milliOpsPerVote()
		case market.Sampling:
			ops += 1000 + epochs*1000
		default:
			ops += epochs * 1000
		}
	}
	return ops / uint64(len(replacementMechanisms))
}

func (g *Generator) startReplacement(m market.Mechanism) bool {
	client := g.findIdleAccount(g.shard.users, g.uniform(g.shard.users.n))
	if client < 0 {
		return false
	}
	first := g.uniform(g.shard.providers.n)
	s := &providerReplacement{
		mechanism: m, client: g.account(g.shard.users, client),
		auditor:   g.account(g.shard.auditors, g.uniform(g.shard.auditors.n)),
		providers: [2]int{first, (first + 1) % g.shard.providers.n}, firstVoter: g.uniform(g.shard.voters.n),
		lastEpoch: g.cfg.successorEpoch(m),
	}
	g.replacementCount++
	g.schedule(0, s, s.client, stepPostRequirements, 0)
	return true
}

func (s *providerReplacement) buildPayload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	switch step {
	case stepPostRequirements:
		return s.buildPost(g), nil
	case stepOfferCamera: // the first provider asks half the price, so the ledger selects it regardless of reputation
		return &market.ProviderOffer{
			Service: s.id, Price: servicePrice / 2 * uint64(1+arg), Stake: replacementStake, Q: 9000,
			TTLEpochs: uint32(s.lastEpoch + 1), Device: g.shard.camera(s.providers[arg]),
		}, nil
	case stepEnrol:
		return &market.VoterEnrol{Service: s.id}, nil
	case stepAnchorEpoch:
		return epochAnchor(s.id, arg, s.epochMS, s.client), nil
	case stepVerify:
		return s.buildReport(g, arg), nil
	}
	return &market.ServiceNotice{Service: s.id}, nil
}

func (s *providerReplacement) buildPost(g *Generator) *market.ServicePost {
	epochs := uint32(s.lastEpoch + 1)
	// QMin is so high that the first provider's mean quality stays below it after one failure, even if later epochs
	// pass.
	p := &market.ServicePost{
		SpecHash: sha256.Sum256([]byte("camera/720p")), QMin: 8500, DelayMS: 200, PriceMax: servicePrice, Epochs: epochs,
		Mechanism: s.mechanism, MinStake: minStake, PanelFee: panelFee, Budget: uint64(epochs) * (servicePrice + panelFee),
	}
	shortest, parties := g.cfg.verdictDeadlineTenths(), len(s.providers)+1 // the providers and the auditor
	switch s.mechanism {
	case market.Voting:
		shortest, parties = min(g.cfg.CommitTenths, g.cfg.RevealTenths), len(s.providers)+g.cfg.Panel
	case market.Sampling:
		p.Auditor, p.SampleK = s.auditor.wallet.Account, sampleSize
	default:
		p.Auditor, p.UptimeBps = s.auditor.wallet.Account, 9900
	}
	s.epochMS, s.earliestPostingMS = g.hiringEpochMS(shortest, parties), g.clockMS()-g.whenLedgerPasses(0)
	p.EpochMS = uint32(s.epochMS)
	return g.w.addCameraRequirements(p)
}

func (s *providerReplacement) buildReport(g *Generator, epoch int) market.Payload {
	if s.mechanism == market.Sampling {
		return g.w.sampleReport(s.id, epoch, s.auditor, epoch == 0)
	}
	total := uint64(s.epochMS)
	p := &market.UptimeReport{Service: s.id, Epoch: uint32(epoch), UpMS: total, TotalMS: total, DelayMS: 150}
	if epoch == 0 {
		p.UpMS, p.Cause = total/2, market.CauseMissing
	}
	return p
}

func (s *providerReplacement) onResult(g *Generator, j *job, code market.Code, result []byte) {
	switch j.step {
	case stepPostRequirements:
		if code != market.OK || len(result) < 18 {
			g.stats.GivenUp++
			return
		}
		s.id, s.latestPostingMS = market.ID(result[2:18]), g.clockMS()
		s.scheduleSignUps(g)
	case stepOfferCamera, stepEnrol:
		s.signUpFailed = s.signUpFailed || code != market.OK || g.clockMS() >= j.deadlineMS
		if s.pendingSignUps--; s.pendingSignUps == 0 {
			s.scheduleFirstEpoch(g)
		}
	case stepAnchorEpoch:
		s.onAnchorResult(g, j.arg, code == market.OK)
	case stepVerify:
		switch code {
		case market.OK:
			s.onReportAccepted(g, j.arg)
		case market.ErrNotDue, market.ErrReportGap:
			g.retry(j)
		default:
			g.stats.GivenUp++
		}
	}
}

// scheduleSignUps schedules the offers and enrolments, which must precede the first epoch.
func (s *providerReplacement) scheduleSignUps(g *Generator) {
	for i, provider := range s.providers {
		s.pendingSignUps++
		g.scheduleBetween(0, s.earliestPostingMS+s.epochMS, s, g.account(g.shard.providers, provider), stepOfferCamera, i)
	}
	for i := 0; s.mechanism == market.Voting && i < g.cfg.Panel; i++ {
		s.pendingSignUps++
		g.scheduleBetween(0, s.earliestPostingMS+s.epochMS, s, g.voter(s.firstVoter+i), stepEnrol, 0)
	}
}

// scheduleFirstEpoch schedules the steps of the first epoch. If an offer or enrolment may have been too late for that
// epoch, it schedules the client's notice of termination instead.
func (s *providerReplacement) scheduleFirstEpoch(g *Generator) {
	if s.signUpFailed {
		g.stats.GivenUp++
		g.schedule(0, s, s.client, stepNotice, 0)
		return
	}
	s.scheduleAnchor(g, 0, s.providers[0])
	switch s.mechanism {
	case market.Voting:
		for epoch := range s.lastEpoch + 1 {
			v := g.planHiringVote(s.id, epoch, s.epochMS, s.earliestPostingMS, s.latestPostingMS)
			if epoch == 0 {
				v.failingService = s
			}
			g.openVote(v, s.firstVoter)
		}
	case market.Sampling: // send epoch 1's anchor first, because the report on epoch 0 may remove the provider at once
		s.scheduleAnchor(g, 1, s.providers[0])
	default:
		s.scheduleReport(g, 0)
	}
}

// epochStart returns the ledger time by which an epoch has begun.
func (s *providerReplacement) epochStart(epoch int) int64 {
	return s.latestPostingMS + int64(epoch+1)*s.epochMS
}

func (s *providerReplacement) scheduleAnchor(g *Generator, epoch, provider int) {
	g.scheduleBetween(g.whenLedgerPasses(s.epochStart(epoch)), s.epochStart(epoch+1), s,
		g.account(g.shard.providers, provider), stepAnchorEpoch, epoch)
}

func (s *providerReplacement) onAnchorResult(g *Generator, epoch int, accepted bool) {
	switch {
	case epoch == 0:
		s.incumbentServed = accepted
	case epoch < s.lastEpoch:
		s.scheduleReport(g, 0)
	case accepted && s.incumbentServed:
		g.confirmEvent(providerReplaced)
	}
}

func (s *providerReplacement) scheduleReport(g *Generator, epoch int) {
	end := s.epochStart(epoch + 1)
	g.scheduleBetween(g.whenLedgerPasses(end), end+s.epochMS*int64(g.cfg.verdictDeadlineTenths())/10, s, s.auditor,
		stepVerify, epoch)
}

func (s *providerReplacement) onReportAccepted(g *Generator, epoch int) {
	g.stats.Judged++
	if s.mechanism == market.Sampling {
		g.confirmEvent(epochSampled)
	} else {
		g.confirmEvent(epochAudited)
	}
	if epoch == 0 {
		s.onFirstEpochFailed(g)
	}
	if epoch < s.lastEpoch {
		s.scheduleReport(g, epoch+1)
	}
}

// onFirstEpochFailed is called when the ledger has settled the first epoch as a failure. It schedules the successor's
// anchor.
func (s *providerReplacement) onFirstEpochFailed(g *Generator) {
	g.confirmEvent(providerSlashed)
	if g.clockMS() >= s.epochStart(s.lastEpoch) {
		// The verdict came too late to be sure that the successor serves the last epoch.
		g.stats.GivenUp++
		return
	}
	s.scheduleAnchor(g, s.lastEpoch, s.providers[1])
}
