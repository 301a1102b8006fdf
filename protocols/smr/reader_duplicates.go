// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"

	"github.com/edgebft/edgebft/internal/app/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// closedStream is a position that no ledger reaches. Subscribing to it closes a stream.
const closedStream = 1 << 62

func hasBundle(requests []protocols.Request) bool {
	return slices.ContainsFunc(requests, func(r protocols.Request) bool { return wrapper.BundleSize(r.Op) > 0 })
}

// onDuplicate closes one of two streams that carry the same bundles, but never the preferred replica's. A stream expires
// only after blocksPushedPerFetch requests, which as bundles would occupy a thin link for minutes.
//
// A Byzantine replica could be prompt until the other stream is closed, and then fall behind. Streams therefore stay
// open while probes find a lag or are backed off, so the next probe is at most two of the shortest intervals away.
func (r *Reader) onDuplicate(from protocols.NodeID, m *Block) {
	if from == r.source || r.probes.foundLag || r.probes.backoff > 1 || r.search.missCount > 0 || len(r.requests) > 0 ||
		!hasBundle(m.Requests) {
		return
	}
	if from == r.Beside {
		if m.Certificate.Applied < r.position { // it is behind the source
			return
		}
		from, r.source = r.source, r.Beside
	}
	if r.subscribedAt[from] != closedStream && r.subscribedAt[r.source] != closedStream {
		r.subscribedAt[from] = closedStream
		r.env.Send(from, &FetchBlock{After: closedStream})
	}
}
