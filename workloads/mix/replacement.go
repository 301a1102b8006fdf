// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"

	"github.com/edgebft/edgebft/workloads/market"
)

// replacement is a service whose provider fails. A client posts it, and two providers offer their cameras. The ledger
// selects the cheaper one, which fails the first epoch, is slashed and loses the service to the other. Every epoch gets
// a verdict, and the service ends after the first epoch that the successor is certain to serve.
//
// The ledger accepts the anchor of an epoch's data only from the active provider, so anchors confirm the change.
type replacement struct {
	id              market.ID
	mechanism       market.Mechanism
	client, auditor *account
	providers       [2]int // the incumbent and the successor
	firstVoter      int
	epochMS         int64
	lastEpoch       int
	// The ledger's time at the post lies between earliest and latest.
	earliest, latest int64
	pending          int // offers and enrolments
	incomplete       bool
	incumbentServed  bool
}

// A replacement begins with the steps of a hiring.
const (
	stepServe = stepNotice + 1 + iota
	stepVerify
)

const (
	replacementStake = 2 * minStake
	minSlashBps      = 10_000 / replacementStake // less rounds to nothing
)

// replacementRound has the mechanisms of consecutive replacements. Voting is rare, because such a service lasts many
// epochs, all of which the prelude of a steady mix has to play.
var replacementRound = [...]market.Mechanism{
	market.Sampling, market.Uptime, market.Voting, market.Sampling, market.Uptime,
	market.Sampling, market.Uptime, market.Sampling, market.Uptime,
}

// successorEpoch returns the first epoch that certainly begins after the verdict on epoch 0. A report arrives during
// epoch 1. A vote ends up to 1.3 epochs after its commit window, which opens with epoch 1.
func (c *Config) successorEpoch(m market.Mechanism) int {
	if m != market.Voting {
		return 2
	}
	return 1 + (c.CommitTenths+13+9)/10
}

// opsPerReplacement returns the mean number of transactions, in thousandths.
func (c *Config) opsPerReplacement() (ops uint64) {
	for _, m := range replacementRound {
		ops += 5000 // the post, two offers and two anchors
		switch epochs := uint64(c.successorEpoch(m) + 1); m {
		case market.Voting:
			ops += 1000*uint64(c.Panel) + epochs*c.opsPerVote()
		case market.Sampling:
			ops += 1000 + epochs*1000
		default:
			ops += epochs * 1000
		}
	}
	return ops / uint64(len(replacementRound))
}

func (g *Generator) startReplacement(m market.Mechanism) bool {
	client := g.free(g.c.users, g.uniform(g.c.users.n))
	if client < 0 {
		return false
	}
	first := g.uniform(g.c.providers.n)
	s := &replacement{
		mechanism: m, client: g.account(g.c.users, client), auditor: g.account(g.c.auditors, g.uniform(g.c.auditors.n)),
		providers: [2]int{first, (first + 1) % g.c.providers.n}, firstVoter: g.uniform(g.c.voters.n),
		lastEpoch: g.cfg.successorEpoch(m),
	}
	g.replacements++
	g.after(0, s, s.client, stepRequire, 0)
	return true
}

func (s *replacement) payload(g *Generator, step uint8, arg int) (market.Payload, []market.Signer) {
	switch step {
	case stepRequire:
		return s.post(g), nil
	case stepOfferCamera: // half the price outweighs any difference in reputation
		return &market.ProviderOffer{
			Service: s.id, Price: servicePrice / 2 * uint64(1+arg), Stake: replacementStake, Q: 9000,
			TTLEpochs: uint32(s.lastEpoch + 1), Device: g.c.camera(s.providers[arg]),
		}, nil
	case stepEnrol:
		return &market.VoterEnrol{Service: s.id}, nil
	case stepServe:
		return epochAnchor(s.id, arg, s.epochMS, s.client), nil
	case stepVerify:
		return s.report(g, arg), nil
	}
	return &market.ServiceNotice{Service: s.id}, nil
}

func (s *replacement) post(g *Generator) *market.ServicePost {
	epochs := uint32(s.lastEpoch + 1)
	// With this QMin, later votes in favour of the incumbent cannot make up for its failure.
	p := &market.ServicePost{
		SpecHash: sha256.Sum256([]byte("camera/720p")), QMin: 8500, DelayMS: 200, PriceMax: servicePrice, Epochs: epochs,
		Mechanism: s.mechanism, MinStake: minStake, PanelFee: panelFee, Budget: uint64(epochs) * (servicePrice + panelFee),
	}
	shortest, parties := g.cfg.finalTenths(), len(s.providers)+1 // with the auditor
	switch s.mechanism {
	case market.Voting:
		shortest, parties = min(g.cfg.CommitTenths, g.cfg.RevealTenths), len(s.providers)+g.cfg.Panel
	case market.Sampling:
		p.Auditor, p.SampleK = s.auditor.w.Account, sampleK
	default:
		p.Auditor, p.UptimeBps = s.auditor.w.Account, 9900
	}
	s.epochMS, s.earliest = g.hiringEpochMS(shortest, parties), g.clock()-g.reached(0)
	p.EpochMS = uint32(s.epochMS)
	return g.w.requireCamera(p)
}

func (s *replacement) report(g *Generator, epoch int) market.Payload {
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

func (s *replacement) result(g *Generator, j *job, code market.Code, result []byte) {
	switch j.step {
	case stepRequire:
		if code != market.OK || len(result) < 18 {
			g.stats.GivenUp++
			return
		}
		s.id, s.latest = market.ID(result[2:18]), g.clock()
		s.recruit(g)
	case stepOfferCamera, stepEnrol:
		s.incomplete = s.incomplete || code != market.OK || g.clock() >= j.deadline
		if s.pending--; s.pending == 0 {
			s.begin(g)
		}
	case stepServe:
		s.served(g, j.arg, code == market.OK)
	case stepVerify:
		switch code {
		case market.OK:
			s.verified(g, j.arg)
		case market.ErrNotDue, market.ErrReportGap:
			g.retry(j)
		default:
			g.stats.GivenUp++
		}
	}
}

// recruit schedules the offers and enrolments, which must precede the first epoch.
func (s *replacement) recruit(g *Generator) {
	for i, provider := range s.providers {
		s.pending++
		g.between(0, s.earliest+s.epochMS, s, g.account(g.c.providers, provider), stepOfferCamera, i)
	}
	for i := 0; s.mechanism == market.Voting && i < g.cfg.Panel; i++ {
		s.pending++
		g.between(0, s.earliest+s.epochMS, s, g.voter(s.firstVoter+i), stepEnrol, 0)
	}
}

// begin schedules the first epoch, or the client's notice if a party may have missed it.
func (s *replacement) begin(g *Generator) {
	if s.incomplete {
		g.stats.GivenUp++
		g.after(0, s, s.client, stepNotice, 0)
		return
	}
	s.serve(g, 0, s.providers[0])
	switch s.mechanism {
	case market.Voting:
		for epoch := range s.lastEpoch + 1 {
			v := g.hiredVote(s.id, epoch, s.epochMS, s.earliest, s.latest)
			if epoch == 0 {
				v.failing = s
			}
			g.openVote(v, s.firstVoter)
		}
	case market.Sampling: // the report may end the incumbent's service at once, so it follows this anchor
		s.serve(g, 1, s.providers[0])
	default:
		s.verify(g, 0)
	}
}

// start returns the ledger time by which an epoch has begun.
func (s *replacement) start(epoch int) int64 { return s.latest + int64(epoch+1)*s.epochMS }

func (s *replacement) serve(g *Generator, epoch, provider int) {
	g.between(g.reached(s.start(epoch)), s.start(epoch+1), s, g.account(g.c.providers, provider), stepServe, epoch)
}

func (s *replacement) served(g *Generator, epoch int, accepted bool) {
	switch {
	case epoch == 0:
		s.incumbentServed = accepted
	case epoch < s.lastEpoch:
		s.verify(g, 0)
	case accepted && s.incumbentServed:
		g.confirm(providerReplaced)
	}
}

func (s *replacement) verify(g *Generator, epoch int) {
	end := s.start(epoch + 1)
	g.between(g.reached(end), end+s.epochMS*int64(g.cfg.finalTenths())/10, s, s.auditor, stepVerify, epoch)
}

func (s *replacement) verified(g *Generator, epoch int) {
	g.stats.Judged++
	if s.mechanism == market.Sampling {
		g.confirm(epochSampled)
	} else {
		g.confirm(epochAudited)
	}
	if epoch == 0 {
		s.failed(g)
	}
	if epoch < s.lastEpoch {
		s.verify(g, epoch+1)
	}
}

// failed continues after the ledger has settled the first epoch as a failure.
func (s *replacement) failed(g *Generator) {
	g.confirm(providerSlashed)
	if g.clock() >= s.start(s.lastEpoch) { // the incumbent may have kept the last epoch
		g.stats.GivenUp++
		return
	}
	s.serve(g, s.lastEpoch, s.providers[1])
}
