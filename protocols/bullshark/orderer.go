// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer orders requests with Bullshark; it does not execute them. See the package comment.
type Orderer struct {
	slots.Base
	kit *kit.Replica
	graph
	authorState
	fetchState
	depth            uint64
	batchesPerHeader int
	linksToCommit    int // the number of links that commit an anchor directly

	unattachedBatches     [][]hashedBatch  // batches of each author that no header has named yet
	unackedHeaders        []*vertex        // headers to acknowledge, in order of arrival
	lastDeliveredAuthor   protocols.NodeID // the author of the last delivered header
	noSigningThroughRound uint64           // after a disk loss, nothing is signed up to this round
}

var (
	_ smr.Orderer       = (*Orderer)(nil)
	_ protocols.Bounded = (*Orderer)(nil)
)

func newProtocol(r *kit.Replica) kit.Protocol {
	o := &Orderer{kit: r, depth: uint64(r.Options.Int("depth")), batchesPerHeader: r.Options.Int("batches")}
	slots.Embed(r, &o.Base, o)
	o.Config = slots.Configure(r.Config, r.N) // a round has one slot for each author
	o.SlotMax, o.NoteMax, o.TurnSlots = o.BatchMax*o.batchesPerHeader, 1<<18, 2*r.N
	o.inFlightUntil, o.unattachedBatches, o.overdueRounds = make(map[protocols.RequestKey]uint64), make([][]hashedBatch, r.N), make([]uint64, r.N)
	o.linksToCommit, o.skipper = r.N-r.Quorum()+1, kit.NewFastSkip(r.Config)
	o.anchorTimer, o.fetchTimer, o.lingerTimer = r.NewTimer(o.onAnchorTimeout), r.NewTimer(o.fetch), r.NewTimer(o.stopLingering)
	r.OnTick = o.tick
	return (*protocol)(o)
}

// newOrderer returns the orderer of a new replica, for tests and for the variants with injected bugs.
func newOrderer(c *protocols.Config) *Orderer {
	_, p := kit.Spec{New: newProtocol}.NewNode(c)
	return (*Orderer)(p.(*protocol))
}

// Start implements kit.Protocol.
func (p *protocol) Start(votes []protocols.Record) {
	o := (*Orderer)(p)
	for _, r := range votes {
		m, ok := r.Message.(*Promise)
		if !ok {
			continue
		}
		o.lastRound, o.noSigningThroughRound = max(o.lastRound, m.Made), max(o.noSigningThroughRound, m.Mute)
		for i := range m.Acked {
			if v := o.restore(&m.Acked[i]); v != nil {
				v.acked = true
				o.ensureRound(v.Round).ackedAuthors.Add(v.Author)
				if v.Author == o.Self {
					v.acks.Add(o.Self, o.kit.Sign(TagAck, v.id))
				}
			}
		}
		for i := range m.Certified {
			o.restore(&m.Certified[i])
		}
	}
}

// View implements smr.Orderer. Every second round has an anchor, and each anchor counts as one view.
func (o *Orderer) View() uint64 { return o.lastCompleteRound / 2 }

// Primary implements smr.Orderer. It returns the author of the next anchor or, if only one replica replies to clients,
// the author of the last delivered header.
func (o *Orderer) Primary() protocols.NodeID {
	if o.Requests == slots.Unchecked {
		return o.lastDeliveredAuthor
	}
	return o.anchorOf(o.lastCompleteRound | 1)
}

// Receive implements kit.Protocol.
func (p *protocol) Receive(from protocols.NodeID, m protocols.Message) {
	o := (*Orderer)(p)
	switch m := m.(type) {
	case *Batch:
		o.onBatch(from, m)
	case *Header:
		o.onHeader(from, m)
	case *Ack:
		o.onAck(from, m)
	case *Cert:
		o.onCert(from, m)
	case *Fetch:
		o.onFetch(from, m)
	case *Vertex:
		o.onVertex(from, m)
	}
}

// onAnchorTimeout ends the wait for an anchor or for the links to it.
func (o *Orderer) onAnchorTimeout() {
	o.timedOutRound = o.waitingRound
	if o.timedOutRound%2 == 1 {
		o.kit.Suspect(o.anchorOf(o.timedOutRound), o.View(), "no anchor in time")
		if author := o.anchorOf(o.timedOutRound); author != o.Self {
			o.skipper.Missed(author)
		}
		o.Entered(o.View()+1, o.anchorOf(o.timedOutRound+2))
	}
}

func (o *Orderer) step() {
	for more := true; more; {
		if o.changed {
			o.commit()
		}
		o.tryFinishRecovery()
		o.acknowledge()
		more = o.tryCreateHeader()
	}
	o.scheduleFetch()
}

// persist logs the headers that this replica is about to sign.
func (o *Orderer) persist(acked ...Vertex) {
	o.kit.Persist(&Promise{Made: o.lastRound, Mute: o.noSigningThroughRound, Acked: acked}, func() protocols.WireMessage {
		m := &Promise{Made: o.lastRound, Mute: o.noSigningThroughRound}
		for _, r := range o.rounds {
			for i, v := range r.vertices {
				switch {
				case v == nil || r.number < o.cutoffRound() || r.deliveredAuthors.Has(protocols.NodeID(i)):
				case v.acked:
					m.Acked = append(m.Acked, v.toMessage())
				case v.isCertified():
					m.Certified = append(m.Certified, Vertex{Cert: v.Cert})
				}
			}
		}
		return m
	})
}

// tryFinishRecovery lets a replica that lost its disk resume signing, once that is safe. The recovery horizon is a
// round that a quorum had not passed when the disk was lost. The earlier incarnation may have held certificates up to
// round horizon+1, and may thus have signed up to round horizon+2. The replica also waits until it has delivered an
// anchor above the horizon, because holding certificates does not show that the replica has caught up with the
// replicated state.
func (o *Orderer) tryFinishRecovery() {
	if horizon, ok := o.kit.RecoveryHorizon(); ok && o.lastCompleteRound >= 2 && o.lastCompleteRound-2 >= horizon &&
		o.lastAnchorRound > horizon {
		o.noSigningThroughRound = horizon + 2
		o.persist()
		o.kit.FinishRecovery()
	}
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	loose := 0
	for _, list := range o.unattachedBatches {
		loose = max(loose, len(list))
	}
	below := 0
	if len(o.rounds) > 0 {
		below = int(o.lowestRound - min(o.lowestRound, o.rounds[0].number))
	}
	return append(
		o.Base.Bounds(dst),
		slots.Bound("batches of one author without a header", loose, earlyBatchBufferHeaders*o.batchesPerHeader),
		slots.Bound("headers that wait for an ACK", len(o.unackedHeaders), (int(o.maxRoundsBehind())+maxRoundsAhead)*o.N),
		slots.Bound("rounds below the garbage line", below, 0),
	)
}

// protocol adapts an Orderer to the interface kit.Protocol.
type protocol Orderer

func (p *protocol) Step()      { (*Orderer)(p).step() }
func (p *protocol) Busy() bool { return (*Orderer)(p).needsMoreRounds() || p.missingForCommit }

func (p *protocol) View() (uint64, protocols.NodeID) {
	return (*Orderer)(p).View(), (*Orderer)(p).Primary()
}

func (p *protocol) Position() (uint64, [2]uint64) {
	return p.lastCompleteRound, [2]uint64{p.lastAnchorRound}
}

func (p *protocol) Retransmit(to protocols.NodeID, s kit.Status) { (*Orderer)(p).retransmit(to, s) }
func (p *protocol) Checkpoint() []byte                           { return (*Orderer)(p).encodeCheckpoint() }

func (p *protocol) Restore(note []byte)              { (*Orderer)(p).restoreCheckpoint(note) }
func (*protocol) NewDecision() protocols.WireMessage { return new(Delivered) }

func (p *protocol) Replay(record protocols.WireMessage) {
	if m, ok := record.(*Delivered); ok {
		if v := (*Orderer)(p).restore(&m.Vertex); v != nil {
			(*Orderer)(p).decide(v, m.Anchor)
		}
	}
}
