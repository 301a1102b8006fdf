// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false

// The codecs are not marked as canonical, because the codec of epoch.Link accepts several encodings. DecodeMessage
// therefore re-encodes each decoded message, and compares the result with its input.

//msgp:tuple Piece Encoded Pull Blocks Peek Head Links GetState State Submit Result Refused
//msgp:limit arrays:4096 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

// Piece holds consecutive requests of one block, without authenticators, and can be verified on its own. It is sent in
// encoded form.
type Piece struct {
	Certificate smr.Certificate
	// From is the index, within the block, of the piece's first request.
	From     uint32
	Requests []protocols.Request
	// Proof is the Merkle path of the requests. It is empty for a whole block.
	Proof []protocols.Digest
}

// Encoded is an encoded Piece. It is a struct so that the codec can apply separate limits to the size of a piece and to
// the number of pieces.
type Encoded struct {
	Bytes []byte `msg:",zerocopy,limit=1310720"`
}

// Pull (PULL) asks for the requests after position After. The reply is BLOCKS, or HEAD if the peer no longer has those
// requests.
//
// Every request message of this package has an ID, which its reply repeats. If the epoch in the field Epoch has ended,
// the reply is EPOCHS instead.
type Pull struct {
	ID, Epoch, After uint64
	// Until is the last position wanted, or 0 for all.
	Until uint64
	// Limit is the maximum size of the reply in bytes. A reply with a single piece may exceed it.
	Limit uint32
	// Wait asks a peer that has no new block yet to delay its reply until a block arrives, for at most two seconds.
	Wait bool
}

// Blocks (BLOCKS) carries consecutive encoded pieces.
type Blocks struct {
	ID     uint64
	Pieces []Encoded
	// Latest is the sender's latest certificate. It is set if the reply was truncated to Pull.Limit.
	Latest *smr.Certificate
	// ContactAgeMS has the same meaning as [Head.ContactAgeMS].
	ContactAgeMS uint32
}

// Peek (PEEK) asks a peer for its latest position. The reply is a [Head].
type Peek struct{ ID, Epoch uint64 }

// Head (HEAD) describes the sender's position.
type Head struct {
	ID uint64
	// Latest is the sender's latest certificate, or nil at genesis.
	Latest   *smr.Certificate
	HasState bool
	// Barred lists the relays that are excluded from the gossip. The list is an unverified hint.
	Barred []protocols.NodeID
	// ContactAgeMS is the sender's Status.ContactAgeMS, or the largest value if that is unknown. It is not verified.
	ContactAgeMS uint32
}

// Links (EPOCHS) carries the signed proofs (links) of the epoch changes that follow the requester's epoch.
type Links struct {
	ID    uint64
	Links []epoch.Link
}

// GetState (GET-STATE) asks for at most Limit bytes of a snapshot. If Offset is 0, the server may choose any snapshot
// whose position is above Applied. Otherwise Applied is the exact position of the snapshot being fetched.
type GetState struct {
	ID, Epoch, Applied, Offset uint64
	Limit                      uint32
}

// State (SNAPSHOT) carries a part of an application snapshot of Size bytes.
type State struct {
	ID          uint64
	Certificate smr.Certificate
	Size        uint64
	Data        []byte `msg:",zerocopy,limit=262144"`
}

// Submit (SUBMIT) passes an operation towards the replicas.
type Submit struct {
	ID uint64
	Op []byte `msg:",zerocopy,limit=1048576"`
}

// Result (RESULT) answers SUBMIT. If Unknown is set, no result is available, but the operation may still be executed.
type Result struct {
	ID      uint64
	Unknown bool
	Result  []byte `msg:",zerocopy,limit=1048576"`
}

// Refused (REFUSED) is the reply to a request that was rejected without any effect. If Retry is set, the same request
// may succeed shortly.
type Refused struct {
	ID     uint64
	Retry  bool
	Reason []byte `msg:",zerocopy,limit=512"`
}
