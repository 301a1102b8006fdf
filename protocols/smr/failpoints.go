// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// Failpoints of replicas and clients.
var (
	pointRelayNow = protocols.Point{
		Name: "smr/relay-now", Doc: "a retransmission is relayed to the primary at once",
	}
	pointSnapshotEarly = protocols.Point{
		Name: "smr/snapshot-early", Doc: "the state at a checkpoint is made durable although no snapshot is due",
	}
	pointDropSignatureResults = protocols.Point{
		Name: "smr/forget-checks",
		Doc:  "the signature verification results of a batch are dropped and recomputed at execution",
	}
	pointSkipCachedReply = protocols.Point{
		Name: "smr/forget-reply", Doc: "a retransmission of an executed request gets no reply, so the client retries",
	}
	pointIgnoreFetchState   = protocols.Point{Name: "smr/serve-later", Doc: "a replica ignores a state transfer request"}
	pointSendOnlyFirstChunk = protocols.Point{
		Name: "smr/serve-less", Doc: "a replica sends only the first of the requested state chunks",
	}
	pointForceFullSnapshot = protocols.Point{
		Name: "smr/whole-state", Doc: "a replica that lacks only recent batches receives a full snapshot",
	}
	pointSwitchSource = protocols.Point{
		Name: "smr/next-holder",
		Doc:  "a state transfer abandons its source after the first chunk and restarts with another replica",
	}
	pointRetransmitEarly = protocols.Point{
		Name: "smr/impatient-client", Doc: "a client retransmits after a quarter of its timeout",
	}
)

// Points lists the failpoints of Replica and Client, for the entries of the protocols that use them.
func Points() []protocols.Point {
	return []protocols.Point{
		pointRelayNow, pointSnapshotEarly, pointDropSignatureResults, pointSkipCachedReply,
		pointIgnoreFetchState, pointSendOnlyFirstChunk, pointForceFullSnapshot, pointSwitchSource, pointRetransmitEarly,
	}
}
