// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism real keys may be used concurrently; the lock guards a cache of pure results

package auth

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// SumScheme is a real scheme of signatures that add up, each of protocols.AggregateSize bytes. It is an interface so that
// programs without use for it do not link it. It must be safe for concurrent use.
type SumScheme interface {
	// Public returns the public key of a seed, with a proof that its holder knows the secret.
	Public(seed [32]byte) []byte
	Sign(seed [32]byte, message []byte) []byte
	// Add returns the sum of signatures or sums; nil if one is malformed.
	Add(signatures [][]byte) []byte
	// Verify reports whether the proofs of all keys are good, and sum is that of their signatures.
	Verify(publics [][]byte, message, sum []byte) bool
}

// WithSums gives the real keys of the ring a scheme for protocols.Aggregator, and returns the ring. Call it before Keys. Modelled keys need none.
func (r *Ring) WithSums(s SumScheme) *Ring {
	var mu sync.Mutex
	publics := make(map[protocols.NodeID][]byte) // derived when they are first needed, once for all nodes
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

// SumKey returns the public key in a scheme that belongs to a node's seed.
func SumKey(s SumScheme, seed [32]byte) []byte { return s.Public(sumSeed(seed)) }

func sumSeed(seed [32]byte) [32]byte { return derive(seed[:], "edgebft sums", 0, 0, 0) }

// Sums is what a process needs, beside its seed, for protocols.Aggregator.
type Sums struct {
	Scheme SumScheme
	// Keys has the SumKey of each replica, by its number. A sum with any other signer is bad.
	Keys [][]byte
}

// Give lets the keys of a process, which has this seed, make and check sums. Call it before they are used.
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

func (k *realKeys) adds() bool { return k.sums != nil }

// All signers sign the same bytes, or their shares would not add up. Its key binds a share to the signer.
func (k *realKeys) share(s Scope, d protocols.Digest) []byte {
	return k.sums.Sign(sumSeed(k.sums.seed(k.self)), k.bind(nil, s, protocols.Nobody, d))
}

func (k *realKeys) add(shares [][]byte) []byte { return k.sums.Add(shares) }

func (k *realKeys) checkSum(s Scope, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	publics := make([][]byte, len(signers))
	for i, id := range signers {
		publics[i] = k.sums.public(id)
	}
	return k.sums.Verify(publics, k.bind(nil, s, protocols.Nobody, d), sum)
}
