// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism real keys may be used concurrently; the lock guards a cache of pure results

package auth

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// SumScheme is a real aggregate signature scheme with signatures of protocols.AggregateSize bytes. It is an interface
// so that programs that do not need it do not link it. It must be safe for concurrent use.
type SumScheme interface {
	// Public returns the public key of a seed, with a proof of possession of the private key.
	Public(seed [32]byte) []byte
	Sign(seed [32]byte, message []byte) []byte
	// Add aggregates signatures or aggregates. It returns nil if any is malformed.
	Add(signatures [][]byte) []byte
	// Verify reports whether all proofs of possession are valid and sum aggregates the keys' signatures on message.
	Verify(publics [][]byte, message, sum []byte) bool
}

// WithSums gives the real keys of the ring a scheme for protocols.Aggregator, and returns the ring. Call it before Keys. Modelled keys need none.
func (r *Ring) WithSums(s SumScheme) *Ring {
	var mu sync.Mutex
	publics := make(map[protocols.NodeID][]byte) // derived on first use, and shared by all nodes
	r.sums = &realSums{SumScheme: s, seed: r.seed, public: func(id protocols.NodeID) []byte {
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
func SumKey(s SumScheme, seed [32]byte) []byte { return s.Public(sumSeed(seed)) }

func sumSeed(seed [32]byte) [32]byte { return derive(seed[:], "edgebft sums", 0, 0, 0) }

// Sums holds the scheme and public keys that a process needs, in addition to its seed, for protocols.Aggregator.
type Sums struct {
	Scheme SumScheme
	// Keys holds the SumKey of each replica, indexed by ID. An aggregate with any other signer is invalid.
	Keys [][]byte
}

// Give enables aggregate signatures for the keys of the process with this seed. Call it before the keys are used.
func (s *Sums) Give(k Keys, seed [32]byte) {
	if r, ok := k.(*realKeys); ok {
		r.sums = &realSums{SumScheme: s.Scheme, seed: func(protocols.NodeID) [32]byte { return seed }, public: s.key}
	}
}

func (s *Sums) key(id protocols.NodeID) []byte {
	if int(id) >= len(s.Keys) {
		return nil
	}
	return s.Keys[id]
}

// realSums is a scheme with its keys.
type realSums struct {
	SumScheme
	seed   func(self protocols.NodeID) [32]byte
	public func(replica protocols.NodeID) []byte
}

func (k *realKeys) aggregates() bool { return k.sums != nil }

// share omits the signer from the message, because only signatures on the same bytes can be aggregated. The key binds a
// share to its signer.
func (k *realKeys) share(s Scope, d protocols.Digest) []byte {
	return k.sums.Sign(sumSeed(k.sums.seed(k.self)), k.bind(nil, s, protocols.Nobody, d))
}

func (k *realKeys) add(shares [][]byte) []byte { return k.sums.Add(shares) }

func (k *realKeys) verifyAggregate(s Scope, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	publics := make([][]byte, len(signers))
	for i, id := range signers {
		publics[i] = k.sums.public(id)
	}
	return k.sums.Verify(publics, k.bind(nil, s, protocols.Nobody, d), sum)
}
