// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// fetch asks all replicas for batches.
func (x *Replica) fetch() {
	if d := x.missing(); len(d) > 0 {
		x.multicast(x.cfg.Replicas, &Fetch{Digests: d})
	}
}

// fetchedBytes bounds the operations in one answer to FETCH.
const fetchedBytes = 4 << 20

// onFetch handles FETCH.
func (x *Replica) onFetch(from protocols.NodeID, m *Fetch) {
	out, size := &Fetched{}, 0
	for _, d := range m.Digests {
		batch := x.requests(d)
		if c := x.change; c != nil && batch == nil {
			batch = c.offered[d]
		}
		b := Batch{Requests: batch}
		if batch != nil && size < fetchedBytes && len(out.Batches) < MaxBatch && x.budget.Allow(from, budget.Of(TagFetched, d), b.Msgsize()) {
			out.Batches = append(out.Batches, b)
			for i := range batch {
				size += len(batch[i].Op)
			}
		}
	}
	if len(out.Batches) > 0 {
		x.send(from, out)
	}
}

// onFetched handles FETCHED: a batch is right if its digest is wanted.
func (x *Replica) onFetched(m *Fetched) {
	auth := x.env.Auth()
	news := false
	for i := range m.Batches {
		d, ok := received(auth, m.Batches[i].Requests)
		if !ok || x.have(d) {
			continue
		}
		if seq := x.wanted(d); seq > 0 {
			x.keep(d, m.Batches[i].Requests, seq)
			news = true
		}
	}
	if news {
		x.news++
		x.tryAdopt()
		x.proceed()
		x.regain(false)
	}
}

// wanted returns the last slot that needs a batch, 0 if none does.
func (x *Replica) wanted(d protocols.Digest) uint64 {
	if c := x.change; c != nil && c.choice != nil && x.phase == changing {
		for i := len(c.choice.batches) - 1; i >= 0; i-- {
			if c.choice.batches[i] == d {
				return c.choice.base.Seq + uint64(i) + 1
			}
		}
	}
	for i := len(x.log) - 1; i >= 0; i-- {
		if s := x.log[i]; s.entry != nil && s.entry.Digest == d || s.proposed && s.digest == d {
			return s.seq
		}
	}
	return 0
}
