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

// bench is the host of replica 1. It keeps posts and loses everything else.
type bench struct {
	protocols.Env
	court *court
	path  string
	posts *[]protocols.Message
}

func (b bench) Self() protocols.NodeID { return 1 }
func (b bench) Lane() int              { return 1 }
func (b bench) Path() string           { return b.path }
func (b bench) Now() protocols.Time    { return 0 }
func (b bench) Rand() *rand.Rand       { return rand.New(rand.NewPCG(1, 1)) }

func (b bench) Auth() protocols.Auth { return auth.New(b.court.ring.Keys(1), b.path, nil) }

func (b bench) Post(_ int, m protocols.Message)                          { *b.posts = append(*b.posts, m) }
func (b bench) Send(protocols.NodeID, protocols.WireMessage)             {}
func (b bench) Multicast(protocols.Group, protocols.WireMessage)         {}
func (b bench) SetTimer(time.Duration, uint32, uint64) protocols.TimerID { return 1 }
func (b bench) CancelTimer(protocols.TimerID)                            {}
func (b bench) Log(protocols.WireMessage)                                {}
func (b bench) Compact(protocols.WireMessage)                            {}
func (b bench) Emit(protocols.Event)                                     {}

func (b bench) Sub(label string) protocols.Env {
	b.path = strings.TrimPrefix(b.path+"/"+label, "/")
	return b
}

// puppet is a replica that only notes what it is told.
type puppet struct {
	changes *smr.Changes
	boot    protocols.Boot
	heard   []protocols.Message
}

func (p *puppet) Start(_ protocols.Env, boot protocols.Boot) { p.boot = boot }
func (p *puppet) Timeout(protocols.Timer)                    {}
func (p *puppet) Follow(c *smr.Changes)                      { p.changes = c }
func (p *puppet) Close()                                     {}

func (p *puppet) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	p.heard = append(p.heard, m)
}

// restarted returns a replica of puppets that has started from some records.
func restarted(t *testing.T, c *court, records ...protocols.Record) *Replica {
	e, err := Of(&protocols.Entry{
		Outstanding: 1, NewReplica: func(*protocols.Config) []protocols.Node { return []protocols.Node{new(puppet)} },
	}, c.founding, Options{})
	require.NoError(t, err)
	x := e.NewReplica(new(protocols.Config))[0].(*Replica)
	x.Start(bench{court: c}, protocols.Boot{Kind: protocols.Recovered, Records: records})
	return x
}

// The others count on the state of a member that signed the end. If it starts again and hears of the link before its log has led
// to that end, it waits for the state, though not for ever.
func TestSignersKeepTheirState(t *testing.T) {
	c := newCourt(4, 1)
	next := c.change(t, c.founding, replace(0, 4)).Record
	link := c.end(c.founding, &next, 0, 1, 2)
	tell := func(x *Replica) {
		x.Receive(&protocols.Envelope{From: 2, Path: Path}, &Links{Links: []Link{link}}, protocols.Verdicts{})
	}
	signed, voted := protocols.Record{Path: Path, Message: new(Over)}, protocols.Record{Path: smr.OrdererPath, Message: new(protocols.Request)}

	x := restarted(t, c, voted, signed)
	tell(x)
	require.Empty(t, x.Links())
	state := &smr.StateRecord{Digest: link.State}
	x.inner.(*puppet).changes.Ended(smr.End{Applied: link.Applied, Digest: link.State, Record: state, Next: next.encode()})
	tell(x)
	require.Len(t, x.Links(), 1)
	require.Equal(t, []protocols.Record{{Path: label(1), Message: state}}, x.inner.(*puppet).boot.Records)

	x = restarted(t, c, voted, signed)
	for range replayTicks {
		x.Timeout(protocols.Timer{Path: Path, Kind: timerTick})
	}
	tell(x)
	require.NotNil(t, x.inner.(*puppet).changes.Missing, "it asks the others for the state")

	x = restarted(t, c)
	tell(x)
	require.Len(t, x.Links(), 1, "who has not signed follows at once")

	x = restarted(t, c, signed)
	tell(x)
	require.Len(t, x.Links(), 1, "so does one whose protocol keeps no log")
}

func TestUncheckedMessagesReachNoReplica(t *testing.T) {
	c := newCourt(4, 1)
	x, side, inner := restarted(t, c), new(sideLane), new(puppet)
	side.Start(bench{court: c}, protocols.Boot{})
	side.onOpened(&opened{group: c.founding.Group(), lane: inner})
	for lane, p := range map[protocols.Node]*puppet{x: x.inner.(*puppet), side: inner} { //lint:allow determinism each is tried by itself
		e := &protocols.Envelope{From: 2, To: 1}
		lane.Receive(e, new(protocols.Request), protocols.Unchecked())
		require.Empty(t, p.heard)
		lane.Receive(e, new(protocols.Request), protocols.Verdicts{})
		require.Len(t, p.heard, 1)
	}
}

// Lanes hear of an epoch one after the other. What the faster ones post waits, and a flood of other epochs is one post at a time.
func TestSideLanes(t *testing.T) {
	c := newCourt(4, 1)
	var posts []protocols.Message
	x, first, second := new(sideLane), new(puppet), new(puppet)
	kept := protocols.Record{Path: label(1), Message: new(smr.StateRecord)}
	x.Start(bench{court: c, posts: &posts}, protocols.Boot{Records: []protocols.Record{{Message: new(smr.StateRecord)}, kept}})
	receive := func(e protocols.Envelope, m protocols.Message) { x.Receive(&e, m, protocols.Verdicts{}) }
	post := func(epoch uint64) {
		receive(protocols.Envelope{From: 1, To: 1, Local: true, Path: label(epoch)}, &Ask{Epoch: epoch})
	}
	post(1)
	post(2)
	receive(protocols.Envelope{Local: true, Path: Path}, &opened{epoch: 1, group: c.founding.Group(), lane: first})
	require.Equal(t, []protocols.Record{kept}, first.boot.Records)
	receive(protocols.Envelope{Local: true, Path: Path}, &opened{epoch: 2, group: c.founding.Group(), lane: second})
	post(1)
	require.Equal(t, []protocols.Message{&Ask{Epoch: 1}}, first.heard)
	require.Equal(t, []protocols.Message{&Ask{Epoch: 2}}, second.heard)
	require.Empty(t, second.boot.Records)

	for i := range protocols.NodeID(2 * maxLate) {
		receive(protocols.Envelope{From: protocols.FirstClient + i, To: 1}, new(protocols.Request))
	}
	require.Len(t, posts, 1)
	receive(protocols.Envelope{Local: true, Path: Path}, new(heeded))
	require.Len(t, posts, 2)
	require.Len(t, posts[1].(*astray).nodes, maxLate)
}

// A program that lacks the version of an epoch starts no replica there.
func TestANewerVersionIsNotExecuted(t *testing.T) {
	c := newCourt(4, 1)
	for version := uint32(1); version <= maxVersion+1; version++ {
		next := c.change(t, c.founding, Plan{F: -1, Lead: protocols.Nobody, Version: version}).Record
		x := restarted(t, c, protocols.Record{Path: Path, Message: &Chain{Links: []Link{c.end(c.founding, &next, 0, 1, 2)}}})
		require.Equal(t, version <= maxVersion, x.inner != nil, "version %d", version)
	}
}

// answered is the host of an operator, and keeps its result.
type answered struct {
	bench
	result *[]byte
}

func (a answered) Complete(c protocols.Completion) { *a.result = c.Result }

// The operator raises no version that a member says it lacks, though the others would be enough: that member would stop.
func TestNoMemberIsLeftBehind(t *testing.T) {
	c := newCourt(4, 1)
	next := c.change(t, c.founding, Plan{F: -1, Lead: protocols.Nobody, Version: maxVersion}).Record
	var result []byte
	host := answered{bench{court: c}, &result}
	o := &Operator{Client: &Client{env: &finisher{Env: host}, own: host, record: c.founding}, busy: true, draft: &Draft{Record: next}, sum: next.Digest(c.auth(0))}
	old := Ready{Record: o.sum, Member: 2, Newest: maxVersion - 1}
	old.Signature = c.auth(2).Sign(TagReady, old.digest(c.auth(2)))
	o.onReady(2, &old)
	require.ErrorContains(t, Verdict(result), "member 2 runs a release that supports cluster versions up to 5, not 6")
}
