// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

// Failpoints of the orderer.
var (
	pointFlushEarly = protocols.Point{
		Name: "pbft/flush-early",
		Doc:  "a batch does not wait to fill",
	}
	pointSplitBatch = protocols.Point{
		Name: "pbft/split-batch",
		Doc:  "a batch is filled to only half its capacity",
	}
	pointNarrowPipeline = protocols.Point{
		Name: "pbft/narrow-pipeline",
		Doc:  "the primary waits until nothing is in flight before it proposes",
	}
	pointSmallWindow = protocols.Point{
		Name: "pbft/small-window",
		Doc:  "the primary proposes at most one checkpoint interval beyond the stable checkpoint",
	}
	pointLateCheckpoint = protocols.Point{
		Name: "pbft/late-checkpoint",
		Doc:  "CHECKPOINT is sent a resend period later",
	}
	pointResendEarly = protocols.Point{
		Name: "pbft/resend-early",
		Doc:  "the resend period of a replica without progress is an eighth as long",
	}
	pointStatusDespiteProgress = protocols.Point{
		Name: "pbft/ask-anyway",
		Doc:  "a replica requests missing data although it made progress",
	}
	pointSuspectEarly = protocols.Point{
		Name: "pbft/suspect-early",
		Doc:  "a primary without progress is suspected after half the timeout, if the previous view made progress",
	}
	pointRefetchBody = protocols.Point{
		Name: "pbft/refetch-body",
		Doc:  "a replica fetches the batch chosen by a NEW-VIEW although it already has it",
	}
	pointCompactAtViewChange = protocols.Point{
		Name: "pbft/compact-views",
		Doc:  "the log is compacted at a view change, taking a snapshot if necessary",
	}
	pointLateNewView = protocols.Point{
		Name: "pbft/late-new-view",
		Doc:  "a new primary waits for another VIEW-CHANGE or ACK before it sends NEW-VIEW",
	}
)

// Points returns the orderer's failpoints, for the registry entries of protocols that embed an [Orderer].
func Points() []protocols.Point {
	return []protocols.Point{
		pointFlushEarly, pointSplitBatch, pointNarrowPipeline, pointSmallWindow, pointLateCheckpoint, pointResendEarly,
		pointStatusDespiteProgress, pointSuspectEarly, pointRefetchBody, pointCompactAtViewChange, pointLateNewView,
	}
}
