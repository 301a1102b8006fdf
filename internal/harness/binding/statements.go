// SPDX-License-Identifier: Apache-2.0

package binding

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
)

// statement is an authenticated struct in a delivered message. A position is an index into the list that fields.Of
// returns for the message.
type statement struct {
	*delivery
	position int
	// proofPositions locates the statement's MACs and signatures. It is empty if the statement is a whole message without
	// a MAC or signature of its own. Such a message is tested because its envelope's seal does not cover every field.
	proofPositions []int
	proofInputs    []proofInput // the signers, contexts and digests that the proofs authenticate
	// verifications lists the proof verifications that the receiver performed for this statement. recomputedDigests holds
	// the digests in the statement that the receiver also computed itself.
	verifications     []verification
	recomputedDigests []protocols.Digest
	// opaqueDigests are the digests in the statement that the receiver did not compute.
	opaqueDigests []protocols.Digest
}

// wasAuthenticated reports whether the receiver authenticated the statement when it arrived.
func (s *statement) wasAuthenticated() bool {
	return len(s.verifications) > 0 || len(s.proofPositions) == 0 && len(s.recomputedDigests) > 0
}

func isFullySealed(mt *protocols.MessageType) bool {
	return mt.Seal != protocols.SealNone && mt.Sealed == nil
}

// statementsOf finds the statements among the fields of a delivered message.
func (t *tap) statementsOf(d *delivery, all []fields.Field) (list []*statement) {
	at := func(position int) *statement {
		i := slices.IndexFunc(list, func(s *statement) bool { return s.position == position })
		if i < 0 {
			i, list = len(list), append(list, &statement{delivery: d, position: position})
		}
		return list[i]
	}
	for i, f := range all {
		if !fields.IsBytes(f.Type()) || f.Len() == 0 || f.Len()%len(proofPrefix{}) != 0 {
			continue
		}
		if _, ok := t.proofs[proofPrefix(f.Bytes())]; ok {
			s := at(statementPosition(all, i))
			s.proofPositions = append(s.proofPositions, i)
			for chunk := range slices.Chunk(f.Bytes(), len(proofPrefix{})) {
				if c, ok := t.proofs[proofPrefix(chunk)]; ok {
					s.proofInputs = append(s.proofInputs, c)
				}
			}
			for _, v := range d.trace.verifications {
				if bytes.Contains(f.Bytes(), v.proof) {
					s.verifications = append(s.verifications, v)
				}
			}
		}
	}
	if mt := d.envelope.Type; !isFullySealed(mt) && len(at(0).proofPositions) == 0 && mt.Seal == protocols.SealNone {
		at(0).verifications = d.trace.verifications // the proofs of nested statements may also cover the outer fields
	}
	for _, s := range list {
		for _, f := range all[s.position:all[s.position].End] {
			if digest, ok := f.Addr().Interface().(*protocols.Digest); ok && d.trace.digestCallSites[*digest] != 0 {
				s.recomputedDigests = append(s.recomputedDigests, *digest)
			} else if ok {
				s.opaqueDigests = append(s.opaqueDigests, *digest)
			}
		}
	}
	return list
}

// statementPosition returns the position of the statement that a proof belongs to.
func statementPosition(all []fields.Field, proof int) int {
	i := enclosingStructPosition(all, proof)
	if i > 0 && holdsOnlySignersAndProof(all[i].Type()) {
		return enclosingStructPosition(all, i)
	}
	return i
}

// enclosingStructPosition returns the position of the nearest struct that contains a field, or else the position of the
// message.
func enclosingStructPosition(all []fields.Field, i int) int {
	for i = all[i].Parent; i > 0 && all[i].Kind() != reflect.Struct; {
		i = all[i].Parent
	}
	return max(i, 0)
}

// holdsOnlySignersAndProof reports whether a struct holds nothing but a proof and at most one field that identifies the
// signers: a node id, a rank or a bitmap.
func holdsOnlySignersAndProof(t reflect.Type) bool {
	for f := range t.Fields() {
		element := f.Type
		for element.Kind() == reflect.Slice {
			element = element.Elem()
		}
		if element.Size() > reflect.TypeFor[protocols.NodeID]().Size() {
			return false
		}
	}
	return t.NumField() <= 2
}

// isExempt reports whether the checker may skip a field of this statement. It skips a field that is or contains one of
// the statement's own MACs or signatures. In a message without any authentication of its own, it also skips the fields
// of nested statements.
func (s *statement) isExempt(all []fields.Field, field int, others []*statement) bool {
	if slices.ContainsFunc(s.proofPositions, func(p int) bool { return fields.Within(all[p].Path, all[field].Path) }) {
		return true
	}
	return len(s.proofPositions) == 0 && s.envelope.Type.Seal == protocols.SealNone &&
		slices.ContainsFunc(others, func(o *statement) bool {
			return o != s && fields.Within(all[field].Path, all[o.position].Path)
		})
}

// isSignerField reports whether a field only selects the key that verifies a proof.
func (s *statement) isSignerField(all []fields.Field, field int) bool {
	if id, ok := all[field].Interface().(protocols.NodeID); ok &&
		slices.ContainsFunc(s.proofInputs, func(c proofInput) bool { return c.signer == id }) {
		return true
	}
	outer := enclosingStructPosition(all, field)
	return outer != s.position && slices.ContainsFunc(s.proofPositions,
		func(p int) bool { return enclosingStructPosition(all, p) == outer })
}
