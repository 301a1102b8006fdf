// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha256"

	"github.com/edgebft/edgebft/workloads/market"
)

// votesPerHiring is the number of votes on services of the genesis between two hirings.
func (c *Config) votesPerHiring() int {
	if c.Stories { // replacements are longer than hirings
		return 12
	}
	return 9
}

// district contains the cameras of all providers.
var district = market.BBox{MinLat: 48_100, MaxLat: 48_200, MinLon: 11_500, MaxLon: 11_600}

// hiring is the full lifecycle of a service under version 6 of the rules. A client posts its requirements, two
// providers offer their cameras, and voters enrol. The client gives notice during the first epoch, on which the voters
// then vote.
type hiring struct {
	id              market.ID
	client          *account
	provider, voter int // indexes of the first provider and the first voter
	epochMS         int64
	// The ledger's time at the post lies between earliest and latest.
	earliest, latest int64
	pending          int // offers and enrolments
	incomplete       bool
}

const (
	stepRequire uint8 = iota
	stepOfferCamera
	stepEnrol
	stepNotice
)

// opsPerHiring counts the post, the offers, the notice, the enrolments and a vote, in thousandths.
func (c *Config) opsPerHiring() uint64 {
	if c.Stories {
		return c.opsPerReplacement()
	}
	return uint64(4000+1000*c.Panel) + c.opsPerVote()
}

// startHiring opens a hiring, or with stories a replacement.
func (g *Generator) startHiring() bool {
	if g.cfg.Stories {
		return g.startReplacement(replacementRound[g.turn(g.replacements, len(replacementRound))])
	}
	client := g.free(g.c.users, g.uniform(g.c.users.n))
	if client < 0 {
		return false
	}
	s := &hiring{client: g.account(g.c.users, client), provider: g.uniform(g.c.providers.n), voter: g.uniform(g.c.voters.n)}
	g.after(0, s, s.client, stepRequire, 0)
	return true
}

// hiringEpochMS returns an epoch whose shortest window suffices although its position in ledger time is uncertain.
func (g *Generator) hiringEpochMS(shortestTenths, parties int) int64 {
	if g.cfg.steady() {
		return g.cfg.steadyHiringEpochMS()
	}
	window := 2 * (g.reached(0) + g.allowance(parties))
	return min(window*10/int64(min(shortestTenths, 10)), 1<<31)
}

func (s *hiring) payload(g *Generator, step uint8, provider int) (market.Payload, []market.Signer) {
	const epochs = 24
	switch step {
	case stepRequire:
		s.epochMS = g.hiringEpochMS(min(g.cfg.CommitTenths, g.cfg.RevealTenths), g.cfg.Panel+2)
		s.earliest = g.clock() - g.reached(0)
		return g.w.requireCamera(&market.ServicePost{
			SpecHash: sha256.Sum256([]byte("camera/720p")), DelayMS: 200, PriceMax: servicePrice, EpochMS: uint32(s.epochMS),
			Epochs: epochs, Mechanism: market.Voting, MinStake: minStake, PanelFee: panelFee,
			Budget: epochs * (servicePrice + panelFee), Quorum: uint8(g.cfg.Panel/2 + 1),
		}), nil
	case stepOfferCamera:
		return &market.ProviderOffer{
			Service: s.id, Price: servicePrice - uint64(g.uniform(servicePrice/2)), Stake: minStake, Q: 9000,
			TTLEpochs: epochs, Device: g.c.camera(provider),
		}, nil
	case stepEnrol:
		return &market.VoterEnrol{Service: s.id}, nil
	}
	return &market.ServiceNotice{Service: s.id}, nil
}

func (s *hiring) result(g *Generator, j *job, code market.Code, result []byte) {
	switch {
	case j.step == stepNotice:
	case j.step != stepRequire:
		s.incomplete = s.incomplete || code != market.OK || g.clock() >= j.deadline
		if s.pending--; s.pending == 0 {
			s.conclude(g)
		}
	case code != market.OK || len(result) < 18:
		g.stats.GivenUp++
	default:
		s.id, s.latest, s.pending = market.ID(result[2:18]), g.clock(), 2+g.cfg.Panel
		for i := range 2 {
			provider := (s.provider + i) % g.c.providers.n
			g.between(0, s.earliest+s.epochMS, s, g.account(g.c.providers, provider), stepOfferCamera, provider)
		}
		for i := range g.cfg.Panel {
			g.between(0, s.earliest+s.epochMS, s, g.voter(s.voter+i), stepEnrol, 0)
		}
	}
}

// conclude schedules the notice and the vote. If a party may have missed the first epoch, the client only gives notice.
func (s *hiring) conclude(g *Generator) {
	if s.incomplete {
		g.stats.GivenUp++
		g.after(0, s, s.client, stepNotice, 0)
		return
	}
	g.after(g.reached(s.latest+s.epochMS), s, s.client, stepNotice, 0)
	g.openVote(g.hiredVote(s.id, 0, s.epochMS, s.earliest, s.latest), s.voter)
}

// hiredVote plans the vote on an epoch of a service that was posted between two ledger times.
func (g *Generator) hiredVote(id market.ID, epoch int, epochMS, earliest, latest int64) vote {
	due := int64(epoch+2) * epochMS // after the post
	reveal := due + epochMS*int64(g.cfg.CommitTenths)/10
	return vote{
		id: id, epoch: uint32(epoch), hired: true, commitFrom: g.reached(latest + due), commitUntil: earliest + reveal,
		revealFrom: g.reached(latest + reveal), revealUntil: earliest + reveal + epochMS*int64(g.cfg.RevealTenths)/10,
	}
}

func (g *Generator) voter(i int) *account { return g.account(g.c.voters, i%g.c.voters.n) }

// hasRulesV6 reports whether the ledger has the service rules of version 6.
func (w *World) hasRulesV6() bool { return w.cluster.Rules >= 6 }

// requireCamera adds the requirements of version 6 to a post, if the ledger supports them.
func (w *World) requireCamera(p *market.ServicePost) *market.ServicePost {
	if w.hasRulesV6() {
		p.Hire, p.Resolution, p.District = true, 720, district
	}
	return p
}

// cause returns the cause that a verifier reports with its verdict.
func (w *World) cause(verdict market.Verdict) market.Cause {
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
			Key: key, Model: modelID(shard, 0), Owner: k.account(k.providers, i), Lat: district.MinLat, Lon: district.MinLon,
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
