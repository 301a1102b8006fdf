// SPDX-License-Identifier: Apache-2.0

package kit_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

var ring = auth.NewModelled(1, 1)

// fastSpec returns the example protocol, echo, changed to 5f+1 replicas and a quorum of n-f.
func fastSpec() kit.Spec {
	s := echoSpec()
	s.Replicas, s.Quorum = func(f int) int { return 5*f + 1 }, func(n, f int) int { return n - f }
	return s
}

// fixture runs the protocol of fastSpec on a scripted host, as replica 1 of six. It takes a checkpoint after every
// slot.
type fixture struct {
	*echo
	host       *scripted.Host
	node       protocols.Node
	checkpoint []byte
	records    []protocols.Record
}

func (f *fixture) Checkpoint() []byte { return f.checkpoint }

func (f *fixture) Start(votes []protocols.Record) {
	f.records = votes
	f.echo.Start(votes)
}

func (*fixture) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(dst, protocols.Bound{Quantity: "own table"})
}

func start(t *testing.T, boot protocols.Boot) *fixture {
	f, s := new(fixture), fastSpec()
	s.New = func(r *kit.Replica) kit.Protocol {
		f.echo = &echo{Replica: r, voted: new(proposal)}
		return f
	}
	options, err := protocols.ResolveOptions(s.Entry().Options, map[string]int64{"checkpoint": 1})
	require.NoError(t, err)
	f.host = scripted.NewHost(ring.Keys(1), s.Entry().Messages(), 6)
	f.node, _ = s.NewNode(&protocols.Config{
		Self: 1, N: 6, F: 1, Replicas: protocols.Replicas(6), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{}) },
	})
	f.node.Start(f.host.Env(""), boot)
	return f
}

func TestProtocolSurvivesFaults(t *testing.T) {
	const thenAnother = ", {kind: crash, nodes: [2], at: 4s}]" // the quorum now needs replica 1
	for name, faults := range map[string]string{
		"restart":        "faults: [{kind: crash, nodes: [1], at: 1s, for: 10ms}" + thenAnother,
		"state transfer": "faults: [{kind: crash, nodes: [1], at: 1s, for: 2s}" + thenAnother,
		"lost disk":      "faults: [{kind: crash, nodes: [1], at: 1s, for: 1s, disk: wipe}" + thenAnother,
		"message loss":   "transport: datagram, loss: 2%",
		"Byzantine":      "adversaries: [{attack: mutate, nodes: [1]}]",
	} {
		t.Run(name, func(t *testing.T) {
			for n, spec := range map[int]kit.Spec{4: echoSpec(), 6: fastSpec()} {
				program := edgebft.Program{Protocols: []protocols.Entry{spec.Entry()}}
				out, err := program.Run(t.Context(), "{protocol: echo, options: {checkpoint: 4}, clients: 2, "+
					"workload: {app: kv, think: 50ms}, duration: 8s, "+faults+"}")
				require.NoError(t, err)
				state, why := out.Result.Judge()
				require.Equal(t, result.OK, state, why)
				require.Equal(t, n, out.Result.N)
				require.Greater(t, out.Result.Committed, int64(160), "more than the clients can send in four seconds")
			}
		})
	}
}

func TestInvalidSpecIsRejected(t *testing.T) {
	for want, edit := range map[string]func(*kit.Spec){
		"Spec.New":         func(s *kit.Spec) { s.New = nil },
		"Spec.Messages":    func(s *kit.Spec) { s.Messages = nil },
		"tag 0xf002":       func(s *kit.Spec) { s.Messages = append(s.Messages, kit.Record[vote]("again")) },
		"quorum of 5":      func(s *kit.Spec) { s.Quorum = func(n, _ int) int { return n + 1 } },
		"*kit_test.commit": func(s *kit.Spec) { s.Messages = s.Messages[:2] },
		"option batch_max": func(s *kit.Spec) { s.Options = []protocols.Option{{Name: "batch_max"}} },
	} {
		s := echoSpec()
		edit(&s)
		program := edgebft.Program{Protocols: []protocols.Entry{s.Entry()}}
		_, err := program.Run(t.Context(), "{protocol: echo, duration: 10ms}")
		require.ErrorContains(t, err, want)
	}
}

func TestVotesSurviveCompactionAndRestart(t *testing.T) {
	f := start(t, protocols.Boot{})
	for slot := range uint64(100) {
		f.Persist(&proposal{Slot: slot + 1}, nil)
	}
	f = start(t, f.host.Crash())
	require.Len(t, f.records, 1)
	require.Equal(t, uint64(100), f.voted.Slot)
}

func TestCertificateThresholds(t *testing.T) {
	f, a, b := start(t, protocols.Boot{}), protocols.Digest{1}, protocols.Digest{2}
	var votes kit.Votes
	add := func(id protocols.Digest, voters ...protocols.NodeID) {
		for _, v := range voters {
			votes.Add(v, id, auth.New(ring.Keys(v), smr.OrdererPath, nil).Sign(tagVote, id))
		}
	}
	add(b, 0)
	add(a, 5, 0, 3, 3, 2, 4)
	require.Equal(t, []int{5, 4, 1, 0},
		[]int{votes.Len(), votes.Count(a), votes.Count(b), votes.Count(protocols.Digest{})})
	_, ok := votes.Winner(f.Quorum())
	require.False(t, ok)
	id, _ := votes.Winner(4)
	require.Equal(t, a, id)
	require.Zero(t, votes.Certificate(protocols.Digest{}, 1))

	c := votes.Certificate(a, 3)
	require.Equal(t, []byte{1<<5 | 1<<3 | 1<<2}, c.Signers)
	require.True(t, f.VerifyCertificate(tagVote, a, &c, 3))
	require.False(t, f.VerifyCertificate(tagVote, a, &c, 4))
	require.False(t, f.VerifyCertificate(tagVote, b, &c, 3))
	require.False(t, f.VerifyCertificate(tagCommit, a, &c, 3))
	require.True(t, f.Verify(tagVote, 2, a, c.At(0)))
	require.False(t, f.Verify(tagVote, 3, a, c.At(0)))
}

func TestAuthenticRejectsForgedRequests(t *testing.T) {
	forged := make([]byte, protocols.SignatureSize)
	batch := []protocols.Request{{Client: protocols.FirstClient, Signed: true, Auth: forged}}
	f := start(t, protocols.Boot{})
	require.True(t, f.WellFormed(batch))
	require.False(t, f.Authentic(batch))
}

func TestRecoveryHorizonNeedsTheQuorumOfTheSpec(t *testing.T) {
	f := start(t, protocols.Boot{Kind: protocols.Wiped})
	for _, peer := range []protocols.NodeID{0, 2, 3, 4, 5} {
		_, ok := f.RecoveryHorizon()
		require.False(t, ok)
		f.host.Deliver(f.node, peer, smr.OrdererPath, &slots.Status{Answer: true, Position: uint64(10 + peer)})
	}
	horizon, _ := f.RecoveryHorizon()
	require.Equal(t, uint64(15), horizon)
	require.True(t, start(t, f.host.Crash()).Recovering(), "a restart does not end the recovery")
}

func TestOversizedCheckpointStopsTheReplica(t *testing.T) {
	f := start(t, protocols.Boot{})
	for i := range 2 {
		f.checkpoint = make([]byte, 64<<10+i)
		f.Replay(&commit{Proposal: proposal{Slot: f.next()}})
	}
	var notes []string
	for _, e := range f.host.Events {
		if e.Kind == protocols.EventUnfit {
			notes = append(notes, e.Note)
		}
	}
	require.Equal(t, []string{"Protocol.Checkpoint returned 65537 bytes; the limit is 65536"}, notes)
}

func TestTimer(t *testing.T) {
	f, expired, duration := start(t, protocols.Boot{}), 0, time.Second
	timer := f.NewTimer(func() { expired++ })
	afterASecond := func(want int, why string) {
		f.host.Advance(f.node, time.Second)
		require.Equal(t, want, expired, why)
	}
	timer.StartAdaptive(func() time.Duration { return duration })
	timer.Start(time.Millisecond)
	duration *= 2
	afterASecond(0, "extended, and not restarted")
	afterASecond(1, "expired")
	require.False(t, timer.Running())
	timer.Start(time.Second)
	afterASecond(2, "no longer adaptive")
	timer.Start(time.Second)
	timer.Stop()
	afterASecond(2, "stopped")
}

func TestReplicaReportsTheBoundsOfItsProtocol(t *testing.T) {
	bounds := start(t, protocols.Boot{}).node.(protocols.Bounded).Bounds(nil)
	require.Contains(t, bounds, protocols.Bound{Quantity: "own table"})
}

func TestGeneratedCodecIsCanonicalAndBounded(t *testing.T) {
	table := echoSpec().Entry().Messages()
	decode := func(m protocols.WireMessage) (protocols.WireMessage, error) {
		body, err := m.MarshalMsg(nil)
		require.NoError(t, err)
		return protocols.DecodeMessage(table.Lookup(m.Tag()), body)
	}
	sent := &vote{7, protocols.Digest{1}, make([]byte, 65536)}
	got, err := decode(sent)
	require.NoError(t, err)
	require.Equal(t, sent, got)
	_, err = decode(&vote{Signature: make([]byte, 65537)})
	require.ErrorContains(t, err, "limit")
	for body, want := range map[string]string{
		"\x92\xcc\x01\x90": "not canonical", "\x92\x01\xdd\xff\xff\xff\xff": "limit",
	} {
		_, err = protocols.DecodeMessage(table.Lookup(tagProposal), []byte(body))
		require.ErrorContains(t, err, want)
	}
}
