// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"

	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// closedStream is a position that no ledger reaches. Subscribing to it closes a stream.
	closedStream       = 1 << 62
	requestsPerClosing = blocksPushedPerFetch / 4
)

func hasBundle(requests []protocols.Request) bool {
	return slices.ContainsFunc(requests, func(r protocols.Request) bool { return wrapper.BundleSize(r.Op) > 0 })
}

// onDuplicate closes a stream that delivers bundles after the source has, unless it is the preferred replica's. A stream
// expires only after blocksPushedPerFetch requests, which as bundles would occupy a thin link for minutes. The duplicate
// is not verified, so it affects only its sender's stream.
//
// A Byzantine source could be first until the other stream is closed, and then fall behind until the next probe. No
// stream is therefore closed while probes are backed off, and at most one in requestsPerClosing.
func (r *Reader) onDuplicate(from protocols.NodeID, m *Block) {
	switch {
	case from == r.source || from == r.Beside || !hasBundle(m.Requests):
	case r.subscribedAt[from] == closedStream || r.subscribedAt[r.source] == closedStream:
	case r.probes.foundLag || r.probes.backoff > 1 || r.search.missCount > 0 || r.position < r.nextClosing:
	default:
		r.subscribedAt[from], r.nextClosing = closedStream, r.position+requestsPerClosing
		r.env.Send(from, &FetchBlock{After: closedStream})
	}
}
