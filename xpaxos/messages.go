// SPDX-License-Identifier: Apache-2.0

package xpaxos

//go:generate go tool -modfile=../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/format/canonical/strict messages_gen.go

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

// ReSend (RE-SEND) is a request whose client has not got an answer in time. View is the one
// that the client takes for the present one.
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

// Commit (COMMIT, m1 where t = 1) is a follower's signed word that it holds the proposal.
// Replies is zero, or, where t = 1, the root over the replies of the batch.
type Commit struct {
	View, Seq       uint64
	Digest, Replies protocols.Digest
	Follower        protocols.NodeID
	Signature       []byte `msg:",zerocopy,limit=64"`
}

// Reply (REPLY) answers a client. The rest after Short belongs to t = 1: the follower's
// COMMIT of the batch, and the way from this reply, one of Count, to what it vouches for.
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

// Signed (signed REPLY) is an active replica's signed reply to a request that its client had
// to send again, for the other active replicas. Index is the place of the request in the
// order of execution.
type Signed struct {
	View, Index uint64
	Client      protocols.NodeID
	Timestamp   uint64
	Reply       protocols.Digest // of the result
	Replica     protocols.NodeID
	Signature   []byte `msg:",zerocopy,limit=64"`
}

// SignedReply (SIGNED-REPLY) brings a client the result that all active replicas have signed,
// in the order of their numbers.
type SignedReply struct {
	View, Index uint64
	Client      protocols.NodeID
	Timestamp   uint64
	Result      []byte             `msg:",zerocopy,limit=1048576"`
	Replicas    []protocols.NodeID `msg:",limit=16384"`
	Signatures  [][]byte           `msg:",limit=16384"`
}

// Suspect (SUSPECT) is an active replica's signed word that View has to end.
type Suspect struct {
	View      uint64
	Replica   protocols.NodeID
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Entry is CommitLog[Seq] without its batch: the proposal of the primary of View, signed by
// it, and the COMMITs of all followers in the order of their numbers. The signers are named
// for the check of the signatures; whether they are the right ones follows from View.
type Entry struct {
	View, Seq       uint64
	Digest, Replies protocols.Digest
	Signers         []protocols.NodeID `msg:",limit=16384"`
	Signatures      [][]byte           `msg:",limit=16384"`
}

// Proof (chkProof) says that all active replicas of View had the state with this digest after
// slot Seq. The zero Proof is genesis.
type Proof struct {
	View, Seq  uint64
	Digest     protocols.Digest
	Signers    []protocols.NodeID `msg:",limit=16384"`
	Signatures [][]byte           `msg:",limit=16384"`
}

// ViewChange (VIEW-CHANGE) brings the commit log of a replica to the active replicas of View.
type ViewChange struct {
	View    uint64
	Replica protocols.NodeID
	// Forgot says that the replica lost its disk, and cannot vouch for what it does not have. Only early
	// versions send such a VIEW-CHANGE; others wait until they can vouch for it.
	Forgot bool
	Stable Proof
	Log    []Entry `msg:",limit=65536"`
	// With fault detection the prepare log, which is one of view Pre and its Primary, and the
	// VC-CONFIRMs that this view began with; none for view 0.
	Pre       uint64
	Primary   protocols.NodeID
	Prepares  []Chosen  `msg:",limit=65536"`
	Confirms  []Confirm `msg:",limit=16384"`
	Signature []byte    `msg:",limit=64"`
	// Batches are those that are in Prepares and not in Log: nobody else may have them. They go to the
	// active replicas only, and are not signed, since their digests are.
	Batches []Batch `msg:",limit=65536"`
}

// VCFinal (VC-FINAL) is the set of VIEW-CHANGEs that an active replica of View has got.
type VCFinal struct {
	View      uint64
	Replica   protocols.NodeID
	Set       []ViewChange `msg:",limit=16384"`
	Signature []byte       `msg:",limit=64"`
}

// Confirm (VC-CONFIRM) says what an active replica of View has made of all VC-FINALs: the
// digest of the VIEW-CHANGEs without those of accused replicas. It exists with fault detection.
type Confirm struct {
	View      uint64
	Digest    protocols.Digest
	Replica   protocols.NodeID
	Signature []byte `msg:",limit=64"`
}

// Accusation (STATE-LOSS, FORK-I, FORK-II) proves to anyone who knows the keys that a replica is
// faulty; see Verify. Changes are the accused one's VIEW-CHANGE for View and the one that
// contradicts it. FORK-II has only the first, and what the view of the prepare log in it began
// with.
type Accusation struct {
	Kind     uint8
	View     uint64
	Accused  protocols.NodeID
	Seq      uint64
	Changes  []ViewChange `msg:",limit=2"`
	Confirms []Confirm    `msg:",limit=16384"`
	Finals   []VCFinal    `msg:",limit=16384"`
}

// ForkQuery (FORK-II-QUERY) asks the active replicas of an earlier view whether the prepare log
// in a VIEW-CHANGE is what that view began with.
type ForkQuery struct {
	View, Seq uint64
	Change    ViewChange
}

// Chosen is a slot of a new view with the signature of a PREPARE for it.
type Chosen struct {
	Seq       uint64
	Digest    protocols.Digest
	Signature []byte `msg:",zerocopy,limit=64"`
}

// NewView (NEW-VIEW) proposes in View what was selected from the commit logs.
type NewView struct {
	View    uint64
	Primary protocols.NodeID
	Base    uint64
	Chosen  []Chosen `msg:",limit=65536"`
}

// PreCheck (PRECHK) tells the active replicas the sender's state after slot Seq.
type PreCheck struct {
	View, Seq uint64
	Digest    protocols.Digest
}

// Checkpoint (CHKPT) is the same, signed, once all had it.
type Checkpoint struct {
	View, Seq uint64
	Digest    protocols.Digest
	Replica   protocols.NodeID
	Signature []byte `msg:",zerocopy,limit=64"`
}

// LazyCheckpoint (LAZYCHK) tells others of a proven checkpoint.
type LazyCheckpoint struct {
	Proof Proof
}

// Batch is a batch of requests.
type Batch struct {
	Requests []protocols.Request `msg:",limit=4096"`
}

// Lazy brings entries of the commit log, with their batches in the same order, to a replica
// that is not active or lags behind.
type Lazy struct {
	Entries []Entry `msg:",limit=4096"`
	Batches []Batch `msg:",limit=4096"`
}

// Status (STATUS) says where the sender stands, so that others send again what it lacks.
type Status struct {
	View                        uint64
	Stable, Committed, Prepared uint64
	// Forgot says that the sender lost its disk. Changes are then those whose RECALL is missing.
	Forgot bool
	// In a view change: whose VIEW-CHANGE and whose VC-FINAL or VC-CONFIRM are missing, and whether
	// NEW-VIEW is.
	Changes, Finals []protocols.NodeID `msg:",limit=16384"`
	NewView         bool
}

// Chain brings what leads to the present view of the sender: a proof that a view was active,
// if there is one, and a SUSPECT for each view after that.
type Chain struct {
	Proof    Proof
	Suspects []Suspect `msg:",limit=65536"`
}

// Recall (RECALL) tells a replica that lost its disk what the sender has: the VIEW-CHANGE with which it would
// leave its present view. That is not signed, and promises nothing.
type Recall struct {
	Change ViewChange
	// Last is the last view that the sender may have been in, in any life.
	Last uint64
}

// Fetch asks for batches by their digests, Fetched brings them.
type Fetch struct {
	Digests []protocols.Digest `msg:",limit=65536"`
}

// Fetched answers Fetch.
type Fetched struct {
	Batches []Batch `msg:",limit=4096"`
}

// CommittedRecord logs an entry of the commit log, with its batch if that is not in the log.
type CommittedRecord struct {
	Entry   Entry
	Batches []Batch `msg:",limit=1"`
}

// ViewRecord logs that the replica has entered a view. It comes with the SUSPECTs that led
// there and the VIEW-CHANGE that is about to be sent, or with the proof that the view is
// active. Final and Confirm are there once they were sent, the latter with its Origin.
type ViewRecord struct {
	View     uint64
	Proof    Proof
	Suspects []Suspect    `msg:",limit=65536"`
	Change   []ViewChange `msg:",limit=1"`
	Final    []VCFinal    `msg:",limit=1"`
	Confirm  []Confirm    `msg:",limit=1"`
	Origin   []Origin     `msg:",limit=1"`
}

// AdoptedRecord logs the NEW-VIEW that the replica follows, with the batches in it and the
// checkpoint that it begins with. Early versions put the state there into it if that came from others.
type AdoptedRecord struct {
	NewView  NewView
	Stable   Proof
	Batches  []Batch `msg:",limit=65536"`
	Snapshot []byte  `msg:",zerocopy,limit=2147483648"`
	// With fault detection all VC-CONFIRMs: the rest of the Origin was logged before.
	Confirms []Confirm `msg:",limit=16384"`
}

// Origin is what a view begins with: the VC-FINALs of all active replicas, and their VC-CONFIRMs once
// it has begun. End is the last slot that was selected from them.
type Origin struct {
	View, End uint64
	Finals    []VCFinal `msg:",limit=16384"`
	Confirms  []Confirm `msg:",limit=16384"`
}

// LostRecord logs that the replica lost its disk: it takes no active part in views up to
// Barred, once that is known, and none at all until it is Whole: its commit log may lack something.
type LostRecord struct {
	Known  bool
	Barred uint64
	Whole  bool
}

// Summary replaces the log.
type Summary struct {
	View     uint64
	Stable   Proof
	Snapshot []byte    `msg:",zerocopy,limit=2147483648"` // at Stable
	Chain    []Suspect `msg:",limit=65536"`
	// Log is the commit log above Stable, Prepared the prepare log, which is one of view Pre,
	// both with their batches. The present view has begun, with the slots up to Resumed, if it
	// is that.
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

	smr.Attachment `msg:"-"` // of a large Snapshot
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

// words hashes numbers and digests, which is what short signatures cover.
func words(h protocols.Hasher, numbers []uint64, digests ...protocols.Digest) protocols.Digest {
	var room [96]byte
	b := room[:0]
	for _, v := range numbers {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	for _, d := range digests {
		b = append(b, d[:]...)
	}
	return h.Digest(b)
}

func proposed(h protocols.Hasher, view, seq uint64, batch protocols.Digest) protocols.Digest {
	return words(h, []uint64{view, seq}, batch)
}

func voted(h protocols.Hasher, view, seq uint64, batch, replies protocols.Digest) protocols.Digest {
	return words(h, []uint64{view, seq}, batch, replies)
}

func (m *Signed) digest(h protocols.Hasher) protocols.Digest {
	return words(h, []uint64{m.View, m.Index, uint64(uint32(m.Client)), m.Timestamp}, m.Reply)
}

func (m *Suspect) digest(h protocols.Hasher) protocols.Digest { return words(h, []uint64{m.View}) }

func (m *Confirm) digest(h protocols.Hasher) protocols.Digest {
	return words(h, []uint64{m.View}, m.Digest)
}

func checked(h protocols.Hasher, view, seq uint64, state protocols.Digest) protocols.Digest {
	return words(h, []uint64{view, seq}, state)
}

// digest covers everything but the signature and the batches.
func (m *ViewChange) digest(h protocols.Hasher) protocols.Digest {
	unsigned := *m
	unsigned.Signature, unsigned.Batches = nil, nil
	return h.Digest(encode(&unsigned))
}

// sealed covers the signature, too: a replica that forwards a VIEW-CHANGE cannot spoil it.
func (m *ViewChange) sealed(h protocols.Hasher) protocols.Digest {
	d := m.digest(h)
	return h.Digest(append(d[:], m.Signature...))
}

// digest covers the VIEW-CHANGEs with their signatures.
func (m *VCFinal) digest(h protocols.Hasher) protocols.Digest {
	b := binary.BigEndian.AppendUint64(nil, m.View)
	for i := range m.Set {
		d := m.Set[i].sealed(h)
		b = append(binary.BigEndian.AppendUint32(b, uint32(m.Set[i].Replica)), d[:]...)
	}
	return h.Digest(b)
}

func encode(m protocols.WireMessage) []byte {
	b, err := m.MarshalMsg(make([]byte, 0, m.Msgsize()))
	if err != nil {
		panic("xpaxos: cannot encode message: " + err.Error()) // none has a field that could fail
	}
	return b
}

// batchDigest is D(req) of a batch: it covers the clients' signatures, so that a replica with the
// batch of this digest has what the active replicas checked. No requests have the zero
// digest: a slot that a view change fills.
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
