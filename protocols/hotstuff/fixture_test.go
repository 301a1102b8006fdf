// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/workloads/micro"
)

var ring = auth.NewModelled(1, 1)

type settings = map[string]int64

// fixture runs one replica of four, and the test sends the messages of the other replicas. Leaders rotate round-robin
// by default, and a batch holds one request. Kauri's first tree has root 0, inner nodes 1 and 2, and leaf 3 below node
// 1.
type fixture struct {
	kind    kind
	config  *protocols.Config
	host    *scripted.Host
	replica protocols.Node
	o       *Orderer
}

func withReputation() settings {
	return settings{"leaders": int64(slices.Index(leadersOption().Choices, slots.Reputation))}
}

func newFixture(t *testing.T, k kind, self protocols.NodeID, more settings) *fixture {
	e := [...]func() protocols.Entry{threeChain: HotStuff, twoChain: Jolteon, kauriTree: Kauri}[k]()
	if k != kauriTree {
		e = withRoundRobin(e)
	}
	all := settings{"batch_max": 1}
	maps.Copy(all, more)
	options, err := protocols.ResolveOptions(e.Options, all)
	require.NoError(t, err)
	f := &fixture{kind: k, host: scripted.NewHost(ring.Keys(self), e.Messages(), 4), config: &protocols.Config{
		Cluster: 1, Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) },
	}}
	f.start(protocols.Boot{})
	return f
}

func (f *fixture) start(boot protocols.Boot) {
	f.o = newOrderer(f.config, f.kind.rules(f.config))
	f.replica = f.o.Replica(f.o)
	f.replica.Start(f.host.Env(""), boot)
}

func (f *fixture) signedDigest(p *Propose) protocols.Digest {
	return p.Block.id(f.keys(0), kit.BatchDigest(f.keys(0), p.Block.Requests))
}

// ref returns the Ref of a proposal's block, or of the genesis block if p is nil.
func (f *fixture) ref(p *Propose) Ref {
	if p == nil {
		return Ref{}
	}
	return f.o.nodeOfProposal(f.keys(0), p, f.signedDigest(p)).ref()
}

func (f *fixture) vote(from protocols.NodeID, block Ref) *Vote {
	keys := f.keys(from)
	if f.o.aggregator != nil {
		return &Vote{block, keys.Share(TagVote, block.subject(keys))}
	}
	return &Vote{block, keys.Sign(TagVote, block.subject(keys))}
}

func (f *fixture) votes(block Ref, signers ...protocols.NodeID) (s kit.Certificate) {
	var all [][]byte
	for _, id := range signers {
		(*slots.Set)(&s.Signers).Add(id)
		all = append(all, f.vote(id, block).Signature)
	}
	if s.Proof = slices.Concat(all...); f.o.aggregator != nil {
		s.Proof = f.o.aggregator.Sum(all)
	}
	return s
}

func (f *fixture) qc(p *Propose) QC {
	if p == nil {
		return QC{}
	}
	return QC{f.ref(p), f.votes(f.ref(p), 0, 1, 2)}
}

func (f *fixture) timeout(from protocols.NodeID, view, high uint64) *Timeout {
	return &Timeout{view, high, f.keys(from).Sign(TagTimeout, timeoutSubject(f.keys(from), view, high))}
}

func (f *fixture) tc(view, high uint64, signers ...protocols.NodeID) TC {
	tc := TC{View: view}
	for _, id := range signers {
		tc.Timeouts.Add(id, high, f.timeout(id, view, high).Signature)
	}
	return tc
}

// proposal returns an unsigned proposal by the view's round-robin leader. It extends the given parent, and carries a QC
// for the block in the parameter certified.
func (f *fixture) proposal(view uint64, parent, certified *Propose) *Propose {
	qc := f.qc(certified)
	p := &Propose{Block: Block{View: view, Height: 1, Parent: f.ref(parent).ID, Justify: qc.Block}, Votes: qc.Votes, Leader: f.o.leaderOfView(view)}
	if parent != nil {
		p.Block.Height += parent.Block.Height
	}
	return p
}

func (f *fixture) sign(p *Propose) *Propose {
	p.Signature = f.keys(p.Leader).Sign(TagPropose, f.signedDigest(p))
	return p
}

// deliverAndCheckVote signs and delivers a proposal, and reports whether the replica votes for it.
func (f *fixture) deliverAndCheckVote(p *Propose) bool {
	f.deliver(p.Leader, f.sign(p))
	return f.o.lastVoted == f.ref(p)
}

// deliverChain delivers proposals for views 1 to last, each with the QC of its parent, and returns them indexed by
// view.
func (f *fixture) deliverChain(last uint64) []*Propose {
	blocks := []*Propose{nil}
	for view := range last {
		blocks = append(blocks, f.proposal(view+1, blocks[view], blocks[view]))
		f.deliverAndCheckVote(blocks[view+1])
	}
	return blocks
}

func (f *fixture) keys(id protocols.NodeID) *auth.Auth {
	return auth.New(ring.Keys(id), f.o.Env.Path(), nil)
}

func (f *fixture) deliver(from protocols.NodeID, m protocols.WireMessage) {
	f.host.Deliver(f.replica, from, f.o.Env.Path(), m)
}

// wipe restarts the replica without its log. The other replicas report that they are at position 1.
func (f *fixture) wipe() {
	f.start(protocols.Boot{Kind: protocols.Wiped, Incarnation: 1})
	for _, id := range f.config.Replicas.Without(f.config.Self) {
		f.deliver(id, &slots.Status{Position: 1, Life: 1, Answer: true})
	}
}

// requests returns one signed request for each of the given clients.
func requests(clients ...protocols.NodeID) (batch []protocols.Request) {
	for _, id := range clients {
		r := protocols.Request{Client: protocols.FirstClient + id, Timestamp: 1, Op: make([]byte, 16), Signed: true}
		keys := auth.New(ring.Keys(r.Client), "", nil)
		r.Auth = keys.Sign(protocols.TagRequest, r.Digest(keys))
		batch = append(batch, r)
	}
	return batch
}

// requireViolation asserts that the observer found exactly one violation, which contains the given text. If the text is
// empty, it asserts that there is no violation.
func requireViolation(t *testing.T, o protocols.Observer, want string) {
	t.Helper()
	if found := o.Finish(0); want == "" {
		require.Empty(t, found)
	} else {
		require.Len(t, found, 1)
		require.Contains(t, found[0].Detail, want)
	}
}
