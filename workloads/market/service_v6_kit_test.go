// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	kitVoters   = []string{"v1", "v2", "v3", "v4", "v5"}
	kitDistrict = BBox{MinLat: -1, MaxLat: 5, MinLon: -1, MaxLon: 5}
)

// contract is a test ledger with a service that bob has posted. Bob owns no device; p1 and p2 each own a camera.
type contract struct {
	*ruleKit
	id ID
}

func cameraOf(provider string) ID {
	return DeviceID(modelledScheme.Public(seedOf("camera of " + provider)))
}

func withCameras(g *Genesis) {
	for _, provider := range []string{"p1", "p2"} {
		withDevice("camera of " + provider)(g)
		g.Devices[len(g.Devices)-1].Owner = accountNamed(provider)
	}
}

// newContract posts a service with 20 epochs of 1 s and a panel fee of 60. PanelSize and Trust have the values that the
// command-line tools use.
func newContract(t testing.TB, m Mechanism, edit ...func(*Genesis)) contract {
	return newContractUnder(t, rulesV6, m, edit...)
}

func newContractUnder(t testing.TB, rules uint8, m Mechanism, edit ...func(*Genesis)) contract {
	k := &ruleKit{upgradeIndex: -1}
	k.kit = newKit(testWithRules{t, rules}, append(edit, withCameras, withParam(PanelSize, 9), withParam(KittyBps, 0),
		withParam(KittyMin, 0), func(g *Genesis) { k.genesis = g })...)
	return contract{k, k.create("bob", &ServicePost{
		PriceMax: 100, PanelFee: 60, EpochMS: 1000, Epochs: 20, Budget: 3200, Mechanism: m, Trust: 2, MinStake: 1000,
		UptimeBps: 9900, DelayMS: 500, HystBps: 1000, Hire: true, Resolution: 720, District: kitDistrict,
	})}
}

func (c contract) offerOf(provider string) *ProviderOffer {
	return &ProviderOffer{c.id, 100, 1000, 9000, 20, cameraOf(provider)}
}

// startFirstEpoch enrols voters, makes p1's offer and advances to the first epoch boundary.
func (c contract) startFirstEpoch(voters ...string) {
	for _, v := range voters {
		c.mustSend(v, &VoterEnrol{c.id})
	}
	c.mustSend("p1", c.offerOf("p1"))
	c.advanceTo(1000)
}

func (c contract) serviceRow() *Service { return c.s.services.get(c.id) }

func (c contract) verdict(epoch uint32) Judgement { return *c.s.judgements.get(epochKey{c.id, epoch}) }

func (c contract) requireActive(provider string) {
	c.t.Helper()
	require.Equal(c.t, accountNamed(provider), c.serviceRow().Active)
}

// advancePastEpoch advances the clock to ms milliseconds after the end of an epoch.
func (c contract) advancePastEpoch(epoch uint32, ms uint64) {
	if at := c.serviceRow().Start + 1000*uint64(epoch+1) + ms; at > c.s.Now() {
		c.advanceTo(at)
	}
}

// audit reports an epoch's uptime in ms.
func (c contract) audit(epoch uint32, up uint64) Judgement {
	c.advancePastEpoch(epoch, 0)
	c.mustSend("auditor", &UptimeReport{c.id, epoch, up, 1000, 1, CauseResolution})
	return c.verdict(epoch)
}

// Special values that runVote accepts instead of a voter's quality score.
const (
	voterSilent = -1 - iota
	voterAbstains
	voterWithholds
)

// runVote has v1, v2 and so on vote on an epoch, and advances to the end of its final window.
func (c contract) runVote(epoch uint32, qualities ...int) Judgement {
	c.advancePastEpoch(epoch, 0)
	reveals := make([]*VerdictReveal, len(qualities))
	for i, q := range qualities {
		v, p := kitVoters[i], &VerdictReveal{Service: c.id, Epoch: epoch, Verdict: Pass, QBucket: uint16(q)}
		if reveals[i] = p; q < 9900 {
			p.Verdict, p.Cause = Fail, CauseLate
		}
		if q == voterAbstains {
			c.mustSend(v, &VerdictAbstain{c.id, epoch})
		} else if q != voterSilent {
			c.mustSend(v, &VerdictCommit{c.id, epoch, VoteSeal(c.id, epoch, accountNamed(v), p.Verdict, p.QBucket, Hash{}, Hash{})})
		}
	}
	c.advancePastEpoch(epoch, 700)
	for i, p := range reveals {
		if qualities[i] >= 0 {
			c.mustSend(kitVoters[i], p)
		}
	}
	c.do("bob", &VerdictFinalize{c.id, epoch})
	c.advancePastEpoch(epoch, 1000)
	return c.verdict(epoch)
}

func (c contract) requireEarned(name string, want int64) {
	c.t.Helper()
	require.Equal(c.t, want, int64(c.balance(name)-kitBalance), name)
}

// requireStakes requires the free stakes of v1, v2 and so on, which began at 500.
func (c contract) requireStakes(want ...uint64) {
	c.t.Helper()
	for i, stake := range want {
		require.Equal(c.t, stake, c.account(kitVoters[i]).FreeStake, kitVoters[i])
	}
}

func (c contract) sellCamera(provider string) Code {
	p := &OwnershipTransfer{Device: cameraOf(provider), PrevLink: c.s.devices.get(cameraOf(provider)).Head, To: 122}
	return c.do(provider, p, c.signer("carol", RoleCounterparty))
}

// attemptInContract prepares a transaction at the end of p1's first epoch, when v1 to v3 may vote on that epoch.
func attemptInContract(sender string, p func(contract) Payload, edit ...func(*Genesis)) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		c := newContract(t, Voting, edit...)
		c.startFirstEpoch("v1", "v2", "v3")
		c.advancePastEpoch(0, 0)
		return c.prepare(sender, p(c))
	}
}

func (c contract) notice() Payload            { return &ServiceNotice{c.id} }
func (c contract) enrolment() Payload         { return &VoterEnrol{c.id} }
func (c contract) voterLeavePayload() Payload { return &VoterLeave{c.id} }
func (c contract) abstention() Payload        { return &VerdictAbstain{c.id, 0} }

// attemptCameraOffer prepares an offer by p2 of the named owner's camera. Before that, p2 sends the given payloads.
func attemptCameraOffer(owner string, first ...Payload) func(testing.TB) preparedTx {
	return attemptInContract("p2", func(c contract) Payload {
		for _, p := range first {
			c.mustSend("p2", p)
		}
		return c.offerOf(owner)
	})
}

var contractRefusals = []rejectionCase{
	{ErrLimit, attemptServicePost(func(p *ServicePost) { p.District = kitDistrict })},
	{ErrLimit, attemptServicePost(func(p *ServicePost) { p.Hire, p.District = true, BBox{MinLon: 1} })},
	{ErrLimit, attemptServicePost(func(p *ServicePost) { p.Quorum = 2 })},
	{ErrLimit, attemptServicePost(func(p *ServicePost) { p.Mechanism, p.Quorum = Voting, 1 })},
	{ErrLimit, attemptServicePost(func(p *ServicePost) { p.Mechanism, p.Quorum = Voting, 34 })},

	{ErrDeviceUnknown, attemptCameraOffer("p3")},
	{ErrNotOwner, attemptCameraOffer("p1")},
	{ErrRevoked, attemptCameraOffer("p2", &DeviceRevoke{Device: cameraOf("p2")})},
	{ErrDistrict, attemptCameraOffer("p2", &DeviceDescribe{Device: cameraOf("p2"), Lon: 6})},
	{ErrTermsChanged, attemptOffer("p2", func(p *ProviderOffer) { p.Device = cameraOf("p2") })},

	{OK, attemptInContract("bob", contract.notice)},
	{ErrWindow, attemptBy("bob", &ServiceNotice{})},
	{ErrWrongParty, attemptInContract("p2", contract.notice)},

	{OK, attemptInContract("v4", contract.enrolment)},
	{ErrRole, attemptInContract("carol", contract.enrolment)},
	{ErrRole, attemptInContract("v4", contract.enrolment, withOrgs(map[string]string{"v4": "bob"}))},
	{ErrWindow, attemptBy("v4", &VoterEnrol{})},
	{ErrSeatTaken, attemptInContract("v1", contract.enrolment)},
	{ErrSeatTaken, attemptInContract("v4", contract.enrolment, withOrgs(map[string]string{"v4": "v1"}))},
	{ErrVoterStake, attemptInContract("v4", func(c contract) Payload {
		c.mustSend("v4", &StakeWithdraw{451})
		return c.enrolment()
	})},
	{ErrLimit, attemptInContract("v4", func(c contract) Payload {
		for i := range uint64(maxPanelSize - 3) {
			e := Envelope{Chain: kitChain, Sender: 500 + i, Nonce: 1, ValidUntil: Forever}
			signer := Signer{RoleSender, e.Sender, seedOf(fmt.Sprint("voter", i))}
			require.Equal(c.t, OK, c.apply(preparedTx{c.kit, e, c.enrolment(), []Signer{signer}}.op()))
		}
		return c.enrolment()
	}, func(g *Genesis) {
		for i := range uint64(maxPanelSize) {
			g.Accounts = append(g.Accounts, GenesisAccount{
				ID: 500 + i, Key: modelledScheme.Public(seedOf(fmt.Sprint("voter",
					i))), Roles: Voter, Org: uint32(500 + i),
				FreeStake: 50,
			})
		}
	})},

	{OK, attemptInContract("v1", contract.voterLeavePayload)},
	{ErrNotInPanel, attemptInContract("v4", contract.voterLeavePayload)},

	{OK, attemptInContract("v1", contract.abstention)},
	{ErrWindow, attemptBy("v1", &VerdictAbstain{})},
	{ErrNotInPanel, attemptInContract("v4", contract.abstention)},
}

// draftServiceTx drafts a random transaction for a service of version 6, such as an offer, a vote or a notice.
func (c *txGenerator) draftServiceTx() (uint64, Payload) {
	e := c.openEpoch()
	if j, _ := c.s.Judgement(e.service, e.epoch); j.State == JudgementOpen && len(j.Panel) > 0 && c.intN(4) > 0 {
		voter := j.Panel[c.intN(len(j.Panel))]
		h := TieHash(e.service, voter+uint64(e.epoch)<<32)
		p := &VerdictReveal{e.service, e.epoch, Verdict(1 + h[0]%3/2), uint16(h[1]%12) * 1000, Hash{}, Hash{}, NoCause}
		switch {
		case c.s.votes.get(voteKey{e.service, e.epoch, voter}) != nil:
			return voter, p
		case c.intN(8) == 0:
			return voter, &VerdictAbstain{e.service, e.epoch}
		}
		seal := VoteSeal(e.service, e.epoch, voter, p.Verdict, p.QBucket, Hash{}, Hash{})
		return voter, &VerdictCommit{e.service, e.epoch, seal}
	}
	if v := c.s.services.get(e.service); v != nil && v.Auditor != 0 && c.s.usesOfferQueue(v) && c.intN(4) == 0 {
		return v.Auditor, &VerdictAbstain{e.service, e.epoch}
	}
	id := pickPreferred(c, c.s.services, func(v *Service) bool { return !v.hasNoEpochsLeft() && (v.Quorum != 0 || c.intN(4) == 0) })
	switch v, _ := c.s.Service(id); c.intN(20) {
	case 0:
		return c.pickBiased(c.pickAccount("p1", "p2"), v.Client), &ServiceNotice{id}
	case 1:
		return c.pickAccount(kitVoters...), &VoterLeave{id}
	case 2, 3, 4:
		return c.pickAccount("p1", "p2"), &ProviderOffer{id, c.uint64N(v.PriceMax + 1), 100, 9000, 9, ID{}}
	case 5:
		return c.pickBiased(c.pickAccount(kitVoters...), c.pickAccount("p1", "p2")), &StakeDeposit{500}
	}
	return c.pickAccount(kitVoters...), &VoterEnrol{id}
}

// adaptService sets the fields that version 6 added to the payloads of services.
func (c *txGenerator) adaptService(sender uint64, p Payload) {
	switch cause := Cause(c.intN(int(CauseInvalid) + 1)); p := p.(type) {
	case *ServicePost:
		p.MinStake = 100 * c.uint64N(2)
		if p.Hire = c.intN(2) == 0; p.Hire != (c.intN(8) == 0) {
			p.District, p.Resolution = kitDistrict, 720
		}
		if c.s.rulesVersion() >= offerQueueVersion && c.intN(8) == 0 {
			p.Device = pickPreferred(c, c.s.devices,
				func(d *Device) bool { return c.s.accounts.get(d.Owner).Has(Provider) })
		}
		if p.Mechanism == Voting {
			p.Quorum = uint8(c.intN(4))
		}
	case *ProviderOffer:
		if v, _ := c.s.Service(p.Service); v.Hire || c.intN(20) == 0 {
			p.Device = pickPreferred(c, c.s.devices, func(d *Device) bool { return d.Owner == sender })
		}
	case *VerdictReveal:
		p.Cause = cause
	case *SampleReport:
		p.Cause = cause
	case *UptimeReport:
		p.Cause = cause
	case *AttestedVerdict:
		p.Cause = cause
	}
}

// EachContractCase calls replay with the history of each of contractCases, queueCases and fineCases.
func EachContractCase(t *testing.T, replay func(t *testing.T, g *Genesis, ops [][]byte)) {
	for rules, cases := range [][]contractCase{
		rulesV6: contractCases, offerQueueVersion: slices.Concat(queueCases, fineCases), treasuryFinesVersion: fineCases,
	} {
		for _, x := range cases {
			t.Run(x.name, func(t *testing.T) {
				c := newContractUnder(t, uint8(rules), x.mechanism)
				x.play(c)
				replay(t, c.genesis, c.log)
				c.checkReplay()
			})
		}
	}
}
