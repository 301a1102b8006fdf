// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

type contractCase struct {
	name      string
	mechanism Mechanism
	play      func(contract)
}

var contractCases = []contractCase{
	{"one vote slashes nobody, and silent voters compensate the provider", Voting, func(c contract) {
		c.startFirstEpoch(kitVoters...)
		j := c.runVote(0, 0, voterWithholds, voterAbstains)
		require.Equal(c.t, CauseNoQuorum, j.Cause)
		require.Zero(c.t, j.Slashed)
		c.requireGains(gains{"bob": 160 - 3200, "p1": 100, "treasury": 50})
		c.runVote(1, maxRating, maxRating, maxRating)
		c.requireStakes(450, 400, 450, 450, 450)
		require.Len(c.t, c.serviceRow().Voters(), 3)
	}},
	{"an absent minority blocks nothing and loses its seats", Voting, func(c contract) {
		c.startFirstEpoch(kitVoters...)
		for epoch := range uint32(4) {
			require.Equal(c.t, epoch < 3, c.serviceRow().Enrolled(accountNamed("v4")))
			c.runVote(epoch, maxRating, maxRating, maxRating, voterAbstains)
		}
		c.requireEarned("p1", 400)
		c.requireStakes(450, 450, 450, 500, 500)
	}},
	{"two of five decide nothing, whatever they stake", Voting, func(c contract) {
		c.mustSend("v1", &StakeDeposit{90_000})
		c.startFirstEpoch(kitVoters...)
		for epoch := range uint32(9) {
			require.Equal(c.t, Pass, c.runVote(epoch, 0, 0, maxRating, maxRating, maxRating).Verdict)
		}
		c.requireStakes(90_000, 0, 450, 450, 450)
	}},
	{"enrolling first captures no panel", Voting, func(c contract) {
		c.startFirstEpoch("v1", "v2")
		c.requireActive("")
		c.mustSend("v3", c.enrolment())
		c.advanceTo(2000)
		c.mustSend("v4", c.enrolment())
		j := c.runVote(0, 0, 0, maxRating)
		require.Equal(c.t, None, j.Verdict)
		require.Len(c.t, j.Panel, 3, "v4 enrolled after the epoch began")
		require.Len(c.t, c.verdict(1).Panel, 4)
	}},
	{"measurement errors cost no stake", Voting, func(c contract) {
		c.startFirstEpoch(kitVoters...)
		require.EqualValues(c.t, 9960, c.runVote(0, 9900, 9950, 9960, maxRating, 8900).QBucket)
		c.requireEarned("v1", 15)
		require.Equal(c.t, CauseLate, c.runVote(1, 0, 0, 9800, 9900, maxRating).Cause)
		c.requireStakes(450, 450, 450, 450, 450)
		c.runVote(2, 9900, 9900, 9900, 8899, voterWithholds)
		c.requireStakes(450, 450, 450, 400, 400)
	}},
	{"leaving excuses only the running epoch, and too few voters suspend the provider", Voting, func(c contract) {
		c.startFirstEpoch("v1", "v2", "v3", "v4")
		c.mustSend("v3", c.voterLeavePayload())
		c.advancePastEpoch(0, 0)
		c.mustSend("v4", c.voterLeavePayload())
		c.runVote(0, maxRating, maxRating)
		c.requireActive("")
		c.mustSend("v5", c.enrolment())
		c.runVote(1, maxRating, maxRating)
		c.requireStakes(450, 450, 500, 450)
		c.requireActive("p1")
	}},
	{"a late failure changes the provider at the boundary", Voting, func(c contract) {
		c.startFirstEpoch(kitVoters...)
		c.mustSend("p2", c.offerOf("p2"))
		c.runVote(0, 0, 0, 0)
		c.requireActive("p2")
		require.Equal(c.t, cameraOf("p1"), c.runVote(1, maxRating, maxRating, maxRating).Device)
		c.requireEarned("p1", 100)
		c.requireEarned("p2", 0)
	}},
	{"a successor is paid for the time served", Uptime, func(c contract) {
		c.startFirstEpoch()
		c.mustSend("p2", c.offerOf("p2"))
		c.advancePastEpoch(0, 250)
		require.Equal(c.t, CauseResolution, c.audit(0, 0).Cause)
		require.Equal(c.t, NoCause, c.audit(1, 1000).Cause)
		c.audit(2, 1000)
		c.requireEarned("p2", 175)
	}},
	{"a sole provider below the minimum stake is removed, unless it tops up", Uptime, func(c contract) {
		c.startFirstEpoch()
		c.audit(0, 0)
		c.mustSend("p1", c.offerOf("p1"))
		c.audit(1, 1000)
		c.audit(2, 0)
		c.requireActive("p1")
		c.audit(3, 0)
		c.requireActive("")
		c.advancePastEpoch(19, 0)
		c.requireGains(gains{"bob": -340, "p1": 100, "auditor": 240, "treasury": 560})
	}},
	{"three failures in a row remove a provider, whatever it offers", Uptime, func(c contract) {
		c.startFirstEpoch()
		for epoch := range uint32(3) {
			c.advancePastEpoch(epoch, 251)
			c.audit(epoch, 0)
			c.mustSend("p1", c.offerOf("p1"))
			c.requireActive("p1")
		}
		c.advancePastEpoch(3, 0)
		c.requireActive("")
	}},
	{"the client's notice escapes no payment", Voting, func(c contract) {
		c.startFirstEpoch("v1", "v2", "v3")
		c.advancePastEpoch(0, 1)
		c.mustSend("bob", c.notice())
		c.mustReject(ErrWindow, "bob", c.notice())
		c.runVote(0, maxRating, maxRating, maxRating)
		c.runVote(1, maxRating, maxRating, maxRating)
		c.requireGains(gains{"bob": -320, "p1": 200, "v1": 40, "v2": 40, "v3": 40})
		c.requireStakes(500, 500, 500)
	}},
	{"notice before the start ends the service at once", Voting, func(c contract) {
		c.mustSend("v1", c.enrolment())
		c.mustSend("bob", c.notice())
		c.requireGains(nil)
		c.requireStakes(500)
	}},
	{"a provider escapes no verdict by notice, sale or revocation", Uptime, func(c contract) {
		c.startFirstEpoch()
		c.mustSend("p1", c.notice())
		require.Equal(c.t, ErrBusy, c.sellCamera("p1"))
		c.mustReject(ErrBusy, "p1", &DeviceRevoke{Device: cameraOf("p1")})
		c.advancePastEpoch(0, 0)
		c.requireActive("")
		c.mustSend("p1", &DeviceRevoke{Device: cameraOf("p1")})
		require.EqualValues(c.t, 200, c.audit(0, 0).Slashed)
	}},
	{"sold and moved cameras are not selected", Uptime, func(c contract) {
		c.startFirstEpoch()
		c.mustSend("p2", c.offerOf("p2"))
		c.advancePastEpoch(0, 0)
		require.Equal(c.t, OK, c.sellCamera("p2"))
		c.mustSend("auditor", &UptimeReport{c.id, 0, 1000, 1000, 501, NoCause})
		require.Equal(c.t, CauseLate, c.verdict(0).Cause)
		c.requireActive("p1")
		c.mustSend("p1", &DeviceDescribe{Device: cameraOf("p1"), Lat: -2})
		c.advancePastEpoch(2, 0)
		c.requireActive("")
		require.Equal(c.t, CauseUnverified, c.verdict(1).Cause)
	}},
	{"the maker's revocation ends the paid time but excuses no failure", Uptime, func(c contract) {
		c.startFirstEpoch()
		c.mustSend("p2", c.offerOf("p2"))
		c.advanceTo(1400)
		c.mustSend("oem", &DeviceRevoke{Device: cameraOf("p1")})
		c.audit(0, 1000)
		c.requireEarned("p1", 40)
		c.mustSend("oem", &DeviceRevoke{Device: cameraOf("p2")})
		j := c.audit(1, 0)
		require.Equal(c.t, CauseRevoked, j.Cause)
		require.NotZero(c.t, j.Slashed)
	}},
}

func TestVerdictNeedsAMajorityOfThePanel(t *testing.T) {
	c := newContract(t, Voting, withOrgs(map[string]string{"v5": "p1"}))
	c.id = c.create("bob", &ServicePost{
		PriceMax: 100, EpochMS: 1000, Epochs: 1, Budget: 100, Mechanism: Voting, Hire: true, Quorum: 2,
	})
	c.startFirstEpoch(kitVoters...)
	j := c.runVote(0, 0, 0)
	require.Len(t, j.Panel, 4, "the provider's organisation has no seat")
	require.Equal(t, None, j.Verdict)
}

func TestOlderServiceSettlesAfterTheUpgrade(t *testing.T) {
	d := newVotingService(testWithRules{t, rulesV5}, 2)
	committee := committeeOf(1, 1, 0, 1, 2, 3)
	committee.Rules = rulesV6
	d.s.SetCommittee(committee)
	d.vote(OK, "v1", Pass, 9000)
	for _, p := range []Payload{&VoterEnrol{d.id}, &VerdictAbstain{d.id, 0}, &ServiceNotice{d.id}} {
		d.mustReject(ErrWindow, "v2", p)
	}
	d.advanceTo(2700)
	d.revealVote(OK, "v1", Pass, 9000)
	d.advanceTo(3000)
	require.Equal(t, Pass, d.judgement(0).Verdict)
}

func TestServiceFieldsOfVersion6(t *testing.T) {
	old := newKit(testWithRules{t, rulesV5})
	for _, p := range []Payload{
		&ServicePost{Mechanism: Voting, Quorum: 2}, &ProviderOffer{Device: ID{15: 1}}, &SampleReport{Cause: CauseLate},
		&UptimeReport{DelayMS: 1, Cause: CauseLate}, &VerdictReveal{Verdict: Fail, Cause: CauseLate},
		&AttestedVerdict{Verdict: Fail, Cause: CauseLate},
	} {
		old.mustReject(ErrEncoding, "bob", p)
		b, err := AppendPayload(nil, p)
		require.NoError(t, err)
		again, err := DecodePayload(p.Type(), b)
		require.NoError(t, err)
		require.Equal(t, p, again)
		b[len(b)-1] = 0
		_, err = DecodePayload(p.Type(), b)
		require.Error(t, err, "%s with a group of zeros", p.Type())
	}
	c := codec{isEncoding: true}
	(&Service{Roster: &Roster{make([]Enrolment, maxRosterSize)}}).encodeOrDecode(&c)
	require.Less(t, len(c.b)+len(ID{}), maxRowBytes)
}
