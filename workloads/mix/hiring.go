// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"

	"github.com/edgebft/edgebft/workloads/market"
)

// votesPerHiring returns how many votes on genesis services are opened between two hiring sessions.
func (c *Config) votesPerHiring() int {
	if c.Stories { // a provider replacement is a longer session, so start it less often
		return 12
	}
	return 9
}

// district is the geographic area that contains the cameras of all providers.
var district = market.BBox{MinLat: 48_100, MaxLat: 48_200, MinLon: 11_500, MaxLon: 11_600}

// hiringSession is a session that covers the full lifecycle of a service under version 6 of the ledger's rules. A
// client posts its requirements, two providers offer their cameras, and voters enrol. The client gives notice of
// termination during the first epoch. The voters then vote on that epoch.
type hiringSession struct {
	id                        market.ID
	client                    *account
	firstProvider, firstVoter int // indexes of the first provider and the first voter
	epochMS                   int64
	// earliestPostMS and latestPostMS bound the ledger time at which the service was posted.
	earliestPostMS, latestPostMS int64
	pendingSignUps               int // offers and enrolments without a result yet
	signUpFailed                 bool
}

const (
	stepPostRequirements uint8 = iota
	stepOfferCamera
	stepEnrol
	stepNotice
)

// milliOpsPerHiring returns the number of transactions in a hiring session, in thousandths: the post, the offers, the
// notice, the enrolments and one vote.
func (c *Config) milliOpsPerHiring() uint64 {
	if c.Stories {
		return c.milliOpsPerReplacement()
	}
	return uint64(4000+1000*c.Panel) + c.milliOpsPerVote()
}

// startHiring starts a session in which a client posts a service and providers compete for it. With Config.Stories, the
// first provider also fails and is replaced.
func (g *Generator) startHiring() bool {
	if g.cfg.Stories {
		return g.startReplacement(replacementMechanisms[g.indexInCycle(g.replacementCount, len(replacementMechanisms))])
	}
	client := g.findIdleAccount(g.shard.users, g.uniform(g.shard.users.n))
	if client < 0 {
		return false
	}
	s := &hiringSession{client: g.account(g.shard.users, client), firstProvider: g.uniform(g.shard.providers.n), firstVoter: g.uniform(g.shard.voters.n)}
	g.schedule(0, s, s.client, stepPostRequirements, 0)
	return true
}

// hiringEpochMS returns the epoch length for a newly posted service. The epoch is long enough for all parties to send a
// transaction within the service's shortest window. shortestTenths is the length of that window, in tenths of an epoch.
// The result includes a margin, because the ledger time of the posting is uncertain.
func (g *Generator) hiringEpochMS(shortestTenths, parties int) int64 {
	if g.cfg.isSteady() {
		return g.cfg.steadyHiringEpochMS()
	}
	window := 2 * (g.whenLedgerPasses(0) + g.deliveryTimeMS(parties))
	return min(window*10/int64(min(shortestTenths, 10)), 1<<31)
}

func (s *hiringSession) buildPayload(g *Generator, step uint8, provider int) (market.Payload, []market.Signer) {
	const epochs = 24
	switch step {
	case stepPostRequirements:
		s.epochMS = g.hiringEpochMS(min(g.cfg.CommitTenths, g.cfg.RevealTenths), g.cfg.Panel+2)
		s.earliestPostMS = g.clockMS() - g.whenLedgerPasses(0)
		return g.w.addCameraRequirements(&market.ServicePost{
			SpecHash: sha256.Sum256([]byte("camera/720p")), DelayMS: 200, PriceMax: servicePrice, EpochMS: uint32(s.epochMS),
			Epochs: epochs, Mechanism: market.Voting, MinStake: minStake, PanelFee: panelFee,
			Budget: epochs * (servicePrice + panelFee), Quorum: uint8(g.cfg.Panel/2 + 1),
		}), nil
	case stepOfferCamera:
		return &market.ProviderOffer{
			Service: s.id, Price: servicePrice - uint64(g.uniform(servicePrice/2)), Stake: minStake, Q: 9000,
			TTLEpochs: epochs, Device: g.shard.camera(provider),
		}, nil
	case stepEnrol:
		return &market.VoterEnrol{Service: s.id}, nil
	}
	return &market.ServiceNotice{Service: s.id}, nil
}

func (s *hiringSession) onResult(g *Generator, j *job, code market.Code, result []byte) {
	switch {
	case j.step == stepNotice:
	case j.step != stepPostRequirements:
		s.signUpFailed = s.signUpFailed || code != market.OK || g.clockMS() >= j.deadlineMS
		if s.pendingSignUps--; s.pendingSignUps == 0 {
			s.scheduleNoticeAndVote(g)
		}
	case code != market.OK || len(result) < 18:
		g.stats.GivenUp++
	default:
		s.id, s.latestPostMS, s.pendingSignUps = market.ID(result[2:18]), g.clockMS(), 2+g.cfg.Panel
		for i := range 2 {
			provider := (s.firstProvider + i) % g.shard.providers.n
			g.scheduleBetween(0, s.earliestPostMS+s.epochMS, s, g.account(g.shard.providers, provider), stepOfferCamera,
				provider)
		}
		for i := range g.cfg.Panel {
			g.scheduleBetween(0, s.earliestPostMS+s.epochMS, s, g.voter(s.firstVoter+i), stepEnrol, 0)
		}
	}
}

// scheduleNoticeAndVote schedules the client's notice of termination and the vote on the first epoch. It skips the vote
// if a provider or voter may have joined too late for that epoch.
func (s *hiringSession) scheduleNoticeAndVote(g *Generator) {
	if s.signUpFailed {
		g.stats.GivenUp++
		g.schedule(0, s, s.client, stepNotice, 0)
		return
	}
	g.schedule(g.whenLedgerPasses(s.latestPostMS+s.epochMS), s, s.client, stepNotice, 0)
	g.openVote(g.planHiringVote(s.id, 0, s.epochMS, s.earliestPostMS, s.latestPostMS), s.firstVoter)
}

// planHiringVote plans the vote on one epoch of a service. The arguments "earliest" and "latest" bound the ledger time
// at which the service was posted.
func (g *Generator) planHiringVote(id market.ID, epoch int, epochMS, earliest, latest int64) vote {
	due := int64(epoch+2) * epochMS // the end of the epoch, relative to the posting of the service
	reveal := due + epochMS*int64(g.cfg.CommitTenths)/10
	return vote{
		id: id, epoch: uint32(epoch), partOfHiring: true, commitFrom: g.whenLedgerPasses(latest + due),
		commitUntil: earliest + reveal,
		revealFrom:  g.whenLedgerPasses(latest + reveal),
		revealUntil: earliest + reveal + epochMS*int64(g.cfg.RevealTenths)/10,
	}
}

func (g *Generator) voter(i int) *account { return g.account(g.shard.voters, i%g.shard.voters.n) }

// hasRulesV6 reports whether the ledger has the service rules of version 6.
func (w *World) hasRulesV6() bool { return w.cluster.Rules >= 6 }

// addCameraRequirements adds the device requirements that rules version 6 introduced to a ServicePost, if the ledger
// supports them.
func (w *World) addCameraRequirements(p *market.ServicePost) *market.ServicePost {
	if w.hasRulesV6() {
		p.Hire, p.Resolution, p.District = true, 720, district
	}
	return p
}

// verdictCause returns the cause that a verifier reports with its verdict.
func (w *World) verdictCause(verdict market.Verdict) market.Cause {
	if w.hasRulesV6() && verdict == market.Fail {
		return market.CauseLate
	}
	return market.NoCause
}

// buildCameras gives each provider a device. Cameras sign nothing, so they need no private keys.
func (w *World) buildCameras(k *population, shard int) {
	for i := range k.providers.n {
		key := seedOf(w.genesis.Chain, "camera", shard, i)
		k.cameras = append(k.cameras, market.DeviceID(key))
		w.genesis.Devices = append(w.genesis.Devices, market.GenesisDevice{
			Key: key, Model: modelID(shard, 0), Owner: k.accountID(k.providers, i), Lat: district.MinLat, Lon: district.MinLon,
		})
	}
}

// camera returns a provider's device, or zero before version 6 of the rules.
func (k *population) camera(provider int) market.ID {
	if k.cameras == nil {
		return market.ID{}
	}
	return k.cameras[provider]
}
