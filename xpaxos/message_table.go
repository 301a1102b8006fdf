// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Values of protocols.Round.Phase, in protocol order.
const (
	phasePrepare uint8 = iota + 1
	phaseCommit
	phaseCheckpoint
	phaseSuspect
	phaseViewChange
	phaseVCFinal
	phaseConfirm
	phaseNewView
	phaseRepair
)

func signaturePart(
	signer protocols.NodeID, path string, tag protocols.Tag, d protocols.Digest, proof []byte,
) protocols.Part {
	return protocols.Part{Kind: protocols.PartSignature, Signer: signer, Path: path, Type: tag, Digest: d, Proof: proof}
}

func requestParts(dst []protocols.Part, h protocols.Hasher, path string, batch []protocols.Request) []protocols.Part {
	for i := range batch {
		dst = append(dst, batch[i].Part(h, path))
	}
	return dst
}

// parts appends the signatures of an entry. The first signer is the primary.
func (e *Entry) parts(dst []protocols.Part, h protocols.Hasher, path string) []protocols.Part {
	if len(e.Signers) != len(e.Signatures) || len(e.Signers) == 0 {
		// The entry is malformed, so append a signature that never verifies.
		return append(dst, signaturePart(protocols.Nobody, path, TagPrepare, protocols.Digest{}, nil))
	}
	signed := prepareDigest(h, e.View, e.Seq, e.Digest)
	dst = append(dst, signaturePart(e.Signers[0], path, TagPrepare, signed, e.Signatures[0]))
	if len(e.Signers) > 1 {
		d := commitDigest(h, e.View, e.Seq, e.Digest, e.Replies)
		for i := 1; i < len(e.Signers); i++ {
			dst = append(dst, signaturePart(e.Signers[i], path, TagCommit, d, e.Signatures[i]))
		}
	}
	return dst
}

func (p *Proof) parts(dst []protocols.Part, h protocols.Hasher, path string) []protocols.Part {
	if len(p.Signers) != len(p.Signatures) {
		// The proof is malformed, so append a signature that never verifies.
		return append(dst, signaturePart(protocols.Nobody, path, TagCheckpoint, protocols.Digest{}, nil))
	}
	if len(p.Signers) > 0 {
		d := checkpointDigest(h, p.View, p.Seq, p.Digest)
		for i, r := range p.Signers {
			dst = append(dst, signaturePart(r, path, TagCheckpoint, d, p.Signatures[i]))
		}
	}
	return dst
}

func (m *ViewChange) parts(dst []protocols.Part, h protocols.Hasher, path string) []protocols.Part {
	dst = append(dst, signaturePart(m.Replica, path, TagViewChange, m.digest(h), m.Signature))
	return m.evidenceParts(dst, h, path)
}

// evidenceParts appends the signatures of the checkpoint proof, logs and VC-CONFIRMs inside a VIEW-CHANGE.
func (m *ViewChange) evidenceParts(dst []protocols.Part, h protocols.Hasher, path string) []protocols.Part {
	dst = m.Stable.parts(dst, h, path)
	for i := range m.Log {
		dst = m.Log[i].parts(dst, h, path)
	}
	for i := range m.Prepares {
		c := &m.Prepares[i]
		signed := prepareDigest(h, m.Pre, c.Seq, c.Digest)
		dst = append(dst, signaturePart(m.Primary, path, TagPrepare, signed, c.Signature))
	}
	return confirmParts(dst, h, path, m.Confirms)
}

func confirmParts(dst []protocols.Part, h protocols.Hasher, path string, list []Confirm) []protocols.Part {
	for i := range list {
		c := &list[i]
		dst = append(dst, signaturePart(c.Replica, path, TagConfirm, c.digest(h), c.Signature))
	}
	return dst
}

// MessageTypes returns the message and log record types of XPaxos.
func MessageTypes() []protocols.MessageType {
	type wire = protocols.WireMessage
	type trace = protocols.TraceHash
	type parts = func([]protocols.Part, protocols.Hasher, *protocols.Envelope, wire) []protocols.Part
	at := func(view, seq uint64, phase uint8) protocols.Round {
		return protocols.Round{View: view, Seq: seq, Phase: phase}
	}
	request := protocols.RequestType()
	request.Name = "REPLICATE"
	order := func(tag protocols.Tag, name string, mk func() wire, p parts, round func(wire) protocols.Round, tr func(wire, trace)) protocols.MessageType {
		return protocols.MessageType{
			Tag: tag, Name: name, Class: protocols.ClassOrder, Seal: protocols.SealNone, New: mk, Parts: p,
			Round: round, Trace: tr,
		}
	}
	sealed := func(mt protocols.MessageType, s protocols.Seal) protocols.MessageType { mt.Seal = s; return mt }
	in := func(mt protocols.MessageType, c protocols.Class) protocols.MessageType { mt.Class = c; return mt }
	once := func(mt protocols.MessageType) protocols.MessageType {
		mt.Once = func(m wire) protocols.Round {
			if v, ok := m.(*ViewChange); ok && v.Forgot { // supplements the message of an earlier incarnation
				return protocols.Round{}
			}
			return mt.Round(m)
		}
		return mt
	}
	record := func(tag protocols.Tag, name string, mk func() wire) protocols.MessageType {
		return protocols.MessageType{Tag: tag, Name: name, Class: protocols.ClassOrder, New: mk, Record: true}
	}
	return []protocols.MessageType{
		request,
		in(order(TagReSend, "RE-SEND", func() wire { return new(ReSend) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				return append(dst, m.(*ReSend).Request.Part(h, e.Path))
			},
			func(m wire) protocols.Round { return at(0, m.(*ReSend).Request.Timestamp, 0) },
			func(m wire, t trace) { t.U64(m.(*ReSend).View); protocols.TraceRequest(&m.(*ReSend).Request, t) },
		), protocols.ClassClient),
		once(order(TagPrepare, "PREPARE", func() wire { return new(Prepare) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				p := m.(*Prepare)
				signed := prepareDigest(h, p.View, p.Seq, p.Digest)
				dst = append(dst, signaturePart(p.Primary, e.Path, TagPrepare, signed, p.Signature))
				return requestParts(dst, h, e.Path, p.Requests)
			},
			func(m wire) protocols.Round { p := m.(*Prepare); return at(p.View, p.Seq, phasePrepare) },
			func(m wire, t trace) {
				p := m.(*Prepare)
				t.U64(p.View)
				t.U64(p.Seq)
				t.Digest(p.Digest)
				for i := range p.Requests {
					protocols.TraceRequest(&p.Requests[i], t)
				}
			},
		)),
		once(order(TagCommit, "COMMIT", func() wire { return new(Commit) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				c := m.(*Commit)
				signed := commitDigest(h, c.View, c.Seq, c.Digest, c.Replies)
				return append(dst, signaturePart(c.Follower, e.Path, TagCommit, signed, c.Signature))
			},
			func(m wire) protocols.Round { c := m.(*Commit); return at(c.View, c.Seq, phaseCommit) },
			func(m wire, t trace) {
				c := m.(*Commit)
				t.U64(c.View)
				t.U64(c.Seq)
				t.Digest(c.Digest)
				t.Digest(c.Replies)
			},
		)),
		in(sealed(order(TagReply, "REPLY", func() wire { return new(Reply) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				r := m.(*Reply)
				if r.Count == 0 { // t >= 2: the client relies on MACs from all active replicas
					return dst
				}
				d := merkleLeaf(h, &protocols.Request{Client: e.To, Timestamp: r.Timestamp}, r.Request, r.Result)
				root, ok := merkleRoot(h, d, int(r.At), int(r.Count), r.Way)
				p := signaturePart(r.Follower, e.Path, TagCommit, commitDigest(h, r.View, r.Seq, r.Batch, root),
					r.Signature)
				if !ok {
					p.Proof = nil
				}
				return append(dst, p)
			},
			func(m wire) protocols.Round { r := m.(*Reply); return at(r.View, r.Timestamp, 9) },
			func(m wire, t trace) {
				r := m.(*Reply)
				t.U64(r.View)
				t.U64(r.Seq)
				t.U64(r.Timestamp)
				t.U64(uint64(len(r.Result)))
			},
		), protocols.SealMAC), protocols.ClassClient),
		order(TagSigned, "signed REPLY", func() wire { return new(Signed) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				s := m.(*Signed)
				return append(dst, signaturePart(s.Replica, e.Path, TagSigned, s.digest(h), s.Signature))
			},
			func(m wire) protocols.Round { s := m.(*Signed); return at(s.View, s.Index, phaseRepair) },
			func(m wire, t trace) {
				s := m.(*Signed)
				t.U64(s.View)
				t.U64(s.Index)
				t.U64(uint64(uint32(s.Client)))
				t.U64(s.Timestamp)
				t.Digest(s.Reply)
			},
		),
		in(order(TagSignedReply, "SIGNED-REPLY", func() wire { return new(SignedReply) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				s := m.(*SignedReply)
				one := Signed{
					View: s.View, Index: s.Index, Client: s.Client, Timestamp: s.Timestamp, Reply: h.Digest(s.Result),
				}
				d := one.digest(h)
				for i := range min(len(s.Replicas), len(s.Signatures)) {
					dst = append(dst, signaturePart(s.Replicas[i], e.Path, TagSigned, d, s.Signatures[i]))
				}
				return dst
			},
			func(m wire) protocols.Round { s := m.(*SignedReply); return at(s.View, s.Timestamp, 9) },
			func(m wire, t trace) {
				s := m.(*SignedReply)
				t.U64(s.View)
				t.U64(s.Index)
				t.U64(s.Timestamp)
				t.U64(uint64(len(s.Result)))
			},
		), protocols.ClassClient),
		order(TagSuspect, "SUSPECT", func() wire { return new(Suspect) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				s := m.(*Suspect)
				return append(dst, signaturePart(s.Replica, e.Path, TagSuspect, s.digest(h), s.Signature))
			},
			func(m wire) protocols.Round { return at(m.(*Suspect).View, 0, phaseSuspect) },
			func(m wire, t trace) { t.U64(m.(*Suspect).View); t.U64(uint64(uint32(m.(*Suspect).Replica))) },
		),
		once(order(TagViewChange, "VIEW-CHANGE", func() wire { return new(ViewChange) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				v := m.(*ViewChange)
				dst = v.parts(dst, h, e.Path)
				for i := range v.Batches {
					dst = requestParts(dst, h, e.Path, v.Batches[i].Requests)
				}
				return dst
			},
			func(m wire) protocols.Round { return at(m.(*ViewChange).View, 0, phaseViewChange) },
			func(m wire, t trace) { traceViewChange(m.(*ViewChange), t) },
		)),
		once(order(TagVCFinal, "VC-FINAL", func() wire { return new(VCFinal) },
			// Most nested VIEW-CHANGEs have already been verified; onVCFinal verifies the others.
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				f := m.(*VCFinal)
				return append(dst, signaturePart(f.Replica, e.Path, TagVCFinal, f.digest(h), f.Signature))
			},
			func(m wire) protocols.Round { return at(m.(*VCFinal).View, 0, phaseVCFinal) },
			func(m wire, t trace) {
				f := m.(*VCFinal)
				t.U64(f.View)
				for i := range f.Set {
					traceViewChange(&f.Set[i], t)
				}
			},
		)),
		once(sealed(order(TagNewView, "NEW-VIEW", func() wire { return new(NewView) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				v := m.(*NewView)
				for i := range v.Chosen {
					c := &v.Chosen[i]
					signed := prepareDigest(h, v.View, c.Seq, c.Digest)
					dst = append(dst, signaturePart(v.Primary, e.Path, TagPrepare, signed, c.Signature))
				}
				return dst
			},
			func(m wire) protocols.Round { return at(m.(*NewView).View, 0, phaseNewView) },
			func(m wire, t trace) {
				v := m.(*NewView)
				t.U64(v.View)
				t.U64(v.Base)
				for i := range v.Chosen {
					t.U64(v.Chosen[i].Seq)
					t.Digest(v.Chosen[i].Digest)
				}
			},
		), protocols.SealSignature)),
		once(order(TagConfirm, "VC-CONFIRM", func() wire { return new(Confirm) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				return confirmParts(dst, h, e.Path, []Confirm{*m.(*Confirm)})
			},
			func(m wire) protocols.Round { return at(m.(*Confirm).View, 0, phaseConfirm) },
			func(m wire, t trace) { t.U64(m.(*Confirm).View); t.Digest(m.(*Confirm).Digest) },
		)),
		// onAccusation verifies the evidence, and only if the accusation is new.
		order(TagAccusation, "STATE-LOSS, FORK-I, FORK-II", func() wire { return new(Accusation) }, nil,
			func(m wire) protocols.Round { return at(m.(*Accusation).View, m.(*Accusation).Seq, phaseRepair) },
			func(m wire, t trace) {
				a := m.(*Accusation)
				t.U64(uint64(a.Kind))
				t.U64(a.View)
				t.U64(a.Seq)
				t.U64(uint64(uint32(a.Accused)))
			},
		),
		order(TagForkQuery, "FORK-II-QUERY", func() wire { return new(ForkQuery) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				return m.(*ForkQuery).Change.parts(dst, h, e.Path)
			},
			func(m wire) protocols.Round { return at(m.(*ForkQuery).View, m.(*ForkQuery).Seq, phaseRepair) },
			func(m wire, t trace) { t.U64(m.(*ForkQuery).Seq); traceViewChange(&m.(*ForkQuery).Change, t) }),
		once(sealed(order(TagPreCheck, "PRECHK", func() wire { return new(PreCheck) }, nil,
			func(m wire) protocols.Round { p := m.(*PreCheck); return at(p.View, p.Seq, phaseCheckpoint) },
			func(m wire, t trace) { p := m.(*PreCheck); t.U64(p.View); t.U64(p.Seq); t.Digest(p.Digest) },
		), protocols.SealMAC)),
		once(order(TagCheckpoint, "CHKPT", func() wire { return new(Checkpoint) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				c := m.(*Checkpoint)
				signed := checkpointDigest(h, c.View, c.Seq, c.Digest)
				return append(dst, signaturePart(c.Replica, e.Path, TagCheckpoint, signed, c.Signature))
			},
			func(m wire) protocols.Round { c := m.(*Checkpoint); return at(c.View, c.Seq, phaseCheckpoint) },
			func(m wire, t trace) { c := m.(*Checkpoint); t.U64(c.View); t.U64(c.Seq); t.Digest(c.Digest) },
		)),
		order(TagLazyCheckpoint, "LAZYCHK", func() wire { return new(LazyCheckpoint) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				return m.(*LazyCheckpoint).Proof.parts(dst, h, e.Path)
			},
			func(m wire) protocols.Round {
				p := &m.(*LazyCheckpoint).Proof
				return at(p.View, p.Seq, phaseCheckpoint)
			},
			func(m wire, t trace) { traceProof(&m.(*LazyCheckpoint).Proof, t) },
		),
		in(order(TagLazy, "lazy replication", func() wire { return new(Lazy) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				l := m.(*Lazy)
				for i := range l.Entries {
					// Client signatures are not verified here, because the signers of the entry have verified them.
					dst = l.Entries[i].parts(dst, h, e.Path)
				}
				for i := range l.Batches {
					for j := range l.Batches[i].Requests {
						l.Batches[i].Requests[j].Digest(h)
					}
				}
				return dst
			}, nil,
			func(m wire, t trace) {
				for i := range m.(*Lazy).Entries {
					traceEntry(&m.(*Lazy).Entries[i], t)
				}
			},
		), protocols.ClassGossip),
		sealed(order(TagStatus, "STATUS", func() wire { return new(Status) }, nil,
			func(m wire) protocols.Round { s := m.(*Status); return at(s.View, s.Committed, phaseRepair) },
			func(m wire, t trace) {
				s := m.(*Status)
				t.U64(s.View)
				t.U64(s.Stable)
				t.U64(s.Committed)
				t.U64(s.Prepared)
				t.U64(uint64(len(s.Changes)))
				t.U64(uint64(len(s.Finals)))
			},
		), protocols.SealMAC),
		order(TagChain, "SUSPECT chain", func() wire { return new(Chain) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				c := m.(*Chain)
				dst = c.Proof.parts(dst, h, e.Path)
				for i := range c.Suspects {
					s := &c.Suspects[i]
					dst = append(dst, signaturePart(s.Replica, e.Path, TagSuspect, s.digest(h), s.Signature))
				}
				return dst
			}, nil,
			func(m wire, t trace) { traceProof(&m.(*Chain).Proof, t); t.U64(uint64(len(m.(*Chain).Suspects))) }),
		in(sealed(order(TagRecall, "RECALL", func() wire { return new(Recall) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				v := &m.(*Recall).Change
				dst = v.evidenceParts(dst, h, e.Path)
				for i := range v.Batches {
					dst = requestParts(dst, h, e.Path, v.Batches[i].Requests)
				}
				return dst
			},
			func(m wire) protocols.Round { return at(m.(*Recall).Change.View, 0, phaseRepair) },
			func(m wire, t trace) { traceViewChange(&m.(*Recall).Change, t) },
		), protocols.SealMAC), protocols.ClassBulk),
		in(sealed(order(TagFetch, "FETCH", func() wire { return new(Fetch) }, nil, nil,
			func(m wire, t trace) {
				for _, d := range m.(*Fetch).Digests {
					t.Digest(d)
				}
			}), protocols.SealMAC), protocols.ClassBulk),
		in(order(TagFetched, "FETCHED", func() wire { return new(Fetched) },
			func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				for i := range m.(*Fetched).Batches {
					dst = requestParts(dst, h, e.Path, m.(*Fetched).Batches[i].Requests)
				}
				return dst
			}, nil,
			func(m wire, t trace) {
				for i := range m.(*Fetched).Batches {
					for j := range m.(*Fetched).Batches[i].Requests {
						protocols.TraceRequest(&m.(*Fetched).Batches[i].Requests[j], t)
					}
				}
			}), protocols.ClassBulk),
		record(TagCommitted, "committed record", func() wire { return new(CommittedRecord) }),
		record(TagView, "view record", func() wire { return new(ViewRecord) }),
		record(TagAdopted, "adopted record", func() wire { return new(AdoptedRecord) }),
		record(TagLost, "lost record", func() wire { return new(LostRecord) }),
		record(TagSummary, "summary record", func() wire { return new(Summary) }),
	}
}

// Messages returns the message table of XPaxos, including probes, state transfer and certificates.
func Messages() *protocols.MessageTable {
	types := append(append(withPackedTypes(withAttackQueries(MessageTypes())), probe.OfferType(), probe.EchoType()),
		probe.MessageTypes()...)
	return protocols.NewMessageTable(types, replyMACTypes(), smr.NotaryMessageTypes())
}

func traceProof(p *Proof, t protocols.TraceHash) {
	t.U64(p.View)
	t.U64(p.Seq)
	t.Digest(p.Digest)
}

func traceEntry(e *Entry, t protocols.TraceHash) {
	t.U64(e.View)
	t.U64(e.Seq)
	t.Digest(e.Digest)
}

func traceViewChange(m *ViewChange, t protocols.TraceHash) {
	t.U64(m.View)
	t.U64(uint64(uint32(m.Replica)))
	traceProof(&m.Stable, t)
	for i := range m.Log {
		traceEntry(&m.Log[i], t)
	}
	for i := range m.Prepares {
		t.U64(m.Prepares[i].Seq)
		t.Digest(m.Prepares[i].Digest)
	}
}
