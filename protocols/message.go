// SPDX-License-Identifier: Apache-2.0

package protocols

import (
	"fmt"
	"math/rand/v2"
	"sort"

	"github.com/tinylib/msgp/msgp"
)

// Tag identifies a message type on the wire. Tags are unique in the project: 0x00xx belongs to this package, 0x01xx to
// protocols/smr, 0x02xx to protocols/pbft, 0x03xx to protocols/raft, 0x04xx to abstract, 0x05xx to rbft, 0x06xx to
// xpaxos, 0x07xx to pag, 0x08xx to workloads, 0x09xx to protocols/epoch, 0x0Axx to 0x0Fxx to the baseline protocols;
// 0xF0xx is for examples and tests.
type Tag uint16

// Tags of this package.
const (
	TagNotice  Tag = 0x0001
	TagChecked Tag = 0x0002
	TagRequest Tag = 0x0003
	TagReply   Tag = 0x0004
)

// Message is anything that a handler receives.
type Message interface {
	Tag() Tag
}

// WireMessage is a message that can be sent or logged. Its methods are generated
// by msgp in tuple form.
type WireMessage interface {
	Message
	msgp.MarshalSizer
	msgp.Unmarshaler
}

// Class is a traffic class. Messages from one sender in one class arrive in order. Hosts give each class its own queue
// and, on TCP, its own connection, so that a flood of client requests cannot delay votes.
type Class uint8

// Traffic classes.
const (
	// ClassClient carries requests and replies.
	ClassClient Class = iota
	// ClassOrder carries ordering and view-change messages.
	ClassOrder
	// ClassBulk carries state transfers and other large data, such as request bodies that a node fetches from its peers.
	ClassBulk
	// ClassGossip carries dissemination and agents' messages.
	ClassGossip
	// NumClasses is the number of traffic classes.
	NumClasses
)

func (c Class) String() string {
	return [...]string{"client", "order", "bulk", "gossip", "?"}[min(c, NumClasses)]
}

// Seal specifies how a message type is authenticated from sender to receiver.
type Seal uint8

// Kinds of seal.
const (
	// SealNone: the sender is not authenticated. Any authentication comes from the message's parts, or from checking its
	// content against a digest.
	SealNone Seal = iota
	// SealMAC: each copy carries one MAC for its receiver (MACSize bytes).
	SealMAC
	// SealSignature: all copies carry one signature of the sender
	// (SignatureSize bytes).
	SealSignature
)

func (s Seal) String() string { return [...]string{"none", "mac", "signature", "?"}[min(s, 3)] }

// Round is the view, slot and phase that a message belongs to. Adversaries and traces use it.
type Round struct {
	View, Seq uint64
	Phase     uint8
}

// TraceHash receives the values that identify a message's content. Digests are numbered in order of first occurrence,
// so that real and modelled cryptography give the same trace. MACs and signatures are never included.
type TraceHash interface {
	U64(v uint64)
	Digest(d Digest)
}

// PartKind specifies how a Part is authenticated.
type PartKind uint8

// Kinds of part.
const (
	// PartMAC: Proof is an authenticator, one MAC per replica; the receiver
	// checks its own entry.
	PartMAC PartKind = iota
	// PartSignature: Proof is one signature.
	PartSignature
	// PartUnknown replaces all parts of a message when the receiver cannot yet determine which keys apply. Admission
	// verifies nothing, and the verdicts are [Unchecked].
	PartUnknown
)

// Part is a separately authenticated item inside a message.
type Part struct {
	Kind   PartKind
	Signer NodeID
	// Path and Type are the instance path and message type that the signer bound the proof to.
	Path string
	Type Tag
	// Digest is the authenticated digest.
	Digest Digest
	Proof  []byte
	// Size is the size of the group that a PartMAC was made for, and Index is the receiver's position in it. Size 0 means
	// all replicas.
	Index, Size int
	// Outside indicates that parties outside the cluster also verify the signature, with crypto/ed25519. Replicas then
	// verify it in the same way, regardless of the cluster's verification rule. The field must have the same value in all
	// parts that have the same Type.
	Outside bool
	// Key is the Ed25519 key that verifies the signature. If Key is zero, the host uses the key that it has on record for
	// the signer.
	Key [32]byte
}

// Verdicts records which parts of a message failed their check; the zero value means that none did. A Verdicts value is
// immutable, so a handler may retain it, just like the message.
type Verdicts struct{ failed []uint64 } // a bitmap; an empty, non-nil slice means Unchecked

// Unchecked returns the verdicts of a message with a PartUnknown: no part has passed.
func Unchecked() Verdicts { return Verdicts{[]uint64{}} }

// Checked reports whether admission has verified the parts.
func (v Verdicts) Checked() bool { return v.failed == nil || len(v.failed) > 0 }

// OK reports whether part i passed.
func (v Verdicts) OK(i int) bool {
	w := i >> 6
	if w >= len(v.failed) {
		return v.Checked()
	}
	return v.failed[w]&(1<<(i&63)) == 0
}

// All reports whether every part passed.
func (v Verdicts) All() bool { return v.failed == nil }

// Fail returns a copy of v with part i marked as failed. Hosts use it to build
// verdicts.
func (v Verdicts) Fail(i int) Verdicts {
	failed := make([]uint64, max(len(v.failed), i>>6+1))
	copy(failed, v.failed)
	failed[i>>6] |= 1 << (i & 63)
	return Verdicts{failed}
}

// Mutation is a plausible falsification of a message type: a small-scope change that an adversary holding the sender's
// keys may make (after ByzzFuzz, OOPSLA 2023).
type Mutation struct {
	Name string
	// Apply returns a changed copy of m; it must not modify m.
	Apply func(m WireMessage, r *rand.Rand) WireMessage
}

// Question is a message that makes its receiver send data, such as a request for a missing block.
type Question struct {
	Message WireMessage
	// Outer indicates that the question is sent to the enclosing protocol instance. Otherwise it is sent to the same
	// instance as the message that was passed to MessageType.Questions.
	Outer bool
}

// MessageType declares one message type. All functions are pure: they depend on
// their arguments alone.
type MessageType struct {
	Tag Tag
	// Name is the message's name in the protocol's paper, for example "PRE-PREPARE".
	Name  string
	Class Class
	Seal  Seal
	// Sealed appends the bytes of a message that its MAC or signature covers. If Sealed is nil, the whole encoding is
	// covered. The appended bytes must include a digest of the rest of the message, and the handler must check that
	// digest.
	Sealed func(dst []byte, m WireMessage) []byte
	// Lane returns the lane that handles the message. If Lane is nil, lane 0 handles it.
	Lane func(e *Envelope, m Message) int
	// New returns an empty message to decode into.
	New func() WireMessage
	// Parts, if set, appends the items inside the message that admission must verify. Hashing is charged to the admission
	// core.
	Parts func(dst []Part, h Hasher, e *Envelope, m WireMessage) []Part
	// Likely, if set, appends the signatures that the handler will probably check with Auth.VerifyPart if all parts are
	// valid. A host may batch-verify them in advance and cache the results.
	Likely func(dst []Part, h Hasher, e *Envelope, m WireMessage) []Part
	// Round returns the message's view, slot and phase. nil means the zero round.
	Round func(m WireMessage) Round
	// Trace adds the message's content to the hash of the run's trace. If Trace is nil, only the message's round and size
	// are added.
	Trace func(m WireMessage, t TraceHash)
	// The function Once, if set, marks a message type on which a correct node never equivocates. It returns the subject
	// of a message, such as the view and slot of a vote. Across all its incarnations, a correct node never sends two
	// messages of this type and path with the same subject and different contents (as defined by Trace). There is no such
	// guarantee if the function is nil or returns the zero Round.
	Once func(m WireMessage) Round
	// Excludes lists the message types that contradict this type: a correct node never sends both about the same view and
	// slot, in either order. Both types must set the function Once, whose result gives the view and slot. The phase in
	// that result is ignored.
	Excludes []Tag
	// Evidence declares what a message states, and which messages must precede it. nil declares nothing.
	Evidence *Evidence
	// Mutations lists falsifications that change several fields together; usually empty. Adversaries change single
	// fields without a declaration.
	Mutations []Mutation
	// Questions, if set, returns the expensive queries that a replica can derive from a sent or received message of this
	// type, in the same order for each message. n is the number of replicas. The attack "questions" floods the other
	// replicas with these queries, to test that those replicas limit their answers.
	Questions func(m WireMessage, n int) []Question
	// The flag Asks marks the message type that carries a client's request. For such a type, the function Round
	// identifies the request. The View that Round returns is the protocol instance to which the request is sent, if any.
	Asks bool
	// Record marks a type that is only logged, never sent.
	Record bool
	// The field Since is the version of the wire protocol that introduced the type; 0 stands for the first version.
	// During a rolling upgrade, a host silently drops such messages if the receiver has an older version. A protocol must
	// therefore make progress without them.
	Since uint16
}

// MessageTable holds the message types of a complete protocol.
type MessageTable struct {
	byTag [256]*[256]*MessageType // indexed by the tag's high byte, then by its low byte
	list  []*MessageType
}

// NewMessageTable builds a table from lists of types. A protocol that contains other protocols passes their lists too.
// It panics on a repeated tag or an incomplete type: both are programming errors.
func NewMessageTable(lists ...[]MessageType) *MessageTable {
	t := new(MessageTable)
	for _, l := range lists {
		for i := range l {
			mt := l[i]
			if mt.New == nil || mt.Name == "" || mt.Class >= NumClasses {
				panic(fmt.Sprintf("protocols: message type %#04x %q needs New, Name and a known Class", mt.Tag, mt.Name))
			}
			if got := mt.New().Tag(); got != mt.Tag {
				panic(fmt.Sprintf("protocols: message type %q declares tag %#04x but its message returns %#04x", mt.Name, mt.Tag, got))
			}
			if old := t.Lookup(mt.Tag); old != nil {
				panic(fmt.Sprintf("protocols: tag %#04x is both %q and %q", mt.Tag, old.Name, mt.Name))
			}
			if t.byTag[mt.Tag>>8] == nil {
				t.byTag[mt.Tag>>8] = new([256]*MessageType)
			}
			t.byTag[mt.Tag>>8][mt.Tag&0xff] = &mt
			t.list = append(t.list, &mt)
		}
	}
	for _, mt := range t.list {
		for _, tag := range mt.Excludes {
			if other := t.Lookup(tag); other == nil || other == mt || other.Once == nil || mt.Once == nil {
				panic(fmt.Sprintf("protocols: %q excludes tag %#04x; that must be another type of the table, and both need Once", mt.Name, tag))
			}
		}
		if mt.Evidence != nil && mt.Evidence.States == nil {
			panic(fmt.Sprintf("protocols: the Evidence of %q needs States", mt.Name))
		}
	}
	sort.Slice(t.list, func(i, j int) bool { return t.list[i].Tag < t.list[j].Tag })
	return t
}

// Lookup returns the type with this tag, or nil.
func (t *MessageTable) Lookup(tag Tag) *MessageType {
	if page := t.byTag[tag>>8]; page != nil {
		return page[tag&0xff]
	}
	return nil
}

// Types returns all types in ascending tag order. The slice must not be changed.
func (t *MessageTable) Types() []*MessageType { return t.list }
