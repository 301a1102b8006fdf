// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"sort"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// recentBusy is by how much more is kept while somebody fetches a state, and recentKept how long that lasts after the last piece: reading a GB takes a while.
const (
	recentBusy = 8
	recentKept = time.Minute
)

// leastRecent is how many bytes are kept in any case: those who fetch a state need what came meanwhile.
const leastRecent = 1 << 20

// recent keeps the batches that a replica executed last, as many as its state is large: a smaller state is sent whole.
type recent struct {
	limit int    // bytes, however large the state is; 0 keeps nothing
	most  int    // bytes in usual times
	base  uint64 // the slot before the first batch
	list  []recentBatch
	head  int // those before it are gone
	bytes int
}

// recentBatch has the requests of the slots after the batch before it, up to its own: usually one slot.
type recentBatch struct {
	slot     uint64
	requests []protocols.Request
	bytes    int
	// digest is that of the checkpoint there, if one was taken.
	digest protocols.Digest
}

// overhead is what a request takes in memory besides its operation and authenticator, about.
const overhead = 160

// begin forgets all batches: the state was replaced by that at a slot.
func (x *recent) begin(slot uint64) { *x = recent{limit: x.limit, most: x.most, base: slot} }

// fit goes by the size of the present state.
func (x *recent) fit(s *State) {
	if s != nil {
		x.most = min(x.limit, max(leastRecent, int(s.Size())))
	}
}

func (x *recent) add(slot uint64, requests []protocols.Request) {
	b := recentBatch{slot: slot, requests: requests, bytes: overhead}
	for i := range requests {
		b.bytes += len(requests[i].Op) + len(requests[i].Auth) + overhead
	}
	x.list, x.bytes = append(x.list, b), x.bytes+b.bytes
}

// mark notes the digest of the state after the last batch.
func (x *recent) mark(slot uint64, digest protocols.Digest) {
	if n := len(x.list); n > x.head && x.list[n-1].slot == slot {
		x.list[n-1].digest = digest
	}
}

// trim drops the oldest batches beyond so many bytes.
func (x *recent) trim(most int) {
	for x.bytes > most {
		b := &x.list[x.head]
		x.base, x.bytes = b.slot, x.bytes-b.bytes
		*b = recentBatch{}
		x.head++
	}
	if 2*x.head >= len(x.list) && x.head > 0 {
		n := copy(x.list, x.list[x.head:])
		clear(x.list[n:])
		x.list, x.head = x.list[:n], 0
	}
}

// between returns the batches after a slot up to another one; ok is false if some are not here, or not apart.
func (x *recent) between(after, to uint64) (list []recentBatch, ok bool) {
	live := x.list[x.head:]
	find := func(slot uint64) int { // the index behind its batch, -1 if none ends there
		if slot == x.base {
			return 0
		}
		i := sort.Search(len(live), func(i int) bool { return live[i].slot >= slot })
		if i == len(live) || live[i].slot != slot {
			return -1
		}
		return i + 1
	}
	i, j := find(after), find(to)
	if x.limit == 0 || i < 0 || j < i {
		return nil, false
	}
	return live[i:j], true
}

// covers reports whether a replica with the state at a slot can go on from there with the batches.
func (x *recent) covers(slot uint64) bool {
	_, ok := x.between(slot, slot)
	return ok
}

// remember keeps requests that were executed, up to a slot.
func (x *Replica) remember(slot uint64, requests []protocols.Request) {
	if x.recent.limit == 0 {
		return
	}
	x.recent.add(slot, requests)
	if most := x.recent.most; x.recent.bytes > most {
		if x.env.Now().Sub(x.transfer.askedAt) < recentKept {
			most *= recentBusy
		}
		x.recent.trim(most)
	}
}
