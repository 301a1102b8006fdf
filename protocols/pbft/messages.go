// SPDX-License-Identifier: Apache-2.0

package pbft

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple PrePrepare
//msgp:tuple Prepare
//msgp:tuple Commit
//msgp:tuple Checkpoint
//msgp:tuple CheckpointEntry
//msgp:tuple Entry
//msgp:tuple ViewChange
//msgp:tuple ViewChangeAck
//msgp:tuple ViewChangeRef
//msgp:tuple Chosen
//msgp:tuple NewView
//msgp:tuple Status
//msgp:tuple FetchBatch
//msgp:tuple Batch
//msgp:tuple FetchViewChange
//msgp:tuple ViewChangeCopy
//msgp:tuple QueryStable
//msgp:tuple ReplyStable
//msgp:tuple PreparedRecord
//msgp:tuple CommittedRecord
//msgp:tuple BodyRecord
//msgp:tuple CheckpointRecord
//msgp:tuple StableRecord
//msgp:tuple LearnerRecord
//msgp:tuple LifeRecord
//msgp:tuple Summary
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import "github.com/edgebft/edgebft/protocols"

// Wire tags of PBFT's messages and log records.
const (
	TagPrePrepare      protocols.Tag = 0x0201
	TagPrepare         protocols.Tag = 0x0202
	TagCommit          protocols.Tag = 0x0203
	TagCheckpoint      protocols.Tag = 0x0204
	TagViewChange      protocols.Tag = 0x0205
	TagViewChangeAck   protocols.Tag = 0x0206
	TagNewView         protocols.Tag = 0x0207
	TagStatus          protocols.Tag = 0x0208
	TagFetchBatch      protocols.Tag = 0x0209
	TagBatch           protocols.Tag = 0x020a
	TagFetchViewChange protocols.Tag = 0x020b
	TagViewChangeCopy  protocols.Tag = 0x020c
	TagQueryStable     protocols.Tag = 0x020d
	TagReplyStable     protocols.Tag = 0x020e
	TagPrepared        protocols.Tag = 0x0211
	TagCommitted       protocols.Tag = 0x0212
	TagLearner         protocols.Tag = 0x0213
	TagSummary         protocols.Tag = 0x0214
	TagBody            protocols.Tag = 0x0215
	TagCheckpointed    protocols.Tag = 0x0216
	TagStable          protocols.Tag = 0x0217
	TagLife            protocols.Tag = 0x0218
)

// MaxBatch is the maximum number of requests per batch, and MaxWindow the maximum log size in slots.
const (
	MaxBatch  = 4096
	MaxWindow = 4096
)

// Limits on the set Q: its entries per VIEW-CHANGE, and the range of its capacity per slot (see qCapacity).
const (
	maxQEntries = 32768
	minQPerSlot = 8
	maxQPerSlot = 64
)

// qCapacity returns the maximum number of digests that Q keeps per slot, for a window of the given size.
func qCapacity(window int) int { return min(max(maxQEntries/window, minQPerSlot), maxQPerSlot) }

// PrePrepare (PRE-PREPARE) is the primary's proposal for a slot. Digest covers the
// batch, client authenticators included.
type PrePrepare struct {
	View, Seq uint64
	Digest    protocols.Digest
	Requests  []protocols.Request `msg:",limit=4096"`
}

// Brings implements protocols.Bringer.
func (m *PrePrepare) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return protocols.AppendKeys(dst, m.Requests)
}

// Prepare (PREPARE) is a backup's vote for the primary's proposal.
type Prepare struct {
	View, Seq uint64
	Digest    protocols.Digest
}

// Commit (COMMIT) announces that the sender has prepared the proposal.
type Commit struct {
	View, Seq uint64
	Digest    protocols.Digest
}

// Checkpoint (CHECKPOINT) is the sender's state digest after slot Seq.
type Checkpoint struct {
	Seq    uint64
	Digest protocols.Digest
}

// CheckpointEntry is one checkpoint in a VIEW-CHANGE.
type CheckpointEntry struct {
	Seq    uint64
	Digest protocols.Digest
}

// Entry is (n, d, v) of the sets P and Q of a VIEW-CHANGE.
type Entry struct {
	Seq    uint64
	Digest protocols.Digest
	View   uint64
}

// ViewChange (VIEW-CHANGE) announces that the sender is moving to View (TOCS 2002, section 4.5).
//
//   - Life is the incarnation in which the sender last lost its disk, or 0. The sender has no record of the messages of
//     earlier incarnations.
//   - Stable is its last stable checkpoint h, and Checkpoints (set C) lists its checkpoints from h on.
//   - Prepared (set P) holds, per slot, the batch that prepared in the highest view.
//   - PrePrepared (set Q) holds, per slot and digest, the highest view in which the digest was pre-prepared.
//
// All lists are sorted by slot, and PrePrepared by digest within a slot.
type ViewChange struct {
	View        uint64
	Replica     protocols.NodeID
	Life        uint32
	Stable      uint64
	Checkpoints []CheckpointEntry `msg:",limit=4097"`
	Prepared    []Entry           `msg:",limit=4096"`
	PrePrepared []Entry           `msg:",limit=32768"`
}

// ViewChangeAck (VIEW-CHANGE-ACK) confirms to the primary of View that the sender has received a VIEW-CHANGE with this
// digest from Replica.
type ViewChangeAck struct {
	View    uint64
	Replica protocols.NodeID
	Digest  protocols.Digest
}

// ViewChangeRef identifies a VIEW-CHANGE by its sender, the sender's incarnation and its digest.
type ViewChangeRef struct {
	Replica protocols.NodeID
	Life    uint32
	Digest  protocols.Digest
}

// Chosen is a slot's batch in the new view; the zero digest is the null request.
type Chosen struct {
	Seq    uint64
	Digest protocols.Digest
}

// NewView (NEW-VIEW) starts View. It lists the VIEW-CHANGEs that justify it (set V) and the result of the decision
// procedure (set X): the starting checkpoint and a digest for each slot after it.
type NewView struct {
	View         uint64
	ViewChanges  []ViewChangeRef `msg:",limit=16384"`
	Stable       uint64
	StableDigest protocols.Digest
	Chosen       []Chosen `msg:",limit=4096"`
}

// Status (STATUS) reports the sender's position, so that other replicas can retransmit the messages that it is missing.
// If the sender is active, NewView is the digest of the NEW-VIEW that it accepted. Life is as in [ViewChange]. Since is
// the lowest view in which the sender may have voted since its disk loss, or 0 until it has rejoined.
type Status struct {
	View              uint64
	Life              uint32
	Since             uint64
	Active            bool
	NewView           protocols.Digest
	Stable, Delivered uint64
}

// FetchBatch (FETCH) requests the batch with this digest.
type FetchBatch struct {
	Digest protocols.Digest
}

// Batch (BATCH) answers a [FetchBatch]. The receiver verifies it against the requested digest.
type Batch struct {
	Requests []protocols.Request `msg:",limit=4096"`
}

// FetchViewChange asks for a VIEW-CHANGE that a NEW-VIEW refers to.
type FetchViewChange struct {
	View    uint64
	Replica protocols.NodeID
	Digest  protocols.Digest
}

// ViewChangeCopy answers a [FetchViewChange]. The sender vouches that it received this VIEW-CHANGE.
type ViewChangeCopy struct {
	ViewChange ViewChange
}

// QueryStable (QUERY-STABLE) requests the receiver's last executed slot. Its sender began incarnation Life with an
// empty disk. A replica that answers ignores the sender's earlier incarnations from then on.
type QueryStable struct {
	Life uint32
}

// ReplyStable (REPLY-STABLE) answers a [QueryStable]. Reached is the highest slot that the sender has executed.
type ReplyStable struct {
	Life    uint32
	Reached uint64
}

// PreparedRecord logs that a slot prepared.
type PreparedRecord struct {
	View, Seq uint64
	Digest    protocols.Digest
}

// CommittedRecord logs, lazily, that a slot was decided.
type CommittedRecord struct {
	View, Seq uint64
	Digest    protocols.Digest
}

// BodyRecord logs a fetched batch before a vote or a decision depends on it.
type BodyRecord struct {
	Seq      uint64
	Requests []protocols.Request `msg:",limit=4096"`
}

// CheckpointRecord is logged before CHECKPOINT is sent. It forces the lazily logged decisions up to that slot to disk.
type CheckpointRecord struct {
	Seq    uint64
	Digest protocols.Digest
}

// StableRecord logs that a checkpoint became stable. If no snapshot of that state exists, recovery rebuilds it from the
// preceding records.
type StableRecord struct {
	Seq    uint64
	Digest protocols.Digest
}

// LearnerRecord logs that this replica began incarnation Life with an empty disk and may not vote in slots up to Above.
// Known is false until Above has been determined. Done means that the replica votes again, starting in View.
type LearnerRecord struct {
	Life  uint32
	Known bool
	Above uint64
	Done  bool
	View  uint64
}

// LifeRecord logs that another replica began incarnation Life with an empty disk.
type LifeRecord struct {
	Replica protocols.NodeID
	Life    uint32
}

// Summary replaces the log at a stable checkpoint.
type Summary struct {
	View         uint64
	Active       bool
	VoteView     uint64
	Stable       uint64
	StableDigest protocols.Digest
	Prepared     []Entry      `msg:",limit=4096"`
	PrePrepared  []Entry      `msg:",limit=32768"`
	Bodies       []Batch      `msg:",limit=32768"`
	Committed    []Entry      `msg:",limit=4096"`
	ViewChange   []ViewChange `msg:",limit=1"`
	NewView      []NewView    `msg:",limit=1"`
	// Learner describes this replica's last disk loss. Its field Life is 0 if the disk was never lost.
	Learner LearnerRecord
	// Lives holds, per replica, the latest incarnation known to have begun with an empty disk.
	Lives []uint32 `msg:",limit=16384"`
}

// Tag implements protocols.Message.
func (*PrePrepare) Tag() protocols.Tag { return TagPrePrepare }

// Tag implements protocols.Message.
func (*Prepare) Tag() protocols.Tag { return TagPrepare }

// Tag implements protocols.Message.
func (*Commit) Tag() protocols.Tag { return TagCommit }

// Tag implements protocols.Message.
func (*Checkpoint) Tag() protocols.Tag { return TagCheckpoint }

// Tag implements protocols.Message.
func (*ViewChange) Tag() protocols.Tag { return TagViewChange }

// Tag implements protocols.Message.
func (*ViewChangeAck) Tag() protocols.Tag { return TagViewChangeAck }

// Tag implements protocols.Message.
func (*NewView) Tag() protocols.Tag { return TagNewView }

// Tag implements protocols.Message.
func (*Status) Tag() protocols.Tag { return TagStatus }

// Tag implements protocols.Message.
func (*FetchBatch) Tag() protocols.Tag { return TagFetchBatch }

// Tag implements protocols.Message.
func (*Batch) Tag() protocols.Tag { return TagBatch }

// Tag implements protocols.Message.
func (*FetchViewChange) Tag() protocols.Tag { return TagFetchViewChange }

// Tag implements protocols.Message.
func (*ViewChangeCopy) Tag() protocols.Tag { return TagViewChangeCopy }

// Tag implements protocols.Message.
func (*QueryStable) Tag() protocols.Tag { return TagQueryStable }

// Tag implements protocols.Message.
func (*ReplyStable) Tag() protocols.Tag { return TagReplyStable }

// Tag implements protocols.Message.
func (*PreparedRecord) Tag() protocols.Tag { return TagPrepared }

// Tag implements protocols.Message.
func (*CommittedRecord) Tag() protocols.Tag { return TagCommitted }

// Tag implements protocols.Message.
func (*BodyRecord) Tag() protocols.Tag { return TagBody }

// Tag implements protocols.Message.
func (*CheckpointRecord) Tag() protocols.Tag { return TagCheckpointed }

// Tag implements protocols.Message.
func (*StableRecord) Tag() protocols.Tag { return TagStable }

// Tag implements protocols.Message.
func (*LearnerRecord) Tag() protocols.Tag { return TagLearner }

// Tag implements protocols.Message.
func (*LifeRecord) Tag() protocols.Tag { return TagLife }

// Tag implements protocols.Message.
func (*Summary) Tag() protocols.Tag { return TagSummary }
