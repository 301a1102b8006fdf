// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// appendSignedParts appends the signatures of a message, for verification.
func appendSignedParts(
	dst []protocols.Part, h protocols.Hasher, path string, m protocols.WireMessage,
) []protocols.Part {
	add := func(signer protocols.NodeID, t protocols.Tag, d protocols.Digest, proof []byte) {
		dst = append(dst, protocols.Part{
			Kind: protocols.PartSignature, Signer: signer, Path: path, Type: t, Digest: d, Proof: proof,
		})
	}
	switch m := m.(type) {
	case *KeyRequest:
		add(m.Exchange.From, TagKeyRequest, m.digest(h), m.Signature)
	case *KeyResponse:
		add(m.Exchange.To, TagKeyResponse, m.digest(h), m.Signature)
	case *Serve:
		add(m.Attestation.Exchange.From, TagAttestation, m.Attestation.digest(h), m.Attestation.Signature)
	case *Ack:
		add(m.Exchange.To, TagAck, m.digest(h), m.Signature)
	case *Receipt:
		add(m.Attestation.Exchange.From, TagAttestation, m.Attestation.digest(h), m.Attestation.Signature)
		add(m.Ack.Exchange.To, TagAck, m.Ack.digest(h), m.Ack.Signature)
	case *Lift:
		add(m.By, TagLift, m.digest(h), m.Signature)
	case *Report:
		add(m.Node, TagReport, m.digest(h), m.Signature)
	case *Accuse:
		add(m.Exchange.From, TagAccuse, m.digest(h), m.Signature)
	case *Answer:
		add(m.Exchange.To, TagAnswer, m.digest(h), m.Signature)
	case *Idle:
		return appendSignedParts(dst, h, path, &m.Receipt)
	case *Withheld:
		return appendSignedParts(dst, h, path, &m.Ack)
	case *Statement:
		add(m.By, TagStatement, m.digest(h), m.Signature)
	}
	return dst
}

// MessageTypes returns the message types of PAG.
func MessageTypes() []protocols.MessageType {
	type wire = protocols.WireMessage
	gossip := func(tag protocols.Tag, name string, seal protocols.Seal, mk func() wire, phase uint8,
		mutations ...protocols.Mutation,
	) protocols.MessageType {
		t := protocols.MessageType{
			Tag: tag, Name: name, Class: protocols.ClassGossip, Seal: seal, New: mk, Mutations: mutations,
			Round: func(m wire) protocols.Round { return protocols.Round{Seq: roundOf(m), Phase: phase} },
			Trace: func(m wire, t protocols.TraceHash) {
				t.U64(roundOf(m))
				if x := exchangeOf(m); x != nil {
					t.U64(uint64(uint32(x.From))<<32 | uint64(uint32(x.To)))
				}
			},
		}
		// EPOCH, ASK and JOIN are unsigned, and the handler of VERDICT verifies its signatures.
		if tag != TagEpoch && tag != TagAsk && tag != TagJoin && tag != TagVerdict {
			t.Parts = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				return appendSignedParts(dst, h, e.Path, m)
			}
		}
		return t
	}
	return []protocols.MessageType{
		gossip(TagEpoch, "EPOCH", protocols.SealMAC, func() wire { return new(Epoch) }, 0),
		gossip(TagKeyRequest, "KEY-REQUEST", protocols.SealNone, func() wire { return new(KeyRequest) }, 1,
			mutate("round+1", func(m *KeyRequest) { m.Exchange.Round++ })),
		gossip(TagKeyResponse, "KEY-RESPONSE", protocols.SealNone, func() wire { return new(KeyResponse) }, 2,
			mutate("no secret", func(m *KeyResponse) { m.Secret = make([]byte, len(m.Secret)) }),
			mutate("empty buffermap", func(m *KeyResponse) { m.Owned = nil })),
		gossip(TagServe, "SERVE", protocols.SealNone, func() wire { return new(Serve) }, 3,
			mutate("nothing", func(m *Serve) { m.Batches = nil })),
		gossip(TagAck, "ACK", protocols.SealNone, func() wire { return new(Ack) }, 5,
			mutate("late", func(m *Ack) { m.Late = !m.Late }),
			mutate("no sums", func(m *Ack) { m.Sums = nil })),
		gossip(TagReceipt, "RECEIPT", protocols.SealNone, func() wire { return new(Receipt) }, 6,
			mutate("cofactor", func(m *Receipt) { m.Cofactor = nil })),
		gossip(TagLift, "LIFT", protocols.SealNone, func() wire { return new(Lift) }, 8,
			mutate("value", func(m *Lift) { m.Value = make([]byte, len(m.Value)) })),
		gossip(TagReport, "REPORT", protocols.SealNone, func() wire { return new(Report) }, 13,
			mutate("received nothing", func(m *Report) { m.Received = make([]protocols.Digest, len(m.Received)) }),
			mutate("sent nothing", func(m *Report) { m.Sent = make([]protocols.Digest, len(m.Sent)) })),
		gossip(TagAsk, "ASK", protocols.SealMAC, func() wire { return new(Ask) }, 14),
		gossip(TagAccuse, "ACCUSE", protocols.SealMAC, func() wire { return new(Accuse) }, 15),
		gossip(TagAnswer, "ANSWER", protocols.SealMAC, func() wire { return new(Answer) }, 16),
		gossip(TagIdle, "IDLE", protocols.SealMAC, func() wire { return new(Idle) }, 17),
		gossip(TagStatement, "STATEMENT", protocols.SealNone, func() wire { return new(Statement) }, 18),
		gossip(TagVerdict, "VERDICT", protocols.SealMAC, func() wire { return new(Verdict) }, 19),
		gossip(TagWithheld, "WITHHELD", protocols.SealMAC, func() wire { return new(Withheld) }, 17),
		gossip(TagJoin, "JOIN", protocols.SealMAC, func() wire { return new(Join) }, 20),
	}
}

// mutate returns a deterministic mutation that adversaries can apply to a copy of a message.
func mutate[M any, P interface {
	*M
	protocols.WireMessage
}](name string, change func(P),
) protocols.Mutation {
	return protocols.Mutation{Name: name, Apply: func(m protocols.WireMessage, _ *rand.Rand) protocols.WireMessage {
		changed := *m.(P)
		change(&changed)
		return P(&changed)
	}}
}

// roundOf returns the round that a message is about.
func roundOf(m protocols.Message) uint64 {
	switch m := m.(type) {
	case *Report:
		return m.Round
	case *Join:
		return m.Round
	}
	if x := exchangeOf(m); x != nil {
		return x.Round
	}
	return 0
}

// exchangeOf returns the exchange that a message is about, or nil.
func exchangeOf(m protocols.Message) *Exchange {
	switch m := m.(type) {
	case *KeyRequest:
		return &m.Exchange
	case *KeyResponse:
		return &m.Exchange
	case *Serve:
		return &m.Attestation.Exchange
	case *Ack:
		return &m.Exchange
	case *Receipt:
		return &m.Ack.Exchange
	case *Lift:
		return &m.Exchange
	case *Ask:
		return &m.Exchange
	case *Accuse:
		return &m.Exchange
	case *Answer:
		return &m.Exchange
	case *Idle:
		return &m.Receipt.Ack.Exchange
	case *Withheld:
		return &m.Ack.Exchange
	case *Statement:
		return &m.Exchange
	}
	return nil
}
