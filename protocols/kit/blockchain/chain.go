// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Chain is the state of one replica. Each [Rule] of the protocol queries the Chain and acts on it. An action that
// violates its documented precondition stops the replica with a message that names the call.
type Chain struct {
	spec       *Spec
	replica    *kit.Replica
	successors protocols.Group // the other replicas, in the order in which they lead after this replica
	misuseErr  error           // the first API misuse by the Spec or its rules

	view         uint64
	reportedView uint64          // the last view reported to observers
	storedViews  []*viewMessages // ascending
	peerViews    []uint64        // by replica, the highest view that it has reported

	// committed is the highest block that is known to be committed. The field root is the last block that was passed on
	// for execution. It lags behind while the content of a committed block has not arrived.
	committed Ref
	root      *node
	blocks    map[Ref]*node
	nodes     []*node // the same nodes as in the map blocks, sorted by view

	pacemaker
	blockFetcher, certificateFetcher fetcher
	expectedAncestor                 Ref // the parent of the last fetched block, which probably arrives next

	certificatesSinceVote int // certificates logged since the last vote
	stepping              bool
	ruleHadEffect         bool // the running rule has had an effect
}

func newChain(s *Spec, r *kit.Replica) *Chain {
	c := &Chain{
		spec: s, replica: r, view: 1, peerViews: make([]uint64, r.N),
		successors: slices.Concat(r.Replicas[r.Self+1:], r.Replicas[:r.Self]),
		root:       &node{Block: new(Block), linked: true}, blocks: make(map[Ref]*node),
	}
	for _, v := range s.Votes {
		if threshold, limit := v.thresholds(r.N, r.F); threshold < 1 || limit < threshold || limit > r.N {
			c.misuseErr = fmt.Errorf("%s has Threshold %d and Max %d; they must satisfy 1 <= Threshold <= Max <= n, which is %d",
				v.Name, threshold, limit, r.N)
		}
	}
	c.initPacemaker()
	c.initFetchers()
	return c
}

// Config returns the configuration of the replica: N, F, Self, Replicas and Options.
func (c *Chain) Config() *protocols.Config { return c.replica.Config }

func (c *Chain) auth() protocols.Auth { return c.replica.Env().Auth() }

// stopOnMisuse stops the replica because of an error in the Spec or its rules.
func (c *Chain) stopOnMisuse(format string, args ...any) {
	if c.misuseErr == nil {
		c.misuseErr = fmt.Errorf(format, args...)
		c.reportMisuse()
	}
}

func (c *Chain) reportMisuse() {
	note := fmt.Sprintf("protocol %s misuses package blockchain: %v", c.spec.Name, c.misuseErr)
	c.replica.Env().Emit(protocols.Event{Kind: protocols.EventUnfit, Note: note})
}

// engine adapts a Chain to kit.Protocol. It is a separate type so that rules cannot call these methods.
type engine struct{ *Chain }

func (e engine) View() (uint64, protocols.NodeID) { return e.view, e.leader(e.view) }

func (e engine) Receive(from protocols.NodeID, m protocols.Message) {
	switch m := m.(type) {
	case *Proposal:
		e.onProposal(from, m)
	case *Vote:
		e.onVote(from, m)
	case *certificate:
		e.onCertificate(from, m)
	case *fetchCertificates:
		e.onFetchCertificates(from, m)
	case *fetchAncestors:
		e.onFetchAncestors(from, m)
	case *Block:
		e.onAncestor(from, m)
	}
}

// Step runs the rules until no rule has an effect. It then starts the timers that the rules wait for, and requests any
// missing blocks and certificates.
func (e engine) Step() {
	c := e.Chain
	// Step can be reentered, because executing a block can submit a request. Leave the work to the outer call.
	if c.stepping {
		c.ruleHadEffect = true
		return
	}
	c.stepping = true
	for c.ruleHadEffect = true; c.ruleHadEffect && c.misuseErr == nil; {
		c.ruleHadEffect, c.awaitedDelays, c.certificateFetcher.wantedItem = false, 0, fetchItem{}
		c.decide()
		c.tryFinishRecovery()
		for i := 0; i < len(c.spec.Rules) && !c.ruleHadEffect; i++ {
			c.spec.Rules[i](c)
		}
	}
	if c.stepping = false; c.misuseErr != nil {
		return
	}
	if c.reportedView != c.view {
		c.reportRotation()
		c.evictBlocks()
	}
	c.updateTimers()
	c.updateFetchers()
}

func (e engine) Busy() bool { return e.isBusy() }

// isBusy reports whether the replica is waiting for other replicas for any reason besides its queued requests.
func (c *Chain) isBusy() bool {
	if c.root.ref != c.committed || c.peersActive() {
		return true
	}
	if r := c.viewMessages(c.view); r != nil && (r.proposal != nil || r.hasOwnVote()) {
		return true
	}
	for ref := range c.Certificates(0) {
		n := c.node(ref)
		return n == nil || !n.linked || n.lastNonEmptyView > c.root.View
	}
	return false
}

// peersActive reports whether at least one correct replica has voted in the current view or left it.
func (c *Chain) peersActive() bool {
	count := 0
	r := c.viewMessages(c.view)
	for _, id := range c.replica.Replicas {
		if c.peerViews[id] > c.view || r != nil && r.hasVoteOf(id) {
			count++
		}
	}
	return count > c.replica.F
}

// Bounds implements protocols.Bounded. A view has at most n+1 stored blocks: the proposal, and at most n certified
// blocks.
func (e engine) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(dst,
		protocols.Bound{Quantity: "views with votes", Value: uint64(len(e.storedViews)), Max: maxStoredViews},
		protocols.Bound{Quantity: "undecided blocks", Value: uint64(len(e.nodes)), Max: maxStoredViews * uint64(e.replica.N+1)})
}
