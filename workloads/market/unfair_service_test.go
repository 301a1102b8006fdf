// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

// serviceTrial follows one service. It keeps its own record of who served when, to check the ledger's payments.
type serviceTrial struct {
	*trial
	id     ID
	post   *ServicePost
	client string   // "" for a stranger
	voters []string // the honest ones
	// delivers has the honest providers whose programs run. Strangers deliver nothing.
	delivers map[uint64]string
	// active has been the provider since this time.
	active, since uint64
}

const trialPrice = 500

// newMarketplace has the panel size of "genesis new", and voters as "account open" creates them. p1 and p2 own cameras.
func newMarketplace(g *Genesis) {
	withParam(PanelSize, 9)(g)
	for i := range g.Accounts {
		g.Accounts[i].Score = 0
	}
	for _, name := range []string{"p1", "p2"} {
		withDevice("camera of " + name)(g)
		g.Devices[len(g.Devices)-1].Owner = accountNamed(name)
	}
}

// twoOfFive leaves three honest voters and two strangers.
func twoOfFive(g *Genesis) {
	newMarketplace(g)
	for i := range g.Accounts {
		switch a := &g.Accounts[i]; a.ID {
		case accountNamed("v4"), accountNamed("v5"), deviceAccount:
			a.Roles &^= Voter
		case firstStranger, firstStranger + 1:
			a.Roles |= Voter
		}
	}
}

// newService draws terms from the defaults and examples of "portal service post" and the page.
func (x *trial) newService(client string, epochs uint32, mechanisms ...Mechanism) *serviceTrial {
	g := x.strangers
	post := &ServicePost{
		UptimeBps: 9900, PriceMax: 1000, EpochMS: drawOne[uint32](g, 20_000, minuteMS, hour), Epochs: epochs,
		Mechanism: drawOne(g, mechanisms...), MinStake: drawOne[uint64](g, 0, 100, 1000), PanelFee: 50,
		HystBps: uint16(DefaultHystBps.Default()), Budget: 1050 * uint64(epochs), Hire: x.s.sound() && g.IntN(2) == 0,
	}
	v := &serviceTrial{trial: x, post: post, client: client, delivers: map[uint64]string{accountNamed("p1"): "p1"}}
	if post.Mechanism == Voting {
		post.Trust, v.voters = 2, []string{"v1", "v2", "v3", "v4", "v5"}
		v.voters = slices.DeleteFunc(v.voters, func(name string) bool { return !x.s.accounts.get(accountNamed(name)).Has(Voter) })
	} else {
		post.SampleK, post.Auditor = 10, x.since5(drawOne(g, 0, accountNamed("auditor")))
	}
	return v
}

// Alice orders two epochs. The provider p1 delivers, and strangers who underbid it do not.
func (x *trial) service() { x.newService("alice", 2, Uptime, Sampling, Voting).play("p1") }

func (x *trial) collusion() { x.newService("alice", 4, Voting).play("p1") }

// A stranger hires p1, and tries not to pay.
func (x *trial) dishonestClient() { x.newService("", 3, Uptime, Sampling, Voting).play("p1") }

// The provider p2 stops its program. Sometimes p1 can succeed it.
func (x *trial) stoppedProvider() {
	x.newService("alice", 8, Uptime, Sampling, Voting).play(drawOne(x.strangers, []string{"p2"}, []string{"p2", "p1"})...)
}

func (v *serviceTrial) play(providers ...string) {
	if v.client != "" {
		v.must(v.client, v.post)
		v.id = v.resultID()
		if v.s.rules() >= queueRules { // the hold cost: one epoch's wait, the epochs, and the last verdict
			v.pays(v.client, "", mulDivUp(uint64(v.post.Epochs+2), uint64(v.post.EpochMS), hour))
		}
	} else if v.opposite(v.post) {
		v.id = v.strangers.resultID()
	} else {
		return
	}
	for _, name := range providers {
		v.offer(name)
	}
	if v.s.sound() {
		v.collude(func(uint64) Payload { return &VoterEnrol{v.id} })
		for _, name := range v.voters {
			v.join(name, &VoterEnrol{v.id})
		}
	}
	v.advance(v.s.services.get(v.id).NextEdge)
	failures := 0
	for epoch := uint32(0); v.s.services.get(v.id).State == ServiceActive; epoch++ {
		if v.playEpoch(epoch) == accountNamed("p2") {
			failures++
		}
		v.check(failures <= 4, "a stopped provider stays selected") // the third verdict may come late in the fourth epoch
	}
}

// join sends a transaction that only the client's notice may hinder.
func (v *serviceTrial) join(name string, p Payload) {
	v.check(v.try(name, p) == OK || v.client == "" && v.s.services.get(v.id).Notice, p.Type().String()+" was hindered")
}

// offer stakes what the client requires, as "portal provide" does.
func (v *serviceTrial) offer(name string) {
	p := &ProviderOffer{Service: v.id, Price: trialPrice, Stake: v.post.MinStake, Q: v.post.UptimeBps, TTLEpochs: 9}
	if v.post.Hire {
		p.Device = v.deviceID("camera of " + name)
	}
	if v.delivers[accountNamed(name)] == "" {
		p.Price /= 2
		v.pays(name, "", p.Stake)
	}
	v.join(name, p)
}

// observe records a change of the provider.
func (v *serviceTrial) observe() {
	if active := v.s.services.get(v.id).Active; active != v.active {
		v.active, v.since = active, v.s.Now()
	}
}

// playEpoch lets the running epoch end and has it judged. It returns the provider.
func (v *serviceTrial) playEpoch(epoch uint32) uint64 {
	v.observe()
	v.interfere()
	length := uint64(v.post.EpochMS)
	end := v.s.services.get(v.id).Start + uint64(epoch+1)*length
	provider, served := v.active, min(end-min(v.since, end), length)
	v.advance(end)
	v.observe()
	if provider == 0 {
		return 0
	}
	truth, up, name := Fail, uint64(0), v.delivers[provider]
	if name != "" {
		truth, up = Pass, 1
	}
	verifier := "auditor"
	switch v.post.Mechanism {
	case Voting:
		verifier = ""
		v.vote(epoch, end, truth)
	case Uptime:
		v.try(verifier, &UptimeReport{Service: v.id, Epoch: epoch, UpMS: up * length, TotalMS: length})
	default:
		v.try(verifier, &SampleReport{Service: v.id, Epoch: epoch, K: 10, Fails: uint16(10 - 10*up)})
	}
	j, _ := v.s.Judgement(v.id, epoch)
	v.check(j.Verdict != None, "an epoch got no verdict")
	v.check(j.Verdict == truth, "a stranger decided the verdict")
	v.pays(v.client, verifier, v.post.PanelFee)
	if truth == Pass {
		v.check(j.Price == trialPrice*served/length, "the payment does not follow the time served")
		v.pays(v.client, name, j.Price)
	} else {
		v.check(j.Slashed > 0 || v.post.MinStake == 0, "the service was blocked for free")
	}
	return provider
}

// collude sends a transaction of each colluding voter, with occasional absences.
func (v *serviceTrial) collude(payload func(voter uint64) Payload) {
	for voter := uint64(firstStranger); v.hazards&colluders != 0 && voter < firstStranger+2; voter++ {
		if v.strangers.IntN(5) != 0 {
			v.strangers.send(voter, payload(voter))
		}
	}
}

// vote lets the colluders go first in both windows. From version 6, the honest measurements differ slightly.
func (v *serviceTrial) vote(epoch uint32, due uint64, truth Verdict) {
	ballot := func(voter uint64) *VerdictReveal {
		p := &VerdictReveal{Service: v.id, Epoch: epoch, Verdict: truth}
		if voter >= firstStranger {
			p.Verdict = Pass + Fail - truth
		}
		if p.Verdict == Pass && v.s.sound() {
			p.QBucket = maxRep - uint16(voter%50)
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
				v.must(name, step(accountNamed(name)))
			}
		}
	}
	v.advance(due + uint64(v.post.EpochMS)*9/10)
	v.stopped = v.post.EpochMS/10 <= outageMargin // playEpoch must see the next epoch end
	v.try("v1", &VerdictFinalize{v.id, epoch})
}
