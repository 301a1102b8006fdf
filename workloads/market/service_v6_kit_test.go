// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	kitVoters   = []string{"v1", "v2", "v3", "v4", "v5"}
	kitDistrict = BBox{MinLat: -1, MaxLat: 5, MinLon: -1, MaxLon: 5}
)

// contract is a service of bob, who owns no device. p1 and p2 own a camera each.
type contract struct {
	*ruleKit
	id ID
}

func cameraOf(provider string) ID { return DeviceID(modelled.Public(seedOf("camera of " + provider))) }

func withCameras(g *Genesis) {
	for _, provider := range []string{"p1", "p2"} {
		withDevice("camera of " + provider)(g)
		g.Devices[len(g.Devices)-1].Owner = accountNamed(provider)
	}
}

// newContract posts 20 epochs of 1 s with a fee of 60, under the panel size and trust that the commands use.
func newContract(t testing.TB, m Mechanism, edit ...func(*Genesis)) contract {
	return newContractUnder(t, soundRules, m, edit...)
}

func newContractUnder(t testing.TB, rules uint8, m Mechanism, edit ...func(*Genesis)) contract {
	k := &ruleKit{raisedAt: -1}
	k.kit = newKit(ruled{t, rules}, append(edit, withCameras, withParam(PanelSize, 9), withParam(KittyBps, 0),
		withParam(KittyMin, 0), func(g *Genesis) { k.genesis = g })...)
	return contract{k, k.create("bob", &ServicePost{
		PriceMax: 100, PanelFee: 60, EpochMS: 1000, Epochs: 20, Budget: 3200, Mechanism: m, Trust: 2, MinStake: 1000,
		UptimeBps: 9900, DelayMS: 500, HystBps: 1000, Hire: true, Resolution: 720, District: kitDistrict,
	})}
}

func (c contract) offerOf(provider string) *ProviderOffer {
	return &ProviderOffer{c.id, 100, 1000, 9000, 20, cameraOf(provider)}
}

// begin enrols voters, makes p1's offer and advances to the first epoch boundary.
func (c contract) begin(voters ...string) {
	for _, v := range voters {
		c.ok(v, &VoterEnrol{c.id})
	}
	c.ok("p1", c.offerOf("p1"))
	c.at(1000)
}

func (c contract) record() *Service { return c.s.services.get(c.id) }

func (c contract) verdict(epoch uint32) Judgement { return *c.s.verdicts.get(epochKey{c.id, epoch}) }

func (c contract) activeIs(provider string) {
	c.t.Helper()
	require.Equal(c.t, accountNamed(provider), c.record().Active)
}

// after advances the clock to ms milliseconds after the end of an epoch.
func (c contract) after(epoch uint32, ms uint64) {
	if at := c.record().Start + 1000*uint64(epoch+1) + ms; at > c.s.Now() {
		c.at(at)
	}
}

// audit reports an epoch's uptime in ms.
func (c contract) audit(epoch uint32, up uint64) Judgement {
	c.after(epoch, 0)
	c.ok("auditor", &UptimeReport{c.id, epoch, up, 1000, 1, CauseResolution})
	return c.verdict(epoch)
}

// Instead of a measured quality, a voter may do one of these.
const (
	voterSilent = -1 - iota
	voterAbstains
	voterWithholds
)

// poll has v1, v2 and so on vote on an epoch, and advances to the end of its final window.
func (c contract) poll(epoch uint32, qualities ...int) Judgement {
	c.after(epoch, 0)
	reveals := make([]*VerdictReveal, len(qualities))
	for i, q := range qualities {
		v, p := kitVoters[i], &VerdictReveal{Service: c.id, Epoch: epoch, Verdict: Pass, QBucket: uint16(q)}
		if reveals[i] = p; q < 9900 {
			p.Verdict, p.Cause = Fail, CauseLate
		}
		if q == voterAbstains {
			c.ok(v, &VerdictAbstain{c.id, epoch})
		} else if q != voterSilent {
			c.ok(v, &VerdictCommit{c.id, epoch, VoteSeal(c.id, epoch, accountNamed(v), p.Verdict, p.QBucket, Hash{}, Hash{})})
		}
	}
	c.after(epoch, 700)
	for i, p := range reveals {
		if qualities[i] >= 0 {
			c.ok(kitVoters[i], p)
		}
	}
	c.do("bob", &VerdictFinalize{c.id, epoch})
	c.after(epoch, 1000)
	return c.verdict(epoch)
}

func (c contract) earned(name string, want int64) {
	c.t.Helper()
	require.Equal(c.t, want, int64(c.balance(name)-kitBalance), name)
}

// stakesAre requires the free stakes of v1, v2 and so on, which began at 500.
func (c contract) stakesAre(want ...uint64) {
	c.t.Helper()
	for i, stake := range want {
		require.Equal(c.t, stake, c.account(kitVoters[i]).FreeStake, kitVoters[i])
	}
}

func (c contract) sellCamera(provider string) Code {
	p := &OwnershipTransfer{Device: cameraOf(provider), PrevLink: c.s.devices.get(cameraOf(provider)).Head, To: 122}
	return c.do(provider, p, c.signer("carol", RoleCounterparty))
}

// inContract makes an attempt while v1 to v3 may vote on p1's first epoch.
func inContract(sender string, p func(contract) Payload, edit ...func(*Genesis)) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		c := newContract(t, Voting, edit...)
		c.begin("v1", "v2", "v3")
		c.after(0, 0)
		return c.try(sender, p(c))
	}
}

func (c contract) notice() Payload     { return &ServiceNotice{c.id} }
func (c contract) enrolment() Payload  { return &VoterEnrol{c.id} }
func (c contract) departure() Payload  { return &VoterLeave{c.id} }
func (c contract) abstention() Payload { return &VerdictAbstain{c.id, 0} }

// offersCamera has p2 offer a provider's camera, after some transactions of its own.
func offersCamera(owner string, first ...Payload) func(testing.TB) attempt {
	return inContract("p2", func(c contract) Payload {
		for _, p := range first {
			c.ok("p2", p)
		}
		return c.offerOf(owner)
	})
}

var contractRefusals = []refusal{
	{ErrLimit, posts(func(p *ServicePost) { p.District = kitDistrict })},
	{ErrLimit, posts(func(p *ServicePost) { p.Hire, p.District = true, BBox{MinLon: 1} })},
	{ErrLimit, posts(func(p *ServicePost) { p.Quorum = 2 })},
	{ErrLimit, posts(func(p *ServicePost) { p.Mechanism, p.Quorum = Voting, 1 })},
	{ErrLimit, posts(func(p *ServicePost) { p.Mechanism, p.Quorum = Voting, 34 })},

	{ErrDeviceUnknown, offersCamera("p3")},
	{ErrNotOwner, offersCamera("p1")},
	{ErrRevoked, offersCamera("p2", &DeviceRevoke{Device: cameraOf("p2")})},
	{ErrDistrict, offersCamera("p2", &DeviceDescribe{Device: cameraOf("p2"), Lon: 6})},
	{ErrTermsChanged, offers("p2", func(p *ProviderOffer) { p.Device = cameraOf("p2") })},

	{OK, inContract("bob", contract.notice)},
	{ErrWindow, by("bob", &ServiceNotice{})},
	{ErrWrongParty, inContract("p2", contract.notice)},

	{OK, inContract("v4", contract.enrolment)},
	{ErrRole, inContract("carol", contract.enrolment)},
	{ErrRole, inContract("v4", contract.enrolment, withOrgs(map[string]string{"v4": "bob"}))},
	{ErrWindow, by("v4", &VoterEnrol{})},
	{ErrSeatTaken, inContract("v1", contract.enrolment)},
	{ErrSeatTaken, inContract("v4", contract.enrolment, withOrgs(map[string]string{"v4": "v1"}))},
	{ErrVoterStake, inContract("v4", func(c contract) Payload {
		c.ok("v4", &StakeWithdraw{451})
		return c.enrolment()
	})},
	{ErrLimit, inContract("v4", func(c contract) Payload {
		for i := range uint64(maxPanel - 3) {
			e := Envelope{Chain: kitChain, Sender: 500 + i, Nonce: 1, ValidUntil: Forever}
			signer := Signer{RoleSender, e.Sender, seedOf(fmt.Sprint("voter", i))}
			require.Equal(c.t, OK, c.apply(attempt{c.kit, e, c.enrolment(), []Signer{signer}}.op()))
		}
		return c.enrolment()
	}, func(g *Genesis) {
		for i := range uint64(maxPanel) {
			g.Accounts = append(g.Accounts, GenesisAccount{
				ID: 500 + i, Key: modelled.Public(seedOf(fmt.Sprint("voter", i))), Roles: Voter, Org: uint32(500 + i),
				FreeStake: 50,
			})
		}
	})},

	{OK, inContract("v1", contract.departure)},
	{ErrNotInPanel, inContract("v4", contract.departure)},

	{OK, inContract("v1", contract.abstention)},
	{ErrWindow, by("v1", &VerdictAbstain{})},
	{ErrNotInPanel, inContract("v4", contract.abstention)},
}

// serviceStep drafts a transaction that lets a service of version 6 make progress, or ends a part of it.
func (c *txGenerator) serviceStep() (uint64, Payload) {
	e := c.openEpoch()
	if j, _ := c.s.Judgement(e.service, e.epoch); j.State == JudgementOpen && len(j.Panel) > 0 && c.n(4) > 0 {
		voter := j.Panel[c.n(len(j.Panel))]
		h := TieHash(e.service, voter+uint64(e.epoch)<<32)
		p := &VerdictReveal{e.service, e.epoch, Verdict(1 + h[0]%3/2), uint16(h[1]%12) * 1000, Hash{}, Hash{}, NoCause}
		switch {
		case c.s.votes.get(voteKey{e.service, e.epoch, voter}) != nil:
			return voter, p
		case c.n(8) == 0:
			return voter, &VerdictAbstain{e.service, e.epoch}
		}
		seal := VoteSeal(e.service, e.epoch, voter, p.Verdict, p.QBucket, Hash{}, Hash{})
		return voter, &VerdictCommit{e.service, e.epoch, seal}
	}
	if v := c.s.services.get(e.service); v != nil && v.Auditor != 0 && c.s.queues(v) && c.n(4) == 0 {
		return v.Auditor, &VerdictAbstain{e.service, e.epoch}
	}
	id := live(c, c.s.services, func(v *Service) bool { return !v.over() && (v.Quorum != 0 || c.n(4) == 0) })
	switch v, _ := c.s.Service(id); c.n(20) {
	case 0:
		return c.mostly(c.one("p1", "p2"), v.Client), &ServiceNotice{id}
	case 1:
		return c.one(kitVoters...), &VoterLeave{id}
	case 2, 3, 4:
		return c.one("p1", "p2"), &ProviderOffer{id, c.u(v.PriceMax + 1), 100, 9000, 9, ID{}}
	case 5:
		return c.mostly(c.one(kitVoters...), c.one("p1", "p2")), &StakeDeposit{500}
	}
	return c.one(kitVoters...), &VoterEnrol{id}
}

// adaptService sets the fields that version 6 added to the payloads of services.
func (c *txGenerator) adaptService(sender uint64, p Payload) {
	switch cause := Cause(c.n(int(CauseInvalid) + 1)); p := p.(type) {
	case *ServicePost:
		p.MinStake = 100 * c.u(2)
		if p.Hire = c.n(2) == 0; p.Hire != (c.n(8) == 0) {
			p.District, p.Resolution = kitDistrict, 720
		}
		if c.s.rules() >= queueRules && c.n(8) == 0 {
			p.Device = live(c, c.s.devices, func(d *Device) bool { return c.s.accounts.get(d.Owner).Has(Provider) })
		}
		if p.Mechanism == Voting {
			p.Quorum = uint8(c.n(4))
		}
	case *ProviderOffer:
		if v, _ := c.s.Service(p.Service); v.Hire || c.n(20) == 0 {
			p.Device = live(c, c.s.devices, func(d *Device) bool { return d.Owner == sender })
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

// EachContractCase calls replay with the history of each of contractCases and queueCases.
func EachContractCase(t *testing.T, replay func(t *testing.T, g *Genesis, ops [][]byte)) {
	for rules, cases := range [][]contractCase{soundRules: contractCases, queueRules: queueCases} {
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
