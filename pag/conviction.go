// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// convictionTable records the misbehaviour that this node has observed. A conviction is recorded only after its verdict
// has been verified. Unfounded accusations and ignored senders are recorded only for the current epoch.
type convictionTable struct {
	convictionRounds     map[protocols.NodeID]uint64   // round in which the verdict was verified
	unfoundedAccusations map[protocols.NodeID]uint32   // count per accuser; see Node.Void
	ignoredSenders       map[protocols.NodeID]struct{} // nodes that sent an invalid verdict
}

func newConvictionTable() convictionTable {
	return convictionTable{
		convictionRounds:     make(map[protocols.NodeID]uint64),
		unfoundedAccusations: make(map[protocols.NodeID]uint32),
		ignoredSenders:       make(map[protocols.NodeID]struct{}),
	}
}

// beginEpoch resets the table for a new epoch. Recent convictions (younger than retainedRounds) are kept, because the
// convicted nodes may still await eviction by a later epoch. A node that the new epoch readmits loses its conviction.
func (t *convictionTable) beginEpoch(p *Plan, retainedRounds uint64) {
	for id, round := range t.convictionRounds {
		if slices.Contains(p.Joined, id) || round+retainedRounds <= p.First {
			delete(t.convictionRounds, id)
		}
	}
	clear(t.unfoundedAccusations)
	clear(t.ignoredSenders)
}

// badServeVerdict returns the proof that predecessor j sent an invalid Serve.
func (n *Node) badServeVerdict(x *roundState, j int, m *Serve) *Verdict {
	v := &Verdict{
		Kind: BadServe, Accused: m.Attestation.Exchange.From, Round: x.number,
		Responses: []KeyResponse{*n.keyResponseFor(x, j)}, Serves: []Serve{*m},
	}
	for _, place := range m.buffermapIndices() {
		if int64(place) < int64(len(x.buffermap)) {
			v.Owned = append(v.Owned, x.buffermap[place].Update)
		}
	}
	return v
}

// badAckVerdict returns the proof that a successor sent a wrong Ack.
func (n *Node) badAckVerdict(x *roundState, o *outboundExchange, m *Ack) *Verdict {
	v := &Verdict{
		Kind: BadAck, Accused: o.to, Round: x.number, Responses: []KeyResponse{*o.response}, Serves: []Serve{*o.serve},
		Acks: []Ack{*m},
	}
	for _, place := range o.serve.buffermapIndices() {
		for i := range o.serve.Batches {
			if j := slices.IndexFunc(o.serve.Batches[i].Items, func(it Item) bool {
				return it.Update == nil && it.Owned == place
			}); j >= 0 {
				v.Owned = append(v.Owned, x.batchesToServe[i].items[j].Update)
				break
			}
		}
	}
	return v
}

// publishVerdict verifies a verdict and, if it is valid, sends it to the committee, the accused's monitors and this
// node's monitors.
func (n *Node) publishVerdict(v *Verdict) {
	if n.isExemptFromChecks(v.Accused, n.round) || v.Accused == n.self {
		return
	}
	if err := n.verifyVerdict(v); err != nil {
		n.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: v.Accused, Note: "no proof: " + err.Error()})
		return
	}
	n.convict(v)
	for _, to := range []protocols.Group{
		n.Committee, n.plan(n.round).Monitors(v.Accused), n.plan(n.round).Monitors(n.self),
	} {
		if len(to) > 0 {
			n.multicast(to, v)
		}
	}
}

func (n *Node) convict(v *Verdict) {
	n.convictions.convictionRounds[v.Accused] = n.round
	n.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Seq: v.Round, Peer: v.Accused, Note: v.Kind.String()})
}

// onVerdict handles VERDICT. Verification is expensive, so after an invalid verdict the node ignores that sender's
// verdicts for the rest of the epoch.
func (n *Node) onVerdict(from protocols.NodeID, v *Verdict) {
	if from == v.Accused {
		// Ignore a verdict that a node sends against itself. Otherwise a cheater could send it to its monitors and
		// withhold it from the committee. The monitors would stop checking the cheater, yet it would never be evicted.
		return
	}
	_, ignored := n.convictions.ignoredSenders[from]
	if p := n.plan(n.round); ignored || v.Accused == n.self || p == nil || !p.Has(from) ||
		n.isExemptFromChecks(v.Accused, n.round) {
		return
	}
	if n.verifyVerdict(v) != nil {
		n.convictions.ignoredSenders[from] = struct{}{}
		return
	}
	n.convict(v)
}

// isExemptFromChecks reports whether a member or source no longer has to answer for the given round, because it has
// since been convicted, evicted or readmitted.
func (n *Node) isExemptFromChecks(id protocols.NodeID, number uint64) bool {
	p := n.plan(n.round)
	if _, guilty := n.convictions.convictionRounds[id]; guilty || !p.Has(id) && !slices.Contains(p.Sources, id) {
		return true
	}
	for i := len(n.plans) - 1; i >= 0 && n.plans[i].First > number; i-- {
		if n.plans[i].First <= n.round && slices.Contains(n.plans[i].Joined, id) {
			return true
		}
	}
	return false
}

// Void returns the number of unfounded accusations by accuser that this node has seen as a monitor in the current
// epoch. An accusation is unfounded if the accused had acknowledged in time. Message loss also causes such accusations.
func (n *Node) Void(accuser protocols.NodeID) uint32 {
	return n.convictions.unfoundedAccusations[accuser]
}
