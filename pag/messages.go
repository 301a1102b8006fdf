// SPDX-License-Identifier: Apache-2.0

package pag

//go:generate go tool -modfile=../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/format/canonical/strict messages_gen.go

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

// Epoch is a membership that all nodes have in common from a round on, and the seed from
// which every node computes who serves and who watches whom. It is also the message that announces it.
type Epoch struct {
	// Number counts epochs from 0.
	Number uint64
	// First is the round with which it begins; it ends when the next one begins.
	First uint64
	// Seed is public randomness that nobody could choose. Rings of monitors are drawn from
	// it too: with an old seed nearly all monitors stay, and can compare what was received
	// in the old epoch with what is forwarded in the new one.
	Seed protocols.Digest
	// Members in ascending order.
	Members []protocols.NodeID `msg:",limit=16384"`
	// Sources inject content; they are no members. In ascending order.
	Sources []protocols.NodeID `msg:",limit=256"`
	// Joined are the members and sources that the epoch before did not have, or that were away
	// in it. A node that was down and does not know that epoch takes part only if it is among them.
	Joined []protocols.NodeID `msg:",limit=16384"`
}

// Join asks the committee to let the sender in with a later epoch, because it is new or was away.
// Round is the one in which it asks.
type Join struct{ Round uint64 }

// Exchange names what every signed part of an exchange is bound to: in this round of this
// epoch From has to serve To. (Cluster, instance and type are bound by the signature.)
type Exchange struct {
	Epoch, Round uint64
	From, To     protocols.NodeID
}

// Update is a piece of content.
type Update struct {
	// Source made it in round Created, as the Index-th from 0.
	Source  protocols.NodeID
	Created uint64
	Index   uint32
	Payload []byte `msg:",zerocopy,limit=1114112"`
	// Proof is the signature of the source, or what Config.Certified has instead.
	Proof []byte `msg:",zerocopy,limit=65536"`

	known *known // see body
}

// KeyRequest (1) begins an exchange.
type KeyRequest struct {
	Exchange  Exchange
	Signature []byte `msg:",zerocopy,limit=64"`
}

// KeyResponse (2) tells the predecessor the secret that it hashes under, and what it need
// not send.
type KeyResponse struct {
	Exchange Exchange
	Secret   []byte `msg:",zerocopy,limit=64"`
	// Share and Key are commitments to the secret and to the key of the round; empty with
	// some schemes.
	Share []byte `msg:",zerocopy,limit=64"`
	Key   []byte `msg:",zerocopy,limit=64"`
	// Owned is the buffermap: the marks, under the secret, of the updates that the receiver
	// holds.
	Owned     []byte `msg:",zerocopy,limit=16777216"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Item is an update with the number of times that the sender has to forward it. It comes as
// content, or as a place in the buffermap if the receiver owns it.
type Item struct {
	Update *Update // nil for a reference
	Owned  uint32
	Count  uint32
}

// Batch is what the sender received in one round and owes to its successors, with the key
// under which it is acknowledged.
type Batch struct {
	Round uint64
	// Late is set for what came in the round after, through the monitors.
	Late bool
	Key  []byte `msg:",zerocopy,limit=65536"`
	// Commitment is that of the key.
	Commitment []byte `msg:",zerocopy,limit=64"`
	Items      []Item
}

// Attestation (4) is what the sender vouches for before the monitors of the receiver.
type Attestation struct {
	Exchange Exchange
	// Content is the digest of the Serve, which hides it.
	Content protocols.Digest
	// Share and Key are the commitments that the sender was given.
	Share []byte `msg:",zerocopy,limit=64"`
	Key   []byte `msg:",zerocopy,limit=64"`
	// Forward is the hash, under the secret, of what the receiver has to forward, Rest that
	// of all else: what it owned, and what expires.
	Forward   []byte `msg:",zerocopy,limit=256"`
	Rest      []byte `msg:",zerocopy,limit=256"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Serve (3) carries the updates.
type Serve struct {
	Batches []Batch `msg:",limit=64"`
	// Response is the digest of the KeyResponse that it answers.
	Response    protocols.Digest
	Salt        []byte `msg:",zerocopy,limit=16"`
	Attestation Attestation
}

// Ack (5) says that the receiver got what an attestation speaks of.
type Ack struct {
	Exchange Exchange
	// Attestation is its digest, Cofactor that of the cofactor that belongs to it.
	Attestation, Cofactor protocols.Digest
	// Late says that it was served through the monitors, in the round after.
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

// Receipt (6, 7) shows the designated monitor what the receiver got from a predecessor.
type Receipt struct {
	Attestation Attestation
	Cofactor    []byte `msg:",zerocopy,limit=65536"`
	Ack         Ack
}

// Lift (8) tells the other monitors the hash, under the key of the receiver, of what it has
// to forward from one exchange.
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

// Report (13) is what a node answers for before its monitors at the end of a round: the
// digests of the acknowledgements of its exchanges, zero where there is none.
type Report struct {
	Epoch, Round uint64
	Node         protocols.NodeID
	// Received has one for each expected predecessor, Sent one for each successor.
	Received []protocols.Digest `msg:",limit=16384"`
	Sent     []protocols.Digest `msg:",limit=16"`
	// LateReceived and LateSent complete the report of the round before where exchanges
	// took place through monitors; empty if none did.
	LateReceived []protocols.Digest `msg:",limit=16384"`
	LateSent     []protocols.Digest `msg:",limit=16"`
	Signature    []byte             `msg:",zerocopy,limit=64"`
}

// What a monitor may ask for, and what statements are about.
const (
	// AskReport is for the Report of Exchange.From.
	AskReport uint8 = iota + 1
	// AskReceipt is for the Receipt that Exchange.To has of the exchange.
	AskReceipt
	// AskAck is for the Ack that Exchange.From got.
	AskAck
	// AskService is for Exchange.From to serve after all, or to show the Ack.
	AskService
	// AskReception is for Exchange.To to answer an accusation.
	AskReception
	// AskLift is for the Lift of the designated monitor of the exchange.
	AskLift
	// AskPass is for the Ack that the designated monitor of the exchange has to pass on.
	AskPass
	lastAsk
)

// Ask asks for what did not arrive.
type Ask struct {
	What     uint8
	Exchange Exchange
}

// Accuse says that a successor did not answer. Its monitors pass it on to the successor.
type Accuse struct {
	Exchange Exchange
	// Public is the ephemeral X25519 key for the answer, if what lacks is the KeyResponse.
	Public []byte `msg:",zerocopy,limit=32"`
	// Response is the digest of the KeyResponse and Box the Serve, sealed under its secret,
	// if what lacks is the Ack.
	Response  protocols.Digest
	Box       []byte `msg:",zerocopy,limit=16777216"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Answer is the KeyResponse on its way through the monitors.
type Answer struct {
	Exchange Exchange
	// Accuse is the digest of what it answers.
	Accuse    protocols.Digest
	Public    []byte `msg:",zerocopy,limit=32"`
	Box       []byte `msg:",zerocopy,limit=16777216"`
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Idle says that the designated monitor of an exchange does not lift the hash. Its monitors
// pass it on to it.
type Idle struct{ Receipt Receipt }

// Withheld says that the designated monitor of an exchange did not pass its Ack on. Its monitors ask it
// to show that it would, which it does with the same message.
type Withheld struct{ Ack Ack }

// Statement is the word of a monitor that a node did not answer.
type Statement struct {
	What     uint8
	Exchange Exchange
	// Accused did not answer, By asked.
	Accused, By protocols.NodeID
	Signature   []byte `msg:",zerocopy,limit=64"`
}

// Verdict says what a node did wrong, and proves it to everybody who knows the public keys
// and the epochs. Each kind of proof uses some of the fields; the others are empty.
type Verdict struct {
	Kind    Offence
	Accused protocols.NodeID
	// Round is the one in which it happened.
	Round      uint64
	Requests   []KeyRequest  `msg:",limit=1"`
	Responses  []KeyResponse `msg:",limit=2"`
	Serves     []Serve       `msg:",limit=1"`
	Owned      []*Update     // what references of the Serve mean, in their order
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
