// SPDX-License-Identifier: Apache-2.0

package abstract

//go:generate go tool -modfile=../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Entry
//msgp:tuple Mark
//msgp:tuple History
//msgp:tuple Abort
//msgp:tuple Req
//msgp:tuple Resp
//msgp:tuple Panic
//msgp:tuple Checkpoint
//msgp:tuple Fetch
//msgp:tuple Fetched
//msgp:tuple Where
//msgp:tuple Here
//msgp:tuple ExecutedRecord
//msgp:tuple InitRecord
//msgp:tuple RestoredRecord
//msgp:tuple StoppedRecord
//msgp:tuple StoppedInstance
//msgp:tuple StableRecord
//msgp:tuple LostRecord
//msgp:tuple Summary
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Tags of this package's messages and log records. Tags from 0x0420 on are reserved for the kinds.
const (
	TagReq        protocols.Tag = 0x0401
	TagResp       protocols.Tag = 0x0402
	TagPanic      protocols.Tag = 0x0403
	TagAbort      protocols.Tag = 0x0404
	TagCheckpoint protocols.Tag = 0x0405
	TagFetch      protocols.Tag = 0x0406
	TagFetched    protocols.Tag = 0x0407
	TagWhere      protocols.Tag = 0x0408
	TagHere       protocols.Tag = 0x0409
	TagExecuted   protocols.Tag = 0x0411
	TagInit       protocols.Tag = 0x0412
	TagStopped    protocols.Tag = 0x0413
	TagSummary    protocols.Tag = 0x0414
	TagStable     protocols.Tag = 0x0415
	TagLost       protocols.Tag = 0x0416
	TagRestored   protocols.Tag = 0x0417
)

// Reason states in an ABORT why its replica stopped the instance.
type Reason = uint8

// The reasons for stopping an instance.
const (
	// Panicked: a client panicked.
	Panicked Reason = iota
	// Overtaken means that a later instance had already started.
	Overtaken
	// Complete: a Backup has committed its k requests.
	Complete
	// LowLoad: only one client has been active, and an instance with less latency would serve it.
	LowLoad
	numReasons
)

// ReasonName names a reason in traces and figures.
func ReasonName(r Reason) string {
	return [...]string{"panic", "overtaken", "complete", "low load", "?"}[min(r, numReasons)]
}

// Entry is one request of a history: its client, its timestamp and the digest of the whole request. Two entries of one
// client and timestamp are the same request, whatever their digests.
type Entry struct {
	// Client is stored as its bitwise complement if the request continues the batch of the preceding entry (see "Blocks"
	// in the package comment). Key returns the plain client.
	Client    protocols.NodeID
	Timestamp uint64
	Digest    protocols.Digest
}

// Mark is a checkpoint after the first Position requests. State is the digest of the service, the client table and the
// cached replies (smr.Executor.Digest). History is the digest of the history up to Position, and zero at genesis.
type Mark struct {
	Position       uint64
	State, History protocols.Digest
}

// History is a local, abort or init history. Stable lists its stable checkpoints in ascending order. Entries lists all
// requests after the first checkpoint; earlier requests are represented only by that checkpoint's digest.
type History struct {
	Stable  []Mark  `msg:",limit=1024"`
	Entries []Entry `msg:",limit=65536"`
}

// Req (REQ) is a client's request to one instance. Init is the proof that starts the instance, and is attached until
// the client's first commit there. Auth holds the client's MACs: one for each replica, or for the first f+1 replicas in
// Chain.
type Req struct {
	Instance uint64
	Request  protocols.Request
	Init     []Abort `msg:",limit=16384"`
	Auth     []byte  `msg:",limit=262144"`
}

// Brings implements protocols.Bringer.
func (m *Req) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return append(dst, m.Request.Key())
}

// Tag implements protocols.Message.
func (*Req) Tag() protocols.Tag { return TagReq }

// Digest returns the digest that Auth covers. It excludes Init, which is self-certifying.
func (m *Req) Digest(h protocols.Hasher) protocols.Digest {
	d := m.Request.Digest(h)
	var b [8 + protocols.DigestSize]byte
	binary.BigEndian.PutUint64(b[:], m.Instance)
	copy(b[8:], d[:])
	return h.Digest(b[:])
}

// Part returns the client's MAC at the given index of Auth, for verification at the composition's Env path. A request
// that carries only a digest (Request.Ident) never verifies: the real request's MAC would otherwise be valid for it,
// without the operation and with any timestamp.
func (m *Req) Part(h protocols.Hasher, path string, index int) protocols.Part {
	p := protocols.Part{
		Kind: protocols.PartMAC, Signer: m.Request.Client, Path: path, Type: TagReq, Digest: m.Digest(h), Proof: m.Auth,
		Index: index, Size: len(m.Auth) / protocols.MACSize,
	}
	if len(m.Request.Ident) != 0 {
		p.Proof = nil
	}
	return p
}

// Resp (RESP) is a replica's answer. A client compares Instance, Timestamp, Position, History and the digest of the
// result in all answers.
type Resp struct {
	Instance  uint64
	Timestamp uint64
	// Position is the request's position in the replica's history, and History is the digest up to there. For a request
	// in the init history, both refer to the end of the init history.
	Position uint64
	History  protocols.Digest
	// Result is the application's reply, or its digest if Short.
	Short  bool
	Result []byte `msg:",limit=1048576"`
}

// Tag implements protocols.Message.
func (*Resp) Tag() protocols.Tag { return TagResp }

// Panic (PANIC) asks all replicas to stop an instance and sign their histories. Init is the proof that started the
// instance. A client attaches it to a repeated PANIC, and sends it immediately to a replica that requests it.
//
// Again is set in a repeated PANIC, which even replicas in a later instance answer with ABORT. A client also sets Again
// in its first PANIC if waiting cannot help, because it has received an ABORT or replies that can never match.
//
// A PANIC with Timestamp 0 is conditional: a replica acts on it only if it finds another replica silent.
type Panic struct {
	Instance  uint64
	Timestamp uint64 // identifies the request that did not commit
	Again     bool
	Init      []Abort `msg:",limit=16384"`
}

// Tag implements protocols.Message.
func (*Panic) Tag() protocols.Tag { return TagPanic }

// Abort (ABORT) is a replica's signed statement that it has stopped Instance permanently with this history, and that
// Next follows.
type Abort struct {
	Instance, Next uint64
	Replica        protocols.NodeID
	History        History
	Reason         Reason
	// Streak counts the consecutive Backup instances so far between which no other instance made progress.
	Streak uint32
	// Sum is the digest of History if History is omitted because another ABORT of the same proof contains it.
	Sum       protocols.Digest
	Signature []byte `msg:",limit=64"`
}

// omitsHistory reports whether History has been replaced by Sum.
func (m *Abort) omitsHistory() bool { return len(m.History.Stable)+len(m.History.Entries) == 0 }

// Tag implements protocols.Message.
func (*Abort) Tag() protocols.Tag { return TagAbort }

// Digest returns the signed digest. Replacing History with Sum does not change it.
func (m *Abort) Digest(h protocols.Hasher) protocols.Digest {
	unsigned := *m
	unsigned.Signature, unsigned.History, unsigned.Sum = nil, History{}, m.historyDigest(h)
	return h.Digest(encode(&unsigned))
}

func (m *Abort) historyDigest(h protocols.Hasher) protocols.Digest {
	if m.omitsHistory() {
		return m.Sum
	}
	return h.Digest(encode(&m.History))
}

func encode(m interface {
	MarshalMsg([]byte) ([]byte, error)
	Msgsize() int
},
) []byte {
	b, err := m.MarshalMsg(make([]byte, 0, m.Msgsize()))
	if err != nil {
		panic("abstract: cannot encode a message: " + err.Error()) // encoding these types cannot fail
	}
	return b
}

// Part returns the signature, for verification at the composition's Env path.
func (m *Abort) Part(h protocols.Hasher, path string) protocols.Part {
	return protocols.Part{
		Kind: protocols.PartSignature, Signer: m.Replica, Path: path, Type: TagAbort, Digest: m.Digest(h),
		Proof: m.Signature,
	}
}

// Checkpoint (CHECKPOINT) announces the sender's state at a multiple of the checkpoint interval, and the position up to
// which it has seen all replicas agree.
type Checkpoint struct {
	Instance uint64
	Mark     Mark
	Stable   uint64
	// Ordered and Fresh are used only in a Backup. Ordered is the number of requests that the total order had delivered
	// at this checkpoint. Fresh is the number of new requests that the instance had executed.
	Ordered, Fresh uint64
}

// Tag implements protocols.Message.
func (*Checkpoint) Tag() protocols.Tag { return TagCheckpoint }

// Fetch (FETCH) asks for the bodies of requests.
type Fetch struct {
	Entries []Entry `msg:",limit=1024"`
}

// Tag implements protocols.Message.
func (*Fetch) Tag() protocols.Tag { return TagFetch }

// Fetched (FETCHED) carries some of the requested bodies, which the receiver verifies by digest.
type Fetched struct {
	Requests []protocols.Request `msg:",limit=1024"`
}

// Tag implements protocols.Message.
func (*Fetched) Tag() protocols.Tag { return TagFetched }

// Where (WHERE) asks a replica for its current instance, when the sender is in Instance and has seen that others are
// ahead. Sent to a client, it requests the proof for the client's PANIC.
type Where struct {
	Instance uint64
}

// Tag implements protocols.Message.
func (*Where) Tag() protocols.Tag { return TagWhere }

// Here (HERE) answers with the proof that started Instance. It has no proof for the first instance or when sent to
// clients, which move to the instance that f+1 replicas report.
type Here struct {
	Instance uint64
	Init     []Abort `msg:",limit=16384"`
}

// Tag implements protocols.Message.
func (*Here) Tag() protocols.Tag { return TagHere }

// ExecutedRecord logs requests that were executed together.
type ExecutedRecord struct {
	Instance uint64
	Requests []protocols.Request `msg:",limit=4096"`
	// Ordered is the position of the request in the total order of a Backup.
	Ordered uint64
}

// Tag implements protocols.Message.
func (*ExecutedRecord) Tag() protocols.Tag { return TagExecuted }

// InitRecord logs the start of an instance. Bodies holds the requests of the init history that are not yet in the log.
// Snapshot is set only in logs of older releases, where it holds a fetched state at the last stable checkpoint.
//
// Init normally holds the ABORTs of the previous instance. If it holds the ABORTs of Instance itself, the replica has
// adopted their history without starting the next instance (see decision 23 in doc.go). Such a record stores instance 1
// as 0, because releases up to 0.2 ignore the contents of a record whose Instance is 1.
type InitRecord struct {
	Instance uint64
	Init     []Abort             `msg:",limit=16384"`
	Bodies   []protocols.Request `msg:",limit=65536"`
	Snapshot []byte              `msg:",limit=2147483648"`
	Ordered  uint64              // position in the total order of the Backups
}

// Tag implements protocols.Message.
func (*InitRecord) Tag() protocols.Tag { return TagInit }

// RestoredRecord logs a state fetched from peers between two instances. Snapshot is the state at the last checkpoint of
// History. The next instance may differ from the one for which the state was fetched.
type RestoredRecord struct {
	History  History
	Snapshot []byte `msg:",limit=2147483648"`

	smr.Attachment `msg:"-"` // holds a snapshot that is too large for Snapshot
}

// Tag implements protocols.Message.
func (*RestoredRecord) Tag() protocols.Tag { return TagRestored }

// StoppedRecord logs that an instance has stopped. History is the history for the ABORT, or empty if the replica must
// not sign one. Init is set if the replica had not started the instance.
type StoppedRecord struct {
	StoppedInstance
	Init []Abort `msg:",limit=16384"`
}

// Tag implements protocols.Message.
func (*StoppedRecord) Tag() protocols.Tag { return TagStopped }

// StableRecord logs that the checkpoint at Position is stable. Peers prune their histories in reliance on it.
type StableRecord struct {
	Position uint64
}

// Tag implements protocols.Message.
func (*StableRecord) Tag() protocols.Tag { return TagStable }

// LostRecord logs that this replica lost its disk and abstains from fast instances up to Barred. Barred is 0 while that
// limit is unknown and the replica abstains from all instances, and 1 once it has recovered.
type LostRecord struct {
	Barred uint64
}

// Tag implements protocols.Message.
func (*LostRecord) Tag() protocols.Tag { return TagLost }

// StoppedInstance is the state that a replica retains in order to sign the ABORT of a stopped instance.
type StoppedInstance struct {
	Instance uint64
	History  History
	Reason   Reason
	Streak   uint32
}

// Summary replaces all earlier records.
type Summary struct {
	Instance uint64
	Init     []Abort `msg:",limit=16384"`
	Stopped  bool
	Reason   Reason
	Streak   uint32
	History  History
	// Snapshot is the state at the last checkpoint of History; Bodies are the requests after it.
	Snapshot []byte              `msg:",limit=2147483648"`
	Bodies   []protocols.Request `msg:",limit=65536"`
	Former   []StoppedInstance   `msg:",limit=64"`
	// Begun is the length of the init history. Ordered and Fresh are defined as in Checkpoint.
	Begun, Ordered, Fresh uint64
	Barred                uint64 // see LostRecord.Barred

	smr.Attachment `msg:"-"` // holds a snapshot that is too large for Snapshot
}

// Tag implements protocols.Message.
func (*Summary) Tag() protocols.Tag { return TagSummary }

func recordType(tag protocols.Tag, name string, fresh func() protocols.WireMessage) protocols.MessageType {
	return protocols.MessageType{Tag: tag, Name: name, Class: protocols.ClassBulk, Record: true, New: fresh}
}

// MessageTypes returns the types that every composition has.
func MessageTypes() []protocols.MessageType {
	return append([]protocols.MessageType{
		{
			Tag: TagReq, Name: "REQ", Class: protocols.ClassClient, Seal: protocols.SealNone, Asks: true,
			New: func() protocols.WireMessage { return new(Req) },
			Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				return append(dst, m.(*Req).Part(h, e.Path, int(e.To)))
			},
			Round: func(m protocols.WireMessage) protocols.Round {
				r := m.(*Req)
				return protocols.Round{View: r.Instance, Seq: r.Request.Timestamp}
			},
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				r := m.(*Req)
				t.U64(r.Instance)
				protocols.TraceRequest(&r.Request, t)
				t.U64(uint64(len(r.Init)))
			},
		},
		{
			Tag: TagResp, Name: "RESP", Class: protocols.ClassClient, Seal: protocols.SealMAC,
			New: func() protocols.WireMessage { return new(Resp) },
			Round: func(m protocols.WireMessage) protocols.Round {
				r := m.(*Resp)
				return protocols.Round{View: r.Instance, Seq: r.Timestamp, Phase: 9}
			},
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				r := m.(*Resp)
				t.U64(r.Instance)
				t.U64(r.Timestamp)
				t.U64(r.Position)
				t.Digest(r.History)
				t.U64(uint64(len(r.Result)))
			},
		},
		{
			Tag: TagPanic, Name: "PANIC", Class: protocols.ClassClient, Seal: protocols.SealMAC,
			New: func() protocols.WireMessage { return new(Panic) },
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*Panic).Instance, Seq: m.(*Panic).Timestamp}
			},
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				p := m.(*Panic)
				t.U64(p.Instance)
				t.U64(p.Timestamp)
				t.U64(uint64(len(p.Init)))
				if p.Again {
					t.U64(1)
				}
			},
		},
		{
			Tag: TagAbort, Name: "ABORT", Class: protocols.ClassClient, Seal: protocols.SealNone,
			Questions: queriesFromAbort,
			New:       func() protocols.WireMessage { return new(Abort) },
			Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				return append(dst, m.(*Abort).Part(h, e.Path))
			},
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*Abort).Instance, Phase: 8}
			},
			Trace: traceAbort,
			// A correct replica signs only one ABORT per instance, because the history of a stopped instance never
			// changes.
			Once: func(m protocols.WireMessage) protocols.Round { return protocols.Round{View: m.(*Abort).Instance} },
		},
		{
			Tag: TagCheckpoint, Name: "CHECKPOINT", Class: protocols.ClassOrder, Seal: protocols.SealMAC,
			Questions: queriesFromCheckpoint,
			New:       func() protocols.WireMessage { return new(Checkpoint) },
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*Checkpoint).Instance, Seq: m.(*Checkpoint).Mark.Position, Phase: 7}
			},
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				c := m.(*Checkpoint)
				t.U64(c.Instance)
				traceMark(&c.Mark, t)
				t.U64(c.Stable)
			},
		},
		{
			Tag: TagFetch, Name: "FETCH", Class: protocols.ClassBulk, Seal: protocols.SealMAC,
			New:   func() protocols.WireMessage { return new(Fetch) },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { traceEntries(m.(*Fetch).Entries, t) },
		},
		{
			Tag: TagFetched, Name: "FETCHED", Class: protocols.ClassBulk, Seal: protocols.SealNone,
			New: func() protocols.WireMessage { return new(Fetched) },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				for i := range m.(*Fetched).Requests {
					protocols.TraceRequest(&m.(*Fetched).Requests[i], t)
				}
			},
		},
		{
			Tag: TagWhere, Name: "WHERE", Class: protocols.ClassOrder, Seal: protocols.SealMAC,
			New:   func() protocols.WireMessage { return new(Where) },
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{View: m.(*Where).Instance} },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { t.U64(m.(*Where).Instance) },
		},
		{
			Tag: TagHere, Name: "HERE", Class: protocols.ClassOrder, Seal: protocols.SealMAC,
			New:   func() protocols.WireMessage { return new(Here) },
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{View: m.(*Here).Instance} },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				t.U64(m.(*Here).Instance)
				t.U64(uint64(len(m.(*Here).Init)))
			},
		},
		recordType(TagExecuted, "executed record", func() protocols.WireMessage { return new(ExecutedRecord) }),
		recordType(TagInit, "init record", func() protocols.WireMessage { return new(InitRecord) }),
		recordType(TagRestored, "restored record", func() protocols.WireMessage { return new(RestoredRecord) }),
		recordType(TagStopped, "stopped record", func() protocols.WireMessage { return new(StoppedRecord) }),
		recordType(TagStable, "stable record", func() protocols.WireMessage { return new(StableRecord) }),
		recordType(TagLost, "lost record", func() protocols.WireMessage { return new(LostRecord) }),
		recordType(TagSummary, "summary record", func() protocols.WireMessage { return new(Summary) }),
	}, adaptiveMessageTypes()...)
}

func traceMark(m *Mark, t protocols.TraceHash) {
	t.U64(m.Position)
	t.Digest(m.State)
	t.Digest(m.History)
}

func traceEntries(entries []Entry, t protocols.TraceHash) {
	for i := range entries {
		t.U64(uint64(uint32(entries[i].Client)))
		t.U64(entries[i].Timestamp)
		t.Digest(entries[i].Digest)
	}
}

func traceAbort(m protocols.WireMessage, t protocols.TraceHash) {
	a := m.(*Abort)
	t.U64(a.Instance)
	t.U64(a.Next)
	for i := range a.History.Stable {
		traceMark(&a.History.Stable[i], t)
	}
	traceEntries(a.History.Entries, t)
	t.U64(uint64(a.Reason)<<32 | uint64(a.Streak))
	if a.omitsHistory() {
		t.Digest(a.Sum)
	}
}
