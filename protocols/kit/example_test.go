// SPDX-License-Identifier: Apache-2.0

package kit_test

import (
	"context"
	"fmt"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

const leader = 0

// echo is signed echo broadcast: a fixed leader proposes, collects a quorum of votes and broadcasts the certificate.
// It is safe with any f Byzantine replicas, but has no view change, so it needs a correct leader to make progress.
// Its messages are in example_messages_test.go.
type echo struct {
	*kit.Replica
	voted *proposal // the last proposal that this replica voted for
	votes kit.Votes // at the leader
}

func (e *echo) next() uint64 { return e.Decided() + 1 }

func (e *echo) id(p *proposal) protocols.Digest {
	return kit.Subject(e.Env().Auth(), kit.BatchDigest(e.Env().Auth(), p.Batch), p.Slot)
}

func (e *echo) mayVote() bool { return !e.Busy() && !e.Recovering() && e.InWindow(true) }

func (e *echo) ownVote() *vote {
	id := e.id(e.voted)
	return &vote{e.voted.Slot, id, e.Sign(tagVote, id)}
}

func (e *echo) Start(votes []protocols.Record) {
	for _, r := range votes {
		e.voted = r.Message.(*proposal)
	}
}

func (e *echo) Receive(from protocols.NodeID, m protocols.Message) {
	switch m := m.(type) {
	case *proposal:
		if m.Slot > e.next() {
			e.CatchUp(from)
		} else if from == leader && m.Slot == e.next() && e.mayVote() && e.WellFormed(m.Batch) && e.Authentic(m.Batch) {
			e.voted = m
			e.Persist(m, nil)
			e.Env().Send(leader, e.ownVote())
		}
	case *vote:
		if m.Slot == e.next() && e.Verify(tagVote, from, m.ID, m.Signature) {
			e.votes.Add(from, m.ID, m.Signature)
		}
	case *commit:
		p := &m.Proposal
		if p.Slot == e.next() && e.WellFormed(p.Batch) && e.VerifyCertificate(tagVote, e.id(p), &m.Votes, e.Quorum()) {
			e.Replay(m)
			e.ContinueCatchUp(from)
		}
	}
}

func (e *echo) Step() {
	if horizon, ok := e.RecoveryHorizon(); ok && e.Decided() > horizon {
		e.FinishRecovery()
	}
	for e.Self == leader {
		if e.HasWork() && e.mayVote() {
			e.voted, e.votes = &proposal{e.next(), e.NextBatch(nil)}, kit.Votes{}
			e.Persist(e.voted, nil)
			e.Broadcast(e.voted)
		}
		if e.voted.Slot != e.next() {
			return
		}
		if !e.votes.Has(leader) {
			own := e.ownVote()
			e.votes.Add(leader, own.ID, own.Signature)
		}
		id, ok := e.votes.Winner(e.Quorum())
		if !ok {
			return
		}
		c := &commit{*e.voted, e.votes.Certificate(id, e.Quorum())}
		e.Broadcast(c)
		e.Replay(c)
	}
}

func (e *echo) Replay(decision protocols.WireMessage) {
	if p := &decision.(*commit).Proposal; p.Slot == e.next() {
		e.Decide(0, e.id(p), p.Batch, decision)
	}
}

func (e *echo) Retransmit(to protocols.NodeID, s kit.Status) {
	e.SendDecisions(to, s.Decided)
	if e.Busy() && e.Self == leader {
		e.Resend(to, e.voted, e.voted.Slot, 0)
	} else if e.Busy() && to == leader {
		e.Resend(to, e.ownVote(), e.voted.Slot, 0)
	}
}

func (e *echo) Busy() bool                       { return e.voted.Slot >= e.next() }
func (e *echo) Position() (uint64, [2]uint64)    { return max(e.next(), e.voted.Slot), [2]uint64{} }
func (*echo) View() (uint64, protocols.NodeID)   { return 0, leader }
func (*echo) NewDecision() protocols.WireMessage { return new(commit) }
func (*echo) Checkpoint() []byte                 { return nil }
func (*echo) Restore([]byte)                     {}

func echoSpec() kit.Spec {
	type round = protocols.Round
	type digest = protocols.Digest
	propose := kit.Message("PROPOSE", func(m *proposal) (round, digest) { return round{Seq: m.Slot}, digest{} })
	return kit.Spec{
		Name: "echo",
		Messages: []protocols.MessageType{
			kit.WithBatch(kit.Once(propose), func(m *proposal) []protocols.Request { return m.Batch }),
			kit.Once(kit.Message("VOTE", func(m *vote) (round, digest) { return round{Seq: m.Slot}, m.ID })),
			kit.Message("COMMIT", func(m *commit) (round, digest) { return round{Seq: m.Proposal.Slot}, digest{} },
				kit.Mutation("empty batch", func(m *commit) { m.Proposal.Batch = nil })),
		},
		New: func(r *kit.Replica) kit.Protocol { return &echo{Replica: r, voted: new(proposal)} },
	}
}

// The protocol runs through a restart of all replicas and a membership change.
func Example() {
	program := edgebft.Program{Protocols: []protocols.Entry{echoSpec().Entry()}}
	out, err := program.Run(context.Background(), `
protocol: echo
clients: 4
workload: {app: kv, think: 20ms}
duration: 6s
faults: [{kind: crash, nodes: [0, 1, 2, 3], at: 1s, for: 100ms}]
membership: {changes: [{at: 3s, join: [4], leave: [3]}]}
`)
	if err != nil {
		panic(err)
	}
	state, _ := out.Result.Judge()
	fmt.Println(state, "agreement:", out.Result.Safety.Agreement, "liveness:", out.Result.Safety.Liveness)
	// Output: ok agreement: true liveness: true
}
