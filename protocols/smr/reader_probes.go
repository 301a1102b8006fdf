// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"math"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// probeOffset is FetchBlock.From in a probe. It is beyond the end of any block, so a replica answers with the
	// certificate alone, and starts no stream.
	probeOffset = math.MaxUint32
	// pollsPerProbe is the shortest interval between probes, in multiples of Reader.Every.
	pollsPerProbe = 4
	// maxProbeBackoff is the number of times that this interval may double.
	maxProbeBackoff = 5
)

// readerProbes detects a source that is slower than the ledger, however regularly it delivers.
//
// The reader asks the other replicas in turn for a certificate that is as far ahead as the reader has advanced since
// the previous probe. Such a certificate proves a lag of more than one interval, and the reader subscribes to its
// sender. If the reader's own link or CPU is the bottleneck, a second stream only adds load. The interval therefore
// doubles while the lag persists.
type readerProbes struct {
	target      protocols.NodeID // of the last probe
	sentAt      protocols.Time
	position    uint64 // the reader's, at sentAt
	outstanding []bool // by replica
	backoff     int
	foundLag    bool // since sentAt

	// If switchPending is set, the reader turns to the replica ahead after the block that it is fetching.
	switchPending bool
	ahead         protocols.NodeID
}

// probeIfSlow sends a probe if one is due while blocks are arriving.
func (r *Reader) probeIfSlow() {
	p := &r.probes
	if r.env.Now().Sub(p.sentAt) < pollsPerProbe*r.Every<<p.backoff {
		return
	}
	if p.foundLag {
		p.backoff = min(p.backoff+1, maxProbeBackoff)
	} else {
		p.backoff = max(p.backoff-1, 0)
	}
	r.probe(r.position - p.position)
}

// probe asks the next replica whether it has a block that ends more than lead requests after the reader's position.
func (r *Reader) probe(lead uint64) {
	p, n := &r.probes, protocols.NodeID(r.Config.N)
	p.sentAt, p.position, p.foundLag = r.env.Now(), r.position, false
	if p.target = (p.target + 1) % n; p.target == r.source {
		p.target = (p.target + 1) % n
	}
	if p.target != r.source {
		p.outstanding[p.target] = true
		r.env.Send(p.target, &FetchBlock{After: r.position + lead, From: probeOffset})
	}
}

// onProbeReply turns to a replica that has proved to be ahead. The previous source's stream stays open, so a Byzantine
// replica gains nothing by attracting the reader; onDuplicate has the exception.
func (r *Reader) onProbeReply(from protocols.NodeID, c *Certificate) {
	p := &r.probes
	if !p.outstanding[from] {
		return
	}
	p.outstanding[from] = false
	if c.Applied <= r.position || r.catchUp.active || from == r.source {
		return
	}
	if err := r.verify(c); err != nil {
		r.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Index: c.Applied, Note: err.Error()})
		return
	}
	p.foundLag = true
	if len(r.requests) > 0 || r.search.missCount > 0 {
		p.switchPending, p.ahead = true, from
		return
	}
	r.startSearch(from)
	r.gracePolls, r.acknowledges = pollsPerProbe-1, true
}
