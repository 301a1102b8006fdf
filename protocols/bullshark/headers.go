// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// authorState is the state with which a replica creates its own headers.
type authorState struct {
	lastRound          uint64        // the round of this replica's latest header
	lastNonEmptyHeader *vertex       // this replica's latest header that contains requests
	sentBatches        []hashedBatch // batches already sent for the next header
	// inFlightUntil tracks the queued requests that are already in a header. It maps each request to the anchor round
	// at which that header counts as abandoned, so that the request may be proposed again. Obsolete entries are removed
	// periodically.
	inFlightUntil     map[protocols.RequestKey]uint64
	lastSweepRound    uint64 // the anchor round in which inFlightUntil was last pruned
	backlogAtLastScan int    // the queue length at the last scan that found no full batch

	anchorTimer *kit.Timer
	// the round for which anchorTimer is running, and the last round in which that timer expired
	waitingRound, timedOutRound        uint64
	lingerTimer                        *kit.Timer
	lingeringRound, lingerExpiredRound uint64
	// for each author, the round of its last header that outlasted the linger timer
	overdueRounds []uint64
	skipper       kit.FastSkip
}

// maxRoundsAhead is how far a header may be ahead of the last complete round.
//
// recentRounds is the number of rounds for which another author's undelivered header counts as recent. During that time
// this replica keeps creating rounds, and leaves that header's requests out of its own headers.
const (
	maxRoundsAhead = 3
	recentRounds   = 10
)

// maxRoundsBehind returns how far a header may be behind the last complete round and still be acknowledged.
func (o *Orderer) maxRoundsBehind() uint64 { return max(o.depth, recentRounds) }

// awaitsCertificate reports whether this replica's last header with requests is still uncertified. If so, the next
// header gets no batches, because on a slow link they would only queue up behind the earlier batches.
func (o *Orderer) awaitsCertificate() bool {
	v := o.lastNonEmptyHeader
	return v != nil && !v.isCertified() && v.Round >= o.cutoffRound() &&
		v.Round+o.maxRoundsBehind() > o.lastCompleteRound
}

// needsMoreRounds reports whether more rounds are needed, even if no request is queued.
func (o *Orderer) needsMoreRounds() bool {
	for _, r := range slices.Backward(o.rounds) {
		if r.number+recentRounds <= o.lastAnchorRound || r.number < o.cutoffRound() {
			break
		}
		if r.undeliveredCount > 0 && r.number <= o.highestSeenRound {
			return true
		}
	}
	return false
}

func (o *Orderer) isInFlight(k protocols.RequestKey) bool {
	return o.inFlightUntil[k] > o.lastAnchorRound
}

// markInFlight records that queued requests are in a header, so that this replica does not propose them again before
// the given anchor round. Another author's header might never be certified, so other authors can postpone a given
// request only once.
func (o *Orderer) markInFlight(batch []protocols.Request, until uint64, own bool) {
	for i := range batch {
		if k := batch[i].Key(); o.Pending(k) != nil && (own || o.inFlightUntil[k] == 0) {
			o.inFlightUntil[k] = until
		}
	}
}

// sendBatches broadcasts batches for the next header. It sends a partly filled batch only if its argument is true.
func (o *Orderer) sendBatches(all bool) {
	for len(o.sentBatches) < o.batchesPerHeader && (all || o.kit.Backlog() >= o.backlogAtLastScan+o.BatchMax) {
		batch := o.kit.NextBatch(o.isInFlight)
		if len(batch) == 0 || !all && len(batch) < o.BatchMax {
			o.backlogAtLastScan = o.kit.Backlog() - len(batch)
			return
		}
		o.markInFlight(batch, math.MaxUint64, true)
		o.sentBatches = append(o.sentBatches, hashedBatch{Batch{batch}, slots.KnownDigest(o.Env.Auth(), batch)})
		o.kit.Broadcast(&Batch{batch})
	}
}

// mayLeave reports whether a round with a quorum of certificates may be left before its timeout.
func (o *Orderer) mayLeave(r *round) bool {
	if r.number%2 == 1 {
		author := o.anchorOf(r.number)
		return r.certifiedAuthors.Has(author) || o.skipper.Skips(author)
	}
	return r.anchorLinkCount >= o.linksToCommit || r.certifiedCount-r.anchorLinkCount >= o.Quorum
}

// lingerIfNeeded reports whether to stay in round r briefly, until a header with requests is certified. It starts or
// stops the linger timer accordingly. Without this wait, empty headers would complete the round first, because they are
// certified sooner.
func (o *Orderer) lingerIfNeeded(r *round) bool {
	if o.lingeringRound != o.lastCompleteRound {
		o.lingerTimer.Stop()
	}
	if r == nil || r.undeliveredCount == 0 || o.lingerExpiredRound == r.number ||
		!slices.ContainsFunc(r.vertices, o.shouldLingerFor) {
		o.lingerTimer.Stop()
		return false
	}
	o.lingeringRound = r.number
	o.lingerTimer.Start(o.Options.Duration("linger"))
	return true
}

// shouldLingerFor reports whether v is an uncertified header that contains requests and is worth waiting for. It
// returns false if an earlier header of the same author has outlasted the linger timer and is still uncertified. A
// correct author creates no further header with requests until the earlier header is certified or too old to be
// acknowledged (see awaitsCertificate).
func (o *Orderer) shouldLingerFor(v *vertex) bool {
	if v == nil || len(v.Batches) == 0 || v.isCertified() {
		return false
	}
	r := o.lookupRound(o.overdueRounds[v.Author])
	return r == nil || r.certifiedAuthors.Has(v.Author) || r.number < o.cutoffRound() ||
		r.number+o.maxRoundsBehind() <= o.lastCompleteRound
}

// stopLingering handles the expiry of the linger timer.
func (o *Orderer) stopLingering() {
	o.lingerExpiredRound = o.lingeringRound
	if r := o.lookupRound(o.lingerExpiredRound); r != nil {
		for _, v := range r.vertices {
			if o.shouldLingerFor(v) {
				o.overdueRounds[v.Author] = r.number
			}
		}
	}
}

// weakLinks returns the weak links for a new header whose parents are the certified headers of the given round. The
// links point to older headers that contain requests and are not reachable from the parents.
func (o *Orderer) weakLinks(before *round) (late []Link) {
	reached := before.certifiedAuthors
	for number := before.number - 1; number >= o.cutoffRound() &&
		number+2*o.maxRoundsBehind() > before.number; number-- {
		reached, _ = o.parentsOf(number+1, reached, false)
		r := o.lookupRound(number)
		if r == nil || r.undeliveredCount == 0 {
			continue
		}
		for _, id := range r.certifiedAuthors.All() {
			if v := r.vertices[id]; !reached.Has(id) && !r.deliveredAuthors.Has(id) && len(v.Batches) > 0 && len(late) < o.N {
				late = append(late, Link{number, id})
				reached.Add(id)
			}
		}
	}
	return late
}

// anchorTimeout returns how long to wait for an anchor. The timeout starts doubling once more than f+1 consecutive
// anchors were not delivered.
func (o *Orderer) anchorTimeout() time.Duration {
	anchors := (o.lastCompleteRound - min(o.lastCompleteRound, o.lastAnchorRound)) / 2
	return o.kit.RoundTimeout(anchors - min(anchors, uint64(o.F)+1))
}

// tryCreateHeader creates the next header if it is needed and due, and reports whether it did.
func (o *Orderer) tryCreateHeader() bool {
	if o.kit.Recovering() {
		return false
	}
	o.backlogAtLastScan = min(o.backlogAtLastScan, o.kit.Backlog())
	o.sendBatches(false)
	number, before := o.lastCompleteRound+1, o.lookupRound(o.lastCompleteRound)
	if number <= max(o.lastRound, o.noSigningThroughRound) || number < o.cutoffRound() || before == nil && number > 1 ||
		!o.kit.InWindow(false) || !o.kit.HasWork() && o.highestSeenRound < number && !o.needsMoreRounds() {
		o.anchorTimer.Stop()
		return false
	}
	if o.waitingRound != o.lastCompleteRound {
		o.anchorTimer.Stop()
	}
	stays := before != nil && o.timedOutRound != o.lastCompleteRound && !o.mayLeave(before)
	if earlier := o.lookupRound(o.lastCompleteRound - 1); stays &&
		max(o.lastRound, o.noSigningThroughRound) < o.lastCompleteRound && (o.lastCompleteRound == 1 || earlier != nil && earlier.certifiedCount >= o.Quorum) {
		// The last round reached a quorum without this replica's header. Create that header late, because the other
		// replicas may be waiting for it.
		number, before = o.lastCompleteRound, earlier
	} else if stays {
		o.waitingRound = o.lastCompleteRound
		o.anchorTimer.StartAdaptive(o.anchorTimeout)
		return false
	}
	if o.anchorTimer.Stop(); number > o.lastCompleteRound && o.lingerIfNeeded(before) {
		return false
	}
	h := &Header{Round: number, Author: o.Self}
	if before != nil {
		h.Parents, h.Late = slices.Clone(before.certifiedAuthors), o.weakLinks(before)
	}
	var batches []Batch
	if o.kit.InWindow(true) && !o.awaitsCertificate() {
		o.sendBatches(true)
		for _, s := range o.sentBatches {
			h.Batches, batches = append(h.Batches, s.digest), append(batches, s.Batch)
			o.markInFlight(s.Requests, number+o.depth+1, true)
		}
		o.sentBatches = nil
	}
	v := o.storeHeader(h, h.id(o.Env.Auth()))
	v.batches, v.acked, o.lastRound, o.highestSeenRound = batches, true, number, max(o.highestSeenRound, number)
	if len(batches) > 0 {
		o.lastNonEmptyHeader = v
	}
	o.persist(v.toMessage())
	o.kit.Broadcast(h)
	o.kit.Preverify(v.id, v.requests())
	v.acks.Add(o.Self, o.kit.Sign(TagAck, v.id))
	o.certify(v)
	return true
}

// onHeader handles HEADER. A repeated header is acknowledged again, because its author has missed the ACK.
func (o *Orderer) onHeader(from protocols.NodeID, h *Header) {
	if h.Author != from || !o.wellFormed(h) || h.Round+o.maxRoundsBehind() <= o.lastCompleteRound {
		return
	}
	o.skipper.Heard(from)
	if h.Round > o.lastCompleteRound+maxRoundsAhead {
		o.noteBehind(from)
		return
	}
	r, id := o.ensureRound(h.Round), h.id(o.Env.Auth())
	switch v := r.vertices[from]; {
	case v != nil && v.id != id:
		o.kit.Suspect(from, h.Round, "two headers in one round")
	case v != nil && v.acked:
		o.sendAck(v)
	case !r.certifiedAuthors.Has(from) && !r.ackedAuthors.Has(from) && !slices.Contains(o.unackedHeaders, v):
		v = o.storeHeader(h, id)
		o.attachBatches(v)
		o.unackedHeaders = append(o.unackedHeaders, v)
	}
}

// acknowledge sends ACK for the headers whose batches and parents have arrived.
func (o *Orderer) acknowledge() {
	o.missingParents = false
	o.unackedHeaders = slices.DeleteFunc(o.unackedHeaders, func(v *vertex) bool {
		r := o.lookupRound(v.Round)
		if r == nil || r.certifiedAuthors.Has(v.Author) || v.Round < o.cutoffRound() ||
			v.Round+o.maxRoundsBehind() <= o.lastCompleteRound || v.Round <= o.noSigningThroughRound {
			return true
		}
		if !o.hasParents(v) {
			o.missingParents, o.likelySource = true, v.Author
			return false
		}
		if o.highestSeenRound = max(o.highestSeenRound, v.Round); !v.hasAllBatches() || o.kit.Recovering() ||
			!o.kit.InWindow(len(v.Batches) > 0) {
			return false
		}
		requests := v.requests()
		if !o.Admitted(requests) {
			return true
		}
		v.acked = true
		r.ackedAuthors.Add(v.Author)
		o.markInFlight(requests, v.Round+recentRounds, false)
		o.persist(v.toMessage())
		o.kit.Preverify(v.id, requests)
		o.sendAck(v)
		return true
	})
}

func (o *Orderer) hasParents(v *vertex) bool {
	before := o.lookupRound(v.Round - 1)
	for i, b := range v.Parents {
		if b != 0 && (before == nil || i >= len(before.certifiedAuthors) || b&^before.certifiedAuthors[i] != 0) {
			return false
		}
	}
	return !slices.ContainsFunc(v.Late, func(l Link) bool {
		r := o.lookupRound(l.Round)
		return l.Round >= o.cutoffRound() && (r == nil || !r.certifiedAuthors.Has(l.Author))
	})
}

func (o *Orderer) sendAck(v *vertex) {
	o.Env.Send(v.Author, &Ack{Round: v.Round, Author: v.Author, ID: v.id, Signature: o.kit.Sign(TagAck, v.id)})
}

// onAck handles ACK.
func (o *Orderer) onAck(from protocols.NodeID, m *Ack) {
	r := o.lookupRound(m.Round)
	if r == nil {
		return
	}
	if v := r.vertices[o.Self]; v != nil && v.acked && !v.isCertified() && v.id == m.ID && !v.acks.Has(from) &&
		o.kit.Verify(TagAck, from, v.id, m.Signature) {
		v.acks.Add(from, m.Signature)
		o.certify(v)
	}
}

// certify sends CERT once a quorum has acknowledged a header of this replica.
func (o *Orderer) certify(v *vertex) {
	if v.acks.Len() < o.Quorum {
		return
	}
	c := &Cert{Header: *v.Header, Acks: v.acks.Signatures(o.Quorum)}
	v.acks = slots.Ballot{}
	o.acceptCert(c, v.id)
	o.kit.Broadcast(c)
}

// onCert handles CERT, whose signatures admission has checked.
func (o *Orderer) onCert(from protocols.NodeID, c *Cert) {
	if !o.wellFormed(&c.Header) || !o.Enough(&c.Acks) || !c.Acks.Listed() {
		return
	}
	o.acceptCert(c, c.Header.id(o.Env.Auth()))
	if c.Header.Round > o.lastCompleteRound+maxRoundsAhead {
		o.noteBehind(from)
	}
}

// acceptCert adds a verified certificate to the DAG, and logs it if it is new.
func (o *Orderer) acceptCert(c *Cert, id protocols.Digest) *vertex {
	if v := o.ensureRound(c.Header.Round).vertices[c.Header.Author]; v == nil || !v.isCertified() {
		o.kit.PersistLazily(&Promise{Certified: []Vertex{{Cert: *c}}})
	}
	return o.addCertificate(c, id)
}
