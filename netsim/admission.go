// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// admit verifies the MAC or signature of a received message, and those of the parts that it embeds. It charges the cost
// to s.current.
func (s *Sim) admit(pl *payload, src, dst int32, flags uint32) (v protocols.Verdicts, ok bool) {
	mt := pl.msgType
	p := s.endpoints[dst].proc
	if flags&flagCorrupt != 0 {
		if mt.Seal != protocols.SealNone {
			s.chargeSeal(mt.Seal, int(pl.sealedBytes))
		}
		s.types[pl.typeIndex].BadSeals++
		return v, false
	}
	if mt.Seal != protocols.SealNone {
		if s.cfg.RealCrypto {
			ok = s.checkSeal(pl, dst, flags&flagBadSeal != 0)
		} else {
			s.chargeSeal(mt.Seal, int(pl.sealedBytes))
			ok = flags&flagBadSeal == 0
		}
		if !ok {
			s.types[pl.typeIndex].BadSeals++
			return v, false
		}
	}
	if mt.Parts == nil {
		return v, true
	}
	a := s.authOf(p, dst)
	s.scratch.admissionEnvelope = protocols.Envelope{
		From: pl.from, To: s.endpoints[dst].id, Path: pl.path, Type: mt, Size: int(pl.size),
	}
	s.scratch.parts = mt.Parts(s.scratch.parts[:0], a, &s.scratch.admissionEnvelope, pl.msg)
	verified := p.stats.Ops[protocols.OpVerify]
	for i := range s.scratch.parts {
		if s.scratch.parts[i].Kind == protocols.PartUnknown {
			return protocols.Unchecked(), true
		}
		if !a.VerifyPart(&s.scratch.parts[i], p.authIndex, len(s.directory.replicas)) {
			v = v.Fail(i)
		}
	}
	if !v.All() {
		s.types[pl.typeIndex].BadParts++
	} else if n := p.stats.Ops[protocols.OpVerify] - verified; n > 0 {
		s.discountSignatureCost(p, int64(n))
	}
	return v, true
}

// verifierState models the batching and caching of signature verification in a process. It affects costs, never
// verdicts.
type verifierState struct {
	batch queuedSignatureBatch
	// lastSigner and lastDigest identify the last signature that a client process verified.
	lastSigner protocols.NodeID
	lastDigest protocols.Digest
}

// discountSignatureCost refunds part of the CPU time charged for the n valid signatures in s.scratch.parts. This models
// two optimisations of the real TCP host: it verifies all signatures of a message in one batch, and it verifies a
// reply's signature only once for all clients of a process.
func (s *Sim) discountSignatureCost(p *proc, n int64) {
	prof := s.current.host.profile
	if prof == nil || prof.Ed25519.Single == 0 {
		return
	}
	price := prof.Ed25519
	first := &s.scratch.parts[0]
	if p.pool != nil && len(s.scratch.parts) == 1 {
		if p.verifier.lastSigner == first.Signer && p.verifier.lastDigest == first.Digest {
			s.current.workPicos -= price.Single
		}
		p.verifier.lastSigner, p.verifier.lastDigest = first.Signer, first.Digest
	} else if price.Batched > 0 {
		s.current.workPicos -= max(0, n*(price.Single-price.Batched)-price.Batch)
	}
}

func (s *Sim) chargeSeal(k protocols.Seal, covered int) {
	if auth.Hashed(k, covered) {
		s.charge(protocols.OpDigest, covered)
	}
	if k == protocols.SealMAC {
		s.charge(protocols.OpMACVerify, 0)
	} else {
		s.charge(protocols.OpVerify, 0)
	}
}

// authOf returns the Auth that admission uses for an endpoint.
func (s *Sim) authOf(p *proc, ep int32) *auth.Auth {
	if p.pool != nil {
		return p.pool.envs[s.endpoints[ep].clientIndex].auth
	}
	return p.admissionAuth
}

// checkSeal computes and verifies the seal of one message copy with real cryptography.
func (s *Sim) checkSeal(pl *payload, dst int32, bad bool) bool {
	receiver := s.keysOf(dst)
	body, err := pl.msg.MarshalMsg(s.scratch.body[:0])
	if err != nil {
		s.fail(fmt.Errorf("netsim: %s no longer encodes: %w", pl.msgType.Name, err))
		return false
	}
	s.scratch.body = body[:0]
	sum := auth.SealSum(receiver, s.chargeCPU, pl.msgType.Seal, s.sealInput(pl.msgType, pl.msg, body))
	seal := s.sealOf(pl, dst, bad)
	return auth.CheckSeal(receiver, s.chargeCPU, pl.msgType, pl.path, pl.from, sum, seal)
}

// sealOf returns the seal bytes of one message copy. Modelled cryptography tracks validity in the copy's flags, and
// uses zeros of the same length.
func (s *Sim) sealOf(pl *payload, dst int32, bad bool) []byte {
	n := pl.msgType.Seal.SealSize()
	s.scratch.seal = s.scratch.seal[:0]
	switch {
	case !s.cfg.RealCrypto:
		s.scratch.seal = append(s.scratch.seal, zeroSeal[:n]...)
	case pl.msgType.Seal == protocols.SealSignature:
		s.scratch.seal = append(s.scratch.seal, pl.signature...)
	default:
		s.scratch.seal = auth.Seal(s.scratch.seal, s.keysOf(pl.src), nil, pl.msgType, pl.path, s.endpoints[dst].id,
			pl.sealSum)
	}
	if bad && n > 0 {
		s.scratch.seal[0] ^= 1
	}
	return s.scratch.seal
}

var zeroSeal [protocols.SignatureSize]byte

func (s *Sim) keysOf(ep int32) auth.Keys {
	if p := s.endpoints[ep].proc; p.pool != nil {
		return p.pool.envs[s.endpoints[ep].clientIndex].keys
	} else {
		return p.keys
	}
}

// admitInParallel verifies a received message on the least busy core of a multi-core host, and postpones its inbox item
// until the verification ends. It returns false if the message was rejected.
func (s *Sim) admitInParallel(it *inboxItem, pl *payload, p *proc, h *host) bool {
	s.current = stepState{proc: p, host: h}
	if h.wakeCosts != nil && p.sched.awakeUntil < it.readyAt {
		s.current.workPicos = p.wakeCost(it.readyAt)
		it.readyAt = saturatingAdd(it.readyAt, ceilNanos(h.wakeCosts.Late(it.readyAt-p.sched.awakeUntil)))
	}
	v, ok := s.admit(pl, it.src, it.endpoint, it.flags)
	core := h.cpu.leastBusyCore()
	begin := max(it.readyAt, h.cpu.busyUntil[core])
	end := s.cpuWorkEndTime(h, begin, s.current.workPicos)
	cost := end - begin
	if pl.causalEdges != nil {
		pl.causalEdges[it.endpoint].Verification = cost
	}
	h.cpu.busyUntil[core] = end
	p.sched.awakeUntil = max(p.sched.awakeUntil, end)
	p.stats.AdmissionCPU += cost
	p.stats.CPU += cost
	if !ok {
		s.countDrops(it.src, it.endpoint, DropBadSeal, 1)
		s.notify(it.endpoint, s.endpoints[it.src].id, protocols.BadSeal)
		s.releasePayload(it.ref)
		return false
	}
	// Preserve the order per sender and class, even if another core finishes a later message first.
	last := s.connectionBusyUntil(&s.conns.lastAdmission, pl, it.endpoint)
	// The first comparison is only a shortcut: it can avoid reading *last, which is likely to miss the CPU cache.
	if end <= h.cpu.lastAdmissionEnd && end <= *last {
		end = *last + 1
	}
	*last = end
	h.cpu.lastAdmissionEnd = max(h.cpu.lastAdmissionEnd, end)
	p.sched.awakeUntil = max(p.sched.awakeUntil, end)
	it.readyAt = end
	if !v.All() {
		ref, x := s.slabs.verdicts.take()
		*x = v
		it.generation = ref + 1
	}
	return true
}

// takeVerdicts returns and frees the verification results that admitInParallel stored for a message. gen is the
// inboxItem.generation of the message, which locates them.
func (s *Sim) takeVerdicts(gen uint32) (v protocols.Verdicts) {
	if gen > 0 {
		x := s.slabs.verdicts.get(gen - 1)
		v, *x = *x, protocols.Verdicts{}
		s.slabs.verdicts.put(gen - 1)
	}
	return v
}

// roundTripCodec encodes a message copy into a frame, decodes it, and returns a new payload for the decoded message. It
// fails the run if the message was modified after it was sent.
func (s *Sim) roundTripCodec(ref uint32, dst int32, flags uint32) uint32 {
	pl := s.slabs.payloads.get(ref)
	seal := s.sealOf(pl, dst, flags&flagBadSeal != 0)
	frame, err := protocols.AppendFrame(s.scratch.frame[:0], pl.from, s.endpoints[dst].id, pl.path, pl.msgType, pl.msg,
		seal)
	if err != nil {
		s.fail(fmt.Errorf("netsim: wire mode: %w", err))
		return ref
	}
	s.scratch.frame = frame
	if len(frame) != int(pl.size) {
		s.fail(fmt.Errorf("netsim: wire mode: %s was sent with %d bytes but has %d at delivery; a message is immutable once sent",
			pl.msgType.Name, pl.size, len(frame)))
		return ref
	}
	body := frame[len(frame)-len(seal)-int(pl.bodyBytes) : len(frame)-len(seal)]
	if hashBytes(body) != pl.bodyHash {
		s.fail(fmt.Errorf("netsim: wire mode: a %s of node %d was changed after it was sent", pl.msgType.Name, pl.from))
		return ref
	}
	if flags&flagCorrupt != 0 {
		u := s.draw(drawCorrupt, pl.src, dst, ^pl.sendNumber)
		frame[4+uniformBelow(u, uint64(len(frame)-4))] ^= 1 << (u & 7)
		_, _ = protocols.DecodeFrame(s.cfg.Table, frame[4:]) // only checks that decoding does not panic
		return ref
	}
	f, err := protocols.DecodeFrame(s.cfg.Table, frame[4:])
	if err != nil {
		s.fail(fmt.Errorf("netsim: wire mode: a %s of node %d does not decode: %w", pl.msgType.Name, pl.from, err))
		return ref
	}
	decodedRef, x := s.slabs.payloads.take()
	*x = *pl
	x.msg, x.refCount = f.Message, 1
	s.releasePayload(ref)
	return decodedRef
}
