// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// Scheme is a homomorphic hash. It has no state that changes; one value may serve all
// nodes of a simulation.
type Scheme interface {
	// Name is the one that New knows.
	Name() string
	// Sizes tells how many bytes things have.
	Sizes() Sizes

	// Element maps an update to the group. d is a collision-resistant digest of the whole
	// update: id, round and payload.
	Element(d protocols.Digest) Element
	// Product is the element of a multiset; the product of nothing is the identity. It is
	// cheap beside Hash: for a set under several exponents, take it once.
	Product(set []Term) Element
	// Hash returns the hash under e, a secret or a key, of the multiset whose product is x.
	Hash(x Element, e Exponent) (Hash, error)

	// Draw returns the secrets of one round for k expected predecessors, 0 allowed. Equal
	// states of src give equal secrets. They tell nothing about what src gives later, even
	// if src is a weak generator with a secret seed.
	Draw(src rand.Source, k int) Keys
	// CheckSecret is what a predecessor checks before it uses the secret p that it was
	// given with two commitments: its share and that of the key.
	CheckSecret(p Exponent, share, key Commitment) error
	// CheckCofactor is what the designated monitor checks; k is the public number of
	// expected predecessors. A cofactor that passes may still be wrong: with commitments it
	// is not, without them the hashes of the next round will disagree.
	CheckCofactor(c Exponent, k int, share, key Commitment) error
	// CheckKey is what a successor checks; k is the number of predecessors that the sender
	// expected in the round of the key.
	CheckKey(key Exponent, k int, commitment Commitment) error

	// Lift returns the hash under e*c of what h is the hash of under e.
	Lift(h Hash, c Exponent) (Hash, error)
	// Combine returns the hash of the union of multisets, counts added, from their hashes
	// under one exponent; without any it is that of the empty set.
	Combine(hashes ...Hash) (Hash, error)
}

// Element is an element of the group of one scheme, immutable. Elements of one scheme must
// not be given to another: that is a programming error and panics.
type Element any

// Term is an element of a multiset with its multiplicity. Count 0 is no member.
type Term struct {
	Element Element
	Count   uint32
}

// Exponent is a secret, a key or a cofactor. One that came from somebody else has to pass
// the check for its role before it is used. The empty exponent stands for 1 where the
// size grows with the number of predecessors.
type Exponent []byte

// Hash is the hash of a multiset.
type Hash []byte

// Equal reports whether two hashes under one exponent are of equal multisets.
func (h Hash) Equal(o Hash) bool { return bytes.Equal(h, o) }

// Commitment binds its signer to an exponent without showing it. It is empty in schemes
// that have none. All shares of a node and round must come with the same commitment of the
// key; to compare them is up to the monitors.
type Commitment []byte

// errCommitment says that a node cheats, or that two rounds were mixed up.
var errCommitment = errors.New("the exponent does not match its signer's commitment")

// errNobody says that a cofactor is used where nobody can have been given one.
var errNobody = errors.New("there is a cofactor, but no predecessor in that round")

// noCommitment is the check of schemes without commitments.
func noCommitment(cs ...Commitment) error {
	for _, c := range cs {
		if len(c) != 0 {
			return fmt.Errorf("a commitment of %d bytes, want none: the scheme has no commitments", len(c))
		}
	}
	return nil
}

// Keys are the secrets of a node for one round.
type Keys struct {
	// Key is enclosed to the successors, who acknowledge under it.
	Key Exponent
	// Commitment is that of Key, to be published with every share.
	Commitment Commitment
	// Shares are those of the expected predecessors.
	Shares []Share
}

// Share is what concerns one predecessor. Secret and Commitment are for it, Cofactor is for
// the monitor designated for the exchange.
type Share struct {
	Secret, Cofactor Exponent
	Commitment       Commitment
}

// Sizes are the sizes in bytes of what travels.
type Sizes struct {
	Secret, Hash, Commitment int
	// Grows says that a key is as long as the secrets of all predecessors together, and a
	// cofactor as those of all but one. Otherwise both have the size of a secret.
	Grows bool
}

// Key is the size of a key for k expected predecessors.
func (s Sizes) Key(k int) int {
	if s.Grows {
		return k * s.Secret
	}
	return s.Secret
}

// Cofactor is the size of a cofactor for k expected predecessors, at least 1.
func (s Sizes) Cofactor(k int) int {
	if s.Grows {
		return (k - 1) * s.Secret
	}
	return s.Secret
}
