// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// Scheme is a homomorphic multiset hash. It is immutable, so all nodes of a simulation may share one value.
type Scheme interface {
	// Name returns the name under which New finds the scheme.
	Name() string
	// Sizes returns the wire sizes of the scheme's values.
	Sizes() Sizes

	// Element maps an update to the group. d is a collision-resistant digest of the whole
	// update: id, round and payload.
	Element(d protocols.Digest) Element
	// Product returns the group element of a multiset, which is the identity for the empty set. It is much cheaper than
	// Hash, and its result can be hashed under several exponents.
	Product(set []Term) Element
	// Hash returns the hash of the multiset whose product is x. The exponent e is a secret or a key.
	Hash(x Element, e Exponent) (Hash, error)

	// Draw returns one round's secrets for k >= 0 expected predecessors. They are a deterministic function of src, but
	// reveal nothing about its later output, even if src is a weak generator with a secret seed.
	Draw(src rand.Source, k int) Keys
	// CheckSecret validates the secret p, the commitment to it (share) and the commitment to the round key (key). A
	// predecessor calls it before using p.
	CheckSecret(p Exponent, share, key Commitment) error
	// CheckCofactor validates a cofactor at the designated monitor. k is the public number of expected predecessors. In
	// a scheme without commitments, a wrong cofactor can pass; the hashes of the next round then disagree.
	CheckCofactor(c Exponent, k int, share, key Commitment) error
	// CheckKey validates a round key at a successor. k is the number of predecessors that the sender expected in the
	// key's round.
	CheckKey(key Exponent, k int, commitment Commitment) error

	// Lift converts the hash of a multiset under an exponent e into its hash under e*c.
	Lift(h Hash, c Exponent) (Hash, error)
	// Combine takes the hashes of multisets under one exponent, and returns the hash of their union with the counts
	// added. Without arguments, it returns the hash of the empty set.
	Combine(hashes ...Hash) (Hash, error)
}

// Element is an element of the group of one scheme, immutable. Elements of one scheme must
// not be given to another: that is a programming error and panics.
type Element any

// Term is an element of a multiset with its multiplicity. A term with Count 0 has no effect.
type Term struct {
	Element Element
	Count   uint32
}

// Exponent is a secret, a key or a cofactor. A received exponent must pass the corresponding Check method before use.
// If Sizes.Grows is set, the empty exponent encodes 1.
type Exponent []byte

// Hash is the hash of a multiset.
type Hash []byte

// Equal reports whether two hashes under one exponent are of equal multisets.
func (h Hash) Equal(o Hash) bool { return bytes.Equal(h, o) }

// Commitment binds its signer to an exponent without revealing it. It is empty in schemes without commitments. Monitors
// must check that all shares of a node and round come with the same key commitment.
type Commitment []byte

// errCommitment indicates a cheating node, or values from different rounds.
var errCommitment = errors.New("the exponent does not match its signer's commitment")

// errNoPredecessor rejects a cofactor for a round without predecessors.
var errNoPredecessor = errors.New("there is a cofactor, but no predecessor in that round")

// checkNoCommitments returns an error unless all commitments are empty, as schemes without commitments require.
func checkNoCommitments(cs ...Commitment) error {
	for _, c := range cs {
		if len(c) != 0 {
			return fmt.Errorf("a commitment of %d bytes, want none: the scheme has no commitments", len(c))
		}
	}
	return nil
}

// Keys are the secrets of a node for one round.
type Keys struct {
	// Key is the round key. It is sent to the successors, which hash their acknowledgements under it.
	Key Exponent
	// Commitment is the commitment to Key. It accompanies every share.
	Commitment Commitment
	// Shares has one entry per expected predecessor.
	Shares []Share
}

// Share holds the values for one exchange. Secret and Commitment go to the predecessor, and Cofactor goes to the
// designated monitor.
type Share struct {
	Secret, Cofactor Exponent
	Commitment       Commitment
}

// Sizes holds the wire sizes of a scheme's values, in bytes.
type Sizes struct {
	Secret, Hash, Commitment int
	// Grows is set if, for k predecessors, a key has the size of k secrets and a cofactor the size of k-1 secrets.
	// Otherwise both have the size of one secret.
	Grows bool
}

// Key is the size of a key for k expected predecessors.
func (s Sizes) Key(k int) int {
	if s.Grows {
		return k * s.Secret
	}
	return s.Secret
}

// Cofactor returns the size of a cofactor for k >= 1 expected predecessors.
func (s Sizes) Cofactor(k int) int {
	if s.Grows {
		return (k - 1) * s.Secret
	}
	return s.Secret
}
