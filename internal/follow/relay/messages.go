// SPDX-License-Identifier: Apache-2.0

package relay

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Roster
//msgp:tuple Signature
//msgp:tuple Certified
//msgp:tuple Ping
//msgp:tuple Pong
//msgp:tuple View
//msgp:tuple Proposal
//msgp:tuple Witnessed
//msgp:tuple Echo
//msgp:tuple RoundLength
//msgp:tuple Vote
//msgp:tuple Proof
//msgp:limit arrays:256 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.Time with:int64

import (
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

const (
	tagPing protocols.Tag = iota + 0x0841
	tagPong
	tagView
	tagProposal
	tagVote
	tagCertified
	tagProof
	tagEcho
	tagRoundLength
)

// Roster lists the relays that gossip in one term.
type Roster struct {
	// Record encodes the epoch and the round length for which the roster is valid; see tier.id.
	Record, Term uint64
	// Previous is the digest of the preceding roster, from which the members' forwarding duties carry over. If it is
	// zero, all members start afresh.
	Previous protocols.Digest
	// Members, Joined, Suspended and Barred are bitmaps with one bit per enrolled relay. Injectors has one bit per agent,
	// which is set if that agent injects blocks into the gossip.
	Members   []byte `msg:",zerocopy,limit=2048"`
	Joined    []byte `msg:",zerocopy,limit=2048"`
	Suspended []byte `msg:",zerocopy,limit=2048"`
	Barred    []byte `msg:",zerocopy,limit=2048"`
	Injectors []byte `msg:",zerocopy,limit=2048"`
}

// Signature is the signature of one agent, which is identified by its rank in the epoch record.
type Signature struct {
	Rank  uint32
	Value []byte `msg:",zerocopy,limit=64"`
}

// Certified (ROSTER) is a roster with the votes of a quorum, in ascending order of rank.
type Certified struct {
	Roster Roster
	Votes  []Signature
}

// Ping (RELAY-PING) is sent by a relay to measure the round trip to an agent or a monitor. An agent's reply also
// carries its clock, and a newer roster if it has one.
type Ping struct {
	// Sent is the sender's monotonic time.
	Sent protocols.Time
	// Record and Term identify the sender's latest roster; Term is 0 if it has none.
	Record, Term uint64
	// Ready is true if the sender wants to be included in the next roster.
	Ready bool
}

// Pong (RELAY-PONG) answers a Ping.
type Pong struct {
	Sent, Clock protocols.Time
	Roster      *Certified
}

// View (ROSTER-VIEW) is one agent's signed opinion on which relays should gossip in a term. The agents' views are
// merged into that term's roster.
type View struct {
	Record, Term uint64
	// Continues is true if the agent holds a roster of the preceding term that has enough members to gossip.
	Continues bool
	// Away is true if the agent could not gossip in the preceding term, so it should not be chosen to inject blocks.
	Away bool
	// Eligible, Suspended and Barred are bitmaps with one bit per relay that is enrolled in the epoch record.
	Eligible  []byte `msg:",zerocopy,limit=2048"`
	Suspended []byte `msg:",zerocopy,limit=2048"`
	Barred    []byte `msg:",zerocopy,limit=2048"`
	Signature Signature
}

// Witnessed is a [View] together with the signatures of the agents that have forwarded it.
type Witnessed struct {
	View      View
	Witnesses []Signature
}

// Echo (ROSTER-ECHO) forwards the views that an agent has accepted in one step of the broadcast. It contains at most
// two views per author.
type Echo struct {
	Views []Witnessed `msg:",limit=512"`
}

// RoundLength (ROUND-LENGTH) carries the length of a gossip round. In a message to an agent, this is the length that
// the sender asks for. In a message to a relay, it is the length that the sending agent currently uses.
type RoundLength struct{ Nanoseconds int64 }

// Proposal (ROSTER-PROPOSAL) lists views in ascending order of rank. Only agents of release 0.3 act on it.
type Proposal struct{ Views []View }

// Vote (ROSTER-VOTE) is an agent's signature over a roster.
type Vote struct {
	Roster    Roster
	Signature Signature
}

// Proof (CONVICTION) shows that a relay has misbehaved. It holds the evidence, and the consecutive rosters that are
// needed to verify that evidence.
type Proof struct {
	Verdict pag.Verdict
	Rosters []Certified `msg:",limit=3"`
}

// Tag implements protocols.Message.
func (*Ping) Tag() protocols.Tag { return tagPing }

// Tag implements protocols.Message.
func (*Pong) Tag() protocols.Tag { return tagPong }

// Tag implements protocols.Message.
func (*View) Tag() protocols.Tag { return tagView }

// Tag implements protocols.Message.
func (*Echo) Tag() protocols.Tag { return tagEcho }

// Tag implements protocols.Message.
func (*RoundLength) Tag() protocols.Tag { return tagRoundLength }

// Tag implements protocols.Message.
func (*Proposal) Tag() protocols.Tag { return tagProposal }

// Tag implements protocols.Message.
func (*Vote) Tag() protocols.Tag { return tagVote }

// Tag implements protocols.Message.
func (*Certified) Tag() protocols.Tag { return tagCertified }

// Tag implements protocols.Message.
func (*Proof) Tag() protocols.Tag { return tagProof }
