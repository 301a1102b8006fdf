// SPDX-License-Identifier: Apache-2.0

package mutation

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Limits of a renewal.
const (
	// maxRenewalPasses is enough for a signature over a signature over a digest field.
	maxRenewalPasses = 3
	// maxDigestNesting bounds the chain of recorded hash inputs between an authenticator and a field.
	maxDigestNesting = 4
	maxInputs        = 64
	// maxSearchedBytes is the prefix of an input that is searched for nested digests.
	maxSearchedBytes = 1024
)

// renew makes the authenticators of a mutant match its content, and also its digest fields if renewsDigests is set. The
// mutant must be a private copy. A renewed field is a change that other digests may cover, so the work is repeated.
func (x *Mutator) renew(o Original, mutant protocols.WireMessage, renewsDigests bool) protocols.WireMessage {
	mt := x.table.Lookup(mutant.Tag())
	o.Hasher = recordingHasher{o.Hasher, &x.history}
	before := x.analyze(o, Copy(mt, o.Message))
	for range maxRenewalPasses {
		if before == nil || mutant == nil {
			break
		}
		after := x.analyze(o, mutant)
		// The analysis of a second copy stays valid while the first copy is overwritten.
		frozen := x.analyze(o, decode(mt, after.encoding))
		pass := renewal{Mutator: x, original: o, before: before, after: after, changed: make(map[protocols.Digest]protocols.Digest)}
		if !pass.run(renewsDigests) {
			break
		}
		before, mutant = frozen, Copy(mt, mutant)
	}
	if mutant == nil {
		return nil
	}
	return Copy(mt, mutant)
}

// analysis holds what a message's structure and its declarations tell about its digests.
type analysis struct {
	encoding         []byte
	leaves, embedded [][]byte
	// parts are the authenticated items that the table declares for the message. nestedParts are those of the messages
	// inside it, whose path is only presumed.
	parts, nestedParts []protocols.Part
	// digests are the results of the Digest methods in the message, and requests those of its requests.
	digests, requests []protocols.Digest
}

// analyze returns nil if m is nil. The result aliases m.
func (x *Mutator) analyze(o Original, m protocols.WireMessage) *analysis {
	if m == nil {
		return nil
	}
	a := &analysis{encoding: encode(m)}
	fields := fieldsOf(m)
	a.leaves = leavesOf(fields)
	a.embedded = embeddedLeaves(a.leaves)
	if packed, ok := m.(interface{ Unpack() protocols.WireMessage }); ok {
		fields = fieldsOf(packed.Unpack())
	}
	a.parts = x.appendParts(nil, o, m)
	for _, f := range fields {
		if f.Kind() != reflect.Struct {
			continue
		}
		value := f.Addr().Interface()
		if nested, ok := value.(protocols.WireMessage); ok && f.parent.IsValid() {
			ignorePanic(func() { a.nestedParts = x.appendParts(a.nestedParts, o, nested) })
		}
		if v, ok := value.(digester); ok {
			ignorePanic(func() { a.digests = append(a.digests, v.Digest(o.Hasher)) })
		}
		if r, ok := value.(*protocols.Request); ok {
			a.requests = append(a.requests, r.Digest(o.Hasher))
		}
	}
	return a
}

type digester interface {
	Digest(protocols.Hasher) protocols.Digest
}

// appendParts appends the parts that the table declares for m, including those that its handler is likely to verify.
func (x *Mutator) appendParts(dst []protocols.Part, o Original, m protocols.WireMessage) []protocols.Part {
	mt := x.table.Lookup(m.Tag())
	if mt == nil || reflect.TypeOf(mt.New()) != reflect.TypeOf(m) {
		return dst
	}
	e := &protocols.Envelope{From: o.From, To: o.To[0], Path: o.Path, Type: mt}
	if mt.Parts != nil {
		dst = append(dst, mt.Parts(nil, o.Hasher, e, m)...)
	}
	if mt.Likely != nil {
		dst = append(dst, mt.Likely(nil, o.Hasher, e, m)...)
	}
	return dst
}

// ignorePanic runs a function of the protocol on a value inside a mutant. A handler may validate a message before it
// calls that function, so a panic is not a fault of the protocol.
func ignorePanic(call func()) {
	defer func() { _ = recover() }()
	call()
}

// renewal is one pass over a mutant.
type renewal struct {
	*Mutator
	original      Original
	before, after *analysis
	// changed maps a digest of the message before the change to its value after the change, which may be the same.
	changed map[protocols.Digest]protocols.Digest
	inputs  []*input
	// digestFields are the fields of the message before the change that have the size of a digest.
	digestFields []protocols.Digest
	// nestedDigests are the other digests that an input may contain, and that the change may affect.
	nestedDigests []protocols.Digest
}

// run overwrites the stale fields of the mutant, and reports whether there were any.
func (p *renewal) run(renewsDigests bool) (overwrote bool) {
	for _, leaf := range slices.Concat(p.before.leaves, p.before.embedded) {
		if len(leaf) == protocols.DigestSize && !slices.Contains(p.digestFields, protocols.Digest(leaf)) {
			p.digestFields = append(p.digestFields, protocols.Digest(leaf))
		}
	}
	statements := p.findStatements()
	p.pairDigests(p.before.digests, p.after.digests)
	p.pairDigests(digestsOf(p.before.parts), digestsOf(p.after.parts))
	p.pairDigests(digestsOf(p.before.nestedParts), digestsOf(p.after.nestedParts))

	var roots []protocols.Digest
	for _, s := range statements {
		roots = append(roots, s.digest)
	}
	if renewsDigests {
		roots = append(roots, p.digestFields...)
	}
	p.collectInputs(roots)
	p.patchInputs()

	// All replacements are computed first, because the patched inputs may alias the mutant.
	var replacements [][2][]byte
	for _, old := range p.digestFields {
		if renewsDigests {
			renewed := p.rehash(old)
			replacements = append(replacements, [2][]byte{old[:], renewed[:]})
		}
	}
	for _, s := range statements {
		replacements = p.appendAuthenticators(replacements, s)
	}
	for _, r := range replacements {
		overwrote = p.replaceAll(r[0], r[1]) || overwrote
	}
	return p.signNewParts() || overwrote
}

// findStatements returns the statements of the message's authenticators.
func (p *renewal) findStatements() (found []statement) {
	add := func(s statement) {
		if s.kind != protocols.PartUnknown && !slices.ContainsFunc(found, func(t statement) bool {
			return t.digest == s.digest && t.tag == s.tag && t.path == s.path && t.kind == s.kind
		}) {
			found = append(found, s)
		}
	}
	for _, leaf := range slices.Concat(p.before.leaves, p.before.embedded, p.after.leaves, p.after.embedded) {
		for ; len(leaf) > 0 && len(leaf)%protocols.MACSize == 0; leaf = leaf[protocols.MACSize:] {
			if s, ok := p.history.statement(leaf); ok {
				add(s)
			}
		}
	}
	for _, part := range slices.Concat(p.before.parts, p.before.nestedParts) {
		if p.holdsKeysOf(part.Signer) {
			add(statementOf(&part))
		}
	}
	return found
}

func digestsOf(parts []protocols.Part) (digests []protocols.Digest) {
	for i := range parts {
		digests = append(digests, parts[i].Digest)
	}
	return digests
}

// pairDigests records the exact changes of the digests that the protocol's own functions compute.
func (p *renewal) pairDigests(before, after []protocols.Digest) {
	for i, old := range before {
		switch {
		case slices.Contains(after, old):
			p.changed[old] = old
		case len(before) == len(after):
			p.changed[old] = after[i]
			p.addNested(old)
		}
	}
}

// collectInputs finds the recorded hash inputs of the given digests, and of the digests inside those inputs. It does
// not descend into a digest that is a field of the message, because the next pass handles a change of that field.
func (p *renewal) collectInputs(digests []protocols.Digest) {
	for range maxDigestNesting {
		var nested []protocols.Digest
		for _, d := range digests {
			data, recorded := p.history.preimage(d)
			_, exact := p.changed[d]
			if !recorded || exact || p.inputOf(d) != nil || len(p.inputs) == maxInputs {
				continue
			}
			p.inputs = append(p.inputs, &input{digest: d, data: data})
			for i := 0; i+protocols.DigestSize <= min(len(data), maxSearchedBytes); i++ {
				inner := protocols.Digest(data[i:])
				if _, ok := p.history.preimage(inner); ok && p.addNested(inner) {
					nested = append(nested, inner)
				}
			}
		}
		digests = nested
	}
}

// addNested adds a digest to p.nestedDigests, and reports whether it belongs there and was new.
func (p *renewal) addNested(d protocols.Digest) bool {
	if slices.Contains(p.digestFields, d) || slices.Contains(p.nestedDigests, d) {
		return false
	}
	p.nestedDigests = append(p.nestedDigests, d)
	return true
}

func (p *renewal) inputOf(d protocols.Digest) *input {
	if i := slices.IndexFunc(p.inputs, func(in *input) bool { return in.digest == d }); i >= 0 {
		return p.inputs[i]
	}
	return nil
}

// patchInputs applies the change of the message to the recorded hash inputs.
func (p *renewal) patchInputs() {
	before, after := p.before, p.after
	if len(p.inputs) == 0 {
		return
	}
	isNew := func(d protocols.Digest) bool { return !slices.Contains(before.requests, d) }
	changesRequest := slices.ContainsFunc(after.requests, isNew)
	if !changesRequest && !slices.Equal(before.requests, after.requests) {
		for _, in := range p.inputs {
			in.rearrange(before.requests, after.requests)
		}
		return
	}
	// A changed request enters the inputs as its digest, which is known exactly.
	applyHunks(p.inputs, !changesRequest,
		[]hunk{diffBytes(before.encoding, after.encoding)},
		diffLeaves(before.leaves, after.leaves),
		diffLeaves(before.embedded, after.embedded))
}

// rehash returns the value that a digest has after the change.
func (p *renewal) rehash(old protocols.Digest) protocols.Digest {
	if d, ok := p.changed[old]; ok {
		return d
	}
	p.changed[old] = old
	in := p.inputOf(old)
	if in == nil {
		return old
	}
	data := in.data
	for _, inner := range p.nestedDigests {
		if bytes.Contains(data, inner[:]) {
			renewed := p.rehash(inner)
			data = bytes.ReplaceAll(data, inner[:], renewed[:])
		}
	}
	if recorded, _ := p.history.preimage(old); !bytes.Equal(data, recorded) {
		p.changed[old] = p.original.Hasher.Digest(data)
	}
	return p.changed[old]
}

// appendAuthenticators appends the old and the new value of each authenticator that an accomplice may have made for a
// statement.
func (p *renewal) appendAuthenticators(dst [][2][]byte, s statement) [][2][]byte {
	renewed := s
	renewed.digest = p.rehash(s.digest)
	if renewed.digest == s.digest {
		return dst
	}
	receivers := slices.Concat(s.receivers, p.replicas, p.original.To)
	slices.Sort(receivers)
	receivers = slices.Compact(receivers)
	for _, signer := range p.accomplices.Nodes {
		a := p.accomplices.Auth(signer, s.path)
		switch {
		case a == nil:
		case s.kind == protocols.PartSignature:
			dst = append(dst, [2][]byte{a.Sign(s.tag, s.digest), a.Sign(s.tag, renewed.digest)})
			p.history.addAuthenticator(dst[len(dst)-1][1], renewed)
		default:
			old, fresh := a.MACs(s.tag, receivers, s.digest), a.MACs(s.tag, receivers, renewed.digest)
			for i := 0; i < len(old); i += protocols.MACSize {
				dst = append(dst, [2][]byte{old[i:][:protocols.MACSize], fresh[i:][:protocols.MACSize]})
				p.history.addAuthenticator(fresh[i:], renewed)
			}
		}
	}
	return dst
}

// replaceAll overwrites each occurrence of a value in the mutant's byte strings with a value of the same length.
func (p *renewal) replaceAll(old, renewed []byte) (overwrote bool) {
	if bytes.Equal(old, renewed) {
		return false
	}
	for _, leaf := range p.after.leaves {
		for at := bytes.Index(leaf, old); at >= 0; at = bytes.Index(leaf, old) {
			leaf = leaf[at+copy(leaf[at:], renewed):]
			overwrote = true
		}
	}
	return overwrote
}

// signNewParts authenticates the declared parts of the mutant that name an accomplice, unless the message had the same
// part before. It thus covers a changed signer, but keeps an authenticator that was corrupted on purpose.
func (p *renewal) signNewParts() (overwrote bool) {
	for _, part := range p.after.parts {
		isOld := slices.ContainsFunc(p.before.parts, func(q protocols.Part) bool {
			return q.Signer == part.Signer && q.Digest == part.Digest && q.Type == part.Type
		})
		if isOld {
			continue
		}
		proof := p.authenticate(&part)
		if len(proof) == len(part.Proof) && !bytes.Equal(proof, part.Proof) {
			copy(part.Proof, proof)
			overwrote = true
		}
	}
	return overwrote
}

// authenticate returns the signature or the MAC vector for all replicas that a part needs, or nil if the adversary
// cannot compute it.
func (x *Mutator) authenticate(part *protocols.Part) []byte {
	if !x.holdsKeysOf(part.Signer) {
		return nil
	}
	switch a := x.accomplices.Auth(part.Signer, part.Path); {
	case a == nil:
	case part.Kind == protocols.PartSignature:
		return a.Sign(part.Type, part.Digest)
	case part.Kind == protocols.PartMAC && part.Size == 0:
		return a.MACs(part.Type, x.replicas, part.Digest)
	}
	return nil
}

// countForeignParts counts the declared parts of m whose authenticator is not one that the adversary would compute.
func (x *Mutator) countForeignParts(o Original, m protocols.WireMessage) (n int) {
	for _, part := range x.appendParts(nil, o, m) {
		if proof := x.authenticate(&part); proof == nil || !bytes.Equal(proof, part.Proof) {
			n++
		}
	}
	return n
}
