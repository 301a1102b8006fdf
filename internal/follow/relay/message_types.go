// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/baseline"
	"github.com/edgebft/edgebft/protocols"
)

// MessageTypes returns all message types that agents, relays and leaves exchange. The messages travel on client
// connections, which replicas of earlier releases also accept. They need no MAC or signature on the envelope, because
// the connection authenticates the sender.
func MessageTypes() []protocols.MessageType {
	types := slices.Concat(rosterMessageTypes(), pag.MessageTypes(), baseline.MessageTypes())
	for i := range types {
		t := &types[i]
		t.Class, t.Seal, t.Since = protocols.ClassClient, protocols.SealNone, max(t.Since, 2)
		if t.Parts != nil {
			useOfflineSignatureRule(t)
		}
	}
	return slices.Concat(follow.MessageTypes(), types)
}

func rosterMessageTypes() []protocols.MessageType {
	type wire = protocols.WireMessage
	return []protocols.MessageType{
		{Tag: tagPing, Name: "RELAY-PING", New: func() wire { return new(Ping) }},
		{Tag: tagPong, Name: "RELAY-PONG", New: func() wire { return new(Pong) }},
		{Tag: tagView, Name: "ROSTER-VIEW", New: func() wire { return new(View) }},
		{Tag: tagProposal, Name: "ROSTER-PROPOSAL", New: func() wire { return new(Proposal) }},
		{Tag: tagVote, Name: "ROSTER-VOTE", New: func() wire { return new(Vote) }},
		{Tag: tagCertified, Name: "ROSTER", New: func() wire { return new(Certified) }},
		{Tag: tagProof, Name: "CONVICTION", New: func() wire { return new(Proof) }},
		{Tag: tagEcho, Name: "ROSTER-ECHO", Since: 3, New: func() wire { return new(Echo) }},
		{Tag: tagRoundLength, Name: "ROUND-LENGTH", Since: 3, New: func() wire { return new(RoundLength) }},
	}
}

// useOfflineSignatureRule makes receivers verify the signatures in a message type by the same rule as the offline
// checker of proofs. Otherwise a cheater could craft signatures that its partners accept, but that are invalid in a
// proof.
func useOfflineSignatureRule(t *protocols.MessageType) {
	parts := t.Parts
	t.Parts = func(
		dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage,
	) []protocols.Part {
		all := parts(dst, h, e, m)
		for i := len(dst); i < len(all); i++ {
			all[i].Outside = true
		}
		return all
	}
}
