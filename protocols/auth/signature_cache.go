// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism the cache changes no result, and TCP hosts verify concurrently

package auth

import (
	"encoding/binary"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// Known caches recently verified signatures for all nodes of a process. Verification costs a hundred times as much as a
// lookup, and signatures often repeat. For example, a replica's signed vote for a batch is in the reply to every client
// with a request in that batch, and a request arrives both from its client and from other replicas.
//
// Only valid signatures are cached, with their exact digest. Key changes need no invalidation, because a replica's key
// changes only with the epoch, and each signature is bound to its epoch.
type Known struct {
	mu    sync.Mutex
	slots []cachedSignature // direct-mapped: a new signature evicts the previous one in its slot
}

type cachedSignature struct {
	signer protocols.NodeID
	tag    protocols.Tag
	path   string
	digest protocols.Digest
	proof  [protocols.SignatureSize]byte
}

// signatureCacheSlots is the capacity of the cache, chosen to exceed the number of signatures in flight in a process. A
// slot takes 120 bytes.
const signatureCacheSlots = 1 << 13

// entryFor returns the cache entry for a part, and the index of its slot.
func (k *Known) entryFor(p *protocols.Part) (cachedSignature, int) {
	s := cachedSignature{p.Signer, p.Type, p.Path, p.Digest, [protocols.SignatureSize]byte(p.Proof)}
	return s, int(binary.LittleEndian.Uint64(s.proof[:]) % signatureCacheSlots)
}

// has reports whether a signature is cached. A nil cache is empty.
func (k *Known) has(p *protocols.Part) bool {
	if k == nil {
		return false
	}
	s, i := k.entryFor(p)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.slots != nil && s.tag != 0 && k.slots[i] == s // only an empty slot has tag 0
}

func (k *Known) add(p *protocols.Part) {
	if k == nil {
		return
	}
	s, i := k.entryFor(p)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.slots == nil {
		k.slots = make([]cachedSignature, signatureCacheSlots)
	}
	k.slots[i] = s
}

// Remember makes the Auth use k as its signature cache, and returns the Auth.
func (a *Auth) Remember(k *Known) *Auth {
	a.signatureCache = k
	return a
}
