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
	r.sums = &ringSums{SumScheme: s, ring: r, publics: make(map[protocols.NodeID][]byte)}
	return r
}

// ringSums derives the keys of a SumScheme when they are first needed, once for all nodes.
type ringSums struct {
	SumScheme
	ring *Ring

	mu      sync.Mutex
	publics map[protocols.NodeID][]byte // of replicas
}

func (r *ringSums) seed(id protocols.NodeID) [32]byte {
	seed := r.ring.seed(id)
	return derive(seed[:], "edgebft sums", 0, 0, 0)
}

func (r *ringSums) publicsOf(signers protocols.Group) [][]byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([][]byte, len(signers))
	for i, id := range signers {
		if r.publics[id] == nil {
			r.publics[id] = r.Public(r.seed(id))
		}
		out[i] = r.publics[id]
	}
	return out
}

func (k *realKeys) adds() bool { return k.sums != nil }

// All signers sign the same bytes, or their shares would not add up. Its key binds a share to the signer.
func (k *realKeys) share(s Scope, d protocols.Digest) []byte {
	return k.sums.Sign(k.sums.seed(k.self), k.bind(nil, s, protocols.Nobody, d))
}

func (k *realKeys) add(shares [][]byte) []byte { return k.sums.Add(shares) }

func (k *realKeys) checkSum(s Scope, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	return k.sums.Verify(k.sums.publicsOf(signers), k.bind(nil, s, protocols.Nobody, d), sum)
}
