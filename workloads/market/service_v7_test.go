// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (c contract) offerAt(provider string, price, stake uint64) {
	p := c.offerOf(provider)
	p.Price, p.Stake = price, stake
	c.mustSend(provider, p)
}

func (c contract) requireLockedStake(provider string, want uint64) {
	c.t.Helper()
	o, _ := c.s.Offer(c.id, accountNamed(provider))
	require.Equal(c.t, want, o.Stake, provider)
}

// postSecondService posts a second service of bob, which requires no stake.
func (c contract) postSecondService(edit func(*ServicePost)) contract {
	p := &ServicePost{
		PriceMax: 100, EpochMS: 1000, Epochs: 20, Budget: 2000, Mechanism: Uptime, UptimeBps: 9900, Hire: true,
	}
	edit(p)
	return contract{c.ruleKit, c.create("bob", p)}
}

var queueCases = []contractCase{
	{"a withdrawn request costs its client and frees its offers at the next tick", Uptime, func(c contract) {
		c.offerAt("p1", 100, 1000)
		c.mustSend("bob", c.notice())
		c.advanceTo(1)
		c.requireLockedStake("p1", 0)
		c.requireGains(gains{"bob": -1, "treasury": 1})
	}},
	{"the hold cost follows the stake and the time", Uptime, func(c contract) {
		c.mustSend("bob", c.notice())
		c = c.postSecondService(func(p *ServicePost) { p.EpochMS, p.MinStake = dayMS, 10_001 })
		c.requireEarned("bob", -1-2000-3*41*24)
		c.advanceTo(5*hourMS + 1)
		c.mustSend("bob", c.notice())
		c.requireGains(gains{"bob": -19, "treasury": 19})
		c.mustReject(ErrFunds, "bob", &ServicePost{EpochMS: dayMS, Epochs: 1 << 20, Mechanism: Uptime})
		c.mustReject(ErrLimit, "bob", &ServicePost{EpochMS: dayMS + 1, Epochs: 1, Mechanism: Uptime, Hire: true})
		c.mustReject(ErrLimit, "bob", &ServicePost{EpochMS: dayMS + 1, Epochs: 1, Mechanism: Voting})
	}},
	{"an epoch without a verdict yields to the next offer, and a low price does not win it back", Uptime, func(c contract) {
		c.offerAt("p2", 1, 1000)
		c.startFirstEpoch()
		c.advancePastEpoch(1, 0)
		for epoch := uint32(2); epoch < 9; epoch++ {
			c.requireActive("p1")
			c.audit(epoch, 1000)
		}
		c.requireLockedStake("p2", 1000)
	}},
	{"an unreachable provider is fined and replaced at once", Uptime, func(c contract) {
		c.offerAt("p2", 1, 1000)
		c.startFirstEpoch()
		c.mustReject(ErrWindow, "auditor", c.abstention())
		c.advancePastEpoch(0, 100)
		c.mustReject(ErrNotInPanel, "bob", c.abstention())
		c.mustSend("auditor", c.abstention())
		c.audit(1, 1000)
		c.requireEarned("p1", 90)
		c.requireLockedStake("p2", 999)
	}},
	{"only a quorum of voters can have a provider fined", Voting, func(c contract) {
		c.startFirstEpoch("v1", "v2", "v3")
		require.Zero(c.t, c.runVote(0, voterAbstains, 0, maxRating).Slashed)
		require.EqualValues(c.t, 1, c.runVote(1, voterAbstains, 0, voterAbstains).Slashed)
	}},
	{"three unpaid epochs of eight end an offer", Uptime, func(c contract) {
		c.startFirstEpoch()
		for _, epoch := range []uint32{1, 2, 4, 5, 6} {
			c.audit(epoch, 1000)
		}
		c.advancePastEpoch(8, 0)
		c.requireActive("")
		c.requireLockedStake("p1", 1000)
		c.advancePastEpoch(9, 0)
		c.requireLockedStake("p1", 0)
	}},
	{"a slashed offer keeps its loss locked, and can be renewed", Uptime, func(c contract) {
		c.startFirstEpoch()
		c.audit(0, 0)
		c.audit(1, 0)
		c.advancePastEpoch(1, 1)
		c.requireLockedStake("p1", 360)
		c.offerAt("p1", 70, 1000)
		c.audit(3, 1000)
		c.requireEarned("p1", 70)
		c.advanceTo(dayMS - 1)
		c.advanceTo(dayMS)
		c.requireLockedStake("p1", 360)
		c.advanceTo(2*dayMS + 1)
		c.requireLockedStake("p1", 0)
	}},
	{"a vacancy goes to the earlier offer, which a cheaper one replaces after a verdict", Voting, func(c contract) {
		c.startFirstEpoch("v1", "v2", "v3")
		c.mustSend("v3", c.voterLeavePayload())
		c.offerAt("p2", 1, 1000)
		c.runVote(0, maxRating, maxRating, maxRating)
		c.requireActive("")
		c.mustSend("v3", c.enrolment())
		c.advancePastEpoch(3, 0)
		c.requireActive("p1")
		c.runVote(3, maxRating, maxRating, maxRating)
		c.requireActive("p2")
		require.Equal(c.t, OfferCandidate, c.s.offers.get(partyKey{c.id, accountNamed("p1")}).State)
	}},
	{"an offer that cannot pay fines waits behind one that can", Uptime, func(c contract) {
		c = c.postSecondService(func(*ServicePost) {})
		c.offerAt("p1", 100, 2)
		c.offerAt("p2", 1, 1)
		c.advanceTo(1000)
		for epoch := range uint32(3) {
			c.audit(epoch, 1000)
			c.requireActive("p1")
		}
		require.EqualValues(c.t, 1, c.audit(3, 0).Slashed)
	}},
	{"a provider that stops after a paid epoch is a setback, and its loss expires", Uptime, func(c contract) {
		c = c.postSecondService(func(p *ServicePost) { p.EpochMS, p.QMin = dayMS, 9000 })
		c.offerAt("p1", 100, 1000)
		for epoch, up := range []uint64{dayMS, 0} {
			c.advanceTo(uint64(epoch+2) * dayMS)
			c.mustSend("auditor", &UptimeReport{Service: c.id, Epoch: uint32(epoch), UpMS: up, TotalMS: dayMS})
		}
		require.EqualValues(c.t, 1, c.serviceRow().Setbacks)
		c.advanceTo(4 * dayMS)
		require.Zero(c.t, c.s.offers.get(partyKey{c.id, accountNamed("p1")}).Lost)
		c.mustSend("p1", c.notice())
		c.advanceTo(5 * dayMS)
		c.offerAt("p1", 100, 1000)
		c.mustSend("auditor", &UptimeReport{Service: c.id, Epoch: 3, UpMS: dayMS, TotalMS: dayMS})
		c.advanceTo(6 * dayMS)
		c.requireActive("p1") // a renewed offer starts with its promised quality
	}},
	{"a revoked device pays for the epoch that it held", Uptime, func(c contract) {
		c.startFirstEpoch()
		c.mustSend("oem", &DeviceRevoke{Device: cameraOf("p1")})
		require.EqualValues(c.t, 1, c.audit(0, 1000).Slashed)
	}},
	{"an outvoted voter loses only its fee", Voting, func(c contract) {
		c.startFirstEpoch(kitVoters...)
		c.runVote(0, 0, voterWithholds, maxRating, maxRating, maxRating)
		c.requireStakes(450, 400)
		c.requireEarned("v1", 0)
	}},
	{"a backlog in the expiry queue costs its author, and no voter", Voting, func(c contract) {
		c.startFirstEpoch("v1", "v2", "v3")
		for range 3 {
			c.mustSend("carol", &ServicePost{EpochMS: 10, Epochs: 100, Mechanism: Uptime})
		}
		c.advanceTo(2000)
		c.mustReject(ErrWindow, "v1", c.abstention())
		c.advanceTo(3000)
		require.Equal(c.t, CauseNoQuorum, c.verdict(0).Cause)
		c.requireGains(gains{"bob": 160 - 3200 - 1, "carol": -300, "treasury": 300})
	}},
	{"only the owner of a named device needs no provider role", Uptime, func(c contract) {
		require.Equal(c.t, OK, c.sellCamera("p1"))
		c.mustSend("carol", &StakeDeposit{1000})
		c.mustReject(ErrRole, "carol", c.offerOf("p1"))
		c = c.postSecondService(func(p *ServicePost) { p.Device = cameraOf("p1") })
		c.mustReject(ErrNotOwner, "bob", c.offerOf("p1"))
		c.mustSend("carol", c.offerOf("p1"))
	}},
	{"a named device excludes all others, and its owner earns no slash back", Uptime, func(c contract) {
		c.mustReject(ErrLimit, "bob", &ServicePost{EpochMS: 1000, Epochs: 1, Mechanism: Uptime, Device: cameraOf("p1")})
		c = c.postSecondService(func(p *ServicePost) { p.Device = cameraOf("p1") })
		c.mustReject(ErrTermsChanged, "p2", c.offerOf("p2"))
		c.startFirstEpoch()
		require.EqualValues(c.t, 200, c.audit(0, 0).Slashed)
		require.Zero(c.t, c.serviceRow().BonusPool)
	}},
}

func TestQuorumIsAMajorityOfTheVoters(t *testing.T) {
	for _, x := range []struct{ panelSize, asked, want uint8 }{
		{9, 0, 3}, {9, 2, 3}, {9, 5, 3}, {9, 33, 3}, {3, 0, 2}, {3, 3, 3}, {3, 4, 3},
	} {
		k := newKit(testWithRules{t, offerQueueVersion}, withParam(PanelSize, uint64(x.panelSize)))
		k.mustSend("bob", &ServicePost{EpochMS: 1000, Epochs: 1, Mechanism: Voting, Quorum: x.asked})
		require.Equal(t, x.want, k.s.services.get(k.resultID()).Quorum, "%+v", x)
	}
}

func TestServiceOfVersion6KeepsItsTermsAfterTheUpgrade(t *testing.T) {
	c := newContract(t, Uptime)
	c.mustReject(ErrEncoding, "bob", &ServicePost{Mechanism: Uptime, Hire: true, Device: ID{1}})
	c.startFirstEpoch()
	committee := committeeOf(1, 1, 0, 1, 2, 3)
	committee.Rules = offerQueueVersion
	c.s.SetCommittee(committee)
	c.advancePastEpoch(0, 0)
	c.mustReject(ErrWindow, "auditor", c.abstention())
	c.audit(19, 1000)
	c.advanceTo(hourMS)
	c.requireEarned("bob", -160)
	c.requireLockedStake("p1", 1000)
}
