// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
)

// idleProtocol is a protocol without rules; the test decides its slots. It uses Reminder as a dummy decision record.
type idleProtocol struct{ base *Base }

func (idleProtocol) Start([]protocols.Record)                    {}
func (idleProtocol) Receive(protocols.NodeID, protocols.Message) {}
func (idleProtocol) View() (uint64, protocols.NodeID)            { return 0, 0 }
func (idleProtocol) Step()                                       {}
func (idleProtocol) Busy() bool                                  { return false }
func (p idleProtocol) Position() (uint64, [2]uint64)             { return p.base.Decided(), [2]uint64{} }
func (idleProtocol) Help(protocols.NodeID, *Status)              {}
func (idleProtocol) Tick()                                       {}
func (idleProtocol) Note() []byte                                { return nil }
func (idleProtocol) Skip([]byte)                                 {}
func (idleProtocol) NewRecord() protocols.WireMessage            { return new(Reminder) }
func (p idleProtocol) Recall(m protocols.WireMessage)            { p.base.Decide(0, protocols.Digest{}, nil, m) }

// idleShell executes nothing, and reports every stable state as durable.
type idleShell struct{ smr.Shell }

func (idleShell) Ready(*protocols.Request, bool) bool                           { return false }
func (idleShell) Done(protocols.RequestKey) bool                                { return false }
func (idleShell) Deliver(uint64, uint64, protocols.Digest, []protocols.Request) {}
func (idleShell) CheckpointDue(uint64)                                          {}
func (idleShell) Stable(uint64, protocols.Digest) bool                          { return true }
func (idleShell) Behind(uint64, protocols.Digest, []int)                        {}

// replica is replica 0 of four on a scripted host, with a checkpoint every two slots.
type replica struct {
	*Base
	t    *testing.T
	host *scripted.Host
}

// Table returns the message table. The external test package sets this variable, because building the table here would
// create an import cycle with package kit.
var Table func() *protocols.MessageTable

func keysOf(id protocols.NodeID) auth.Keys { return auth.NewModelled(1, 1).Keys(id) }

func newReplica(t *testing.T, kind protocols.BootKind) *replica {
	r := &replica{t: t, host: scripted.NewHost(keysOf(0), Table(), 4)}
	r.open(protocols.Boot{Kind: kind}, 0)
	return r
}

// open starts an incarnation with the state at a slot, and returns the logged vote records.
func (r *replica) open(boot protocols.Boot, slot uint64) []protocols.Record {
	r.Base = newBase(r.t, 4, map[string]int64{"checkpoint": 2})
	r.protocol = idleProtocol{r.Base}
	r.Begin(idleShell{}, slot, protocols.Digest{})
	promises := r.Open(r.host.Env(smr.OrdererPath), boot)
	r.Started(boot, 0, 0)
	return promises
}

func (r *replica) restart(slot uint64) []protocols.Record { return r.open(r.host.Crash(), slot) }

func (r *replica) receive(m protocols.Message, senders ...protocols.NodeID) {
	for _, from := range senders {
		r.Handle(&protocols.Envelope{From: from}, m)
	}
}

func (r *replica) decide(slots int) {
	for range slots {
		r.Decide(0, protocols.Digest{}, nil, new(Reminder))
	}
}

func TestOnlyMessagesOfPeersReachTheProtocol(t *testing.T) {
	r := newReplica(t, protocols.Fresh)
	require.False(t, r.Handle(&protocols.Envelope{From: 1}, new(protocols.Reply)))
	for _, e := range []protocols.Envelope{{From: 1, Local: true}, {From: 0}, {From: 4}, {From: protocols.FirstClient}} {
		require.True(t, r.Handle(&e, new(protocols.Reply)), "%+v", e)
	}
}

func TestVoteRecordsSurviveACrash(t *testing.T) {
	const compactsAt = 8
	for count := uint64(1); count <= compactsAt+1; count++ {
		r := newReplica(t, protocols.Fresh)
		for i := range count {
			m := &Mark{Slot: i + 1}
			r.Promise(m, func() protocols.WireMessage { return m })
		}
		log := r.restart(0)
		require.NotEmpty(t, log)
		require.Less(t, len(log), compactsAt)
		require.Equal(t, count, log[len(log)-1].Message.(*Mark).Slot)
	}
}

func TestDiskLossIsRememberedUntilRecovery(t *testing.T) {
	r := newReplica(t, protocols.Wiped)
	r.restart(0)
	require.True(t, r.Learns())
	r.Graduate(0, 0)
	r.restart(0)
	require.False(t, r.Learns())
}

func TestHorizonCountsOnlyCurrentAnswersOfVoters(t *testing.T) {
	for _, c := range []struct {
		name  string
		third Status
		known bool
	}{
		{"valid", Status{Answer: true}, true},
		{"question", Status{}, false},
		{"answer to another incarnation", Status{Answer: true, Life: 1}, false},
		{"answer of a learner", Status{Answer: true, Learns: true}, false},
	} {
		r := newReplica(t, protocols.Wiped)
		r.receive(&Status{Answer: true}, 1, 2)
		r.receive(&c.third, 3)
		_, known := r.Horizon()
		require.Equal(t, c.known, known, c.name)
	}
}

func TestRestartedReplicaAsksUntilAllButFHaveAnswered(t *testing.T) {
	r := newReplica(t, protocols.Recovered)
	for i, questions := range []int{1, 0} {
		r.receive(&Status{Answer: true}, protocols.NodeID(i+1))
		r.host.Sends = nil
		r.Expire(protocols.Timer{Kind: timerTick})
		require.Len(t, scripted.Sent[*Status](r.host), questions)
	}
}

func TestStatusAnswersAreLimited(t *testing.T) {
	r := newReplica(t, protocols.Fresh)
	r.receive(&Status{Answer: true}, 2)
	require.Empty(t, r.host.Sends, "an answer is not answered")
	for period := 1; period <= 2; period++ {
		for range maxAnswersPerInterval + 1 {
			r.receive(new(Status), 1)
		}
		require.Len(t, r.host.Sends, period*maxAnswersPerInterval)
		r.host.Now = r.host.Now.Add(r.Resend)
	}
}

func TestSendQueueDoesNotDelayRecoveryOrCatchUp(t *testing.T) {
	b, c := newBaseWithClock(t, nil)
	c.advance(time.Minute)
	b.decided, c.queueDelay = 100, time.Second
	require.True(t, b.isProbablyInFlight(1, &Status{Decided: 99}))
	require.False(t, b.isProbablyInFlight(1, &Status{Decided: 99, Learns: true}))
	require.False(t, b.isProbablyInFlight(1, &Status{Decided: 1}))
}

func TestRoundTripHalvesAfterAllButFTurns(t *testing.T) {
	b, _ := newBaseWithClock(t, nil)
	b.Measured(1, time.Second)
	b.Measured(2, time.Second)
	for _, want := range []time.Duration{time.Second, time.Second, time.Second / 2} {
		b.recordSlotDuration()
		require.Equal(t, want, b.RoundTrip())
	}
}

// countingProtocol counts the messages that reach it.
type countingProtocol struct {
	idleProtocol
	received int
}

func (p *countingProtocol) Receive(protocols.NodeID, protocols.Message) { p.received++ }

func TestMessageWithAFailedPartIsDropped(t *testing.T) {
	r := newReplica(t, protocols.Fresh)
	p := &countingProtocol{idleProtocol: idleProtocol{r.Base}}
	r.protocol = p
	r.Receive(&protocols.Envelope{From: 1}, new(protocols.Reply), protocols.Verdicts{}.Fail(0))
	require.Zero(t, p.received)
	r.Receive(&protocols.Envelope{From: 1}, new(protocols.Reply), protocols.Verdicts{})
	require.Equal(t, 1, p.received)
}
