// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func (x *hostedReplica) deliverDraft(change *Change) {
	x.deliver(operatorID, &Draft{Record: change.Record, Approvals: change.Approvals})
}

func TestOutdatedDraftIsAnsweredWithTheMissingLinks(t *testing.T) {
	c := newFixture(4, 1)
	links := c.buildLinkChain(t, 2)
	for epoch, want := range [][]Link{links, links, links[1:]} {
		x := newHostedReplica(t, c, stubProtocol(), 3, protocols.Fresh)
		x.deliver(2, &Links{Links: links})
		x.host.Sends = nil
		x.deliver(operatorID, &Draft{Record: Record{Epoch: uint64(epoch)}})
		require.Equal(t, []*Links{{Links: want}}, scripted.Sent[*Links](x.host), "epoch %d", epoch)
	}
}

type executingStub struct {
	stubReplica
	exec *smr.Executor
}

func (p *executingStub) Executor() *smr.Executor { return p.exec }

type snapshotCounter struct {
	protocols.Application
	count int
}

func (a *snapshotCounter) Snapshot(io.Writer) error {
	a.count++
	return nil
}

// signatureRuleEnv is an Env whose Auth reports a fixed signature rule.
type signatureRuleEnv struct {
	protocols.Env
	usesSingle bool
}

func (e signatureRuleEnv) Auth() protocols.Auth { return signatureRuleAuth{e.Env.Auth(), e.usesSingle} }

type signatureRuleAuth struct {
	protocols.Auth
	usesSingle bool
}

func (a signatureRuleAuth) UsesSingle() bool { return a.usesSingle }

func TestDraftPreparesAStateOnlyIfTheNextEpochCanReplayIt(t *testing.T) {
	c := newFixture(4, 1)
	for _, tc := range []struct {
		version          uint32
		single, prepares bool
	}{
		{maxVersion, false, true},
		{maxVersion + 1, false, false},
		{Seated - 1, true, true},
		{Seated, true, false},
	} {
		x, app, plan := newHostedReplica(t, c, stubProtocol(), 1, protocols.Fresh), new(snapshotCounter), planWithMembers()
		exec := smr.NewExecutor(x.env, func() protocols.Application { return app }, 1, true, 0)
		x.inner, x.ownEnv, plan.Version = &executingStub{exec: exec}, signatureRuleEnv{x.ownEnv, tc.single}, tc.version
		x.deliverDraft(c.approvedChange(t, c.founding, plan))
		require.Len(t, scripted.Sent[*Hail](x.host), 1, "%+v", tc)
		require.Equal(t, tc.prepares, app.count > 0, "%+v", tc)
	}
}

func TestDraftMustFitTheLanesOfTheNode(t *testing.T) {
	c, inner, plan := newFixture(4, 1), stubProtocol(), planWithMembers()
	inner.Options = []protocols.Option{{Name: "lanes", Kind: protocols.OptionInt, Default: 2, Max: 8}}
	inner.Lanes = func(c *protocols.Config) []string { return make([]string, c.Options.Int("lanes")) }
	for _, lanes := range []int64{1, 2, 3} {
		x := newHostedReplica(t, c, inner, 1, protocols.Fresh)
		require.Nil(t, x.host.Posts[0].Message.(*epochOpened).lane, "the stub leaves the second lane idle")
		plan.Settings = []Setting{{"lanes", lanes}}
		x.deliverDraft(c.approvedChange(t, c.founding, plan))
		require.Equal(t, lanes <= 2, len(scripted.Sent[*Hail](x.host)) > 0, "%d lanes", lanes)
	}
}
