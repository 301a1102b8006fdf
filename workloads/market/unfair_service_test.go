// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/internal/base/arith"
)

// serviceTrial is a trial with one service. It tracks the active provider over time, to check the ledger's payments
// independently.
type serviceTrial struct {
	*trial
	id     ID
	post   *ServicePost
	client string   // the client's name, or "" if the client is an adversarial account
	voters []string // names of the honest voters
	// deliveringProviders maps the account of each provider that actually delivers to its name. Strangers never
	// deliver.
	deliveringProviders map[uint64]string
	// The active provider, and the ledger time at which it became active.
	activeProvider, activeSince uint64
}

const trialPrice = 500

// withMarketplaceDefaults sets the panel size that the command "genesis new" uses, and the voter score of 0 that
// "account open" gives. It also gives p1 and p2 a camera each.
func withMarketplaceDefaults(g *Genesis) {
	withParam(PanelSize, 9)(g)
	for i := range g.Accounts {
		g.Accounts[i].Score = 0
	}
	for _, name := range []string{"p1", "p2"} {
		withDevice("camera of " + name)(g)
		g.Devices[len(g.Devices)-1].Owner = accountNamed(name)
	}
}

// withTwoColludingVoters sets up five voters: three honest accounts and two adversarial accounts.
func withTwoColludingVoters(g *Genesis) {
	withMarketplaceDefaults(g)
	for i := range g.Accounts {
		switch a := &g.Accounts[i]; a.ID {
		case accountNamed("v4"), accountNamed("v5"), deviceAccount:
			a.Roles &^= Voter
		case firstStranger, firstStranger + 1:
			a.Roles |= Voter
		}
	}
}

// newService returns a trial of a service with random terms. The values come from the defaults and examples of the
// command "portal service post" and the portal's web page.
func (x *trial) newService(client string, epochs uint32, mechanisms ...Mechanism) *serviceTrial {
	g := x.strangers
	post := &ServicePost{
		UptimeBps: 9900, PriceMax: 1000, EpochMS: drawOne[uint32](g, 20_000, minuteMS, hourMS), Epochs: epochs,
		Mechanism: drawOne(g, mechanisms...), MinStake: drawOne[uint64](g, 0, 100, 1000), PanelFee: 50,
		HystBps: uint16(DefaultHystBps.Default()), Budget: 1050 * uint64(epochs), Hire: x.s.usesRulesV6() &&
			g.IntN(2) == 0,
	}
	v := &serviceTrial{trial: x, post: post, client: client, deliveringProviders: map[uint64]string{accountNamed("p1"): "p1"}}
	if post.Mechanism == Voting {
		post.Trust, v.voters = 2, []string{"v1", "v2", "v3", "v4", "v5"}
		v.voters = slices.DeleteFunc(v.voters, func(name string) bool { return !x.s.accounts.get(accountNamed(name)).Has(Voter) })
	} else {
		post.SampleK, post.Auditor = 10, x.zeroBeforeV5(drawOne(g, 0, accountNamed("auditor")))
	}
	return v
}

// Alice orders a service for two epochs. Provider p1 delivers. Strangers may underbid p1, but do not deliver.
func (x *trial) playService() { x.newService("alice", 2, Uptime, Sampling, Voting).play("p1") }

func (x *trial) playCollusion() { x.newService("alice", 4, Voting).play("p1") }

// An attacker orders a service from provider p1, and tries not to pay.
func (x *trial) playDishonestClient() { x.newService("", 3, Uptime, Sampling, Voting).play("p1") }

// Provider p2 delivers nothing. In some runs, p1 is available as a replacement.
func (x *trial) playStoppedProvider() {
	x.newService("alice", 8, Uptime, Sampling, Voting).play(drawOne(x.strangers, []string{"p2"}, []string{"p2", "p1"})...)
}

func (v *serviceTrial) play(providers ...string) {
	if v.client != "" {
		v.mustSucceed(v.client, v.post)
		v.id = v.resultID()
		if v.s.rulesVersion() >= offerQueueVersion {
			// The client pays the hourly fee for keeping the service open. Allow for one extra epoch at the start and
			// one at the end.
			v.expectPayment(v.client, "", arith.MulDivUp(uint64(v.post.Epochs+2), uint64(v.post.EpochMS), hourMS))
		}
	} else if v.sendAsStranger(v.post) {
		v.id = v.strangers.resultID()
	} else {
		return
	}
	for _, name := range providers {
		v.offer(name)
	}
	if v.s.usesRulesV6() {
		v.collude(func(uint64) Payload { return &VoterEnrol{v.id} })
		for _, name := range v.voters {
			v.join(name, &VoterEnrol{v.id})
		}
	}
	v.advance(v.row().NextEdge)
	failures := 0
	for epoch := uint32(0); v.row().State == ServiceActive; epoch++ {
		if v.playEpoch(epoch) == accountNamed("p2") {
			failures++
		}
		v.check(failures <= 4, "a stopped provider stays selected") // the third verdict may come late in the fourth epoch
	}
}

// row returns the service. A ledger with a full budget prunes it at once if a dishonest client ends it.
func (v *serviceTrial) row() *Service {
	return cmp.Or(v.s.services.get(v.id), &Service{State: ServiceEnded, Notice: true})
}

// join sends an offer or an enrolment. The transaction must succeed, unless a dishonest client has given notice.
func (v *serviceTrial) join(name string, p Payload) {
	v.check(v.sendAfterStrangers(name, p) == OK ||
		v.client == "" && v.row().Notice, p.Type().String()+" was hindered")
}

// offer sends the named provider's offer with the minimum stake, as the command "portal provide" does.
func (v *serviceTrial) offer(name string) {
	p := &ProviderOffer{Service: v.id, Price: trialPrice, Stake: v.post.MinStake, Q: v.post.UptimeBps, TTLEpochs: 9}
	if v.post.Hire {
		p.Device = v.deviceID("camera of " + name)
	}
	if v.deliveringProviders[accountNamed(name)] == "" {
		p.Price /= 2
		v.expectPayment(name, "", p.Stake)
	}
	v.join(name, p)
}

// trackActiveProvider records a change of the provider.
func (v *serviceTrial) trackActiveProvider() {
	if active := v.row().Active; active != v.activeProvider {
		v.activeProvider, v.activeSince = active, v.s.Now()
	}
}

// playEpoch advances to the end of the current epoch and has the epoch judged. It returns the epoch's provider.
func (v *serviceTrial) playEpoch(epoch uint32) uint64 {
	v.trackActiveProvider()
	v.runAdversary()
	length := uint64(v.post.EpochMS)
	end := v.row().Start + uint64(epoch+1)*length
	provider, served := v.activeProvider, min(end-min(v.activeSince, end), length)
	v.advance(end)
	v.trackActiveProvider()
	if provider == 0 {
		return 0
	}
	truth, up, name := Fail, uint64(0), v.deliveringProviders[provider]
	if name != "" {
		truth, up = Pass, 1
	}
	verifier := "auditor"
	switch v.post.Mechanism {
	case Voting:
		verifier = ""
		v.vote(epoch, end, truth)
	case Uptime:
		v.sendAfterStrangers(verifier, &UptimeReport{Service: v.id, Epoch: epoch, UpMS: up * length, TotalMS: length})
	default:
		v.sendAfterStrangers(verifier, &SampleReport{Service: v.id, Epoch: epoch, K: 10, Fails: uint16(10 - 10*up)})
	}
	j, _ := v.s.Judgement(v.id, epoch)
	v.check(j.Verdict != None, "an epoch got no verdict")
	v.check(j.Verdict == truth, "a stranger decided the verdict")
	v.expectPayment(v.client, verifier, v.post.PanelFee)
	if truth == Pass {
		v.check(j.Price == trialPrice*served/length, "the payment does not follow the time served")
		v.expectPayment(v.client, name, j.Price)
	} else {
		v.check(j.Slashed > 0 || v.post.MinStake == 0, "the service was blocked for free")
	}
	return provider
}

// collude sends a transaction from each colluding voter, but skips some voters at random.
func (v *serviceTrial) collude(payload func(voter uint64) Payload) {
	for voter := uint64(firstStranger); v.hazards&colludingVoters != 0 && voter < firstStranger+2; voter++ {
		if v.strangers.IntN(5) != 0 {
			v.strangers.send(voter, payload(voter))
		}
	}
}

// vote runs the commit and reveal phases of a vote, with the colluders first in each. From version 6 on, the quality
// scores of the honest voters differ slightly.
func (v *serviceTrial) vote(epoch uint32, due uint64, truth Verdict) {
	ballot := func(voter uint64) *VerdictReveal {
		p := &VerdictReveal{Service: v.id, Epoch: epoch, Verdict: truth}
		if voter >= firstStranger {
			p.Verdict = Pass + Fail - truth
		}
		if p.Verdict == Pass && v.s.usesRulesV6() {
			p.QBucket = maxRating - uint16(voter%50)
		}
		return p
	}
	commit := func(voter uint64) Payload {
		p := ballot(voter)
		return &VerdictCommit{v.id, epoch, VoteSeal(v.id, epoch, voter, p.Verdict, p.QBucket, Hash{}, Hash{})}
	}
	j, _ := v.s.Judgement(v.id, epoch)
	for i, step := range []func(uint64) Payload{commit, func(voter uint64) Payload { return ballot(voter) }} {
		v.advance(due + uint64(i)*uint64(v.post.EpochMS)*7/10)
		v.collude(step)
		for _, name := range v.voters {
			if slices.Contains(j.Panel, accountNamed(name)) {
				v.mustSucceed(name, step(accountNamed(name)))
			}
		}
	}
	v.advance(due + uint64(v.post.EpochMS)*9/10)
	v.suppressOutage = v.post.EpochMS/10 <= outageMarginMS // an outage must not end the next epoch early
	v.sendAfterStrangers("v1", &VerdictFinalize{v.id, epoch})
}
