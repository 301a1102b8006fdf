// SPDX-License-Identifier: Apache-2.0

package pag

//go:generate go tool -modfile=../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Epoch
//msgp:tuple Exchange
//msgp:tuple Update
//msgp:tuple KeyRequest
//msgp:tuple KeyResponse
//msgp:tuple Item
//msgp:tuple Batch
//msgp:tuple Attestation
//msgp:tuple Serve
//msgp:tuple Ack
//msgp:tuple Sum
//msgp:tuple Receipt
//msgp:tuple Lift
//msgp:tuple Report
//msgp:tuple Ask
//msgp:tuple Accuse
//msgp:tuple Answer
//msgp:tuple Idle
//msgp:tuple Withheld
//msgp:tuple Statement
//msgp:tuple Verdict
//msgp:tuple Join
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32
//msgp:replace Offence with:uint8

import "github.com/edgebft/edgebft/protocols"

// Tags of this package.
const (
	TagEpoch protocols.Tag = iota + 0x0701
	TagUpdate
	TagKeyRequest
	TagKeyResponse
	TagAttestation
	TagServe
	TagAck
	TagReceipt
	TagLift
	TagReport
	TagAsk
	TagAccuse
	TagAnswer
	TagIdle
	TagStatement
	TagVerdict
	TagJoin
	TagWithheld
)

// Epoch defines the membership from a given round on, and the seed from which all nodes compute successors and
// monitors. It is also the EPOCH message.
type Epoch struct {
	// Number counts epochs from 0.
	Number uint64
	// First is the first round of the epoch. The epoch lasts until the next one begins.
	First uint64
	// Seed is public randomness that no node may be able to choose. If an epoch keeps the previous seed, nearly all
	// members keep their monitors, which can then check forwarding across the epoch boundary.
	Seed protocols.Digest
	// Members in ascending order.
	Members []protocols.NodeID `msg:",limit=16384"`
	// Sources lists the nodes that inject updates, in ascending order. A source is not a member.
	Sources []protocols.NodeID `msg:",limit=256"`
	// Joined lists the members and sources that this epoch admits or readmits. An inactive node that missed the
	// previous epoch cannot compare the member lists, so it resumes only if it is listed here.
	Joined []protocols.NodeID `msg:",limit=16384"`
}

// Join asks the committee to admit a new or inactive node in a later epoch. Round is the sender's current round.
type Join struct{ Round uint64 }

// Exchange identifies the interaction in which From serves To in one round of an epoch. Every signed message of the
// interaction includes it. The signature itself binds the cluster, the instance and the message type.
type Exchange struct {
	Epoch, Round uint64
	From, To     protocols.NodeID
}

// Update is a piece of content.
type Update struct {
	// Source, Created and Index identify the update: its source, its round of creation, and its index in that round.
	Source  protocols.NodeID
	Created uint64
	Index   uint32
	Payload []byte `msg:",zerocopy,limit=1114112"`
	// Proof is the source's signature, or the content's own proof if Config.Certified is set.
	Proof []byte `msg:",zerocopy,limit=65536"`

	cache *updateCache // not encoded
}

// KeyRequest (message 1) begins an exchange.
type KeyRequest struct {
	Exchange  Exchange
	Signature []byte `msg:",zerocopy,limit=64"`
}

// KeyResponse (message 2) gives a predecessor the secret for hashing the served updates, and lists the updates that it
// need not send.
type KeyResponse struct {
	Exchange Exchange
	Secret   []byte `msg:",zerocopy,limit=64"`
	// Share and Key are commitments to the secret and to the key of the round; empty with
	// some schemes.
	Share []byte `msg:",zerocopy,limit=64"`
	Key   []byte `msg:",zerocopy,limit=64"`
	// Owned is the buffermap: one entry, keyed by Secret, for each recent update that Exchange.To holds.
	Owned     []byte `msg:",zerocopy,limit=16777216"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Item is an update in a Serve, with the multiplicity (Count) with which the sender received it. If the receiver
// already has the update, Owned is its index in the receiver's buffermap.
type Item struct {
	Update *Update // nil if Owned refers to the update
	Owned  uint32
	Count  uint32
}

// Batch holds the updates that the sender received in one round and must forward, and the key under which the receiver
// acknowledges them.
type Batch struct {
	Round uint64
	// Late marks updates that the sender received one round late, through its monitors.
	Late bool
	Key  []byte `msg:",zerocopy,limit=65536"`
	// Commitment is the commitment to Key.
	Commitment []byte `msg:",zerocopy,limit=64"`
	Items      []Item
}

// Attestation (message 4) is the sender's signed summary of a Serve, for the receiver's monitors.
type Attestation struct {
	Exchange Exchange
	// Content is the digest of the Serve. It is salted, so it does not reveal the updates.
	Content protocols.Digest
	// Share and Key are the commitments that the sender was given.
	Share []byte `msg:",zerocopy,limit=64"`
	Key   []byte `msg:",zerocopy,limit=64"`
	// Forward is the hash of the updates that the receiver must forward. Rest is the hash of the updates that it
	// already had or that are about to expire. Both use the secret of the exchange.
	Forward   []byte `msg:",zerocopy,limit=256"`
	Rest      []byte `msg:",zerocopy,limit=256"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Serve (message 3) carries the updates.
type Serve struct {
	Batches []Batch `msg:",limit=64"`
	// Response is the digest of the KeyResponse that it answers.
	Response    protocols.Digest
	Salt        []byte `msg:",zerocopy,limit=16"`
	Attestation Attestation
}

// Ack (message 5) confirms that the receiver got the attested updates.
type Ack struct {
	Exchange Exchange
	// Attestation and Cofactor are the digests of the exchange's attestation and cofactor.
	Attestation, Cofactor protocols.Digest
	// Late is set if the monitors relayed the exchange after its round had closed.
	Late      bool
	Sums      []Sum  `msg:",limit=64"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Sum is the hash of a batch under its key.
type Sum struct {
	Round uint64
	Late  bool
	Hash  []byte `msg:",zerocopy,limit=256"`
}

// Receipt (messages 6 and 7) is the receiver's evidence of one exchange, sent to the designated monitor.
type Receipt struct {
	Attestation Attestation
	Cofactor    []byte `msg:",zerocopy,limit=65536"`
	Ack         Ack
}

// Lift (message 8) goes from the designated monitor to the receiver's other monitors. Value is the hash, under the
// receiver's round key, of the updates that the receiver must forward from one exchange.
type Lift struct {
	Exchange Exchange
	By       protocols.NodeID
	// Ack is the digest of the Ack of the exchange.
	Ack protocols.Digest
	// Key is the commitment to the key of the round, which must be the same in all exchanges.
	Key       []byte `msg:",zerocopy,limit=64"`
	Value     []byte `msg:",zerocopy,limit=256"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Report (message 13) lists a node's exchanges for its monitors at the end of a round. Each entry is the digest of the
// exchange's Ack, or zero if the exchange did not complete.
type Report struct {
	Epoch, Round uint64
	Node         protocols.NodeID
	// Received has one entry per expected predecessor, and Sent has one entry per successor.
	Received []protocols.Digest `msg:",limit=16384"`
	Sent     []protocols.Digest `msg:",limit=16"`
	// LateReceived and LateSent list the previous round's exchanges that completed through monitors. They are empty if
	// there were none.
	LateReceived []protocols.Digest `msg:",limit=16384"`
	LateSent     []protocols.Digest `msg:",limit=16"`
	Signature    []byte             `msg:",zerocopy,limit=64"`
}

// The kinds of request that a monitor makes. They are the values of Ask.What and Statement.What.
const (
	// AskReport requests the Report of Exchange.From.
	AskReport uint8 = iota + 1
	// AskReceipt requests the Receipt from Exchange.To.
	AskReceipt
	// AskAck requests the Ack that Exchange.From received.
	AskAck
	// AskService requests that Exchange.From either serves Exchange.To or presents the Ack.
	AskService
	// AskReception requests that Exchange.To answers an accusation.
	AskReception
	// AskLift requests the Lift from the exchange's designated monitor.
	AskLift
	// AskPass requests the Ack that the exchange's designated monitor must forward.
	AskPass
	endOfAskKinds
)

// Ask is a monitor's request for a missing message.
type Ask struct {
	What     uint8
	Exchange Exchange
}

// Accuse reports a successor that did not answer. The successor's monitors relay the message to it.
type Accuse struct {
	Exchange Exchange
	// Public is set if the KeyResponse is missing. It is the ephemeral X25519 key for encrypting the Answer.
	Public []byte `msg:",zerocopy,limit=32"`
	// Response and Box are set if the Ack is missing. Response is the digest of the KeyResponse, and Box is the Serve,
	// encrypted with the secret from that response.
	Response  protocols.Digest
	Box       []byte `msg:",zerocopy,limit=16777216"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Answer carries an encrypted KeyResponse through the monitors, in reply to an Accuse.
type Answer struct {
	Exchange Exchange
	// Accuse is the digest of the accusation being answered.
	Accuse    protocols.Digest
	Public    []byte `msg:",zerocopy,limit=32"`
	Box       []byte `msg:",zerocopy,limit=16777216"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Idle reports that an exchange's designated monitor has not sent its Lift. That monitor's own monitors relay the
// message to it.
type Idle struct{ Receipt Receipt }

// Withheld is a complaint that an exchange's designated monitor did not forward the Ack. The nodes that watch the
// accused monitor relay the complaint to it. It avoids conviction by sending the message back to them.
type Withheld struct{ Ack Ack }

// Statement is a monitor's signed claim that a node did not answer a request.
type Statement struct {
	What     uint8
	Exchange Exchange
	// Accused is the node that did not answer, and By is the monitor that signed the statement.
	Accused, By protocols.NodeID
	Signature   []byte `msg:",zerocopy,limit=64"`
}

// Verdict is the proof of an offence. Verifying it needs only the public keys and the epochs. Each Kind uses some of
// the evidence fields and leaves the others empty.
type Verdict struct {
	Kind    Offence
	Accused protocols.NodeID
	// Round is the round of the offence.
	Round      uint64
	Requests   []KeyRequest  `msg:",limit=1"`
	Responses  []KeyResponse `msg:",limit=2"`
	Serves     []Serve       `msg:",limit=1"`
	Owned      []*Update     // the updates that the Serve refers to by index, in index order
	Acks       []Ack         `msg:",limit=2"`
	Receipts   []Receipt     `msg:",limit=16384"`
	Lifts      []Lift        `msg:",limit=1"`
	Reports    []Report      `msg:",limit=3"`
	Accuses    []Accuse      `msg:",limit=1"`
	Answers    []Answer      `msg:",limit=1"`
	Private    []byte        `msg:",zerocopy,limit=32"`
	Statements []Statement   `msg:",limit=16"`
}

// Tag implements protocols.Message.
func (*Epoch) Tag() protocols.Tag { return TagEpoch }

// Tag implements protocols.Message.
func (*KeyRequest) Tag() protocols.Tag { return TagKeyRequest }

// Tag implements protocols.Message.
func (*KeyResponse) Tag() protocols.Tag { return TagKeyResponse }

// Tag implements protocols.Message.
func (*Serve) Tag() protocols.Tag { return TagServe }

// Tag implements protocols.Message.
func (*Ack) Tag() protocols.Tag { return TagAck }

// Tag implements protocols.Message.
func (*Receipt) Tag() protocols.Tag { return TagReceipt }

// Tag implements protocols.Message.
func (*Lift) Tag() protocols.Tag { return TagLift }

// Tag implements protocols.Message.
func (*Report) Tag() protocols.Tag { return TagReport }

// Tag implements protocols.Message.
func (*Ask) Tag() protocols.Tag { return TagAsk }

// Tag implements protocols.Message.
func (*Accuse) Tag() protocols.Tag { return TagAccuse }

// Tag implements protocols.Message.
func (*Answer) Tag() protocols.Tag { return TagAnswer }

// Tag implements protocols.Message.
func (*Idle) Tag() protocols.Tag { return TagIdle }

// Tag implements protocols.Message.
func (*Statement) Tag() protocols.Tag { return TagStatement }

// Tag implements protocols.Message.
func (*Verdict) Tag() protocols.Tag { return TagVerdict }

// Tag implements protocols.Message.
func (*Join) Tag() protocols.Tag { return TagJoin }

// Tag implements protocols.Message.
func (*Withheld) Tag() protocols.Tag { return TagWithheld }
