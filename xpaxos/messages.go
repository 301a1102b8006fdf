// SPDX-License-Identifier: Apache-2.0

package xpaxos

//go:generate go tool -modfile=../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple ReSend
//msgp:tuple Prepare
//msgp:tuple Commit
//msgp:tuple Reply
//msgp:tuple Signed
//msgp:tuple SignedReply
//msgp:tuple Suspect
//msgp:tuple Entry
//msgp:tuple Proof
//msgp:tuple ViewChange
//msgp:tuple VCFinal
//msgp:tuple Chosen
//msgp:tuple NewView
//msgp:tuple Confirm
//msgp:tuple Accusation
//msgp:tuple ForkQuery
//msgp:tuple PreCheck
//msgp:tuple Checkpoint
//msgp:tuple LazyCheckpoint
//msgp:tuple Batch
//msgp:tuple Lazy
//msgp:tuple Status
//msgp:tuple Chain
//msgp:tuple Recall
//msgp:tuple Fetch
//msgp:tuple Fetched
//msgp:tuple CommittedRecord
//msgp:tuple ViewRecord
//msgp:tuple AdoptedRecord
//msgp:tuple LostRecord
//msgp:tuple Origin
//msgp:tuple Summary
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Tags of this package.
const (
	TagReSend         protocols.Tag = 0x0601
	TagPrepare        protocols.Tag = 0x0602
	TagCommit         protocols.Tag = 0x0603
	TagReply          protocols.Tag = 0x0604
	TagSigned         protocols.Tag = 0x0605
	TagSignedReply    protocols.Tag = 0x0606
	TagSuspect        protocols.Tag = 0x0607
	TagViewChange     protocols.Tag = 0x0608
	TagVCFinal        protocols.Tag = 0x0609
	TagNewView        protocols.Tag = 0x060a
	TagPreCheck       protocols.Tag = 0x060b
	TagCheckpoint     protocols.Tag = 0x060c
	TagLazyCheckpoint protocols.Tag = 0x060d
	TagLazy           protocols.Tag = 0x060e
	TagStatus         protocols.Tag = 0x060f
	TagChain          protocols.Tag = 0x0610
	TagFetch          protocols.Tag = 0x0611
	TagFetched        protocols.Tag = 0x0612
	TagConfirm        protocols.Tag = 0x0613
	TagAccusation     protocols.Tag = 0x0614
	TagForkQuery      protocols.Tag = 0x0615
	TagRecall         protocols.Tag = 0x0616
	TagCommitted      protocols.Tag = 0x0621
	TagView           protocols.Tag = 0x0622
	TagAdopted        protocols.Tag = 0x0623
	TagLost           protocols.Tag = 0x0624
	TagSummary        protocols.Tag = 0x0625
)

// MaxBatch bounds the requests of one batch, MaxWindow the slots above a checkpoint.
const (
	MaxBatch  = 4096
	MaxWindow = 16384
)

// ReSend (RE-SEND) retransmits a request that was not answered in time. View is the client's current view.
type ReSend struct {
	View    uint64
	Request protocols.Request
}

// Brings implements protocols.Bringer.
func (m *ReSend) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return append(dst, m.Request.Key())
}

// Prepare (PREPARE, m0 where t = 1) is the primary's signed proposal of a batch for a slot.
type Prepare struct {
	View, Seq uint64
	Digest    protocols.Digest
	Primary   protocols.NodeID
	Signature []byte              `msg:",zerocopy,limit=64"`
	Requests  []protocols.Request `msg:",limit=4096"`
}

// Brings implements protocols.Bringer.
func (m *Prepare) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return protocols.AppendKeys(dst, m.Requests)
}

// Commit (COMMIT, m1 where t = 1) is a follower's signed vote for a proposal. For t = 1, Replies is the Merkle root of
// the batch's replies; otherwise it is zero.
type Commit struct {
	View, Seq       uint64
	Digest, Replies protocols.Digest
	Follower        protocols.NodeID
	Signature       []byte `msg:",zerocopy,limit=64"`
}

// Reply (REPLY) answers a client. The fields after Short are used only for t = 1. They hold the follower's COMMIT for
// the batch, and the Merkle path (Way) from this reply, leaf At of Count, to the root that the COMMIT signs.
type Reply struct {
	View, Seq, Timestamp uint64
	// Result is the application's reply, or its digest if Short.
	Result []byte `msg:",zerocopy,limit=1048576"`
	Short  bool

	Request, Batch protocols.Digest
	At, Count      uint32
	Way            []protocols.Digest `msg:",limit=12"`
	Follower       protocols.NodeID
	Signature      []byte `msg:",zerocopy,limit=64"`
}

// Signed (signed REPLY) is an active replica's signed reply to a re-sent request. It is sent to the other active
// replicas. Index is the request's position in the execution order.
type Signed struct {
	View, Index uint64
	Client      protocols.NodeID
	Timestamp   uint64
	Reply       protocols.Digest // the digest of the result
	Replica     protocols.NodeID
	Signature   []byte `msg:",zerocopy,limit=64"`
}

// SignedReply (SIGNED-REPLY) gives a client the result with the signatures of all active replicas, sorted by ID.
type SignedReply struct {
	View, Index uint64
	Client      protocols.NodeID
	Timestamp   uint64
	Result      []byte             `msg:",zerocopy,limit=1048576"`
	Replicas    []protocols.NodeID `msg:",limit=16384"`
	Signatures  [][]byte           `msg:",limit=16384"`
}

// Suspect (SUSPECT) is an active replica's signed demand to end View.
type Suspect struct {
	View      uint64
	Replica   protocols.NodeID
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Entry is CommitLog[Seq] without its batch. It holds the primary's PREPARE signature, then the COMMIT signatures of
// all followers, sorted by ID. Signers selects the keys for verification, and must match the synchronous group of View.
type Entry struct {
	View, Seq       uint64
	Digest, Replies protocols.Digest
	Signers         []protocols.NodeID `msg:",limit=16384"`
	Signatures      [][]byte           `msg:",limit=16384"`
}

// Proof (chkProof) proves that all active replicas of View had the state with this digest after slot Seq. The zero
// Proof stands for the genesis state.
type Proof struct {
	View, Seq  uint64
	Digest     protocols.Digest
	Signers    []protocols.NodeID `msg:",limit=16384"`
	Signatures [][]byte           `msg:",limit=16384"`
}

// ViewChange (VIEW-CHANGE) carries a replica's commit log to the active replicas of View.
type ViewChange struct {
	View    uint64
	Replica protocols.NodeID
	// Forgot is set if the sender lost its disk, and is still recovering (in a RECALL) or is barred from View. An earlier
	// incarnation may then have signed another VIEW-CHANGE for View. The log counts, but not towards the quorum of n-t.
	Forgot bool
	Stable Proof
	Log    []Entry `msg:",limit=65536"`
	// With fault detection, Prepares is the prepare log, which Primary signed in view Pre. Confirms are the VC-CONFIRMs
	// of that view; view 0 has none.
	Pre       uint64
	Primary   protocols.NodeID
	Prepares  []Chosen  `msg:",limit=65536"`
	Confirms  []Confirm `msg:",limit=16384"`
	Signature []byte    `msg:",limit=64"`
	// Batches holds the batches that are in Prepares but not in Log, because the sender may have the only copy. They
	// are sent only to the active replicas. The signature covers them through their digests.
	Batches []Batch `msg:",limit=65536"`
}

// VCFinal (VC-FINAL) is the set of VIEW-CHANGEs that an active replica of View has received.
type VCFinal struct {
	View      uint64
	Replica   protocols.NodeID
	Set       []ViewChange `msg:",limit=16384"`
	Signature []byte       `msg:",limit=64"`
}

// Confirm (VC-CONFIRM) is an active replica's result of fault detection: the digest of the VIEW-CHANGEs in all
// VC-FINALs of View, excluding accused senders.
type Confirm struct {
	View      uint64
	Digest    protocols.Digest
	Replica   protocols.NodeID
	Signature []byte `msg:",limit=64"`
}

// Accusation (STATE-LOSS, FORK-I, FORK-II) is a transferable proof that a replica is faulty; see Verify. Changes holds
// the accused replica's VIEW-CHANGE for View and a VIEW-CHANGE that contradicts it.
//
// For FORK-II, Changes holds only the accused replica's VIEW-CHANGE, whose prepare log belongs to an earlier view.
// Confirms and Finals prove that this earlier view started with a different log.
type Accusation struct {
	Kind     uint8
	View     uint64
	Accused  protocols.NodeID
	Seq      uint64
	Changes  []ViewChange `msg:",limit=2"`
	Confirms []Confirm    `msg:",limit=16384"`
	Finals   []VCFinal    `msg:",limit=16384"`
}

// ForkQuery (FORK-II-QUERY) asks the active replicas of an earlier view whether the prepare log in Change matches the
// initial log of that view.
type ForkQuery struct {
	View, Seq uint64
	Change    ViewChange
}

// Chosen is a slot of a NEW-VIEW or a prepare log, with the primary's PREPARE signature.
type Chosen struct {
	Seq       uint64
	Digest    protocols.Digest
	Signature []byte `msg:",zerocopy,limit=64"`
}

// NewView (NEW-VIEW) proposes in View the batches that were selected from the commit logs.
type NewView struct {
	View    uint64
	Primary protocols.NodeID
	Base    uint64
	Chosen  []Chosen `msg:",limit=65536"`
}

// PreCheck (PRECHK) announces the sender's state digest after slot Seq to the active replicas.
type PreCheck struct {
	View, Seq uint64
	Digest    protocols.Digest
}

// Checkpoint (CHKPT) is a signed state digest. It is sent once the PRECHKs of all active replicas match.
type Checkpoint struct {
	View, Seq uint64
	Digest    protocols.Digest
	Replica   protocols.NodeID
	Signature []byte `msg:",zerocopy,limit=64"`
}

// LazyCheckpoint (LAZYCHK) carries the proof of a stable checkpoint.
type LazyCheckpoint struct {
	Proof Proof
}

// Batch is a batch of requests.
type Batch struct {
	Requests []protocols.Request `msg:",limit=4096"`
}

// Lazy carries commit log entries, and their batches in the same order, to a passive or lagging replica.
type Lazy struct {
	Entries []Entry `msg:",limit=4096"`
	Batches []Batch `msg:",limit=4096"`
}

// Status (STATUS) reports the sender's progress, so that other replicas can retransmit the messages that it lacks.
type Status struct {
	View                        uint64
	Stable, Committed, Prepared uint64
	// Forgot is set if the sender lost its disk. Changes then lists the replicas whose RECALL is missing.
	Forgot bool
	// During a view change, Changes lists the replicas whose VIEW-CHANGE is missing, and Finals the replicas whose
	// VC-FINAL or VC-CONFIRM is missing. NewView is set if NEW-VIEW is missing.
	Changes, Finals []protocols.NodeID `msg:",limit=16384"`
	NewView         bool
}

// Chain lets the receiver catch up to the sender's view. It holds an optional checkpoint proof, to whose view the
// receiver may skip, and one SUSPECT for each view from there on.
type Chain struct {
	Proof    Proof
	Suspects []Suspect `msg:",limit=65536"`
}

// Recall (RECALL) carries the sender's logs to a replica that lost its disk. Change is the VIEW-CHANGE with which the
// sender would leave its current view. It is unsigned and does not bind the sender.
type Recall struct {
	Change ViewChange
	// Last is the highest view that any incarnation of the sender may have entered.
	Last uint64
}

// Fetch requests batches by their digests.
type Fetch struct {
	Digests []protocols.Digest `msg:",limit=65536"`
}

// Fetched answers Fetch.
type Fetched struct {
	Batches []Batch `msg:",limit=4096"`
}

// CommittedRecord logs a commit log entry, with its batch unless an earlier record has the batch.
type CommittedRecord struct {
	Entry   Entry
	Batches []Batch `msg:",limit=1"`
}

// ViewRecord logs that the replica has entered a view. It holds either the SUSPECTs that led to the view and the
// VIEW-CHANGE about to be sent, or a checkpoint proof of the view. Later records for the same view hold the replica's
// VC-FINAL, or its VC-CONFIRM and the view's Origin.
type ViewRecord struct {
	View     uint64
	Proof    Proof
	Suspects []Suspect    `msg:",limit=65536"`
	Change   []ViewChange `msg:",limit=1"`
	Final    []VCFinal    `msg:",limit=1"`
	Confirm  []Confirm    `msg:",limit=1"`
	Origin   []Origin     `msg:",limit=1"`
}

// AdoptedRecord logs an adopted NEW-VIEW with its batches and the stable checkpoint. Only old releases set Snapshot, to
// a state that they had fetched from another replica.
type AdoptedRecord struct {
	NewView  NewView
	Stable   Proof
	Batches  []Batch `msg:",limit=65536"`
	Snapshot []byte  `msg:",zerocopy,limit=2147483648"`
	// Confirms holds all VC-CONFIRMs if fault detection is on. The rest of the Origin is in an earlier record.
	Confirms []Confirm `msg:",limit=16384"`
}

// Origin is the evidence for the initial log of a view: the VC-FINALs of all active replicas and, once the view has
// started, their VC-CONFIRMs. End is the last slot of the initial log.
type Origin struct {
	View, End uint64
	Finals    []VCFinal `msg:",limit=16384"`
	Confirms  []Confirm `msg:",limit=16384"`
}

// LostRecord logs the progress of recovery from disk loss. If Known is set, Barred is the last view in which the
// replica must not be active. Until Whole is set, the commit log may be incomplete and the replica is active in no
// view.
type LostRecord struct {
	Known  bool
	Barred uint64
	Whole  bool
}

// Summary replaces all earlier records when the durable log is compacted.
type Summary struct {
	View     uint64
	Stable   Proof
	Snapshot []byte    `msg:",zerocopy,limit=2147483648"` // the state at Stable
	Chain    []Suspect `msg:",limit=65536"`
	// Log is the commit log above Stable, and Prepared is the prepare log of view Pre; both include their batches. If
	// Pre equals View, the view has started, and Resumed is the last slot of its initial log.
	Pre      uint64
	Log      []CommittedRecord `msg:",limit=65536"`
	Prepared []Prepare         `msg:",limit=65536"`
	Change   []ViewChange      `msg:",limit=1"`
	Final    []VCFinal         `msg:",limit=1"`
	Confirm  []Confirm         `msg:",limit=1"`
	NewView  []NewView         `msg:",limit=1"`
	Lost     []LostRecord      `msg:",limit=1"`
	Resumed  uint64
	Origins  []Origin `msg:",limit=64"`

	smr.Attachment `msg:"-"` // holds the snapshot if it is large
}

// Tag implements protocols.Message.
func (*ReSend) Tag() protocols.Tag { return TagReSend }

// Tag implements protocols.Message.
func (*Prepare) Tag() protocols.Tag { return TagPrepare }

// Tag implements protocols.Message.
func (*Commit) Tag() protocols.Tag { return TagCommit }

// Tag implements protocols.Message.
func (*Reply) Tag() protocols.Tag { return TagReply }

// Tag implements protocols.Message.
func (*Signed) Tag() protocols.Tag { return TagSigned }

// Tag implements protocols.Message.
func (*SignedReply) Tag() protocols.Tag { return TagSignedReply }

// Tag implements protocols.Message.
func (*Suspect) Tag() protocols.Tag { return TagSuspect }

// Tag implements protocols.Message.
func (*ViewChange) Tag() protocols.Tag { return TagViewChange }

// Tag implements protocols.Message.
func (*VCFinal) Tag() protocols.Tag { return TagVCFinal }

// Tag implements protocols.Message.
func (*NewView) Tag() protocols.Tag { return TagNewView }

// Tag implements protocols.Message.
func (*Confirm) Tag() protocols.Tag { return TagConfirm }

// Tag implements protocols.Message.
func (*Accusation) Tag() protocols.Tag { return TagAccusation }

// Tag implements protocols.Message.
func (*ForkQuery) Tag() protocols.Tag { return TagForkQuery }

// Tag implements protocols.Message.
func (*PreCheck) Tag() protocols.Tag { return TagPreCheck }

// Tag implements protocols.Message.
func (*Checkpoint) Tag() protocols.Tag { return TagCheckpoint }

// Tag implements protocols.Message.
func (*LazyCheckpoint) Tag() protocols.Tag { return TagLazyCheckpoint }

// Tag implements protocols.Message.
func (*Lazy) Tag() protocols.Tag { return TagLazy }

// Tag implements protocols.Message.
func (*Status) Tag() protocols.Tag { return TagStatus }

// Tag implements protocols.Message.
func (*Chain) Tag() protocols.Tag { return TagChain }

// Tag implements protocols.Message.
func (*Recall) Tag() protocols.Tag { return TagRecall }

// Tag implements protocols.Message.
func (*Fetch) Tag() protocols.Tag { return TagFetch }

// Tag implements protocols.Message.
func (*Fetched) Tag() protocols.Tag { return TagFetched }

// Tag implements protocols.Message.
func (*CommittedRecord) Tag() protocols.Tag { return TagCommitted }

// Tag implements protocols.Message.
func (*ViewRecord) Tag() protocols.Tag { return TagView }

// Tag implements protocols.Message.
func (*AdoptedRecord) Tag() protocols.Tag { return TagAdopted }

// Tag implements protocols.Message.
func (*LostRecord) Tag() protocols.Tag { return TagLost }

// Tag implements protocols.Message.
func (*Summary) Tag() protocols.Tag { return TagSummary }

// hashFields hashes the fixed-size fields that a signature covers.
func hashFields(h protocols.Hasher, numbers []uint64, digests ...protocols.Digest) protocols.Digest {
	var buf [96]byte
	b := buf[:0]
	for _, v := range numbers {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	for _, d := range digests {
		b = append(b, d[:]...)
	}
	return h.Digest(b)
}

func prepareDigest(h protocols.Hasher, view, seq uint64, batch protocols.Digest) protocols.Digest {
	return hashFields(h, []uint64{view, seq}, batch)
}

func commitDigest(h protocols.Hasher, view, seq uint64, batch, replies protocols.Digest) protocols.Digest {
	return hashFields(h, []uint64{view, seq}, batch, replies)
}

func (m *Signed) digest(h protocols.Hasher) protocols.Digest {
	return hashFields(h, []uint64{m.View, m.Index, uint64(uint32(m.Client)), m.Timestamp}, m.Reply)
}

func (m *Suspect) digest(h protocols.Hasher) protocols.Digest { return hashFields(h, []uint64{m.View}) }

func (m *Confirm) digest(h protocols.Hasher) protocols.Digest {
	return hashFields(h, []uint64{m.View}, m.Digest)
}

func checkpointDigest(h protocols.Hasher, view, seq uint64, state protocols.Digest) protocols.Digest {
	return hashFields(h, []uint64{view, seq}, state)
}

// digest covers everything but the signature and the batches.
func (m *ViewChange) digest(h protocols.Hasher) protocols.Digest {
	unsigned := *m
	unsigned.Signature, unsigned.Batches = nil, nil
	return h.Digest(encode(&unsigned))
}

// digestWithSignature also covers the signature, so that a replica cannot corrupt a VIEW-CHANGE that it forwards
// without being noticed.
func (m *ViewChange) digestWithSignature(h protocols.Hasher) protocols.Digest {
	d := m.digest(h)
	return h.Digest(append(d[:], m.Signature...))
}

// digest covers the VIEW-CHANGEs with their signatures.
func (m *VCFinal) digest(h protocols.Hasher) protocols.Digest {
	b := binary.BigEndian.AppendUint64(nil, m.View)
	for i := range m.Set {
		d := m.Set[i].digestWithSignature(h)
		b = append(binary.BigEndian.AppendUint32(b, uint32(m.Set[i].Replica)), d[:]...)
	}
	return h.Digest(b)
}

func encode(m protocols.WireMessage) []byte {
	b, err := m.MarshalMsg(make([]byte, 0, m.Msgsize()))
	if err != nil {
		panic("xpaxos: cannot encode message: " + err.Error()) // unreachable: encoding cannot fail for any field type
	}
	return b
}

// batchDigest returns D(req) for a batch. It covers the clients' signatures, so a batch with a matching digest is
// exactly the batch that the active replicas verified. The empty batch, with which a view change fills gaps, has the
// zero digest.
func batchDigest(h protocols.Hasher, batch []protocols.Request) protocols.Digest {
	if len(batch) == 0 {
		return protocols.Digest{}
	}
	b := make([]byte, 0, len(batch)*(protocols.DigestSize+4+protocols.SignatureSize))
	for i := range batch {
		d := batch[i].Known(h)
		b = binary.BigEndian.AppendUint32(append(b, d[:]...), uint32(len(batch[i].Auth)))
		b = append(b, batch[i].Auth...)
	}
	return h.Digest(b)
}
