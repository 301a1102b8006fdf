// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// startOperator returns an operator that has proposed a plan.
func startOperator(t *testing.T, c *fixture, plan Plan) (*Operator, *scripted.Host) {
	return startOperatorOf(t, stubProtocol(), c, plan)
}

func startOperatorOf(t *testing.T, inner protocols.Entry, c *fixture, plan Plan) (*Operator, *scripted.Host) {
	e, err := Of(&inner, c.founding, Options{})
	require.NoError(t, err)
	cfg := new(protocols.Config)
	cfg.Options, err = protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	o, h := Operate(e.NewClient(cfg)), scripted.NewHost(c.ring.Keys(operatorID), e.Messages(), 4)
	o.Plan = func(uint64) *Plan { return &plan }
	o.Approve = func([]byte) []Approval { return nil }
	o.Start(h.Env(""), protocols.Boot{})
	o.Invoke(0, nil)
	return o, h
}

func TestClientLimitsRepeatedAsks(t *testing.T) {
	c := newFixture(4, 1)
	o, h := startOperator(t, c, Plan{F: -1})
	h.Deliver(o, 1, Path, &Links{Links: []Link{c.firstLink(t)}})
	h.Sends = nil
	for range 100 {
		h.Deliver(o, 2, Path, new(Ask))
	}
	require.Len(t, scripted.Sent[*Links](h), backoff.FreeRepeats)
}

func TestOperatorWaitsForAQuorumOfValidReadies(t *testing.T) {
	c := newFixture(4, 1)
	next := c.firstLink(t).Record
	ready := func(r *Record, signer, member protocols.NodeID) *Ready {
		v := c.signReady(r, signer)
		v.Member = member
		return &v
	}
	for _, tc := range []struct {
		name    string
		third   protocols.WireMessage
		ordered bool
	}{
		{"valid", ready(&next, 3, 3), true},
		{"other message", new(Hail), false},
		{"other record", ready(c.founding, 3, 3), false},
		{"repeated", ready(&next, 2, 2), false},
		{"removed member", ready(&next, 0, 0), false},
		{"forged", ready(&next, 2, 3), false},
	} {
		o, h := startOperator(t, c, replacementPlan(0, 4))
		h.Deliver(o, 1, Path, ready(&next, 1, 1))
		h.Deliver(o, 2, Path, ready(&next, 2, 2))
		h.Deliver(o, 3, Path, tc.third)
		h.Advance(o, o.Patience)
		require.Equal(t, tc.ordered, o.changeSubmitted, tc.name)
	}
}

// A member signs READY with its old key at its old address, so READY does not show that its new key and address work.
func TestQuorumDoesNotDependOnUntestedKeysOrAddresses(t *testing.T) {
	rotate := func(m *Member) { m.Verify[0]++ }
	move := func(m *Member) { m.Address += "0" }
	for _, tc := range []struct {
		name string
		edit func(*Member)
		// The cluster size, and how many members are edited and ready. Both subsets start at member 0.
		members, edited, ready  int
		force, founded, ordered bool
		refusal                 string
	}{
		{name: "new key, all ready", edit: rotate, members: 4, edited: 1, ready: 4, ordered: true},
		{name: "new key, one down", edit: rotate, members: 4, edited: 1, ready: 3},
		{name: "new key, one down, forced", edit: rotate, members: 4, edited: 1, ready: 3, force: true, ordered: true},
		{name: "new key in the first change, one down", edit: rotate, members: 4, edited: 1, ready: 3, founded: true},
		{name: "new TLS key, one down", edit: func(m *Member) { m.TLS[0]++ }, members: 4, edited: 1, ready: 3},
		{name: "new address, one down", edit: move, members: 4, edited: 1, ready: 3},
		{name: "two new addresses", edit: move, members: 4, edited: 2, refusal: "2 members; at most 1"},
		{name: "first addresses", edit: move, members: 4, edited: 4, ready: 3, founded: true, ordered: true},
		{name: "only member", edit: move, members: 1, edited: 1, ready: 1, ordered: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, plan := newFixture(tc.members, tc.members/4), planWithMembers()
			c.buildLinkChain(t, 0)
			for _, m := range c.founding.Members[:tc.edited] {
				tc.edit(&m)
				plan.Add = append(plan.Add, m)
			}
			if tc.founded {
				c.founding = Founding(protocols.Byzantine, c.founding.Members, 1, 1, c.founding.Administrators)
			}
			plan.Force = tc.force
			o, h := startOperator(t, c, plan)
			for _, v := range c.approvedChange(t, c.founding, plan, protocols.Replicas(tc.ready)...).Ready {
				h.Deliver(o, v.Member, Path, &v)
			}
			h.Advance(o, o.Patience)
			require.Equal(t, tc.ordered, o.changeSubmitted)
			if tc.refusal != "" {
				require.Len(t, h.Completions, 1)
				require.ErrorContains(t, Verdict(h.Completions[0].Result), tc.refusal)
			}
		})
	}
}

// Four of six members are enough to sign a link. A protocol with a quorum of n-f needs more members to make progress,
// so the operator must wait for that larger quorum.
func TestChangeWaitsForTheQuorumOfTheProtocol(t *testing.T) {
	c, inner := newFixture(6, 1), stubProtocol()
	inner.Quorum = func(n, f int) int { return n - f }
	for running := 4; running <= 5; running++ {
		change := c.approvedChange(t, c.founding, planWithMembers(), protocols.Replicas(running)...)
		o, h := startOperatorOf(t, inner, c, planWithMembers())
		x := newHostedReplica(t, c, inner, 0, protocols.Fresh)
		x.deliver(operatorID, &Draft{Record: change.Record, Approvals: change.Approvals})
		for _, v := range change.Ready {
			if h.Deliver(o, v.Member, Path, &v); v.Member != 0 {
				x.deliver(v.Member, &Hail{Record: v.Record})
			}
		}
		h.Advance(o, o.Patience)
		require.Equal(t, running == 5, o.changeSubmitted, "ordered")
		require.Equal(t, running == 5, len(scripted.Sent[*Ready](x.host)) > 0, "READY")
	}
	rotation := planWithMembers(Member{ID: 0, Verify: protocols.Digest{1}}, Member{ID: 1, Verify: protocols.Digest{2}})
	_, h := startOperatorOf(t, inner, c, rotation)
	require.Len(t, h.Completions, 1)
	require.ErrorContains(t, Verdict(h.Completions[0].Result), "2 members; at most 1")
}

func TestClientDropsUncheckedRepliesAndOtherEpochs(t *testing.T) {
	o, _ := startOperator(t, newFixture(4, 1), planWithMembers())
	inner := o.inner.(*stubClient)
	o.Receive(&protocols.Envelope{Path: epochLabel(1)}, new(protocols.Reply), protocols.Verdicts{})
	o.Receive(new(protocols.Envelope), new(protocols.Reply), protocols.Unchecked())
	require.Empty(t, inner.received)
	o.Receive(new(protocols.Envelope), new(protocols.Reply), protocols.Verdicts{})
	require.Len(t, inner.received, 1)
}

func TestSharedLinksAndRostersOnlyGrow(t *testing.T) {
	var p linkCache
	p.add([]Link{})
	require.Nil(t, p.all())
	p.add(make([]Link, 2))
	p.add(make([]Link, 1))
	require.Len(t, p.all(), 2)

	var r rosters
	r.add(&Record{F: 1})
	r.add(&Record{F: 2})
	require.Equal(t, 1, r.forEpoch(0).f)
}

func TestOperatorAndMembersRefuseAnotherBlockLength(t *testing.T) {
	for _, tc := range []struct {
		from, to             int64
		speculative, allowed bool
	}{
		{8, 8, false, true},
		{8, 1, false, false},
		{0, 1, false, false},
		{0, 1, true, true},
		{0, 8, true, false},
		{1, 0, true, false},
	} {
		c, inner, plan := newFixture(4, 1), stubProtocol(), planWithMembers()
		inner.Options = []protocols.Option{{Name: "block", Kind: protocols.OptionInt, Default: tc.from, Max: 8}}
		if tc.speculative {
			inner.Finality = protocols.Speculative
		}
		plan.Settings, plan.Force = []Setting{{"block", tc.to}}, true
		_, h := startOperatorOf(t, inner, c, plan)
		require.Equal(t, tc.allowed, len(scripted.Sent[*Draft](h)) > 0, "operator: %+v", tc)

		change, x := c.approvedChange(t, c.founding, plan), newHostedReplica(t, c, inner, 1, protocols.Fresh)
		x.deliver(operatorID, &Draft{Record: change.Record, Approvals: change.Approvals})
		require.Equal(t, tc.allowed, len(scripted.Sent[*Hail](x.host)) > 0, "member: %+v", tc)
	}
}

func TestOptionalBlocksChangeOnlyThroughZero(t *testing.T) {
	x := &system{entry: &protocols.Entry{
		Finality: protocols.Speculative, Options: []protocols.Option{{Name: blockOption, Kind: protocols.OptionInt, Max: 8}},
	}}
	founding, err := protocols.ResolveOptions(x.entry.Options, nil)
	require.NoError(t, err)
	change := func(version uint32, from, to int64) error {
		return x.checkBlockLength(founding, &Record{Version: version, Settings: []Setting{{blockOption, from}}},
			&Record{Version: versionSpeculativeBlocks, Settings: []Setting{{blockOption, to}}})
	}
	require.NoError(t, change(Cofactored, 1, 0))
	require.NoError(t, change(versionSpeculativeBlocks, 0, 8))
	require.NoError(t, change(versionSpeculativeBlocks, 8, 0))
	require.ErrorContains(t, change(Cofactored, 0, 8), "needs cluster version 5")
	require.ErrorContains(t, change(versionSpeculativeBlocks, 1, 8), "cannot change")
	x.opt.Application = func(*Record) func() protocols.Application { return func() protocols.Application { return nil } }
	require.ErrorContains(t, change(versionSpeculativeBlocks, 1, 0), "cannot change")
}

func TestBlockLengthChangesFromVersion6(t *testing.T) {
	x := &system{entry: &protocols.Entry{
		Finality: protocols.Immediate, Options: []protocols.Option{{Name: blockOption, Default: 8, Max: 8}},
	}}
	founding, err := protocols.ResolveOptions(x.entry.Options, nil)
	require.NoError(t, err)
	change := func(version uint32, to int64) error {
		next := &Record{Version: versionAnyBlockLength, Settings: []Setting{{blockOption, to}}}
		return x.checkBlockLength(founding, &Record{Version: version}, next)
	}
	require.NoError(t, change(versionAnyBlockLength, 1))
	require.ErrorContains(t, change(versionSpeculativeBlocks, 1), "below cluster version 6")
	require.ErrorContains(t, change(versionAnyBlockLength, 0), "cannot change from 8 to 0")
}

func TestOperatorRefusesOnlyAnUpgradeThatAMemberLacks(t *testing.T) {
	for _, tc := range []struct {
		from, to, supported uint32
		refused             bool
	}{{2, 3, 3, false}, {2, 3, 2, true}, {3, 3, 2, false}} {
		c, plan := newFixture(4, 1), planWithMembers()
		c.founding.Version, plan.Version = tc.from, tc.to
		o, h := startOperator(t, c, plan)
		v := &Ready{Record: o.draftDigest, Member: 2, Newest: tc.supported}
		v.Signature = c.auth(2).Sign(TagReady, v.digest(c.auth(2)))
		h.Deliver(o, 2, Path, v)
		require.Equal(t, tc.refused, len(h.Completions) > 0, "%+v", tc)
	}
}

func TestOperatorCompletesWithTheReplyAndTheLinkInEitherOrder(t *testing.T) {
	c := newFixture(4, 1)
	link := c.firstLink(t)
	for first := range 2 {
		o, h := startOperator(t, c, replacementPlan(0, 4))
		for _, id := range link.Record.Group() {
			require.False(t, o.changeSubmitted)
			h.Deliver(o, id, Path, new(c.signReady(&link.Record, id)))
		}
		require.True(t, o.changeSubmitted, "the operator does not wait once all members are ready")
		steps := []func(){
			func() { o.env.Complete(protocols.Completion{Result: []byte(acceptedReplyPrefix)}) },
			func() { h.Deliver(o, 1, Path, &Links{Links: []Link{link}}) },
		}
		steps[first]()
		require.Empty(t, h.Completions)
		steps[1-first]()
		require.Len(t, h.Completions, 1)
		require.NoError(t, Verdict(h.Completions[0].Result))
	}
}
