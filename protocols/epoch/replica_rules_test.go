// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

const operatorID = protocols.FirstClient

// stubClient is a client that only records its input.
type stubClient struct{ stubReplica }

func (*stubClient) Invoke(uint64, []byte) {}

func minMembers(f int) int { return 3*f + 1 }

// stubProtocol returns a protocol whose replicas and clients do nothing.
func stubProtocol() protocols.Entry {
	return protocols.Entry{
		Outstanding: 1, Replicas: minMembers, Messages: pbft.Protocol().Messages,
		NewReplica: func(*protocols.Config) []protocols.Node { return []protocols.Node{new(stubReplica)} },
		NewClient:  func(*protocols.Config) protocols.Client { return new(stubClient) },
	}
}

// hostedReplica is a replica on a scripted host.
type hostedReplica struct {
	*Replica
	host *scripted.Host
}

func newHostedReplica(t *testing.T, c *fixture, inner protocols.Entry, id protocols.NodeID, kind protocols.BootKind) *hostedReplica {
	e, err := Of(&inner, c.founding, Options{})
	require.NoError(t, err)
	cfg := &protocols.Config{Self: id, NewApplication: func() protocols.Application { return signatureCheckingApp{} }}
	cfg.Options, err = protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	x := &hostedReplica{e.NewReplica(cfg)[0].(*Replica), scripted.NewHost(c.ring.Keys(id), e.Messages(), 4)}
	x.Start(x.host.Env(""), protocols.Boot{Kind: kind})
	return x
}

func (x *hostedReplica) restart() {
	x.Replica = &Replica{system: x.system, cfg: x.cfg, numLanes: x.numLanes}
	x.Start(x.host.Env(""), x.host.Crash())
}

func (x *hostedReplica) stub() *stubReplica { return x.inner.(*stubReplica) }

func (x *hostedReplica) deliver(from protocols.NodeID, m protocols.WireMessage) {
	x.host.Deliver(x, from, Path, m)
}

// finishEpoch makes the replica end its epoch with the final state and the next record that the link gives.
func (x *hostedReplica) finishEpoch(l Link) {
	x.stub().changes.Ended(smr.End{Applied: l.Applied, Digest: l.State, Record: &smr.StateRecord{Digest: l.State}, Next: l.Record.encode()})
	x.runDeferred()
}

// planWithMembers returns a plan that adds members or changes their keys and addresses.
func planWithMembers(members ...Member) Plan {
	return Plan{F: -1, Lead: protocols.Nobody, Add: members}
}

// firstLink returns a link that replaces member 0 by member 4.
func (c *fixture) firstLink(t *testing.T) Link {
	return c.signLink(c.founding, &c.approvedChange(t, c.founding, replacementPlan(0, 4)).Record, 0, 1, 2)
}

func TestReadyRequiresAValidDraftAndAQuorumOfHails(t *testing.T) {
	c := newFixture(4, 1)
	key, unknown := protocols.Digest{1}, planWithMembers()
	unknown.Settings = []Setting{{"unknown", 1}}
	for _, tc := range []struct {
		name                                             string
		plan                                             Plan
		hails                                            protocols.Group
		fromReplica, unapproved, otherHail, wiped, ready bool
	}{
		{name: "valid", plan: replacementPlan(0, 4), ready: true},
		{name: "sent by a replica", plan: planWithMembers(), fromReplica: true},
		{name: "not approved", plan: planWithMembers(), unapproved: true},
		{name: "gap in the member IDs", plan: replacementPlan(0, 5)},
		{name: "receiver is removed", plan: replacementPlan(1, 4)},
		{name: "unknown option", plan: unknown},
		{name: "distinct keys", plan: planWithMembers(Member{ID: 4, Verify: key}, Member{ID: 5}), hails: protocols.Group{2, 3, 4}, ready: true},
		{name: "shared key", plan: planWithMembers(Member{ID: 4, Verify: key}, Member{ID: 5, Verify: key}), hails: protocols.Group{2, 3, 4}},
		{name: "one member hails twice", plan: planWithMembers(), hails: protocols.Group{2, 2}},
		{name: "a removed member hails", plan: replacementPlan(0, 4), hails: protocols.Group{0, 2}},
		{name: "hails for another draft", plan: planWithMembers(), otherHail: true},
		{name: "disk lost", plan: planWithMembers(), wiped: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			change, from, boot := c.approvedChange(t, c.founding, tc.plan), operatorID, protocols.Fresh
			hail := &Hail{Record: change.Record.Digest(c.auth(0))}
			switch {
			case tc.fromReplica:
				from = 2
			case tc.unapproved:
				change.Approvals = nil
			case tc.otherHail:
				hail.Record[0]++
			case tc.wiped:
				boot = protocols.Wiped
			}
			if tc.hails == nil {
				tc.hails = protocols.Group{2, 3}
			}
			x := newHostedReplica(t, c, stubProtocol(), 1, boot)
			x.deliver(from, &Draft{Record: change.Record, Approvals: change.Approvals})
			for _, id := range tc.hails {
				x.deliver(id, hail)
			}
			require.Equal(t, tc.ready, len(scripted.Sent[*Ready](x.host)) > 0)
		})
	}
}

func TestDraftOfAnotherEpochTriggersCatchUp(t *testing.T) {
	c := newFixture(4, 1)
	x, links := newHostedReplica(t, c, stubProtocol(), 1, protocols.Fresh), &Links{Links: []Link{c.firstLink(t)}}
	x.deliver(operatorID, &Draft{Record: Record{Epoch: 2}})
	require.Equal(t, []*Ask{{}}, scripted.Sent[*Ask](x.host))
	x.deliver(operatorID, links)
	x.host.Sends = nil
	x.deliver(operatorID, &Draft{Record: Record{Epoch: 1}})
	require.Equal(t, []*Links{links}, scripted.Sent[*Links](x.host))
}

func TestLinkRequiresAQuorumOfMatchingHandovers(t *testing.T) {
	c := newFixture(4, 1)
	link := c.firstLink(t)
	valid := func(*Handover) {}
	vote := func(signer protocols.NodeID, spoil func(*Handover)) *Handover {
		a := c.auth(signer)
		m := &Handover{Applied: link.Applied, State: link.State, Next: link.Record.Digest(a)}
		spoil(m)
		m.Signature = a.Sign(TagHandover, m.digest(a))
		return m
	}
	for _, tc := range []struct {
		name  string
		from  protocols.NodeID
		third *Handover
		links int
	}{
		{"valid", 3, vote(3, valid), 1},
		{"repeated", 2, vote(2, valid), 0},
		{"signed by another member", 3, vote(2, valid), 0},
		{"not a member", operatorID, vote(operatorID, valid), 0},
		{"other epoch", 3, vote(3, func(m *Handover) { m.Epoch++ }), 0},
		{"other position", 3, vote(3, func(m *Handover) { m.Applied++ }), 0},
		{"other state", 3, vote(3, func(m *Handover) { m.State[0]++ }), 0},
		{"other record", 3, vote(3, func(m *Handover) { m.Next[0]++ }), 0},
	} {
		x, second := newHostedReplica(t, c, stubProtocol(), 1, protocols.Fresh), vote(2, valid)
		x.finishEpoch(link)
		x.deliver(2, second)
		x.deliver(tc.from, tc.third)
		require.Len(t, x.Links(), tc.links, tc.name)
		if tc.links == 0 {
			require.Same(t, second, x.handoverVotes[2], "a retransmission is not processed")
		}
		last, err := Prove(c.founding, x.Links(), c.auth(0))
		require.NoError(t, err, tc.name)
		require.EqualValues(t, tc.links, last.Epoch, tc.name)
	}
}

func TestReplicaFollowsOnlyValidLinks(t *testing.T) {
	c := newFixture(4, 1)
	for _, tc := range []struct {
		name  string
		spoil func(*Link)
		links int
	}{
		{"valid", func(*Link) {}, 1},
		{"other state", func(l *Link) { l.State[0]++ }, 0},
		{"missing signature", func(l *Link) { l.Signatures = l.Signatures[:2] }, 0},
		{"skipped epoch", func(l *Link) { l.Record.Epoch++; *l = c.signLink(c.founding, &l.Record, 0, 1, 2) }, 0},
	} {
		x, link := newHostedReplica(t, c, stubProtocol(), 1, protocols.Fresh), c.firstLink(t)
		tc.spoil(&link)
		x.deliver(2, &Links{Links: []Link{link}})
		require.Len(t, x.Links(), tc.links, tc.name)
	}
}

func TestUnknownReplicaCanOnlyExchangeLinks(t *testing.T) {
	x := newHostedReplica(t, newFixture(4, 1), stubProtocol(), 1, protocols.Fresh)
	x.deliver(9, &Handover{Epoch: 1})
	require.Empty(t, x.host.Sends)
	x.deliver(9, &Ask{Epoch: 1})
	require.Len(t, scripted.Sent[*Ask](x.host), 1)
}

// In the first epoch, the replicated state and the cost per message are the same as in a cluster without epochs.
func TestFirstEpochIsTransparent(t *testing.T) {
	x := newHostedReplica(t, newFixture(4, 1), stubProtocol(), 1, protocols.Fresh)
	require.Empty(t, x.stub().changes.Own)
	e := &protocols.Envelope{From: 2, To: 1}
	translated, _ := x.innerEnv.translateEnvelope(e)
	require.Same(t, e, translated)
}

func TestSignaturesNameSignersByRank(t *testing.T) {
	c, d := newFixture(4, 1), protocols.Digest{1}
	for _, group := range []protocols.Group{{0, 1, 2, 3}, {1, 2, 3, 4}} {
		a, signature := &rankAuth{c.auth(1), newEpochScope(group, nil)}, c.auth(group[2]).Sign(TagReady, d)
		for rank := range protocols.NodeID(5) {
			require.Equal(t, rank == 2, a.VerifyPart(memberSignaturePart(&Member{ID: rank}, TagReady, d, signature), 0, 0), "rank %d of %v", rank, group)
		}
	}
	require.False(t, c.founding.Certified(c.auth(0))(4, d, nil), "rank out of range")
}

func TestOfRejectsUnsupportedProtocols(t *testing.T) {
	noLanes, noHooks, noResume := stubProtocol(), stubProtocol(), stubProtocol()
	noLanes.NewReplica = func(*protocols.Config) []protocols.Node { return nil }
	noHooks.NewReplica = func(*protocols.Config) []protocols.Node { return []protocols.Node{new(sideLane)} }
	noResume.Outstanding = 2
	for _, e := range []*protocols.Entry{&noLanes, &noHooks, &noResume} {
		_, err := Of(e, newFixture(4, 1).founding, Options{})
		require.ErrorContains(t, err, "not implemented")
	}
}

func TestOnlyOldClustersBelowVersion4UseTheLegacyBatchDigest(t *testing.T) {
	c := newFixture(4, 1)
	for _, old := range []bool{false, true} {
		for _, version := range []uint32{Extended, Cofactored} {
			x := newHostedReplica(t, c, stubProtocol(), 1, protocols.Fresh)
			x.opt.LegacyBatchDigest = old
			x.restart()
			require.Equal(t, old, x.stub().changes.LegacyBatchDigest)
			next := c.approvedChange(t, c.founding, Plan{F: -1, Lead: protocols.Nobody, Version: version}).Record
			link := c.signLink(c.founding, &next, 0, 1, 2)
			x.finishEpoch(link)
			x.deliver(2, &Links{Links: []Link{link}})
			require.EqualValues(t, 1, x.stub().changes.Epoch)
			require.Equal(t, old && version == Extended, x.stub().changes.LegacyBatchDigest)
		}
	}
}

func TestReplicaReportsThatItEndedTheEpochInAnotherState(t *testing.T) {
	for _, differs := range []bool{false, true} {
		c := newFixture(4, 1)
		x, own := newHostedReplica(t, c, stubProtocol(), 1, protocols.Fresh), c.firstLink(t)
		if differs {
			own.State[0]++
		}
		x.finishEpoch(own)
		x.deliver(operatorID, &Links{Links: []Link{c.firstLink(t)}})
		require.Equal(t, differs, slices.ContainsFunc(x.host.Events, func(ev protocols.Event) bool {
			return ev.Note == protocols.NoteWrongState && ev.Index == own.Applied
		}))
	}
}

func TestReplicaReportsOnceThatAWeakQuorumEndedInOtherStates(t *testing.T) {
	c := newFixture(4, 1)
	x, link := newHostedReplica(t, c, stubProtocol(), 3, protocols.Fresh), c.firstLink(t)
	x.finishEpoch(link)
	for peer, reports := range []int{0, 1, 1} {
		a := c.auth(protocols.NodeID(peer))
		m := &Handover{Applied: link.Applied, State: link.State, Next: link.Record.Digest(a)}
		m.State[peer]++
		m.Signature = a.Sign(TagHandover, m.digest(a))
		x.deliver(protocols.NodeID(peer), m)
		require.Len(t, slices.DeleteFunc(slices.Clone(x.host.Events), func(ev protocols.Event) bool {
			return ev.Note != protocols.NoteWrongState
		}), reports)
	}
}

func TestLegacySnapshotsEndAtVersion5(t *testing.T) {
	for _, version := range []uint32{Cofactored, versionSpeculativeBlocks} {
		c := newFixture(4, 1)
		c.founding.Version = version
		x := newHostedReplica(t, c, stubProtocol(), 1, protocols.Fresh)
		x.opt.LegacySnapshots = true
		x.restart()
		require.Equal(t, version == Cofactored, x.stub().changes.LegacySnapshots)
	}
}

func TestReplicaBoundsTheClientsThatAwaitTheNextEpoch(t *testing.T) {
	x := newHostedReplica(t, newFixture(4, 1), stubProtocol(), 1, protocols.Fresh)
	for i := range protocols.NodeID(maxLateClients + 1) {
		x.stub().changes.Late(protocols.FirstClient + i)
	}
	require.Len(t, x.lateClients, maxLateClients)
}

func TestNextUnusedReplicaIDIsUnknown(t *testing.T) {
	x := newHostedReplica(t, newFixture(4, 1), stubProtocol(), 1, protocols.Fresh)
	x.host.Deliver(x, 4, epochLabel(1), new(smr.FetchState))
	x.deliver(4, new(Ask))
	require.Empty(t, x.host.Sends)
	x.host.Deliver(x, 3, epochLabel(1), new(smr.FetchState))
	require.Len(t, scripted.Sent[*Ask](x.host), 1, "a member in a later epoch is asked for its links")
}
