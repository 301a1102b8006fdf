// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// Subject hashes an id and some numbers, such as view and slot, into the digest that a vote signs.
func Subject(h protocols.Hasher, id protocols.Digest, numbers ...uint64) protocols.Digest {
	b := append(make([]byte, 0, protocols.DigestSize+8*len(numbers)), id[:]...)
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return h.Digest(b)
}

// Sign signs a digest, usually a result of [Subject]. The signature is valid only with this message tag, in this
// cluster and membership.
func (r *Replica) Sign(tag protocols.Tag, subject protocols.Digest) []byte {
	return r.base().Sign(tag, subject)
}

// Verify reports whether the signer is a replica, and has signed the given digest (see [Subject]) with this tag.
func (r *Replica) Verify(tag protocols.Tag, signer protocols.NodeID, subject protocols.Digest, signature []byte) bool {
	return r.base().Signed(tag, signer, subject, signature)
}

// Certificate holds the signatures of several replicas on one digest (see [Subject]). [Votes.Certificate] builds it and
// [Replica.VerifyCertificate] checks it. It has a codec, so it can be a field of a message. Its fields are:
//
//	Signers []byte // bitmap: replica i is bit i%8 of byte i/8
//	Proof   []byte // the signatures, in ascending order of signer
type Certificate = slots.Signatures

// VerifyCertificate reports whether c has at least threshold signers, all of which signed the subject with this tag.
func (r *Replica) VerifyCertificate(tag protocols.Tag, subject protocols.Digest, c *Certificate, threshold int) bool {
	return slots.AllSigned(r.base(), tag, c, threshold, func(int) protocols.Digest { return subject })
}

// Votes counts the votes of one phase of one view. It keeps only the first vote of each replica, which bounds its size.
// The zero value is empty.
type Votes struct {
	voters  slots.Set
	count   int
	choices []votesForID
}

type votesForID struct {
	id protocols.Digest
	slots.Ballot
}

// Add counts a vote for id, unless the voter has already voted. Check the vote with [Replica.Verify] first.
func (v *Votes) Add(voter protocols.NodeID, id protocols.Digest, signature []byte) {
	if v.Has(voter) {
		return
	}
	v.voters.Add(voter)
	v.count++
	at := v.index(id)
	if at < 0 {
		at, v.choices = len(v.choices), append(v.choices, votesForID{id: id})
	}
	v.choices[at].Add(voter, signature)
}

func (v *Votes) index(id protocols.Digest) int {
	return slices.IndexFunc(v.choices, func(c votesForID) bool { return c.id == id })
}

// Has reports whether a replica has voted.
func (v *Votes) Has(voter protocols.NodeID) bool { return v.voters.Has(voter) }

// Len returns the number of voters.
func (v *Votes) Len() int { return v.count }

// Count returns the number of votes for id.
func (v *Votes) Count(id protocols.Digest) int {
	if at := v.index(id); at >= 0 {
		return v.choices[at].Len()
	}
	return 0
}

// Winner returns an ID whose votes reach the threshold. If several IDs do, it returns the ID that was voted for first.
func (v *Votes) Winner(threshold int) (id protocols.Digest, ok bool) {
	for i := range v.choices {
		if c := &v.choices[i]; c.Len() >= threshold {
			return c.id, true
		}
	}
	return id, false
}

// Certificate builds a certificate from the earliest votes for id. The parameter threshold is the maximum number of
// votes to include.
func (v *Votes) Certificate(id protocols.Digest, threshold int) Certificate {
	if at := v.index(id); at >= 0 {
		return v.choices[at].Signatures(threshold)
	}
	return Certificate{}
}

// KthHighest returns the kth highest number, for k from 1 to len(numbers). Given the latest view of each replica and
// k = f+1, the result is a view that a correct replica has reached.
func KthHighest(numbers []uint64, k int) uint64 { return slots.Reached(numbers, k) }
