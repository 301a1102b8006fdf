// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"iter"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Set is a set of replicas, one bit for each. nil is empty.
type Set []byte

// Has reports whether a replica is in the set.
func (s Set) Has(id protocols.NodeID) bool {
	return id >= 0 && int(id>>3) < len(s) && s[id>>3]&(1<<(id&7)) != 0
}

// Add puts a replica into the set.
func (s *Set) Add(id protocols.NodeID) {
	for len(*s) <= int(id>>3) {
		*s = append(*s, 0)
	}
	(*s)[id>>3] |= 1 << (id & 7)
}

// Len is the number of replicas in the set.
func (s Set) Len() (n int) {
	for _, b := range s {
		n += bits.OnesCount8(b)
	}
	return n
}

// Within reports whether all members are below n, and the set has no more bytes than n replicas need.
func (s Set) Within(n int) bool { return len(s) <= n/8 || len(s) == (n+7)/8 && s[n/8]>>(n%8) == 0 }

// All yields the members in ascending order, each with its index among the members.
func (s Set) All() iter.Seq2[int, protocols.NodeID] {
	return func(yield func(int, protocols.NodeID) bool) {
		place := 0
		for i, b := range s {
			for ; b != 0; b &= b - 1 {
				if !yield(place, protocols.NodeID(8*i+bits.TrailingZeros8(b))) {
					return
				}
				place++
			}
		}
	}
}

// Sign returns this replica's signature over a digest and a message tag.
func (b *Base) Sign(t protocols.Tag, subject protocols.Digest) []byte {
	return b.Env.Auth().Sign(t, subject)
}

// Part wraps a signature in a protocols.Part, so that the host or an Auth can verify it.
func Part(path string, t protocols.Tag, signer protocols.NodeID, subject protocols.Digest, signature []byte) protocols.Part {
	return protocols.Part{Kind: protocols.PartSignature, Signer: signer, Path: path, Type: t, Digest: subject, Proof: signature}
}

// Signed reports whether a signature is the given replica's valid signature over the given digest and message tag.
func (b *Base) Signed(t protocols.Tag, signer protocols.NodeID, subject protocols.Digest, signature []byte) bool {
	p := Part(b.Env.Path(), t, signer, subject, signature)
	return b.Member(signer) && b.Env.Auth().VerifyPart(&p, 0, 0)
}

// Listed reports whether s holds a separate signature for each signer, as opposed to an aggregate.
func (s *Signatures) Listed() bool {
	return len(s.Proof) == Set(s.Signers).Len()*protocols.SignatureSize
}

// At returns the signature with the given index. It requires that [Signatures.Listed] returns true.
func (s *Signatures) At(place int) []byte {
	return s.Proof[place*protocols.SignatureSize:][:protocols.SignatureSize:protocols.SignatureSize]
}

// AppendParts appends one Part per signature to dst, for the host to verify. It appends nothing unless
// [Signatures.Listed] returns true.
func (s *Signatures) AppendParts(dst []protocols.Part, path string, t protocols.Tag, subject protocols.Digest) []protocols.Part {
	if s.Listed() {
		for i, id := range Set(s.Signers).All() {
			dst = append(dst, Part(path, t, id, subject, s.At(i)))
		}
	}
	return dst
}

// Enough reports whether the signers are a quorum.
func (b *Base) Enough(s *Signatures) bool { return s.hasEnoughSigners(b.Quorum, b.N) }

func (s *Signatures) hasEnoughSigners(quorum, n int) bool {
	return Set(s.Signers).Within(n) && Set(s.Signers).Len() >= quorum
}

// Certifies reports whether s holds valid signatures of a quorum over the given digest and message tag.
func (b *Base) Certifies(t protocols.Tag, subject protocols.Digest, s *Signatures) bool {
	return AllSigned(b, t, s, b.Quorum, func(int) protocols.Digest { return subject })
}

// Reported reports whether r holds valid signatures of a quorum. The callback maps the number that a signer reported to
// the digest that it must have signed.
func (b *Base) Reported(t protocols.Tag, subject func(number uint64) protocols.Digest, r *Reports) bool {
	return len(r.Numbers) == Set(r.Signers).Len() && AllSigned(b, t, &r.Signatures, b.Quorum, func(place int) protocols.Digest { return subject(r.Numbers[place]) })
}

// AllSigned reports whether the number of signers in s reaches the threshold and all signatures are valid. The callback
// returns the expected digest for the signature at each index.
func AllSigned(b *Base, t protocols.Tag, s *Signatures, threshold int, subject func(place int) protocols.Digest) bool {
	if !s.hasEnoughSigners(threshold, b.N) || !s.Listed() {
		return false
	}
	for i, id := range Set(s.Signers).All() {
		if !b.Signed(t, id, subject(i), s.At(i)) {
			return false
		}
	}
	return true
}

// Highest returns the highest reported number, or 0 if r is empty.
func (r *Reports) Highest() uint64 {
	if len(r.Numbers) == 0 {
		return 0
	}
	return slices.Max(r.Numbers)
}

// Add appends a report. Reports must be added in ascending order of signer.
func (r *Reports) Add(signer protocols.NodeID, number uint64, signature []byte) {
	(*Set)(&r.Signers).Add(signer)
	r.Proof, r.Numbers = append(r.Proof, signature...), append(r.Numbers, number)
}

// Ballot collects verified signatures over one digest. The zero value is empty.
type Ballot struct {
	signers Set
	list    []signature
}

type signature struct {
	signer protocols.NodeID
	bytes  []byte
}

// Has reports whether a replica has signed.
func (x *Ballot) Has(signer protocols.NodeID) bool { return x.signers.Has(signer) }

// Len is the number of signers.
func (x *Ballot) Len() int { return len(x.list) }

// Add adds a signature, unless its signer has already been counted.
func (x *Ballot) Add(signer protocols.NodeID, bytes []byte) {
	if !x.Has(signer) {
		x.signers.Add(signer)
		x.list = append(x.list, signature{signer, bytes})
	}
}

// Signatures returns up to limit signatures, choosing the earliest received.
func (x *Ballot) Signatures(limit int) (s Signatures) {
	list := slices.Clone(x.list[:min(limit, len(x.list))])
	slices.SortFunc(list, func(a, b signature) int { return int(a.signer - b.signer) })
	s.Proof = make([]byte, 0, len(list)*protocols.SignatureSize)
	for _, one := range list {
		(*Set)(&s.Signers).Add(one.signer)
		s.Proof = append(s.Proof, one.bytes...)
	}
	return s
}

// Reached returns the kth highest of the numbers, where k is the second argument. Given one number per replica, this is
// the highest value that at least k replicas have reached.
func Reached(numbers []uint64, replicas int) uint64 {
	sorted := slices.Clone(numbers)
	slices.Sort(sorted)
	return sorted[len(sorted)-replicas]
}
