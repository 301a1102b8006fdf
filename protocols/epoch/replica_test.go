// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
)

// stubEnv is the Env of replica 1. It records posts and discards all other output.
type stubEnv struct {
	protocols.Env
	fixture *fixture
	path    string
	posts   *[]protocols.Message
}

func (b stubEnv) Self() protocols.NodeID { return 1 }
func (b stubEnv) Lane() int              { return 1 }
func (b stubEnv) Path() string           { return b.path }
func (b stubEnv) Now() protocols.Time    { return 0 }
func (b stubEnv) Rand() *rand.Rand       { return rand.New(rand.NewPCG(1, 1)) }

func (b stubEnv) Auth() protocols.Auth { return auth.New(b.fixture.ring.Keys(1), b.path, nil) }

func (b stubEnv) Post(_ int, m protocols.Message)                          { *b.posts = append(*b.posts, m) }
func (b stubEnv) Send(protocols.NodeID, protocols.WireMessage)             {}
func (b stubEnv) Multicast(protocols.Group, protocols.WireMessage)         {}
func (b stubEnv) SetTimer(time.Duration, uint32, uint64) protocols.TimerID { return 1 }
func (b stubEnv) CancelTimer(protocols.TimerID)                            {}
func (b stubEnv) Log(protocols.WireMessage)                                {}
func (b stubEnv) Compact(protocols.WireMessage)                            {}
func (b stubEnv) Emit(protocols.Event)                                     {}

func (b stubEnv) Sub(label string) protocols.Env {
	b.path = strings.TrimPrefix(b.path+"/"+label, "/")
	return b
}

// stubReplica is a replica that only records its input.
type stubReplica struct {
	changes  *smr.Changes
	boot     protocols.Boot
	received []protocols.Message
}

func (p *stubReplica) Start(_ protocols.Env, boot protocols.Boot) { p.boot = boot }
func (p *stubReplica) Timeout(protocols.Timer)                    {}
func (p *stubReplica) Follow(c *smr.Changes)                      { p.changes = c }
func (p *stubReplica) Close()                                     {}

func (p *stubReplica) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	p.received = append(p.received, m)
}

// newRestartedReplica returns a Replica that wraps a stubReplica and has recovered from the given log records.
func newRestartedReplica(t *testing.T, c *fixture, records ...protocols.Record) *Replica {
	e, err := Of(&protocols.Entry{
		Outstanding: 1, NewReplica: func(*protocols.Config) []protocols.Node { return []protocols.Node{new(stubReplica)} },
	}, c.founding, Options{})
	require.NoError(t, err)
	x := e.NewReplica(new(protocols.Config))[0].(*Replica)
	x.Start(stubEnv{fixture: c}, protocols.Boot{Kind: protocols.Recovered, Records: records})
	return x
}

// A member that signed the end of an epoch must keep its state, because other members rely on that state. If the member
// restarts and receives the link before log replay has reached the end, it waits for the replay, up to a timeout.
func TestSignersKeepTheirState(t *testing.T) {
	c := newFixture(4, 1)
	next := c.approvedChange(t, c.founding, replacementPlan(0, 4)).Record
	link := c.signLink(c.founding, &next, 0, 1, 2)
	deliverLink := func(x *Replica) {
		x.Receive(&protocols.Envelope{From: 2, Path: Path}, &Links{Links: []Link{link}}, protocols.Verdicts{})
	}
	signed, voted := protocols.Record{Path: Path, Message: new(Over)}, protocols.Record{Path: smr.OrdererPath, Message: new(protocols.Request)}

	x := newRestartedReplica(t, c, voted, signed)
	deliverLink(x)
	require.Empty(t, x.Links())
	state := &smr.StateRecord{Digest: link.State}
	x.inner.(*stubReplica).changes.Ended(smr.End{Applied: link.Applied, Digest: link.State, Record: state, Next: next.encode()})
	deliverLink(x)
	require.Len(t, x.Links(), 1)
	require.Equal(t, []protocols.Record{{Path: epochLabel(1), Message: state}}, x.inner.(*stubReplica).boot.Records)

	x = newRestartedReplica(t, c, voted, signed)
	for range replayTimeoutTicks {
		x.Timeout(protocols.Timer{Path: Path, Kind: timerTick})
	}
	deliverLink(x)
	require.NotNil(t, x.inner.(*stubReplica).changes.Missing, "it asks the others for the state")

	x = newRestartedReplica(t, c)
	deliverLink(x)
	require.Len(t, x.Links(), 1, "a member that has not signed follows immediately")

	x = newRestartedReplica(t, c, signed)
	deliverLink(x)
	require.Len(t, x.Links(), 1, "a signer without a protocol log follows immediately")
}

func TestUncheckedMessagesReachNoReplica(t *testing.T) {
	c := newFixture(4, 1)
	x, side, inner := newRestartedReplica(t, c), new(sideLane), new(stubReplica)
	side.Start(stubEnv{fixture: c}, protocols.Boot{})
	side.onEpochOpened(&epochOpened{group: c.founding.Group(), lane: inner})
	for lane, p := range map[protocols.Node]*stubReplica{x: x.inner.(*stubReplica), side: inner} { //lint:allow determinism the entries are tried independently
		e := &protocols.Envelope{From: 2, To: 1}
		lane.Receive(e, new(protocols.Request), protocols.Unchecked())
		require.Empty(t, p.received)
		lane.Receive(e, new(protocols.Request), protocols.Verdicts{})
		require.Len(t, p.received, 1)
	}
}

// Lanes enter an epoch at different times, so posts from faster lanes are buffered. Even under a flood of messages from
// other epochs, a side lane has only one unacknowledged report to the first lane.
func TestSideLanes(t *testing.T) {
	c := newFixture(4, 1)
	var posts []protocols.Message
	x, first, second := new(sideLane), new(stubReplica), new(stubReplica)
	kept := protocols.Record{Path: epochLabel(1), Message: new(smr.StateRecord)}
	x.Start(stubEnv{fixture: c, posts: &posts}, protocols.Boot{Records: []protocols.Record{{Message: new(smr.StateRecord)}, kept}})
	receive := func(e protocols.Envelope, m protocols.Message) { x.Receive(&e, m, protocols.Verdicts{}) }
	post := func(epoch uint64) {
		receive(protocols.Envelope{From: 1, To: 1, Local: true, Path: epochLabel(epoch)}, &Ask{Epoch: epoch})
	}
	post(1)
	post(2)
	receive(protocols.Envelope{Local: true, Path: Path}, &epochOpened{epoch: 1, group: c.founding.Group(), lane: first})
	require.Equal(t, []protocols.Record{kept}, first.boot.Records)
	receive(protocols.Envelope{Local: true, Path: Path}, &epochOpened{epoch: 2, group: c.founding.Group(), lane: second})
	post(1)
	require.Equal(t, []protocols.Message{&Ask{Epoch: 1}}, first.received)
	require.Equal(t, []protocols.Message{&Ask{Epoch: 2}}, second.received)
	require.Empty(t, second.boot.Records)

	for i := range protocols.NodeID(2 * maxLateClients) {
		receive(protocols.Envelope{From: protocols.FirstClient + i, To: 1}, new(protocols.Request))
	}
	require.Len(t, posts, 1)
	receive(protocols.Envelope{Local: true, Path: Path}, new(otherEpochAck))
	require.Len(t, posts, 2)
	require.Len(t, posts[1].(*otherEpochReport).senders, maxLateClients)
}

// A program starts no replica in an epoch whose cluster version it does not support.
func TestANewerVersionIsNotExecuted(t *testing.T) {
	c := newFixture(4, 1)
	for version := uint32(1); version <= maxVersion+1; version++ {
		next := c.approvedChange(t, c.founding, Plan{F: -1, Lead: protocols.Nobody, Version: version}).Record
		x := newRestartedReplica(t, c, protocols.Record{Path: Path, Message: &Chain{Links: []Link{c.signLink(c.founding, &next, 0, 1, 2)}}})
		require.Equal(t, version <= maxVersion, x.inner != nil, "version %d", version)
	}
}

// resultEnv is an operator's Env that records the result.
type resultEnv struct {
	stubEnv
	result *[]byte
}

func (a resultEnv) Complete(c protocols.Completion) { *a.result = c.Result }

// The operator rejects an upgrade that one member does not support, even if the others form a quorum, because that
// member would stop.
func TestOperatorRejectsAnUpgradeThatWouldStopAMember(t *testing.T) {
	c := newFixture(4, 1)
	next := c.approvedChange(t, c.founding, Plan{F: -1, Lead: protocols.Nobody, Version: maxVersion}).Record
	var result []byte
	host := resultEnv{stubEnv{fixture: c}, &result}
	o := &Operator{Client: &Client{env: &operatorEnv{Env: host}, ownEnv: host, record: c.founding}, planInProgress: true, draft: &Draft{Record: next}, draftDigest: next.Digest(c.auth(0))}
	old := Ready{Record: o.draftDigest, Member: 2, Newest: maxVersion - 1}
	old.Signature = c.auth(2).Sign(TagReady, old.digest(c.auth(2)))
	o.onReady(2, &old)
	require.ErrorContains(t, Verdict(result), "member 2 runs a release that supports cluster versions up to 6, not 7")
}
