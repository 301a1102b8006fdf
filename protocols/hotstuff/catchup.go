// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// fetchState tracks the fetching of a missing block.
type fetchState struct {
	missingForVote protocols.Digest // the first missing ancestor of a proposal
	requestedBlock protocols.Digest
	likelySource   protocols.NodeID // the replica that probably has the block
	lastRetryPeer  protocols.NodeID // the target of the last retry
	fetchTimer     *kit.Timer       // delays FETCH while the block may still be in transit

	retryBackoff          backoff.Interval
	firstFetchAt, retryAt protocols.Time // the time of the first FETCH for the block, and the earliest time of the next
}

// maxFetchBackoffFactor bounds the wait between two FETCHes for one block, in multiples of the first wait.
const maxFetchBackoffFactor = 8

// Size limits of a BLOCKS message. A single block may exceed the byte limit.
const (
	maxBlocksPerMessage   = 32
	maxBlocksMessageBytes = 1 << 20
)

// retransmit sends a peer the certificates that it lacks, and then this replica's messages of the current view.
func (o *Orderer) retransmit(to protocols.NodeID, s kit.Status) {
	if s.Position < o.view || s.Detail[0] < o.qc.Block.View {
		m := &Sync{QC: o.qc}
		if o.tc.View > o.qc.Block.View {
			m.TC = o.tc
		}
		o.kit.Resend(to, m, m.QC.Block.View, m.TC.View)
	}
	if s.Position > o.lastViewOfTurn(o.view) {
		return
	}
	if o.timedOutView >= o.view {
		own := o.timeouts[o.Self].Timeout
		o.kit.Resend(to, &own, o.timedOutView, 0)
	}
	if n := len(o.proposals); n > 0 && o.layout.children.Index(to) >= 0 {
		if x := o.proposals[n-1]; x.View >= o.view && x.View > s.Detail[1] &&
			o.Env.Now().Sub(x.receivedAt) >= o.Resend/2 &&
			o.Budget.Allow(to, budget.Item{Tag: TagPropose, A: x.View}, x.Msgsize()) {
			o.sendProposal(protocols.Group{to}, x)
		}
	}
	if o.lastVoted.View < o.view || o.lastVoted.View <= s.Detail[0] {
		return
	}
	if !o.Budget.Allow(to, budget.Item{Tag: TagVote, A: o.lastVoted.View}, new(Vote).Msgsize()) {
		return
	}
	if to == o.layout.root && o.layout.isInner(o.Self) {
		o.sendVote(o.lastVoted, to) // count this replica's own vote again, in case a restart lost it
		o.sendVotesToRoot(o.lastVoted.View, true)
	} else if len(o.layout.innerNodes) == 0 && o.collectors(o.lastVoted).Index(to) >= 0 {
		o.Env.Send(to, o.signVote(o.lastVoted))
	} else if o.layout.isInner(to) && o.layout.root != o.Self && !o.layout.isInner(o.Self) {
		o.sendVote(o.lastVoted, to)
	}
}

// onSync handles SYNC.
func (o *Orderer) onSync(from protocols.NodeID, m *Sync) {
	if m.QC.Block.View > o.qc.Block.View && o.kit.AllowQuery(from) && o.validQC(&m.QC, false) {
		o.likelySource = from
		o.onQC(m.QC)
		o.noteMissedProposal()
	}
	o.onTC(&m.TC)
}

func (o *Orderer) missingBlockID() protocols.Digest {
	if o.missingForCommit.IsZero() {
		return o.missingForVote
	}
	return o.missingForCommit
}

// scheduleFetch requests a missing block after a short delay.
func (o *Orderer) scheduleFetch() {
	switch id := o.missingBlockID(); {
	case id.IsZero():
		o.requestedBlock = id
		o.fetchTimer.Stop()
	case id != o.requestedBlock:
		o.fetchTimer.Start(max(o.Resend/8, o.kit.RoundTrip()))
	}
}

func (o *Orderer) nextReplica(id protocols.NodeID) protocols.NodeID {
	return (id + 1) % protocols.NodeID(o.N)
}

// fetch requests the missing block. Retries back off, since each retry can cause another copy of the block to be sent.
// A retry is not sent if the send queue to the chosen replica still holds data from before the first FETCH.
func (o *Orderer) fetch() {
	id, now := o.missingBlockID(), o.Env.Now()
	repeated := id == o.requestedBlock
	if o.requestedBlock = id; id.IsZero() {
		return
	}
	if !repeated {
		o.firstFetchAt = now
		o.retryBackoff.Reset()
	}
	if o.likelySource == o.Self {
		o.likelySource = o.nextReplica(o.likelySource)
	}
	if repeated && now > o.firstFetchAt && protocols.QueueDelay(o.Env, o.likelySource) >= now.Sub(o.firstFetchAt) {
		return
	}
	first := max(o.Resend/2, 2*o.kit.RoundTrip())
	o.retryAt = now.Add(o.retryBackoff.Next(o.Env.Rand(), first, maxFetchBackoffFactor*first))
	o.Env.Send(o.likelySource, &Fetch{ID: id, Above: o.root.Height})
}

// onFetch handles FETCH.
func (o *Orderer) onFetch(from protocols.NodeID, m *Fetch) {
	if !o.kit.AllowQuery(from) {
		return
	}
	answer, size, height := new(Blocks), 0, o.kit.Decided()
	var credits []Credit
	for id := m.ID; len(answer.Blocks) < maxBlocksPerMessage && size < maxBlocksMessageBytes; {
		var b *Block
		var credit Credit
		if n := o.blocks[id]; n != nil {
			b, credit = n.Block, n.credit
		}
		for ; b == nil && height > m.Above; height-- {
			record, digest := o.kit.Decision(height)
			if record == nil {
				break
			}
			if digest == id {
				b, credit = fromRecord(record)
			}
		}
		if b == nil || b.Height <= m.Above || !o.Budget.Allow(from, budget.Of(TagBlocks, id), b.Msgsize()) {
			break
		}
		answer.Blocks, size, id = append(answer.Blocks, *b), size+b.Msgsize(), b.Parent
		credits = append(credits, credit)
	}
	switch {
	case len(answer.Blocks) == 0:
	case o.reputationEnabled:
		o.Env.Send(from, &CreditedBlocks{*answer, credits})
	default:
		o.Env.Send(from, answer)
	}
}

// onBlocks handles BLOCKS. It accepts the missing block and its ancestors, and checks each block's hash against the
// expected ID. If the blocks are needed only for an uncertified proposal, it accepts one block per message.
func (o *Orderer) onBlocks(from protocols.NodeID, m *Blocks, credits []Credit) {
	id, certified, taken := o.missingBlockID(), !o.missingForCommit.IsZero(), 0
	for i := range m.Blocks {
		b := &m.Blocks[i]
		if id.IsZero() || !certified && taken > 0 || !o.kit.WellFormed(b.Requests) {
			break
		}
		if n := o.nodeOf(b, creditAt(credits, i)); n.id != id || o.addBlock(n) == nil {
			break
		}
		id = b.Parent
		taken++
	}
	if taken > 0 {
		o.likelySource = from
		o.step()
		o.fetchTimer.Stop()
		o.fetch()
	}
}
