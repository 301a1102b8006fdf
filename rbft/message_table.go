// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// instancePath returns the path of instance k relative to the node.
func instancePath(k int) string { return "i" + strconv.Itoa(k) }

// laneOf returns the lane of the instance that a message is addressed to, or -1 if the path is invalid.
func laneOf(e *protocols.Envelope, _ protocols.Message) int {
	last := e.Path[strings.LastIndexByte(e.Path, '/')+1:]
	k, err := strconv.Atoi(strings.TrimPrefix(last, "i"))
	if err != nil || k < 0 {
		return -1
	}
	return laneFirstInstance + k
}

func fixedLane(lane int) func(*protocols.Envelope, protocols.Message) int {
	return func(*protocols.Envelope, protocols.Message) int { return lane }
}

// Messages returns RBFT's message table: its own types, the PBFT types for the instances, and the smr types for the
// execution lane.
func Messages() *protocols.MessageTable {
	types := rbftMessageTypes()
	for _, t := range smr.MessageTypes() {
		switch t.Tag {
		// RBFT does not use these types: clients send Signed messages, and nodes relay requests in PROPAGATE.
		case protocols.TagRequest, probe.TagOffer:
			continue
		case vouch.TagChallenge: // only the master instance has the slots that are prepared but not yet delivered
			t.Lane = fixedLane(laneFirstInstance)
		case probe.TagProbe:
			t.Lane = fixedLane(laneVerification)
		}
		types = append(types, t)
	}
	for _, t := range pbft.MessageTypes() {
		if !t.Record {
			t.Lane = laneOf
		}
		if t.Tag == pbft.TagPrePrepare {
			t.Parts = nil // proposals hold only identifiers, and the node has verified the clients' signatures
			t.Questions = fetchesForProposal
		}
		types = append(types, t)
	}
	return protocols.NewMessageTable(types)
}

func rbftMessageTypes() []protocols.MessageType {
	requests := func(list []protocols.Request, t protocols.TraceHash) {
		t.U64(uint64(len(list)))
		for i := range list {
			protocols.TraceRequest(&list[i], t)
		}
	}
	record := func(tag protocols.Tag, name string, mk func() protocols.WireMessage) protocols.MessageType {
		return protocols.MessageType{Tag: tag, Name: name, Class: protocols.ClassOrder, New: mk, Record: true}
	}
	return []protocols.MessageType{
		{
			Tag: TagSigned, Name: "REQUEST", Class: protocols.ClassClient, Seal: protocols.SealNone, Asks: true, Lane: fixedLane(laneVerification),
			New: func() protocols.WireMessage { return new(Signed) },
			// On arrival, the host checks only the client's MAC. If that is valid, the verification lane checks the
			// signature.
			Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				s := m.(*Signed)
				p := protocols.Part{
					Kind: protocols.PartMAC, Signer: s.Request.Client, Path: e.Path, Type: TagSigned,
					Digest: s.digest(h), Proof: s.MACs,
				}
				if len(s.MACs) == protocols.MACSize { // only the receiver's MAC
					p.Size = 1
				}
				return append(dst, p)
			},
			Likely: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				return append(dst, signaturePart(h, e.Path, &m.(*Signed).Request))
			},
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{Seq: m.(*Signed).Request.Timestamp}
			},
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { protocols.TraceRequest(&m.(*Signed).Request, t) },
		},
		{
			Tag: TagPropagate, Name: "PROPAGATE", Class: protocols.ClassGossip, Seal: protocols.SealMAC, Lane: fixedLane(lanePropagation),
			New: func() protocols.WireMessage { return new(Propagate) },
			// On arrival, the host only hashes the requests. onPropagate then verifies the signatures of the new
			// requests.
			Parts: func(dst []protocols.Part, h protocols.Hasher, _ *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				p := m.(*Propagate)
				for i := range p.Requests {
					p.Requests[i].Digest(h)
				}
				return dst
			},
			Likely: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				for p, i := m.(*Propagate), 0; i < len(p.Requests); i++ {
					dst = append(dst, signaturePart(h, e.Path, &p.Requests[i]))
				}
				return dst
			},
			Round: func(m protocols.WireMessage) protocols.Round {
				if list := m.(*Propagate).Requests; len(list) > 0 {
					return protocols.Round{Seq: list[0].Timestamp}
				}
				return protocols.Round{}
			},
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { requests(m.(*Propagate).Requests, t) },
			Once:  noEquivocationCheck,
		},
		{
			Tag: TagFetch, Name: "FETCH-REQUESTS", Class: protocols.ClassGossip, Seal: protocols.SealMAC, Lane: fixedLane(lanePropagation),
			New:   func() protocols.WireMessage { return new(Fetch) },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { t.U64(uint64(len(m.(*Fetch).Idents))) },
		},
		{
			// The query and its response share PROPAGATE's traffic class, so they cannot overtake bodies in flight.
			Tag: tagQuery, Name: "QUERY-REQUESTS", Class: protocols.ClassGossip, Seal: protocols.SealMAC, Lane: fixedLane(lanePropagation), Since: 2,
			New:   func() protocols.WireMessage { return new(query) },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { t.U64(uint64(len(m.(*query).Idents))) },
		},
		{
			Tag: TagHave, Name: "HAVE-REQUESTS", Class: protocols.ClassGossip, Seal: protocols.SealMAC, Lane: fixedLane(lanePropagation),
			New:   func() protocols.WireMessage { return new(Have) },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { t.U64(uint64(len(m.(*Have).Idents))) },
			Once:  noEquivocationCheck,
		},
		{
			Tag: tagAnnounce, Name: "ANNOUNCE", Class: protocols.ClassGossip, Seal: protocols.SealMAC, Lane: fixedLane(lanePropagation),
			Since: edge.WireVersion,
			New:   func() protocols.WireMessage { return new(announce) },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { t.Digest(m.(*announce).Digest) },
			Once:  noEquivocationCheck,
			Questions: func(m protocols.WireMessage, _ int) []protocols.Question {
				return []protocols.Question{{Message: &wantBodies{Keys: m.(*announce).Keys}}}
			},
		},
		{
			Tag: tagWantBodies, Name: "WANT-BODIES", Class: protocols.ClassGossip, Seal: protocols.SealMAC, Lane: fixedLane(lanePropagation),
			Since: edge.WireVersion,
			New:   func() protocols.WireMessage { return new(wantBodies) },
		},
		{
			Tag: TagInstanceChange, Name: "INSTANCE_CHANGE", Class: protocols.ClassOrder, Seal: protocols.SealMAC, Lane: fixedLane(laneMonitor),
			New:   func() protocols.WireMessage { return new(InstanceChange) },
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{View: m.(*InstanceChange).CPI} },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { t.U64(m.(*InstanceChange).CPI) },
			Once:  noEquivocationCheck,
		},
		record(TagBodies, "bodies record", func() protocols.WireMessage { return new(BodiesRecord) }),
		record(TagVote, "vote record", func() protocols.WireMessage { return new(VoteRecord) }),
		record(TagOrdered, "ordered record", func() protocols.WireMessage { return new(OrderedRecord) }),
		record(TagLoss, "loss record", func() protocols.WireMessage { return new(LossRecord) }),
		record(TagPlace, "place record", func() protocols.WireMessage { return new(PlaceRecord) }),
	}
}

// noEquivocationCheck is a value for MessageType.Once that shows a message to observers without checking it for
// equivocation.
func noEquivocationCheck(protocols.WireMessage) protocols.Round { return protocols.Round{} }

// fetchesForProposal returns the FETCH-REQUESTS for the bodies of all requests in a PRE-PREPARE.
func fetchesForProposal(m protocols.WireMessage, _ int) []protocols.Question {
	fetch := new(Fetch)
	for _, r := range m.(*pbft.PrePrepare).Requests {
		if len(r.Ident) == protocols.DigestSize {
			fetch.Idents = append(fetch.Idents, Ident{r.Client, r.Timestamp, protocols.Digest(r.Ident)})
		}
	}
	return []protocols.Question{{Message: fetch, Outer: true}}
}
