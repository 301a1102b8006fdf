// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// maxFetchPeers limits the replicas that receive the same FETCH. The first attempt goes to a single replica, because
// each recipient replies with a full copy.
const maxFetchPeers = 3

// fetchBatch requests the batch with digest d from a few random replicas, preferring those that sent COMMIT for it.
func (o *Orderer) fetchBatch(s *slot, d protocols.Digest) {
	if s.fetchingBatch {
		return
	}
	s.fetchingBatch, s.fetchRounds = true, min(s.fetchRounds+1, maxFetchPeers)
	o.armResendTimer()
	holders := s.commits.Voters(d)
	if len(holders) == 0 {
		for i := range o.cfg.Replicas {
			holders = append(holders, i)
		}
	}
	r := o.env.Rand()
	for asked := 0; asked < min(int(s.fetchRounds), maxFetchPeers) && len(holders) > 0; {
		i := r.IntN(len(holders))
		if to := protocols.NodeID(holders[i]); to != o.cfg.Self {
			o.env.Send(to, &FetchBatch{Digest: d})
			asked++
		}
		holders[i] = holders[len(holders)-1]
		holders = holders[:len(holders)-1]
	}
}

// onFetchBatch handles FETCH.
func (o *Orderer) onFetchBatch(from protocols.NodeID, m *FetchBatch) {
	done := false
	o.log.each(o.lowWatermark, func(s *slot) {
		if done || m.Digest.IsZero() {
			return
		}
		batch, ok := s.body(m.Digest)
		if !ok && s.hasBody && s.digest == m.Digest {
			batch, ok = s.batch, true
		}
		if ok {
			done = true
			if o.resend.budget.Allow(from, budget.Of(TagBatch, m.Digest), batchBytes(batch)) {
				o.env.Send(from, &Batch{Requests: batch})
			}
		}
	})
}

// onBatch handles BATCH. It stores the batch only in slots that are waiting for it.
func (o *Orderer) onBatch(m *Batch) {
	// A digest that omits the authenticators does not limit their size.
	if len(m.Requests) == 0 || o.cfg.edge && !o.withinBatchLimits(m.Requests) {
		return
	}
	digestRequests(o.env.Auth(), m.Requests)
	d := o.BatchDigest(m.Requests)
	o.log.each(o.lowWatermark, func(s *slot) {
		lead, count := s.commits.Leader()
		switch {
		case s.accepted && !s.hasBody && s.digest == d:
			o.attachBody(s, m.Requests)
			o.voteForChosenSlot(s)
			o.advance(s)
		case !s.committed && lead == d && count >= o.quorum:
			// A quorum has committed this batch, and onResendTimeout has requested it.
			s.keepDecidedBody(d, m.Requests)
			o.advance(s)
		}
	})
	o.watchProgress()
}
