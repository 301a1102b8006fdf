// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism real keys may be used concurrently; the lock guards a cache of pure results

package auth

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// SumScheme is a real aggregate signature scheme with signatures of protocols.AggregateSize bytes. It is an interface
// so that programs without aggregate signatures need not link an implementation. It must be safe for concurrent use.
type SumScheme interface {
	// Public returns the public key of a seed, with a proof of possession of the private key.
	Public(seed [32]byte) []byte
	Sign(seed [32]byte, message []byte) []byte
	// Add aggregates signatures or aggregates. It returns nil if any is malformed.
	Add(signatures [][]byte) []byte
	// Verify reports whether all proofs of possession are valid and the argument sum is the aggregate of the given keys'
	// signatures on the message.
	Verify(publics [][]byte, message, sum []byte) bool
}

// WithSums enables aggregate signatures (protocols.Aggregator) for the ring's real keys, and returns the ring. Call it
// before Keys. Modelled keys support aggregation without a scheme.
func (r *Ring) WithSums(s SumScheme) *Ring {
	var mu sync.Mutex
	publics := make(map[protocols.NodeID][]byte) // derived on first use, and shared by all nodes
	r.sumScheme = &keyedSumScheme{SumScheme: s, seedOf: r.seed, publicKeyOf: func(id protocols.NodeID) []byte {
		mu.Lock()
		defer mu.Unlock()
		if publics[id] == nil {
			publics[id] = SumKey(s, r.seed(id))
		}
		return publics[id]
	}}
	return r
}

// SumKey returns a node's public key for aggregate signatures, derived from its seed.
func SumKey(s SumScheme, seed [32]byte) []byte { return s.Public(aggregateKeySeed(seed)) }

func aggregateKeySeed(seed [32]byte) [32]byte { return deriveKey(seed[:], "edgebft sums", 0, 0, 0) }

// Sums holds the scheme and public keys that a process needs, in addition to its seed, for protocols.Aggregator.
type Sums struct {
	Scheme SumScheme
	// Keys holds the SumKey of each replica, indexed by ID. An aggregate with any other signer is invalid.
	Keys [][]byte
}

// Give enables aggregate signatures for the keys of the process with this seed. Call it before the keys are used.
func (s *Sums) Give(k Keys, seed [32]byte) {
	if r, ok := k.(*realKeys); ok {
		r.sumScheme = &keyedSumScheme{
			SumScheme: s.Scheme, seedOf: func(protocols.NodeID) [32]byte { return seed }, publicKeyOf: s.publicKey,
		}
	}
}

func (s *Sums) publicKey(id protocols.NodeID) []byte {
	if int(id) >= len(s.Keys) {
		return nil
	}
	return s.Keys[id]
}

// keyedSumScheme is an aggregate signature scheme together with the lookups for its private and public keys.
type keyedSumScheme struct {
	SumScheme
	seedOf      func(self protocols.NodeID) [32]byte
	publicKeyOf func(replica protocols.NodeID) []byte
}

func (k *realKeys) canAggregate() bool { return k.sumScheme != nil }

// signShare returns this node's signature share over d. The signed message omits the signer's ID, because only
// signatures on the same bytes can be aggregated. The key alone binds a share to its signer.
func (k *realKeys) signShare(s Scope, d protocols.Digest) []byte {
	return k.sumScheme.Sign(aggregateKeySeed(k.sumScheme.seedOf(k.self)), k.appendSignedMessage(nil, s, protocols.Nobody, d))
}

func (k *realKeys) add(shares [][]byte) []byte { return k.sumScheme.Add(shares) }

func (k *realKeys) verifyAggregate(s Scope, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	publics := make([][]byte, len(signers))
	for i, id := range signers {
		publics[i] = k.sumScheme.publicKeyOf(id)
	}
	return k.sumScheme.Verify(publics, k.appendSignedMessage(nil, s, protocols.Nobody, d), sum)
}
