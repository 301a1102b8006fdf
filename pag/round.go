// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/pag/sethash"
)

// roundState is a node's state for one round. Direct exchanges are possible until report is set. Monitors can relay the
// remaining exchanges until the next round's report is set.
type roundState struct {
	number uint64
	valid  bool
	plan   *Plan
	graph  *Round

	keys                sethash.Keys
	buffermap           []*storedUpdate    // updates advertised to predecessors
	inbound             []inboundExchange  // one entry per predecessor
	receivedBatches     [2]forwardBatch    // updates received on time (index 0) and late (index 1)
	outbound            []outboundExchange // one entry per successor
	batchesToServe      []*forwardBatch    // batches to serve in this round
	expectedBatchHashes []Sum              // hashes that successors must acknowledge
	report              *Report

	connectivity connectivity

	watchedNodes []watchedNode // one record for each node that this node monitors
}

// forwardBatch holds the updates that a node received in one round and must forward.
type forwardBatch struct {
	round uint64
	late  bool
	items []forwardItem
	keys  *sethash.Keys
	hash  sethash.Hash // hash of items under the round key; nil until the batch is final
}

type forwardItem struct {
	*storedUpdate
	count uint32
}

// retainedRounds returns the number of rounds whose state a node keeps. Monitors check round R until round R+2, and
// need the updates received since round R-Window-1 to do so.
func (c *Config) retainedRounds() int { return c.Window + 5 }

// findRound returns the state of a round, or nil if the node does not retain it.
func (n *Node) findRound(number uint64) *roundState {
	x := &n.rounds[number%uint64(len(n.rounds))]
	if !x.valid || x.number != number {
		return nil
	}
	return x
}

// beginRound opens the current round and sends KEY-REQUEST to the successors. An inactive node that is not readmitted
// sends JOIN instead.
func (n *Node) beginRound() {
	plan := n.plan(n.round)
	if n.inactive && (plan == nil || plan.First != n.round || !n.isAdmittedBy(plan)) {
		if len(n.Committee) > 0 {
			n.multicast(n.Committee, &Join{Round: n.round})
		}
		return
	}
	source := slices.Contains(plan.Sources, n.self)
	if n.inactive {
		clear(n.rounds) // state from before the absence is obsolete
		n.earlyMessages = nil
	}
	if n.inactive = !plan.Has(n.self) && !source; n.inactive {
		clear(n.rounds)
		return
	}
	if plan.First == n.round {
		n.convictions.beginEpoch(plan, uint64(n.retainedRounds()))
	}
	x := n.openRound(n.round)
	n.updates.prune(n.auth, n.round, uint64(n.Expiry))
	if old := n.findRound(n.round - 2); old != nil && n.round >= 2 {
		old.buffermap = nil // late exchanges of that round are over
	}
	// Free the batches that this node can no longer have to serve. In the worst case, a batch arrives one round late,
	// is forwarded for Window rounds, and its last exchange completes another round late.
	if old := n.findRound(n.round - uint64(n.Window) - 3); old != nil && n.round >= uint64(n.Window)+3 {
		old.receivedBatches = [2]forwardBatch{}
	}
	if source {
		n.produceUpdates(x)
	} else {
		for a := uint64(1); a <= uint64(n.Window) && a <= n.round; a++ {
			if old := n.findRound(n.round - a); old != nil {
				x.batchesToServe = append(x.batchesToServe, n.finalizeBatch(&old.receivedBatches[0]))
			}
		}
		for a := uint64(2); a <= uint64(n.Window)+1 && a <= n.round; a++ {
			if old := n.findRound(n.round - a); old != nil && len(old.receivedBatches[1].items) > 0 {
				x.batchesToServe = append(x.batchesToServe, n.finalizeBatch(&old.receivedBatches[1]))
			}
		}
		x.buffermap = n.updates.recent(n.round, uint64(n.Memory), uint64(n.Expiry))
		// Shuffle the buffermap so that it does not reveal which updates arrived together.
		n.env.Rand().Shuffle(len(x.buffermap), func(i, j int) {
			x.buffermap[i], x.buffermap[j] = x.buffermap[j], x.buffermap[i]
		})
	}
	for _, w := range x.batchesToServe {
		x.expectedBatchHashes = append(x.expectedBatchHashes, Sum{Round: w.round, Late: w.late, Hash: w.hash})
	}
	for _, to := range x.graph.Successors(n.self) {
		x.outbound = append(x.outbound, outboundExchange{to: to})
	}
	for i := range x.outbound {
		n.sendKeyRequest(x, &x.outbound[i])
	}
	waiting := n.earlyMessages
	n.earlyMessages = nil
	for _, w := range waiting {
		n.dispatch(w.from, w.message)
	}
}

// isAdmittedBy reports whether an epoch admits this inactive node: the epoch lists it in Joined, or the node has the
// previous epoch and was not part of it.
func (n *Node) isAdmittedBy(p *Plan) bool {
	i := slices.Index(n.plans, p)
	return slices.Contains(p.Joined, n.self) || i > 0 && n.plans[i-1].Number+1 == p.Number && !n.plans[i-1].has(n.self)
}

// openRound initialises a round's state, with a secret for each expected predecessor and a record for each watched
// node.
func (n *Node) openRound(number uint64) *roundState {
	x := &n.rounds[number%uint64(len(n.rounds))]
	plan := n.plan(number)
	*x = roundState{number: number, valid: true, plan: plan, graph: plan.Round(number)}
	x.inbound = make([]inboundExchange, len(x.graph.Predecessors(n.self)))
	x.keys = n.Scheme.Draw(n.env.Rand(), len(x.inbound))
	for i := range x.receivedBatches {
		x.receivedBatches[i] = forwardBatch{round: number, late: i == 1, keys: &x.keys}
	}
	for _, id := range plan.Watched(n.self) {
		x.watchedNodes = append(x.watchedNodes, watchedNode{node: id, inbound: make([]watchedInbound,
			len(x.graph.Predecessors(id))), outbound: make([]watchedOutbound, n.Successors)})
	}
	return x
}

// finalizeBatch computes the hash of a batch to which no more updates can be added, and returns the batch.
func (n *Node) finalizeBatch(w *forwardBatch) *forwardBatch {
	if w.hash == nil {
		list := scratchPool.Get().(*scratchLists)
		defer list.release()
		for i := range w.items {
			list.all = append(list.all, sethash.Term{
				Element: w.items[i].element(n.auth, n.Scheme), Count: w.items[i].count,
			})
		}
		w.hash, _ = n.Scheme.Hash(n.Scheme.Product(list.all), w.keys.Key) // cannot fail with this node's own key
	}
	return w
}

// produceUpdates creates a source's updates for a round. The source must send them to its targets in that round.
func (n *Node) produceUpdates(x *roundState) {
	w := &x.receivedBatches[0]
	if n.Certified != nil {
		for _, p := range n.Certified.Produce(n.self, x.number) {
			u := &Update{Source: n.self, Created: x.number, Index: p.Index, Payload: p.Payload, Proof: p.Proof}
			if n.Certified.Signed {
				u.Proof = slices.Concat(p.Proof, n.auth.Sign(TagUpdate, u.digestWithProof(n.auth, p.Proof)))
			}
			w.items = append(w.items, forwardItem{storedUpdate: &storedUpdate{Update: u}, count: 1})
		}
	} else {
		for i, payload := range n.Produce(n.self, x.number) {
			u := &Update{Source: n.self, Created: x.number, Index: uint32(i), Payload: payload}
			u.Proof = n.auth.Sign(TagUpdate, u.digest(n.auth))
			w.items = append(w.items, forwardItem{storedUpdate: &storedUpdate{Update: u}, count: 1})
		}
	}
	x.batchesToServe = append(x.batchesToServe, n.finalizeBatch(w))
}
