// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/testprotocol"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// This file holds the safety rules of a Simplex-like protocol, written as an outside author would: with its own codec
// and certificates, and without mutations or attacks. It runs a few iterations and answers no client.

const (
	tagPropose protocols.Tag = iota + 0xF001
	tagVote
	tagSkip
	tagFinalize
	tagNotarized

	lastIteration = 6
)

type signature struct {
	Signer protocols.NodeID
	Bytes  []byte
}

// ballot identifies a block, or a skipped iteration if Block is zero.
type ballot struct {
	Iteration uint64
	Block     protocols.Digest
}

type (
	propose struct {
		Iteration uint64
		Parent    ballot
		Requests  []protocols.Request
	}
	vote struct {
		For       ballot
		Signature []byte
	}
	skip      vote
	finalize  struct{ For ballot }
	notarized struct {
		For   ballot
		Votes []signature
	}
)

func (propose) tag() protocols.Tag   { return tagPropose }
func (vote) tag() protocols.Tag      { return tagVote }
func (skip) tag() protocols.Tag      { return tagSkip }
func (finalize) tag() protocols.Tag  { return tagFinalize }
func (notarized) tag() protocols.Tag { return tagNotarized }

type tagged interface{ tag() protocols.Tag }

// jsonMessage gives a message a JSON codec.
type jsonMessage[T tagged] struct{ M T }

func (w *jsonMessage[T]) Tag() protocols.Tag                    { return w.M.tag() }
func (*jsonMessage[T]) Msgsize() int                            { return 256 }
func (w *jsonMessage[T]) UnmarshalMsg(b []byte) ([]byte, error) { return nil, json.Unmarshal(b, w) }
func (w *jsonMessage[T]) MarshalMsg(b []byte) ([]byte, error) {
	text, err := json.Marshal(w)
	return append(b, text...), err
}

func (b ballot) digest(h protocols.Hasher) protocols.Digest {
	return h.Digest(binary.BigEndian.AppendUint64(b.Block[:], b.Iteration))
}

func (b ballot) statement() protocols.Statement {
	return protocols.Statement{View: b.Iteration, Value: b.Block}
}

func (p *propose) ballot(h protocols.Hasher) ballot {
	d := p.Parent.digest(h)
	for i := range p.Requests {
		r := p.Requests[i].Digest(h)
		d = h.Digest(append(d[:], r[:]...))
	}
	return ballot{p.Iteration, d}
}

func leaderOf(c *protocols.Config, iteration uint64) protocols.NodeID {
	return protocols.NodeID(iteration % uint64(c.N))
}

// quorumFor is the proof that a block or a skip is notarized.
func quorumFor(c *protocols.Config, b ballot) protocols.Proof {
	p := protocols.Proof{Type: tagVote, Statement: b.statement(), Count: protocols.Quorum(c.N, c.F)}
	if b.Block.IsZero() {
		p.Type = tagSkip
	}
	return p
}

func declareMessageType[T tagged](name string, about func(*T, protocols.Hasher) ballot, needs func(*T, *protocols.Config) []protocols.Proof) protocols.MessageType {
	body := func(m protocols.WireMessage) *T { return &m.(*jsonMessage[T]).M }
	hasher := auth.NewModelled(0, 0).Keys(0)
	return protocols.MessageType{
		Tag: new(jsonMessage[T]).Tag(), Name: name, Class: protocols.ClassOrder, Seal: protocols.SealMAC,
		New: func() protocols.WireMessage { return new(jsonMessage[T]) },
		Once: func(m protocols.WireMessage) protocols.Round {
			return protocols.Round{View: about(body(m), hasher).Iteration}
		},
		Evidence: &protocols.Evidence{
			States: func(h protocols.Hasher, m protocols.WireMessage) protocols.Statement {
				return about(body(m), h).statement()
			},
			Needs: func(c *protocols.Config, _ protocols.Hasher, m protocols.WireMessage) []protocols.Proof {
				return needs(body(m), c)
			},
		},
	}
}

func simplexTable() *protocols.MessageTable {
	type proofs = []protocols.Proof
	proposal := declareMessageType("PROPOSE", (*propose).ballot, func(m *propose, c *protocols.Config) (all proofs) {
		if m.Parent != (ballot{}) {
			all = append(all, quorumFor(c, m.Parent))
		}
		for i := m.Parent.Iteration + 1; i < min(m.Iteration, lastIteration); i++ {
			all = append(all, quorumFor(c, ballot{Iteration: i}))
		}
		return all
	})
	votes := declareMessageType("VOTE", func(m *vote, _ protocols.Hasher) ballot { return m.For }, func(m *vote, c *protocols.Config) proofs {
		return proofs{{Type: tagPropose, Statement: m.For.statement(), From: leaderOf(c, m.For.Iteration)}}
	})
	skips := declareMessageType("SKIP", func(m *skip, _ protocols.Hasher) ballot { return m.For }, func(*skip, *protocols.Config) proofs { return nil })
	final := declareMessageType("FINALIZE", func(m *finalize, _ protocols.Hasher) ballot { return m.For }, func(m *finalize, c *protocols.Config) proofs {
		return proofs{quorumFor(c, m.For)}
	})
	certificate := declareMessageType("NOTARIZED", func(m *notarized, _ protocols.Hasher) ballot { return m.For }, func(m *notarized, c *protocols.Config) proofs {
		return proofs{quorumFor(c, m.For)}
	})
	final.Excludes, certificate.Once = []protocols.Tag{tagSkip}, nil
	return protocols.NewMessageTable([]protocols.MessageType{protocols.RequestType(), proposal, votes, skips, final, certificate})
}

// simplex is a replica in which one rule, named by bug, is broken.
type simplex struct {
	c   *protocols.Config
	bug string
	env protocols.Env // nil after a disk loss

	iteration, executed uint64
	parent, head        ballot // the last notarized block and the last executed block
	pending             []protocols.Request
	sent                map[[2]uint64]bool // by tag and iteration
	votes               map[ballot][]signature
	finalizers          map[ballot]map[protocols.NodeID]bool
	notarized           map[ballot]bool
	blocks              map[ballot]*propose
	executedRequests    map[protocols.RequestKey]bool
}

func (x *simplex) Start(env protocols.Env, boot protocols.Boot) {
	if boot.Kind == protocols.Wiped {
		return
	}
	x.env, x.sent, x.executedRequests = env, map[[2]uint64]bool{}, map[protocols.RequestKey]bool{}
	x.votes, x.finalizers = map[ballot][]signature{}, map[ballot]map[protocols.NodeID]bool{}
	x.notarized, x.blocks = map[ballot]bool{{}: true}, map[ballot]*propose{}
	table := simplexTable()
	for _, r := range boot.Records {
		x.sent[[2]uint64{uint64(r.Message.Tag()), table.Lookup(r.Message.Tag()).Once(r.Message).View}] = true
	}
	x.enterIteration(1)
}

func (x *simplex) hasSent(tag protocols.Tag) bool { return x.sent[[2]uint64{uint64(tag), x.iteration}] }

// sendOnce logs and broadcasts the first message of its type in this iteration.
func (x *simplex) sendOnce(m protocols.WireMessage) {
	if x.hasSent(m.Tag()) || x.iteration > lastIteration {
		return
	}
	if x.sent[[2]uint64{uint64(m.Tag()), x.iteration}] = true; x.bug != "votes are not logged" || m.Tag() == tagPropose {
		x.env.Log(m)
	}
	x.env.Multicast(x.c.Replicas, m)
	x.env.Send(x.c.Self, m)
}

func (x *simplex) enterIteration(iteration uint64) {
	x.iteration = iteration
	x.env.SetTimer(50*time.Millisecond, uint32(tagPropose), iteration)
	x.env.SetTimer(200*time.Millisecond, uint32(tagSkip), iteration)
}

func (x *simplex) sign(b ballot) vote {
	return vote{b, x.env.Auth().Sign(tagVote, b.digest(x.env.Auth()))}
}

func (x *simplex) Timeout(t protocols.Timer) {
	switch tag := protocols.Tag(t.Kind); {
	case t.Arg != x.iteration:
	case tag == tagPropose && leaderOf(x.c, x.iteration) == x.c.Self:
		x.sendOnce(&jsonMessage[propose]{propose{x.iteration, x.parent, x.pending}})
	case tag == tagSkip && !x.hasSent(tagFinalize):
		x.sendOnce(&jsonMessage[skip]{skip(x.sign(ballot{Iteration: x.iteration}))})
	}
}

func (x *simplex) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if r, ok := m.(*protocols.Request); ok && v.All() && len(x.pending) < 2 {
		x.pending = append(slices.Clip(x.pending), *r)
	}
	if x.env == nil || !e.From.IsReplica() {
		return
	}
	switch m := m.(type) {
	case *jsonMessage[propose]:
		x.onPropose(e.From, &m.M)
	case *jsonMessage[vote]:
		x.onVote(e.From, m.M)
	case *jsonMessage[skip]:
		x.onVote(e.From, vote(m.M))
	case *jsonMessage[notarized]:
		x.onNotarized(m.M)
	case *jsonMessage[finalize]:
		x.onFinalize(e.From, m.M.For)
	}
}

func (x *simplex) onPropose(from protocols.NodeID, m *propose) {
	ok := m.Iteration == x.iteration && m.Parent.Iteration < m.Iteration && x.notarized[m.Parent] &&
		(from == leaderOf(x.c, m.Iteration) || x.bug == "anybody may propose")
	for i := m.Parent.Iteration + 1; ok && i < m.Iteration; i++ {
		ok = x.notarized[ballot{Iteration: i}] || x.bug == "skipped iterations need no proof"
	}
	for i := range m.Requests {
		part := m.Requests[i].Part(x.env.Auth(), "")
		ok = ok && (x.env.Auth().VerifyPart(&part, int(x.c.Self), x.c.N) || x.bug == "requests are not verified")
	}
	if b := m.ballot(x.env.Auth()); ok {
		x.blocks[b] = m
		x.sendOnce(&jsonMessage[vote]{x.sign(b)})
	}
}

func (x *simplex) verify(b ballot, s signature) bool {
	part := protocols.Part{Kind: protocols.PartSignature, Signer: s.Signer, Type: tagVote, Digest: b.digest(x.env.Auth()), Proof: s.Bytes}
	return s.Signer.IsReplica() && x.env.Auth().VerifyPart(&part, 0, 0)
}

func hasSigner(list []signature, id protocols.NodeID) bool {
	return slices.ContainsFunc(list, func(s signature) bool { return s.Signer == id })
}

func (x *simplex) onVote(from protocols.NodeID, m vote) {
	if s := (signature{from, m.Signature}); !hasSigner(x.votes[m.For], from) && x.verify(m.For, s) {
		if x.votes[m.For] = append(x.votes[m.For], s); len(x.votes[m.For]) == protocols.Quorum(x.c.N, x.c.F) {
			x.onNotarized(notarized{m.For, x.votes[m.For]})
		}
	}
}

func (x *simplex) onNotarized(m notarized) {
	missing := protocols.Quorum(x.c.N, x.c.F) - len(m.Votes)
	ok := missing <= 0 || missing == 1 && x.bug == "certificates may be one short" || len(m.Votes) == 0 && x.bug == "certificates may be empty"
	for i, s := range m.Votes {
		ok = ok && (!hasSigner(m.Votes[:i], s.Signer) || x.bug == "a signer counts many times") && (x.verify(m.For, s) || x.bug == "certificates are not verified")
	}
	if !ok || x.notarized[m.For] {
		return
	}
	x.notarized[m.For] = true
	x.env.Multicast(x.c.Replicas, &jsonMessage[notarized]{m})
	if m.For.Iteration != x.iteration {
		return
	}
	if !m.For.Block.IsZero() {
		if x.parent = m.For; !x.hasSent(tagSkip) || x.bug == "FINALIZE after SKIP" {
			x.sendOnce(&jsonMessage[finalize]{finalize{m.For}})
		}
	}
	x.enterIteration(x.iteration + 1)
}

func (x *simplex) onFinalize(from protocols.NodeID, b ballot) {
	if x.finalizers[b] == nil {
		x.finalizers[b] = map[protocols.NodeID]bool{}
	}
	x.finalizers[b][from] = true
	block := x.blocks[b]
	if len(x.finalizers[b]) < protocols.Quorum(x.c.N, x.c.F) || block == nil || block.Parent != x.head {
		return
	}
	x.head = b
	for i := range block.Requests {
		if r := &block.Requests[i]; !x.executedRequests[r.Key()] {
			x.executedRequests[r.Key()] = true
			x.executed++
			x.env.Emit(protocols.Event{Kind: protocols.EventExecuted, Index: x.executed, Client: r.Client, Timestamp: r.Timestamp, Digest: r.Digest(x.env.Auth())})
		}
	}
}

func simplexEntry(bug string) protocols.Entry {
	return protocols.Entry{
		Name: "simplex", Complete: true, FaultModel: protocols.Byzantine, Replicas: func(f int) int { return 3*f + 1 },
		Messages: simplexTable, NewClient: testprotocol.Unordered().NewClient,
		NewReplica: func(c *protocols.Config) []protocols.Node { return []protocols.Node{&simplex{c: c, bug: bug}} },
	}
}
