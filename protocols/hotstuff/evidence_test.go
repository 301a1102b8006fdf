// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// transcript feeds scripted messages to a ruleChecker. Replica 0 counts as Byzantine.
type transcript struct {
	*fixture
	observer *ruleChecker
}

func newTranscript(t *testing.T, k kind, s settings) transcript {
	f := newFixture(t, k, 3, s)
	return transcript{f, k.observers(f.config, func(id protocols.NodeID) bool { return id != 0 })[0].(*ruleChecker)}
}

func (x transcript) send(m protocols.WireMessage, senders ...protocols.NodeID) {
	for _, id := range senders {
		// Like the simulator, pass a message to the observer only if its type sets MessageType.Once.
		if mt := x.kind.entry("", "", "").Messages().Lookup(m.Tag()); mt.Once != nil {
			x.observer.Sent(0, id, "", mt, m)
		}
	}
}

func (x transcript) propose(p *Propose, voters ...protocols.NodeID) *Propose {
	x.send(p, p.Leader)
	x.send(&Vote{Block: x.ref(p)}, voters...)
	return p
}

func (x transcript) extend(view uint64, parent *Propose, voters ...protocols.NodeID) *Propose {
	return x.propose(x.proposal(view, parent, parent), voters...)
}

// certifyAfterTC lets some replicas time out, and certifies a block in the next turn of replica 0.
func (x transcript) certifyAfterTC(parent *Propose, high uint64, senders ...protocols.NodeID) *Propose {
	view := 4*x.o.viewsPerTurn + 1
	for x.o.leaderOfView(view) != 0 {
		view += x.o.viewsPerTurn
	}
	x.send(&Timeout{View: view - 1, High: high}, senders...)
	p := x.proposal(view, parent, parent)
	p.TC = x.tc(view-1, 0, 0, 1, 2)
	return x.propose(p, 1, 2)
}

func (x transcript) commit(p *Propose) {
	x.observer.Observe(0, 3, &protocols.Event{Kind: protocols.EventCommitted, View: p.Block.View, Digest: x.ref(p).ID})
}

// Each case starts with a certified block in view 1.
func TestEvidenceReportsUnjustifiedActions(t *testing.T) {
	all, locking, kauri := []kind{threeChain, twoChain, kauriTree}, []kind{threeChain, kauriTree}, []kind{kauriTree}
	for _, c := range []struct {
		name  string
		kinds []kind
		want  string
		run   func(x transcript, b1 *Propose)
	}{
		{"three certified blocks", all, "", func(x transcript, b1 *Propose) {
			x.extend(3, x.extend(2, b1, 1, 2), 1, 2)
			x.commit(b1)
		}},
		{"two certified blocks", locking, "commits", func(x transcript, b1 *Propose) {
			x.extend(3, x.extend(2, b1, 1, 2))
			x.commit(b1)
		}},
		{"one certified block", all, "commits", func(x transcript, b1 *Propose) { x.extend(2, b1); x.commit(b1) }},
		{"chain across a TC", locking, "commits", func(x transcript, b1 *Propose) {
			x.certifyAfterTC(x.extend(2, b1, 1, 2), 2, 1, 2)
			x.commit(b1)
		}},
		{"blocks in flight without QC links", kauri, "commits", func(x transcript, b1 *Propose) {
			x.propose(x.proposal(3, x.extend(2, b1, 1, 2), b1), 1, 2)
			x.commit(b1)
		}},
		{"blocks in flight with QC links", kauri, "", func(x transcript, b1 *Propose) {
			x.extend(4, x.propose(x.proposal(3, x.extend(2, b1), b1), 1, 2), 1, 2)
			x.commit(b1)
		}},
		{"fork in flight", kauri, "does not extend", func(x transcript, b1 *Propose) {
			x.extend(2, b1, 3)
			fork := x.proposal(2, b1, b1)
			fork.Block.Requests = requests(0)
			x.propose(x.proposal(3, fork, b1), 3)
		}},
		{"no proposal", all, "never proposed", func(x transcript, _ *Propose) { x.send(&Vote{Block: Ref{View: 1}}, 3) }},
		{"non-leader", all, "did not propose", func(x transcript, b1 *Propose) {
			p := x.proposal(2, b1, b1)
			p.Leader = 2
			x.propose(p, 3)
		}},
		{"forged QC", all, "no quorum voted", func(x transcript, b1 *Propose) { x.extend(3, x.extend(2, b1, 0, 3), 3) }},
		{"forged QC at an inner node", kauri, "no quorum voted", func(x transcript, b1 *Propose) {
			ref := x.ref(x.extend(3, x.extend(2, b1)))
			x.send(&Aggregate{ref, x.votes(ref, 1)}, 1)
		}},
		{"relayed forged QC", all, "sends a QC", func(x transcript, b1 *Propose) { x.send(&Sync{QC: x.qc(x.extend(2, b1))}, 3) }},
		{"valid TC", all, "", func(x transcript, b1 *Propose) { x.certifyAfterTC(b1, 1, 1, 2) }},
		{"forged TC", all, "no quorum ended", func(x transcript, b1 *Propose) { x.certifyAfterTC(b1, 1, 0, 1) }},
		{"relayed forged TC", all, "sends a TC", func(x transcript, _ *Propose) { x.send(&Sync{TC: TC{View: 1000}}, 3) }},
		{"understated TC", []kind{twoChain}, "no TC allows", func(x transcript, _ *Propose) { x.certifyAfterTC(nil, 1, 1, 2) }},
		{"stale parent", all, "the parent", func(x transcript, b1 *Propose) { x.propose(x.proposal(2, nil, b1), 3) }},
		{"stale QC", locking, "pipeline", func(x transcript, b1 *Propose) { x.extend(6, b1, 3) }},
		{"QC below the lock", locking, "locked", func(x transcript, b1 *Propose) {
			x.extend(3, x.extend(2, b1, 1, 2), 1, 2)
			x.certifyAfterTC(nil, 2, 1, 2)
		}},
	} {
		for _, k := range c.kinds {
			t.Run(c.name, func(t *testing.T) {
				s := settings{"turn": 8}
				if k == kauriTree {
					s = nil
				}
				x := newTranscript(t, k, s)
				c.run(x, x.extend(1, nil, 1, 2))
				requireViolation(t, x.observer, c.want)
			})
		}
	}
}

// Replica 3 signs no QC, so leader reputation elects replica 0 for the view that replica 3 would have led.
func TestEvidenceFollowsReputation(t *testing.T) {
	for leader, want := range []string{"", "did not propose", "did not propose", "did not propose"} {
		x := newTranscript(t, twoChain, withReputation())
		b3 := x.extend(3, x.extend(2, x.extend(1, nil, 1, 2), 1, 2), 1, 2)
		p := x.proposal(4, b3, b3)
		p.Leader = protocols.NodeID(leader)
		x.propose(p, 1)
		requireViolation(t, x.observer, want)
	}
}

func TestEvidenceIsBounded(t *testing.T) {
	x := newTranscript(t, kauriTree, nil)
	for i := range uint64(2 * maxRecordedBlocks) {
		x.observer.Sent(0, 0, "", nil, &Propose{Block: Block{View: 1, Height: 2 + i}})
	}
	require.Len(t, x.observer.views[0].blocks, maxRecordedBlocks)
	b1 := x.extend(1, nil, 1, 2)
	for view := range uint64(2 * maxRecordedViews) {
		x.observer.Sent(0, 0, "", nil, &Propose{Block: Block{View: view}})
	}
	require.LessOrEqual(t, len(x.observer.views), maxRecordedViews)
	x.commit(x.extend(2, b1, 1, 2))
	requireViolation(t, x.observer, "")
}

func TestEvidenceAcceptsRealCryptography(t *testing.T) {
	w := cluster.New(t, cluster.Setup{Entry: Jolteon(), Clients: 1, PerClient: 1, Config: func(c *netsim.Config) { c.RealCrypto = true }})
	w.Finish(t, time.Minute)
}
