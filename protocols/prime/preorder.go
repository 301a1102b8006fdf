// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// preordering holds the unexecuted batches.
type preordering struct {
	batchesByOrigin   [][]*batch // per originator: the batches after its last executed batch
	preorderedSeqs    []uint64   // per originator: the sequence number up to which all batches are pre-ordered
	introduced        map[protocols.RequestKey]bool
	backlogAtLastScan int // queued requests that were already introduced when a scan last found no full batch

	logEnv                 protocols.Env
	recordsSinceCompaction int // the number of log records since the last compaction

	hasMissingBatch bool // a matrix needs a batch that this replica lacks
	missingBatch    Name // identifies the missing batch while hasMissingBatch is set
	firstFetchPeer  int  // the replica that is asked first
	fetchTimer      *kit.Timer
	// isWithholding marks the originators that seem to withhold batches. An entry is set when one of the originator's
	// batches has to be fetched, and cleared by its next PO-REQUEST.
	isWithholding []bool
}

// batch holds the state of one sequence number of one originator. Until a quorum has acknowledged a PO-REQUEST with
// that number, the struct holds the requests of the first PO-REQUEST that arrived.
type batch struct {
	Preordered
	digest protocols.Digest // zero without requests
	votes  kit.Votes
	ownAck *POAck
	sentAt protocols.Time // when this incarnation sent the PO-REQUEST, or 0 if it did not
}

func (b *batch) isPreordered() bool { return len(b.Acks.Signers) > 0 }

// logPath is the log path of the batches. The log is compacted once it has grown by recordsPerReplicaToCompact*n
// records.
const (
	logPath                    = "p"
	recordsPerReplicaToCompact = 64
)

// batchFor returns the batch that n identifies, and creates the batch if necessary. It returns nil if n is out of
// range. A correct originator has at most o.window unexecuted batches. Twice as many are accepted, because this replica
// may lag slightly.
func (o *Orderer) batchFor(n Name) *batch {
	if n.Era != o.state.Era || !o.Member(n.Origin) || n.Seq <= o.state.Executed[n.Origin] || n.Seq-o.state.Executed[n.Origin] > 2*o.window {
		return nil
	}
	s, executed := &o.batchesByOrigin[n.Origin], o.state.Executed[n.Origin]
	for seq := executed + uint64(len(*s)); seq < n.Seq; seq++ {
		*s = append(*s, &batch{Preordered: Preordered{Name: Name{n.Era, n.Origin, seq + 1}}})
	}
	return (*s)[n.Seq-executed-1]
}

// logBatch logs a batch, which may be nil. If sync is set, the log is durable before any later message is sent.
func (o *Orderer) logBatch(b *batch, sync bool) {
	if !o.Log {
		return
	}
	m := new(Kept)
	if o.recordsSinceCompaction++; o.recordsSinceCompaction >= recordsPerReplicaToCompact*o.N {
		for _, s := range o.batchesByOrigin {
			for _, b := range s {
				if b.ownAck != nil || b.isPreordered() {
					m.Batches = append(m.Batches, b.Preordered)
				}
			}
		}
		o.recordsSinceCompaction = 0
		o.logEnv.Compact(m)
		return
	}
	if b != nil {
		m.Batches = []Preordered{b.Preordered}
	}
	if sync {
		o.logEnv.Log(m)
	} else {
		o.logEnv.LogLazily(m)
	}
}

// replayBatches restores the batches that earlier incarnations have logged.
func (o *Orderer) replayBatches(log []protocols.Record) {
	for _, r := range log {
		m, _ := r.Message.(*Kept)
		for i := 0; m != nil && i < len(m.Batches); i++ {
			if b := o.batchFor(m.Batches[i].Name); b != nil {
				if b.Preordered, b.digest = m.Batches[i], kit.BatchDigest(o.Env.Auth(), m.Batches[i].Requests); !b.isPreordered() {
					o.signAck(b)
				}
				o.extendPreorderedPrefix(b.Name.Origin)
			}
		}
	}
}

// signAck creates and counts this replica's PO-ACK.
func (o *Orderer) signAck(b *batch) {
	b.ownAck = &POAck{Name: b.Name, Digest: b.digest, Signature: o.kit.Sign(TagPOAck, b.Name.ackDigest(o.Env.Auth(), b.digest))}
	b.votes.Add(o.Self, b.digest, b.ownAck.Signature)
}

// sendPORequests sends PO-REQUESTs for the requests that clients have sent to this replica.
func (o *Orderer) sendPORequests() {
	for !o.kit.Recovering() && uint64(len(o.batchesByOrigin[o.Self])) < o.window && o.kit.Backlog() > 0 {
		seq := o.state.Executed[o.Self] + uint64(len(o.batchesByOrigin[o.Self])) + 1
		idle := o.preorderedSeqs[o.Self]+1 == seq
		if o.backlogAtLastScan = min(o.backlogAtLastScan, o.kit.Backlog()); !idle && o.kit.Backlog() < o.backlogAtLastScan+o.BatchMax {
			return
		}
		requests := o.kit.NextBatch(func(k protocols.RequestKey) bool { return o.introduced[k] })
		if len(requests) == 0 || !idle && len(requests) < o.BatchMax {
			o.backlogAtLastScan = o.kit.Backlog() - len(requests)
			return
		}
		for i := range requests {
			o.introduced[requests[i].Key()] = true
		}
		b := o.batchFor(Name{o.state.Era, o.Self, seq})
		b.Requests, b.digest, b.sentAt = requests, slots.KnownDigest(o.Env.Auth(), requests), o.Env.Now()
		o.signAck(b)
		o.logBatch(b, true)
		o.kit.Broadcast(&PORequest{b.Name, requests, b.ownAck.Signature})
		o.countAcks(b)
	}
}

// onPORequest handles PO-REQUEST.
func (o *Orderer) onPORequest(from protocols.NodeID, m *PORequest) {
	if m.Name.Origin != from || len(m.Requests) == 0 || !o.kit.WellFormed(m.Requests) {
		return
	}
	o.isWithholding[from] = false
	b := o.batchFor(m.Name)
	if b == nil || b.ownAck != nil || b.isPreordered() {
		return
	}
	digest := kit.BatchDigest(o.Env.Auth(), m.Requests)
	if !o.kit.Verify(TagPOAck, from, m.Name.ackDigest(o.Env.Auth(), digest), m.Signature) || !o.Admitted(m.Requests) {
		return
	}
	b.Requests, b.digest = m.Requests, digest
	b.votes.Add(from, digest, m.Signature)
	if !o.kit.Recovering() {
		o.signAck(b)
		o.logBatch(b, true)
		o.kit.Broadcast(b.ownAck)
	}
	o.countAcks(b)
}

// onPOAck handles PO-ACK.
func (o *Orderer) onPOAck(from protocols.NodeID, m *POAck) {
	if m.Name.Origin == o.Self && m.Name.Seq > o.state.Executed[o.Self]+uint64(len(o.batchesByOrigin[o.Self])) {
		return
	}
	if b := o.batchFor(m.Name); b != nil && !b.isPreordered() && !b.votes.Has(from) &&
		o.kit.Verify(TagPOAck, from, m.Name.ackDigest(o.Env.Auth(), m.Digest), m.Signature) {
		b.votes.Add(from, m.Digest, m.Signature)
		o.countAcks(b)
	}
}

// countAcks marks a stored batch as pre-ordered once a quorum has acknowledged it.
func (o *Orderer) countAcks(b *batch) {
	if digest, won := b.votes.Winner(o.Quorum); won && digest == b.digest && !digest.IsZero() {
		o.recordPreorderDuration(b)
		b.Acks, b.votes = b.votes.Certificate(digest, o.Quorum), kit.Votes{}
		o.logBatch(b, false)
		o.extendPreorderedPrefix(b.Name.Origin)
	}
}

// extendPreorderedPrefix extends an originator's contiguous prefix of pre-ordered batches.
func (o *Orderer) extendPreorderedPrefix(origin protocols.NodeID) {
	s, executed := o.batchesByOrigin[origin], o.state.Executed[origin]
	at := o.preorderedSeqs[origin] - executed
	for at < uint64(len(s)) && s[at].isPreordered() {
		at++
	}
	o.preorderedSeqs[origin] = executed + at
}

// pruneExecuted drops each originator's batches up to the given sequence number.
func (o *Orderer) pruneExecuted(upTo []uint64) {
	for i, seq := range upTo {
		gone := int(min(seq-o.state.Executed[i], uint64(len(o.batchesByOrigin[i]))))
		if i == int(o.Self) {
			for _, b := range o.batchesByOrigin[i][:gone] {
				for j := range b.Requests {
					delete(o.introduced, b.Requests[j].Key())
				}
			}
		}
		o.batchesByOrigin[i], o.preorderedSeqs[i] = slices.Delete(o.batchesByOrigin[i], 0, gone), max(o.preorderedSeqs[i], seq)
	}
	o.hasMissingBatch = false
}

// scheduleFetch records that a batch is needed, and requests it after a short delay.
func (o *Orderer) scheduleFetch(n Name) {
	if !o.hasMissingBatch || o.missingBatch != n {
		o.hasMissingBatch, o.missingBatch = true, n
		o.fetchTimer.Stop()
		o.fetchTimer.StartAdaptive(o.fetchDelay)
	}
}

// fetchDelay returns how long to wait before fetching the missing batch, which may still be in transit. On a slow
// network, needless copies cost more than waiting. On a fast network, the delay is zero if the originator's last batch
// also had to be fetched.
func (o *Orderer) fetchDelay() time.Duration {
	trip := max(o.kit.RoundTrip(), time.Duration(slices.Max(o.preorderDurations[:])))
	switch {
	case o.Slow():
		return 2 * trip
	case o.isWithholding[o.missingBatch.Origin]:
		return 0
	}
	return max(min(o.Resend/8, o.period), trip)
}

// fetch requests the missing batch from f+1 replicas whose summaries cover it. At least one of them is correct and
// answers, so Byzantine replicas cannot make a correct leader look slow by withholding the batch. The next call asks
// other replicas first.
func (o *Orderer) fetch() {
	n := o.missingBatch
	if !o.hasMissingBatch || n.Era != o.state.Era || o.preorderedSeqs[n.Origin] >= n.Seq {
		return
	}
	var holders protocols.Group
	for range o.N {
		o.firstFetchPeer = (o.firstFetchPeer + 1) % o.N
		if r := o.latestSummaries[o.firstFetchPeer]; r != nil && r.By != o.Self && r.Seqs[n.Origin] >= n.Seq {
			if holders = append(holders, r.By); len(holders) > o.F {
				break
			}
		}
	}
	slices.Sort(holders)
	o.Env.Multicast(holders, &Fetch{o.state.Era, slices.Clone(o.preorderedSeqs)})
}

// onFetch handles FETCH. It sends the pre-ordered batches, this replica's PO-REQUESTs or PO-ACKs for the other batches,
// and this replica's summary.
func (o *Orderer) onFetch(from protocols.NodeID, m *Fetch) {
	if m.Era != o.state.Era || len(m.Seqs) != o.N || !o.kit.AllowQuery(from) {
		return
	}
	for i, s := range o.batchesByOrigin {
		// The size limit applies per originator. Otherwise an originator with a permanently missing batch could fill every
		// answer.
		size := 0
		for _, b := range s {
			send := func(answer protocols.WireMessage) {
				o.kit.Resend(from, answer, m.Era*uint64(o.N)+uint64(i), b.Name.Seq)
			}
			switch {
			case b.Name.Seq <= m.Seqs[i] || size > maxSlotBytes/o.N:
			case b.isPreordered():
				whole := b.Preordered
				size += whole.Msgsize()
				send(&whole)
			case b.ownAck == nil:
			case i != int(o.Self):
				send(b.ownAck)
			case !b.votes.Has(from):
				send(&PORequest{b.Name, b.Requests, b.ownAck.Signature})
			default:
				send(b.ownAck)
			}
		}
	}
	if own := o.latestSummaries[o.Self]; own != nil {
		o.Budget.SendCharged(from, own)
	}
}

// onPreordered handles PREORDERED.
func (o *Orderer) onPreordered(m *Preordered) {
	if !o.kit.WellFormed(m.Requests) || m.Name.Origin == o.Self && !o.kit.Recovering() && m.Name.Seq > o.state.Executed[o.Self]+uint64(len(o.batchesByOrigin[o.Self])) {
		return
	}
	b := o.batchFor(m.Name)
	if b == nil || b.isPreordered() {
		return
	}
	if digest := kit.BatchDigest(o.Env.Auth(), m.Requests); o.kit.VerifyCertificate(TagPOAck, m.Name.ackDigest(o.Env.Auth(), digest), &m.Acks, o.Quorum) {
		o.isWithholding[m.Name.Origin] = b.digest != digest
		b.Preordered, b.digest, b.votes = *m, digest, kit.Votes{}
		o.logBatch(b, false)
		o.extendPreorderedPrefix(m.Name.Origin)
	}
}
